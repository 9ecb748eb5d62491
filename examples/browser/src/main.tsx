import { Component, type ReactNode, StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App } from "./App.tsx";
import { start } from "./session.ts";

function Failure({ error }: { error: Error }) {
  return (
    <p role="alert">
      Something went wrong: {error.message}. <a href="">Reload</a>
    </p>
  );
}

class ErrorBoundary extends Component<{ children: ReactNode }> {
  state: { error?: Error } = {};

  static getDerivedStateFromError = (error: Error) => ({ error });

  render() {
    return this.state.error ? <Failure error={this.state.error} /> : this.props.children;
  }
}

const root = createRoot(document.getElementById("app")!);
start().then(
  (props) =>
    root.render(
      <StrictMode>
        <ErrorBoundary>
          <App {...props} />
        </ErrorBoundary>
      </StrictMode>,
    ),
  (error) => root.render(<Failure error={error} />),
);
