// Where commands are run: the engine in this tab, or that of the tab that leads.
import { ReplyError } from "../errors/index.js";
import type { Instance } from "../database/instance.js";
import type { Line, Session } from "../client/line.js";
import { LocalExecutor } from "../client/portable.js";
import type { Reply } from "../resp/codec.js";

/** Who runs commands now. */
export interface Place {
  /** No sending of this tab above that number had an effect on what was read back when that place began. */
  readonly most: number;
  /** A session that speaks RESP3. What comes of it goes to `take`; `ended` is called when the engine ends it. */
  line(take: (bytes: Uint8Array) => void, ended: () => void): Line;
  /** A session for commands with replies; `ended` is called when the engine ends it. */
  session(ended: () => void): Session;
  durable(): Promise<void>;
  /** Resolves when all that was sent so far has arrived. */
  arrived(): Promise<void>;
  /** Called when somebody begins or ends to wait for what may take any time. */
  attend(change: 1 | -1): void;
}

/** The engine of this tab. `enter` runs work once it is certain that this tab leads. */
export class LocalPlace implements Place {
  /** @param count counts a sending, which is taken when it is let in */
  constructor(
    readonly instance: Instance,
    readonly most: number,
    readonly enter: (work: () => void) => void,
    readonly count: () => number,
    readonly take: (number: number) => void,
  ) {}

  line(take: (bytes: Uint8Array) => void, ended: () => void): Line {
    const transport = { write: (bytes: Uint8Array) => (take(bytes), true), close: ended };
    const connection = this.instance.connect(transport, { internal: true });
    return {
      send: (bytes) => {
        const number = this.count();
        this.enter(() => {
          this.take(number);
          connection.receive(bytes);
        });
        return number;
      },
      close: () => connection.close(),
    };
  }

  session(): Session {
    const executor = new LocalExecutor(this.instance);
    return {
      perform: (commands, atomic, binary) => {
        const number = this.count();
        const done = new Promise<Reply[] | null>((resolve, reject) =>
          this.enter(() => {
            this.take(number);
            const [first] = commands;
            if (atomic || commands.length !== 1) executor.batch(commands, atomic, binary).then(resolve, reject);
            else executor.run(first!, binary).then((reply) => resolve([reply]), (error: unknown) => (error instanceof ReplyError ? resolve([error]) : reject(error)));
          }),
        );
        return { number, done };
      },
      close: () => void executor.close(),
    };
  }

  durable(): Promise<void> {
    return this.instance.persistence!.durable();
  }

  arrived(): Promise<void> {
    return new Promise((resolve) => this.enter(resolve));
  }

  attend(): void {}
}
