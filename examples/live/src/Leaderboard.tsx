import { useKey } from "cachelet/react";
import { LEADERBOARD_KEY } from "../shared.ts";
import type { Session } from "./session.ts";

export function Leaderboard(session: Session) {
  const leaders = useKey(session.db, LEADERBOARD_KEY, {
    read: (db, key) => db.zrange(key, 0, 9, { rev: true, withscores: true }),
  });
  return (
    <section className="card">
      <h2>Leaderboard</h2>
      <p>{leaders?.length === 0 ? "Nobody has ordered yet." : "Cups ordered by each user."}</p>
      <ol>
        {leaders?.map(([user, cups]) => (
          <li key={user} aria-current={user === session.user}>
            <span>{user}</span> <b>{cups}</b>
          </li>
        ))}
      </ol>
    </section>
  );
}
