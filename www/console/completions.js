// Completion and argument hints, based on the command declarations.

/** Splits a syntax line into arguments: single words, and groups in brackets. */
export function parts(syntax) {
  const found = [];
  let depth = 0;
  for (const word of syntax.split(" ").filter(Boolean)) {
    if (depth > 0) found[found.length - 1] += ` ${word}`;
    else found.push(word);
    for (const char of word) depth += "[(<".includes(char) ? 1 : "])>".includes(char) ? -1 : 0;
  }
  return found;
}

export class Completions {
  #commands = new Map();
  /** The completions that Tab cycles through. `chosen` is the index of the one at the prompt. */
  choices = [];
  chosen = -1;
  #typed = "";

  /** @param {{ name: string, summary: string, syntax: string, since: string }[]} commands */
  constructor(commands) {
    for (const command of commands) this.#commands.set(command.name.replace("|", " "), command);
  }

  reset() {
    this.choices = [];
    this.chosen = -1;
  }

  /** Returns the command that the line starts with, and the number of words in its name. */
  #command(words) {
    const two = this.#commands.get(words.slice(0, 2).join(" ").toLowerCase());
    if (words.length > 1 && two) return [two, 2];
    return [this.#commands.get((words[0] ?? "").toLowerCase()), 1];
  }

  /** Returns the remaining arguments, indented by the length of the line. */
  hint(line) {
    const words = line.split(/\s+/).filter(Boolean);
    const [command, taken] = this.#command(words);
    if (!command) return "";
    // The syntax line begins with the command's own words.
    const all = parts(command.syntax).slice(taken);
    let given = words.length - taken;
    let at = 0;
    // Options can come in any order and number, so all of them stay visible once they start.
    while (given > 0 && at < all.length && !all[at].startsWith("[") && !all[at].endsWith("...]")) {
      at++;
      given--;
    }
    const rest = all.slice(at).join(" ");
    return rest ? `${" ".repeat(line.length)}${/\s$/.test(line) ? "" : " "}${rest}` : "";
  }

  /** Returns a one-line summary of the command that the line starts with. */
  about(line) {
    const words = line.split(/\s+/).filter(Boolean);
    const [command] = this.#command(words);
    return command
      ? `${command.name.replace("|", " ").toUpperCase()}: ${command.summary} Since ${command.since}, ${command.cost}`
      : "";
  }

  /** Returns the command names that start with this line. */
  starting(line) {
    const start = line.trimStart().toLowerCase();
    return start === ""
      ? []
      : [...this.#commands.keys()]
          .filter((name) => name.startsWith(start) && name !== start.trimEnd())
          .map((name) => name.toUpperCase())
          .sort();
  }

  /**
   * Whether Tab has something to complete. Only command names are completed, so after one, Tab moves the focus as
   * usual.
   */
  completes(line) {
    return line.trim() !== "" && (this.chosen >= 0 || this.starting(line).length > 0);
  }

  /** The line with the next completion of the command's name. */
  next(line, step) {
    if (this.chosen < 0) {
      this.#typed = line;
      const start = line.trimStart().toLowerCase();
      this.choices = [...this.#commands.keys()]
        .filter((name) => name.startsWith(start))
        .map((name) => name.toUpperCase())
        .sort();
    }
    if (this.choices.length === 0) return line;
    this.chosen =
      this.chosen < 0
        ? step > 0
          ? 0
          : this.choices.length - 1
        : (this.chosen + step + this.choices.length) % this.choices.length;
    return this.choices.length === 1 ? `${this.choices[0]} ` : (this.choices[this.chosen] ?? this.#typed);
  }
}
