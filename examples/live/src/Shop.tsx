import { useKeyState } from "cachelet/react";
import { SignedOutError } from "cachelet/remote";
import { useEffect } from "react";
import { cartKey } from "../shared.ts";
import { Cart } from "./Cart.tsx";
import { Leaderboard } from "./Leaderboard.tsx";
import { callWorker, endSession, forgetUser, type Session } from "./session.ts";

interface Props {
  session: Session;
  /** Shows the error if `work` fails. */
  report: (work: Promise<void>) => void;
  onSignedOut: () => void;
}

export function Shop({ session, report, onSignedOut }: Props) {
  const { user } = session;
  const { data, stale, error } = useKeyState(session.db, cartKey(user), { read: (db, key) => db.hgetall(key) });
  const isLive = data !== undefined && !stale && !error;

  // This covers a sign-out in any tab, and a session that the server has ended.
  useEffect(() => {
    if (!(error instanceof SignedOutError)) return;
    forgetUser(user);
    onSignedOut();
  }, [error, user, onSignedOut]);

  return (
    <>
      <header>
        <strong>{user}</strong>
        <span role="status" className={isLive ? "live" : undefined}>
          {isLive ? "Live" : stale ? "Stale: reconnecting…" : "Connecting…"}
        </span>
        <button onClick={() => report(endSession(session))}>Sign out</button>
      </header>
      <div className="columns">
        <Cart counts={data} isLive={isLive} write={(action, query) => report(callWorker(action, { user, ...query }))} />
        <Leaderboard {...session} />
      </div>
    </>
  );
}
