// @ts-check
// The CodeMirror editor, with completion of the client's methods.
import {
  acceptCompletion,
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  ifNotIn,
} from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { javascriptLanguage, localCompletionSource } from "@codemirror/lang-javascript";
import { bracketMatching, indentOnInput, syntaxHighlighting } from "@codemirror/language";
import { EditorState, StateEffect, StateField } from "@codemirror/state";
import { Decoration, EditorView, keymap, lineNumbers, tooltips } from "@codemirror/view";
import { classHighlighter } from "@lezer/highlight";

/** @import { Completion, CompletionSource } from "@codemirror/autocomplete" */

const GLOBALS = [
  "redis",
  "connect",
  "sleep",
  "console.log",
  "crypto.randomUUID",
  "Date.now",
  "await",
  "async",
  "const",
  "return",
  "function",
];
/** The methods that are not a single command. */
const HELPERS = Object.entries({
  call: 'Runs any command: redis.call("GET", "key")',
  pipeline: "Collects commands, which exec() sends in one round trip.",
  multi: "Collects commands, which exec() runs as a transaction.",
  exec: "Sends a pipeline or transaction, and returns its replies.",
  script: "Turns Lua into a function: redis.script(source, { keys: 1 })",
  transaction: "Watches keys, and retries a transaction until none has changed.",
  scanIterator: 'Iterates over keys: for await (const key of redis.scanIterator({ match: "a*" }))',
  subscribe: "Listens to a channel: await redis.subscribe(channel, listener)",
}).map(([label, info]) => ({ label, info }));

/**
 * @param {Completion[]} methods
 * @param {string[]} services
 * @returns {CompletionSource}
 */
const completeClient = (methods, services) => (context) => {
  const word = context.matchBefore(/\w*/);
  if (!word) return null;
  const before = context.state.sliceDoc(Math.max(word.from - 500, 0), word.from);
  const result = { from: word.from, validFor: /^\w*$/ };
  if (/(?:\b(?:redis|pipeline|multi|client|master|replica)|\b(?:multi|pipeline|connect)\([^;]*\))\s*\.$/.test(before))
    return { ...result, options: [...HELPERS, ...methods] };
  if (before.endsWith(".") || (!word.text && !context.explicit)) return null;
  return { ...result, options: [...GLOBALS, ...services].map((label) => ({ label })) };
};

const theme = EditorView.theme({
  "&": { border: "1px solid var(--line)", borderRadius: "var(--radius)" },
  "&.cm-focused": { outline: "2px solid var(--accent)", outlineOffset: "-2px" },
  ".cm-scroller": { flexGrow: 1, fontFamily: "var(--mono)", borderRadius: "var(--radius)" },
  ".cm-errorLine": {
    background: "color-mix(in oklab, var(--error) 10%, transparent)",
    boxShadow: "inset 3px 0 var(--error)",
  },
  ".cm-content": { caretColor: "var(--text)", minHeight: "7rem" },
  // A wrapped line continues with an indent.
  ".cm-line": { paddingLeft: "calc(6px + 6ch)", textIndent: "-6ch" },
  ".cm-gutters": { background: "var(--raised)", color: "var(--quiet)", border: "0" },
  ".cm-tooltip": { background: "var(--raised)", border: "1px solid var(--line)" },
  ".cm-tooltip-autocomplete ul li[aria-selected]": { background: "var(--accent)", color: "var(--ground)" },
  ".tok-keyword": { color: "light-dark(#7d3f98, #cf9be6)" },
  ".tok-string, .tok-string2": { color: "var(--accent)" },
  ".tok-number, .tok-bool": { color: "var(--warm)" },
  ".tok-comment": { color: "var(--quiet)" },
});

/** @type {import("@codemirror/state").StateEffectType<number | undefined>} */
const setErrorLine = StateEffect.define();
/** The mark on the line of an error, which the next edit removes. */
const errorLine = StateField.define({
  create: () => Decoration.none,
  update(marks, { docChanged, effects, state }) {
    const effect = effects.find((one) => one.is(setErrorLine));
    if (!effect) return docChanged ? Decoration.none : marks;
    if (!effect.value) return Decoration.none;
    return Decoration.set(Decoration.line({ class: "cm-errorLine" }).range(state.doc.line(effect.value).from));
  },
  provide: (field) => EditorView.decorations.from(field),
});

/** @type {(editor: EditorView, line: number) => number} */
const existingLine = ({ state }, line) => Math.min(Math.max(line, 1), state.doc.lines);

/**
 * @param {EditorView} editor
 * @param {number} [line] Without it, the mark is removed.
 */
export function markError(editor, line) {
  editor.dispatch({ effects: setErrorLine.of(line && existingLine(editor, line)) });
}

/**
 * @param {EditorView} editor
 * @param {{ line: number, column: number }} position
 */
export function moveCursor(editor, { line, column }) {
  const { from, to } = editor.state.doc.line(existingLine(editor, line));
  const anchor = Math.min(from + Math.max(column - 1, 0), to);
  editor.dispatch({ selection: { anchor }, effects: EditorView.scrollIntoView(anchor, { y: "center" }) });
  editor.focus();
}

/**
 * Tab only accepts a completion, so that it can always move the focus out of the editor.
 * @param {string} source
 * @param {{ methods: Completion[], services: string[], onRun: () => void, onChange: (source: string) => void }} options
 */
export function createEditor(source, { methods, services, onRun, onChange }) {
  const run = () => (onRun(), true);
  const extensions = [
    keymap.of([
      { key: "Mod-Enter", run },
      { key: "Ctrl-Enter", run },
      { key: "Tab", run: acceptCompletion },
      ...closeBracketsKeymap,
      ...defaultKeymap,
      ...historyKeymap,
    ]),
    javascriptLanguage,
    syntaxHighlighting(classHighlighter),
    autocompletion({
      icons: false,
      override: [
        ifNotIn(["String", "TemplateString", "LineComment", "BlockComment"], completeClient(methods, services)),
        localCompletionSource,
      ],
    }),
    tooltips({ position: "fixed" }),
    lineNumbers(),
    errorLine,
    history(),
    closeBrackets(),
    bracketMatching(),
    indentOnInput(),
    theme,
    EditorView.lineWrapping,
    EditorView.contentAttributes.of({ "aria-label": "JavaScript code" }),
    EditorView.updateListener.of(({ docChanged, state }) => docChanged && onChange(state.doc.toString())),
  ];
  return new EditorView({ state: EditorState.create({ doc: source, extensions }) });
}
