import { useActionState } from "react";
import { MAX_NAME_LENGTH } from "../shared.ts";

export function SignIn({ onSubmit }: { onSubmit: (user: string) => Promise<void> }) {
  const [, action, isPending] = useActionState(
    (_: void, form: FormData) => onSubmit(String(form.get("user")).trim()),
    undefined,
  );
  return (
    <form className="card" action={action}>
      <h2>Demo sign-in</h2>
      <p>There is no password, so anyone can sign in with any name.</p>
      <label>
        Name <input name="user" required maxLength={MAX_NAME_LENGTH} autoComplete="nickname" />
      </label>
      <button className="primary" disabled={isPending}>
        Sign in
      </button>
    </form>
  );
}
