import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App } from "./App.tsx";
import { resumeSession } from "./session.ts";

// With `offline: true`, this does not wait for the server.
void resumeSession().then((session) =>
  createRoot(document.getElementById("app")!).render(
    <StrictMode>
      <App resumed={session} />
    </StrictMode>,
  ),
);
