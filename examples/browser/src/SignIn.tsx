import { useKey } from "cachelet/react";
import type { Shared } from "cachelet/slim/tabs";
import { useActionState } from "react";
import { signIn } from "./session.ts";

const NOTICES: Record<string, string> = {
  "signed-out": "You are signed out. Your data was erased from this browser.",
  idle: "You were signed out for inactivity. Your data was erased from this browser.",
  absolute: "Your session has expired. Please sign in again.",
  rejected: "The server ended your session. Please sign in again.",
  unconfirmed: "Your data was erased from this browser, but the server did not confirm the sign-out.",
  deleted: "This site's data was cleared. Please sign in again.",
  unreadable: "Your saved data could not be read. Please sign in again.",
};

interface Form {
  name: string;
  idleSeconds: number;
  error?: string;
}

async function submit(_: Form, data: FormData): Promise<Form> {
  const form = { name: String(data.get("name")), idleSeconds: Number(data.get("idleSeconds")) };
  try {
    await signIn(form.name, form.idleSeconds);
    return form;
  } catch (error) {
    return { ...form, error: (error as Error).message };
  }
}

export function SignIn({ db, endReason }: { db: Shared; endReason: string | undefined }) {
  const notice = useKey(db, "notice") ?? endReason;
  const [form, action, isPending] = useActionState(submit, { name: "", idleSeconds: 900 });
  return (
    <form action={action}>
      <h2>Sign in</h2>
      <p role="status">{(notice && NOTICES[notice]) ?? "Use any name, then open this page in a second tab."}</p>
      <label>
        Name
        <input name="name" defaultValue={form.name} autoComplete="username" required />
      </label>
      <label>
        Idle timeout in seconds
        <input name="idleSeconds" type="number" defaultValue={form.idleSeconds} min={3} max={86400} required />
      </label>
      {form.error && <p role="alert">Could not sign in: {form.error}</p>}
      <button disabled={isPending}>Sign in</button>
    </form>
  );
}
