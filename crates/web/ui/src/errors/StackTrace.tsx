// The text of an event. In a stack trace, the application's frames stand out and those of libraries are folded.

import "./StackTrace.css";
import { useMemo } from "preact/hooks";
import { plural } from "../format/number";
import { LogText } from "../logs/LogText";
import { groupFrames } from "../traces/waterfall/stacks";

export function StackTrace({ text }: { text: string }) {
  const groups = useMemo(() => groupFrames(text), [text]);
  return (
    <div class="stack-trace">
      {groups.map(({ kind, texts }) => {
        const lines = (
          <pre class={`frames-${kind}`} title={kind === "own" ? "The application's own code" : undefined}>
            <LogText text={texts.join("\n")} />
          </pre>
        );
        if (kind !== "folded") return lines;
        return (
          <details>
            <summary>{plural(texts.length, "library frame")}</summary>
            {lines}
          </details>
        );
      })}
    </div>
  );
}
