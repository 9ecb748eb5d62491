// @ts-check
// A sample of everything that an RDB file can hold, for the tests that move data between clients.
import { exportRdb, importRdbSync } from "../../../dist/rdb.js";
import { addLargeKey, addSmallKeys, FAR_FUTURE, fileOf, MB, stateOfFile, TYPES } from "./large-keys.mjs";

export const BINARY_KEY = Uint8Array.of(0, 0xff, 0xc3, 0x28, 0x0d, 0x0a);

/** The code of a library with one function of the same name. */
export const library = (name = "sample", result = 1) =>
  `#!lua name=${name}\nredis.register_function('${name}', function() return ${result} end)`;

/**
 * Has a small and a large key of each type, TTLs, field TTLs, consumer groups, a binary key and a function library.
 * @param {{ databases?: number[], types?: string[], smallKeys?: number }} [options]
 */
export const sampleOf = ({ databases = [0], types = TYPES, smallKeys = 600 } = {}) =>
  fileOf((db) => {
    db.call("FUNCTION", "LOAD", library());
    for (const type of types) addLargeKey(db, type, 0.55 * MB, `large:${type}`);
    db.pexpireat("large:set", FAR_FUTURE);
    addSmallKeys(db, smallKeys);
    for (const index of databases) {
      db.select(index);
      for (const type of types) addLargeKey(db, type, 12_000);
      db.set(BINARY_KEY, BINARY_KEY, { pxat: FAR_FUTURE + index });
    }
  });

/** @param {any} client */
export async function exported(client, options = {}) {
  const chunks = [];
  for await (const chunk of exportRdb(client, options)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/**
 * The contents of a file like those of {@link sampleOf}. The binary key is renamed, because the comparison needs text.
 * @param {Uint8Array} file
 */
export const stateOfSample = (file) =>
  stateOfFile(
    fileOf((db) => {
      importRdbSync(db, file);
      for (let index = 0; index < 16; index++) {
        db.select(index);
        if (db.exists(BINARY_KEY)) db.rename(BINARY_KEY, "the binary key");
      }
    }),
  );
