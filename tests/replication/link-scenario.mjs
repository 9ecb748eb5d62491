// Has a database ask another server through a link; runs in Node, Deno and workerd alike.
const text = new TextDecoder();

/** What a database of `cachelet` answers to inline commands, sent over a stream in memory. `dial` replaces the platform's sockets. */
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
