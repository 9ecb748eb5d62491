// `cachelet cli --pipe`: sends the commands of standard input without waiting for their replies.
import { encodeCommand } from "../../resp/codec.js";
import { printRaw } from "../../resp/print.js";
import { utf8 } from "../input.js";
import { type ClientOptions, ENCODING_ADVICE, open, show } from "./connection.js";
import { RequestSplitter } from "./requests.js";

const decoder = new TextDecoder();

const warn = (text: string): void => void process.stderr.write(`cachelet: ${text}\n`);

/** Resolves with the exit code. The reply to a final ECHO shows that the server has run everything before it. */
export async function pipe(options: ClientOptions): Promise<number> {
  const wire = await open(options);
  const mark = `cachelet-cli-${process.pid}-${Date.now()}`;
  const requests = new RequestSplitter();
  let [replies, errors, pushes] = [0, 0, 0];
  let [isSent, isFinished, isInTransaction] = [false, false, false];
  wire.listen((reply) => {
    // The ECHO is refused if the user is not logged in, and queued after MULTI.
    const mayBeLast = isSent && replies - pushes >= requests.count;
    isInTransaction ||= mayBeLast && reply.type === "status" && decoder.decode(reply.text) === "QUEUED";
    isFinished ||= isInTransaction || (mayBeLast && reply.type === "error");
    const isMark = isSent && reply.type === "string" && decoder.decode(reply.text) === mark;
    // The reply before it was for CLIENT REPLY ON.
    if (isMark && requests.mayMuteReplies) replies--;
    isFinished ||= isMark;
    if (isFinished) return wire.close();
    replies++;
    if (reply.type === "push") pushes++;
    if (reply.type !== "error") return;
    errors++;
    show(printRaw(reply));
  });
  for await (const part of requests.split(utf8(process.stdin))) await wire.sendRaw(part);
  isSent = true;
  if (requests.mayMuteReplies) await wire.sendRaw(encodeCommand(["CLIENT", "REPLY", "ON"]));
  await wire.sendRaw(encodeCommand(["ECHO", mark]));
  await wire.ended;
  if (errors > 0 && requests.hasMisencodedJson)
    warn(`an argument starts with a byte order mark or is UTF-16. ${ENCODING_ADVICE}`);
  const isCutOff = !isFinished && replies < requests.count;
  const problems = [
    isCutOff && `the server closed the connection after ${replies} replies to ${requests.count} commands`,
    requests.problem,
    isInTransaction && "the input ends before EXEC, so its last transaction did not run",
  ];
  for (const problem of problems.filter((text) => typeof text === "string")) {
    errors++;
    warn(problem);
  }
  show(`errors: ${errors}, replies: ${replies}`);
  return errors > 0 ? 1 : 0;
}
