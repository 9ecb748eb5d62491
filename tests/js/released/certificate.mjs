// Creates a self-signed X.509 certificate for 127.0.0.1. Node has no API for this, and `npm test` must not need OpenSSL.
import { generateKeyPairSync, sign, X509Certificate } from "node:crypto";

const hex = (digits) => Buffer.from(digits, "hex");

/** Encodes a DER element: tag, length, contents. */
function der(tag, ...parts) {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const size = body.length;
  const length = size < 0x80 ? [size] : size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 0xff];
  return Buffer.concat([Buffer.of(tag, ...length), body]);
}
const sequence = (...parts) => der(0x30, ...parts);

const VERSION_3 = hex("a003020102");
const SERIAL_NUMBER = hex("020101");
const ECDSA_WITH_SHA256 = sequence(hex("06082a8648ce3d040302"));
const COMMON_NAME = hex("0603550403");
const SUBJECT_ALT_NAME = hex("0603551d11");

/** Returns `{ cert, key }` as PEM. The certificate never expires, and is its own authority. */
export function selfSigned() {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });
  const name = sequence(der(0x31, sequence(COMMON_NAME, der(0x0c, "localhost"))));
  const validity = sequence(der(0x17, "200101000000Z"), der(0x18, "99991231235959Z"));
  const subjectKey = publicKey.export({ type: "spki", format: "der" });
  const address = sequence(SUBJECT_ALT_NAME, der(0x04, sequence(der(0x87, [127, 0, 0, 1]))));
  const body = sequence(
    VERSION_3,
    SERIAL_NUMBER,
    ECDSA_WITH_SHA256,
    name,
    validity,
    name,
    subjectKey,
    der(0xa3, sequence(address)),
  );
  const signed = sequence(body, ECDSA_WITH_SHA256, der(0x03, [0], sign("sha256", body, privateKey)));
  return { cert: new X509Certificate(signed).toString(), key: privateKey.export({ type: "pkcs8", format: "pem" }) };
}
