// The form field `yaml`: plain text beside the line numbers that the server's errors refer to.

import { useLayoutEffect, useRef, useState } from "preact/hooks";

const MIN_ROWS = 14;

export function YamlField({ initial }: { initial: string }) {
  const [text, setText] = useState(initial);
  const ref = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => {
    ref.current!.setSelectionRange(0, 0);
    ref.current!.focus();
  }, []);
  const numbers = text.split("\n").map((_, index) => index + 1);
  return (
    <div class="yaml-field mono">
      <pre class="muted" aria-hidden="true">
        {numbers.join("\n")}
      </pre>
      <textarea
        ref={ref}
        name="yaml"
        aria-label="YAML"
        class="grow"
        required
        spellcheck={false}
        autocapitalize="off"
        rows={Math.max(MIN_ROWS, numbers.length + 1)}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
    </div>
  );
}
