import { useState } from "react";
import { type Session, startSession } from "./session.ts";
import { Shop } from "./Shop.tsx";
import { SignIn } from "./SignIn.tsx";

export function App({ resumed }: { resumed: Session | undefined }) {
  const [session, setSession] = useState(resumed);
  const [problem, setProblem] = useState("");

  function report(work: Promise<void>) {
    setProblem("");
    return work.catch((error: Error) => setProblem(error.message));
  }

  return (
    <>
      {session ? (
        <Shop session={session} report={report} onSignedOut={() => setSession(undefined)} />
      ) : (
        <SignIn onSubmit={(user) => report(startSession(user).then(setSession))} />
      )}
      {problem && <p role="alert">{problem}</p>}
    </>
  );
}
