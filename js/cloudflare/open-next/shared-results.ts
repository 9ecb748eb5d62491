// Next lets a request join a "use cache" call that another request of the isolate has begun, without a lookup of its own.
// What the joining request renders is then as old as the other's answers, so this class tracks those.
import { currentMoment, type Moment } from "../sync-token.js";
import type { Dated } from "./answers.js";
import type { Answer } from "./protocol.js";

const MAX_POSITIONS = 1_000;

export class SharedResults {
  /** By journal position, the last answer behind a result. The least recently noted comes first. */
  readonly #uses = new Map<string, { sent: Moment; noted: Moment }>();

  /** Records that other requests may now be receiving a result that is based on `answer`. */
  note(answer: Dated<Answer> | undefined): void {
    if (!answer) return;
    this.#uses.delete(answer.position);
    this.#uses.set(answer.position, { sent: answer.sent, noted: currentMoment() });
    if (this.#uses.size > MAX_POSITIONS) this.#uses.delete(this.#uses.keys().next().value!);
  }

  /** The oldest of a request's `own` answer and those behind the results since it `began`. */
  oldest(own: Dated<Answer> | undefined, began: Moment): Dated<Answer> | undefined {
    let oldest = own;
    for (const [position, { sent, noted }] of this.#uses)
      if (noted.order > began.order && position !== own?.position && sent.order < (oldest?.sent.order ?? Infinity))
        oldest = { position, sent };
    return oldest;
  }
}
