// `set-proc-title` and `proc-title-template`.
import type { HostSettings } from "../options.js";
import { setTitle } from "../title.js";

/** Options whose values are or can contain credentials. */
const SECRET_OPTION = /^--(?:.*(?:pass|auth|token)|user|sentinel|rename-command)$/i;

/** A server's options with their credentials masked. */
function masked(args: readonly string[]): string[] {
  let isSecret = false;
  return args.map((word) => {
    if (!word.startsWith("--")) return isSecret ? "***" : word;
    isSecret = SECRET_OPTION.test(word);
    return word;
  });
}

/** The title of a server's process. */
export class ServerTitle {
  readonly #args: readonly string[];
  readonly #settings: HostSettings;
  readonly #isEnabled: boolean;
  #template: string;

  constructor(args: readonly string[], settings: HostSettings, parameter: (name: string) => string) {
    this.#args = args;
    this.#settings = settings;
    this.#isEnabled = parameter("set-proc-title") === "yes";
    this.#template = parameter("proc-title-template");
  }

  /** Sets the title. Returns false if credentials remain visible in the command line. */
  show(): boolean {
    const args = masked(this.#args);
    const title = this.#isEnabled ? this.#expand() : ["cachelet serve", ...args].join(" ");
    return setTitle(title) || args.every((word, at) => word === this.#args[at]);
  }

  /** Takes the changes of a CONFIG SET: the kind, name, value and previous value of each. */
  update(changes: readonly string[]): void {
    for (let at = 0; at < changes.length; at += 4) {
      if (changes[at] !== "parameter" || changes[at + 1] !== "proc-title-template") continue;
      this.#template = changes[at + 2]!;
      this.show();
    }
  }

  #expand(): string {
    const { bind, port, tlsPort, unixSocket, clusterPort, configFile } = this.#settings;
    const listening = Number(port) || tlsPort;
    const variables: Record<string, string | number> = {
      title: "cachelet serve",
      "listen-addr": listening ? `${bind[0]}:${listening}` : unixSocket && `unixsocket:${unixSocket}`,
      "server-mode": clusterPort ? "[cluster]" : this.#args.includes("--sentinel") ? "[sentinel]" : "",
      port: Number(port) || 0,
      "tls-port": tlsPort,
      unixsocket: unixSocket,
      "config-file": configFile || "-",
    };
    const title = this.#template.replace(/\{([a-z-]+)\}/g, (whole, name: string) => String(variables[name] ?? whole));
    return title.trim() || "cachelet serve";
  }
}
