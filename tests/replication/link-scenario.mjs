// Makes a database send commands to another server over a link. Runs in Node, Deno and workerd.
const text = new TextDecoder();

/**
 * Sends inline commands to a new database over an in-memory stream, and returns its output. `dial` replaces the
 * platform's sockets.
 */
export async function told(cachelet, lines, dial) {
  const db = await cachelet.open({ config: { "enable-debug-command": "yes" }, ...(dial ? { dial } : {}) });
  const { readable, writable } = cachelet.streamTo(db.instance);
  const writer = writable.getWriter();
  await writer.write(new TextEncoder().encode(`${lines.join("\r\n")}\r\nQUIT\r\n`));
  let said = "";
  for await (const part of readable) said += text.decode(part);
  db.close();
  return said;
}
