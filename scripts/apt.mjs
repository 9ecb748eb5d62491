// Installs system packages with Debian's apt. It asks first, except in CI. Without a terminal, or with
// CACHELET_NO_INSTALL=1, it prints instructions instead.
import { createInterface } from "node:readline";
import { Advice, ask, find, noInstall, onCi, run, say } from "./shell.mjs";

/**
 * Asks a question on the terminal. The default is no.
 * @param {string} question
 * @returns {Promise<boolean>}
 */
function confirm(question) {
  if (!process.stdin.isTTY) return Promise.resolve(false);
  return new Promise((resolve) => {
    const terminal = createInterface({ input: process.stdin, output: process.stderr });
    terminal.on("close", () => resolve(false)).on("SIGINT", () => process.exit(130));
    terminal.question(`cachelet: ${question} [y/N] `, (answer) => {
      resolve(/^y(?:es)?$/i.test(answer.trim()));
      terminal.close();
    });
  });
}

/** Install packages, or say how. `takes` is the time and space to announce. */
export async function install(packages, { why, takes }) {
  const isRoot = process.getuid?.() === 0;
  const apt = find("apt-get");
  const sudo = isRoot ? null : find("sudo");
  const command = `${isRoot ? "" : "sudo "}apt-get install ${packages.join(" ")}`;
  if (!apt) {
    throw new Advice(`${why}\n  This system has no apt-get, so install the counterparts of these Debian packages yourself: ${packages.join(" ")}.`);
  }
  if (noInstall) {
    throw new Advice(`${why}\n  CACHELET_NO_INSTALL is set, so nothing was installed. Run:\n    ${command}\n  and start again.`);
  }
  if (!isRoot && !sudo) throw new Advice(`${why}\n  Installing needs root. Run as root:\n    apt-get install ${packages.join(" ")}\n  and start again.`);

  say(`${why}`);
  if (!onCi && !(await confirm(`Run "${command}" (${takes})?`))) {
    throw new Advice(`nothing was installed. Run this command, then try again:\n    ${command}`);
  }
  say(`installing ${packages.join(" ")}`);
  const run_ = (args) =>
    run(isRoot ? apt : sudo, isRoot ? args : ["DEBIAN_FRONTEND=noninteractive", apt, ...args], {
      stdio: ["inherit", "ignore", "inherit"],
      env: { ...process.env, DEBIAN_FRONTEND: "noninteractive" },
    });
  const installing = ["install", "-y", "-q", "--no-install-recommends", ...packages];
  // A fresh machine has no package lists, an old one lists what the mirror has since replaced.
  const known = ask("apt-cache", ["show", "--no-all-versions", ...packages]) !== null;
  if (known && (await run_(installing))) return;
  say("fetching apt's package lists (under a minute)");
  await run_(["update", "-q"]);
  if (await run_(installing)) return;
  throw new Advice(`apt-get could not install ${packages.join(" ")}.\n  See its message above. Run it manually:\n    ${command}\n  and start again.`);
}
