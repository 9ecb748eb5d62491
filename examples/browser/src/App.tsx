import { useSession } from "cachelet/react";
import { useTransition } from "react";
import { Cart } from "./Cart.tsx";
import { Products } from "./Products.tsx";
import { signOut, type start } from "./session.ts";
import { SignIn } from "./SignIn.tsx";

export function App({ sessions, db }: Awaited<ReturnType<typeof start>>) {
  const { session, expiresAt, warning, checking, endReason } = useSession(sessions);
  // A transition passes a failure to the error boundary.
  const [, startTransition] = useTransition();
  if (!session) return <SignIn db={db} endReason={endReason} />;
  // A tab that returns from a freeze or the back/forward cache shows nothing until it has checked the session.
  return (
    <div key={session.id} className="shop" hidden={checking}>
      <section aria-label="Account" className="account row">
        <p>
          Signed in as <strong>{session.user}</strong>
          <small>Until {new Date(expiresAt!).toLocaleTimeString()}, unless you use any tab</small>
          {warning && <small role="alert">Your session is about to expire.</small>}
        </p>
        <button onClick={() => startTransition(() => signOut(session))}>Sign out</button>
      </section>
      <Products session={session} />
      <Cart session={session} />
    </div>
  );
}
