// A field for a query with its Run button. It is a plain text area until someone turns to it and CodeMirror has loaded.

import "./editor.css";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { isAddressOrId, openSearch } from "../shell/logSearch";
import { useTimeRange } from "../shell/timeRange";
import type { RichEditor } from "./richEditor";

const LANGUAGES = {
  logql: { label: "LogQL query", placeholder: '{app="web"} |= "error"', load: () => import("./logql") },
  promql: { label: "PromQL query", placeholder: "rate(http_requests_total[5m])", load: () => import("./promql") },
  traceql: {
    label: "TraceQL query",
    placeholder: "A trace id, or { duration > 1s }",
    load: () => import("./traceql"),
  },
};

interface QueryEditorProps {
  language: keyof typeof LANGUAGES;
  /** A change replaces what was typed. */
  value: string;
  onRun: (query: string) => void;
  /** Gets the text after each change. With it, there is no Run button, and no check that would refuse variables. */
  onEdit?: (query: string) => void;
  /** Gets the text whenever it changes, for buttons that must not take the query that ran before. */
  onType?: (query: string) => void;
  /** More buttons. */
  children?: ComponentChildren;
}

export function QueryEditor({ language, value, onRun, onEdit, onType, children }: QueryEditorProps) {
  const { label, placeholder, load } = LANGUAGES[language];
  const plain = useRef<HTMLTextAreaElement>(null);
  const host = useRef<HTMLDivElement>(null);
  const [rich, setRich] = useState<RichEditor>();

  function run() {
    const typed = (rich ?? plain.current!).value.trim();
    if (!onEdit && language === "promql" && isAddressOrId(typed)) openSearch(typed);
    else onRun(typed);
  }

  function edit(typed: string) {
    onEdit?.(typed);
    onType?.(typed.trim());
  }

  const range = useTimeRange();
  const latest = useRef({ run, range, edit });
  latest.current = { run, range, edit };

  useLayoutEffect(() => {
    (rich ?? plain.current!).value = value;
    onType?.(value);
  }, [value]);
  useLayoutEffect(() => rich?.destroy, [rich]);

  async function upgrade() {
    // The text area goes on working if the scripts do not arrive.
    const modules = await Promise.all([import("./richEditor"), load()]).catch(() => null);
    if (!modules || !host.current || host.current.shadowRoot) return;
    const [{ replaceTextArea }, { languageSupport }] = modules;
    const support = languageSupport(() => latest.current.range, !onEdit);
    const onChange = (query: string) => latest.current.edit(query);
    setRich(replaceTextArea(plain.current!, host.current, support, () => latest.current.run(), onChange));
  }

  function runOnEnter(event: KeyboardEvent) {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    run();
  }

  return (
    <div class="editor row">
      <div class="editor-field" onPointerEnter={upgrade}>
        <textarea
          ref={plain}
          rows={1}
          aria-label={label}
          placeholder={placeholder}
          spellcheck={false}
          autocapitalize="off"
          onFocus={upgrade}
          onInput={(event) => edit(event.currentTarget.value)}
          onKeyDown={runOnEnter}
        />
        <div ref={host} />
      </div>
      {!onEdit && (
        <button type="button" class="primary" title="Enter runs the query; Shift-Enter begins a new line" onClick={run}>
          Run
        </button>
      )}
      {children}
    </div>
  );
}
