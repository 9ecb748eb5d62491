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
import { EditorState } from "@codemirror/state";
import { EditorView, keymap, lineNumbers, tooltips } from "@codemirror/view";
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
  "&": { border: "1px solid var(--line)", borderRadius: "6px" },
  "&.cm-focused": { outline: "2px solid var(--accent)", outlineOffset: "-1px" },
  ".cm-scroller": { fontFamily: "var(--mono)", borderRadius: "6px" },
  ".cm-content": { caretColor: "var(--text)", minHeight: "7rem" },
  ".cm-gutters": { background: "var(--raised)", color: "var(--quiet)", border: "0" },
  ".cm-tooltip": { background: "var(--raised)", border: "1px solid var(--line)" },
  ".cm-tooltip-autocomplete ul li[aria-selected]": { background: "var(--accent)", color: "var(--ground)" },
  ".tok-keyword": { color: "light-dark(#7d3f98, #cf9be6)" },
  ".tok-string, .tok-string2": { color: "var(--accent)" },
  ".tok-number, .tok-bool": { color: "var(--warm)" },
  ".tok-comment": { color: "var(--quiet)" },
});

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
