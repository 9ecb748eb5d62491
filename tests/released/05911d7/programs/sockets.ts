// TLS and Unix sockets of cachelet/server, in Node.
import { once } from "node:events";
import { statSync } from "node:fs";
import { connect, type Socket } from "node:net";
import * as tls from "node:tls";
import { open } from "cachelet";
import { listen, serve } from "cachelet/server";
import { Checks } from "./checks.js";

type Certificate = { cert: string; key: string };

async function responds(socket: Socket): Promise<boolean> {
  socket.write("PING\r\n");
  const [reply] = await Promise.race([once(socket, "data"), once(socket, "close")]).catch(() => []);
  socket.destroy();
  return String(reply) === "+PONG\r\n";
}

export async function sockets(directory: string, first: Certificate, second: Certificate): Promise<string[]> {
  const checks = new Checks();
  const db = await open();
  const overTls = (port: number, options?: tls.ConnectionOptions) =>
    responds(tls.connect({ host: "127.0.0.1", port, ca: first.cert, ...options }));

  await checks.part("TLS", async () => {
    const server = await serve(db, { port: "none", httpPort: "none", tlsPort: 0, tls: { ...first, ca: second.cert } });
    const { port } = server.resp[0]!;
    checks.same("client certificates", [await overTls(port, second), await overTls(port)], [true, false]);
    await server.close();

    const listener = await listen(db, {
      port: 0,
      tls: { ...first, ca: [second.cert], clients: "optional", minVersion: "TLSv1.3" },
    });
    checks.same(
      "clients and minVersion",
      [await overTls(listener.port), await overTls(listener.port, { maxVersion: "TLSv1.2" })],
      [true, false],
    );
    listener.renew!({
      ...second,
      maxVersion: "TLSv1.2",
      ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256",
      preferServerCiphers: true,
    });
    const renewed = (options?: tls.ConnectionOptions) => overTls(listener.port, { ca: second.cert, ...options });
    checks.same(
      "renew, maxVersion and ciphers",
      [
        await renewed(),
        await renewed({ minVersion: "TLSv1.3" }),
        await renewed({ ciphers: "ECDHE-ECDSA-AES256-GCM-SHA384" }),
      ],
      [true, false, false],
    );
    await listener.close();
  });

  if (process.platform !== "win32") {
    await checks.part("Unix sockets", async () => {
      const path = `${directory}/s`;
      for (const start of [
        () => serve(db, { port: "none", httpPort: "none", unixSocket: path, unixSocketMode: 0o640 }),
        () => listen(db, { path, mode: 0o640 }),
      ]) {
        const server = await start();
        checks.same(String(start), [await responds(connect(path)), statSync(path).mode & 0o777], [true, 0o640]);
        await server.close();
      }
    });
  }
  await db.close();
  return checks.told;
}
