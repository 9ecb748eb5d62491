// Fencing for IndexedDB: makes the writes of a former owner fail. A Web Lock cannot do that, because a frozen tab whose
// lock was stolen may resume in the middle of a write. A write cannot read the owner and then decide either: its
// transaction would stay open while the page is frozen, and nobody could take over. So each write adds a key that a
// successor has already added, and the database aborts the transaction by itself. Firefox does so only if the last request fails.
//
//   .turn.<turn>            the owner's random mark. Each owner adds the next turn
//   .guard.<turn>.<0 or 1>  at most one of them, or both after a takeover
//   .fence.<turn>.<number>  a write of that owner, or 1 if a successor has blocked the number
//
// An owner counts its writes, and stores the negated count as the value of their guard or fence key. That gives the
// store a version without another request. Earlier releases store 0.
//
// A guarded write adds and deletes the next turn, deletes its guard and adds the other one. Every release's takeover
// stops it, but the deletions make it twice as slow as a plain put.
//
// A fast write only adds the next fence number, which a successor blocks. Releases 653a8b7 and 05911d7 do not, so an
// owner uses fast writes only after it has stored a manifest or a log piece. Those releases cannot read that format, so
// they fail to open the store and never write to it.
import type { Operation } from "../adapter.js";

const pad = (number: number) => String(number).padStart(12, "0");
const turnKey = (turn: number) => `.turn.${pad(turn)}`;
const guardKey = (turn: number, which: number) => `.guard.${pad(turn)}.${which}`;
const fenceKey = (turn: number, number: number) => `.fence.${pad(turn)}.${pad(number)}`;

/** The keys of this many owners are kept. A tab that was frozen through more takeovers is not stopped. */
const TURNS = 1000;

/** An owner deletes its used fence keys after this many writes. */
const PRUNE_INTERVAL = 256;

/** How many numbers a successor blocks at once if the former owner is still writing. */
const WINDOW = 32;

const BLOCKED = 1;

/** Makes requests in a transaction, and returns a function that gives the result after the commit. */
export type Query<T> = (objects: IDBObjectStore) => () => T;

/** The last fence key in the store. */
interface Position {
  readonly turn: number;
  readonly number: number;
  readonly isBlocked: boolean;
}

/** The last turn, 0 if there is none, and the last fence key. */
export interface Predecessor {
  readonly turn: number;
  readonly position?: Position | undefined;
}

function readLast(objects: IDBObjectStore, kind: string): () => { numbers: number[]; value?: unknown } {
  const request = objects.openCursor(IDBKeyRange.bound(`.${kind}.`, `.${kind}/`), "prev");
  return () => {
    const cursor = request.result;
    return cursor
      ? { numbers: String(cursor.key).split(".").slice(2).map(Number), value: cursor.value }
      : { numbers: [] };
  };
}

const readPosition: Query<Position | undefined> = (objects) => {
  const last = readLast(objects, "fence");
  return () => {
    const { numbers, value } = last();
    return value === undefined ? undefined : { turn: numbers[0]!, number: numbers[1]!, isBlocked: value === BLOCKED };
  };
};

export const readPredecessor: Query<Predecessor> = (objects) => {
  const [turn, position] = [readLast(objects, "turn"), readPosition(objects)];
  return () => ({ turn: turn().numbers[0] ?? 0, position: position() });
};

/** The mark of a store's owner, and the count of its last stored write. */
export interface Version {
  readonly mark: unknown;
  readonly write: number;
}

/** An owner's writes with counts above `confirmed`, up to `begun`. */
export interface PendingWrites {
  readonly turn: number;
  readonly mark: unknown;
  readonly confirmed: number;
  readonly begun: number;
}

/** Reads the version that the owner of `turn` has left. It must precede the requests of a takeover, which erase it. */
export function readVersion(objects: IDBObjectStore, turn: number): () => Version {
  const mark = objects.get(turnKey(turn));
  const guards = objects.getAll(IDBKeyRange.bound(guardKey(turn, 0), guardKey(turn, 1))) as IDBRequest<number[]>;
  const fence = readLast(objects, "fence");
  return () => {
    const { numbers, value } = fence();
    return { mark: mark.result, write: -Math.min(numbers[0] === turn ? Number(value) : 0, ...guards.result) };
  };
}

/** Blocks the numbers after `seen`. The result is the former owner's new position if it got past them first. */
export function block(objects: IDBObjectStore, seen: Position | undefined, count = WINDOW): () => Position | undefined {
  const current = readPosition(objects);
  if (seen) {
    const { turn, number } = seen;
    for (let next = number + 1; next <= number + count; next++) objects.put(BLOCKED, fenceKey(turn, next));
    // Below a blocked number, the one that stops the former owner may be any other.
    if (!seen.isBlocked) objects.delete(IDBKeyRange.bound(fenceKey(turn, 0), fenceKey(turn, number)));
  }
  return () => {
    const now = current();
    return now && seen && now.turn === seen.turn && now.number < seen.number + count ? undefined : now;
  };
}

/** Whether earlier releases refuse a store after these operations, or undefined if they do not change that. */
export function locksOutOldReleases(operations: readonly Operation[]): boolean | undefined {
  if (operations.some(({ kind, name }) => kind === "delete" && name === "manifest")) return false;
  return (
    operations.some(({ kind, name }) => kind === "put" && (name === "manifest" || name.startsWith("log/"))) || undefined
  );
}

/** What became of an owner's store. `"replaced"` is another database of the same name. */
export type Ownership = "owned" | "taken" | "replaced";

/** One owner's turn. */
export class Fence {
  readonly #turn: number;
  readonly #mark: unknown;
  #guard = 0;
  /** The guard once the latest write has committed. */
  #expectedGuard = 0;
  /** The last fence number that is known to be stored. */
  #number = 0;
  #isFast = false;
  #begun = 0;
  #confirmed = 0;

  constructor(turn: number, mark: unknown = Math.random().toString(36)) {
    this.#turn = turn;
    this.#mark = mark;
  }

  /** The fence of the last owner, for a store that is too full to take a turn. It must not be used to {@link protect} a write. */
  static borrow(objects: IDBObjectStore): () => Fence {
    const last = readLast(objects, "turn");
    return () => new Fence(last().numbers[0] ?? 0, last().value ?? null);
  }

  get pending(): PendingWrites {
    return { turn: this.#turn, mark: this.#mark, confirmed: this.#confirmed, begun: this.#begun };
  }

  /** Takes the turn. The transaction fails with a `ConstraintError` if another owner has it. */
  claim(objects: IDBObjectStore): void {
    const [turn, old] = [this.#turn, this.#turn - TURNS];
    if (old > 0) {
      for (const kind of ["turn", "guard", "fence"])
        objects.delete(IDBKeyRange.bound(`.${kind}.`, `.${kind}.${pad(old)}/`));
    }
    for (const which of [0, 1]) objects.put(0, guardKey(turn - 1, which));
    objects.add(this.#mark, turnKey(turn));
  }

  /**
   * Fences the requests that `work` makes, so that a takeover fails the transaction with a `ConstraintError`. The
   * returned function must be called if it commits.
   * @param locksOut whether earlier releases refuse the store after this write, or undefined if that does not change
   * @param overtakes whether an earlier write is still in progress. This one is then guarded, because a successor blocks
   *   only the next fence number, and it may also fail with a `ConstraintError` if the earlier one fails
   */
  protect(objects: IDBObjectStore, work: () => void, locksOut: boolean | undefined, overtakes = false): () => void {
    const [turn, number, wasFast] = [this.#turn, this.#number + 1, this.#isFast];
    const isFast = !overtakes && (locksOut ?? wasFast);
    const count = ++this.#begun;
    let guard = overtakes ? this.#expectedGuard : this.#guard;
    // A write that fails may have stored its number, so the next one is guarded.
    this.#isFast = false;
    if (wasFast && isFast) {
      work();
      // The previous number stays, because WebKit commits only the deletions if the page is left now.
      if (number % PRUNE_INTERVAL === 0)
        objects.delete(IDBKeyRange.bound(fenceKey(turn, 0), fenceKey(turn, number - 2)));
      objects.add(-count, fenceKey(turn, number));
    } else {
      objects.add(0, turnKey(turn + 1));
      objects.delete(turnKey(turn + 1));
      objects.delete(guardKey(turn, guard));
      work();
      if (isFast) objects.put(-count, fenceKey(turn, number));
      objects.add(-count, guardKey(turn, (guard = 1 - guard)));
    }
    this.#expectedGuard = guard;
    return () => {
      this.#confirmed = count;
      this.#guard = guard;
      this.#isFast = isFast;
      if (isFast) this.#number = number;
    };
  }

  /** Reads who owns the store. With `resync`, also learns whether a write that seemed to fail was stored. */
  check(objects: IDBObjectStore, resync: boolean): () => Ownership {
    const turn = this.#turn;
    const last = readLast(objects, "turn");
    const mark = objects.get(turnKey(turn));
    const guard = resync ? objects.count(guardKey(turn, 1)) : undefined;
    return () => {
      const [lastTurn = 0] = last().numbers;
      if ((mark.result ?? null) !== this.#mark) return lastTurn < turn + TURNS ? "replaced" : "taken";
      if (guard) this.#guard = guard.result;
      return lastTurn === turn ? "owned" : "taken";
    };
  }

  /** Runs `work` unless there is a successor. It adds no keys, but the transaction has to wait for this page. */
  ifOwner(objects: IDBObjectStore, work: () => void): () => boolean {
    const successors = objects.count(IDBKeyRange.bound(turnKey(this.#turn + 1), ".turn/"));
    successors.addEventListener("success", () => successors.result === 0 && work());
    this.#isFast = false;
    return () => successors.result === 0;
  }
}
