// The text of a panel. The parser is loaded on demand.

import { useData } from "../../api/useData";

const CODE_OR_HTML =
  /(```[^]*?```|`[^`\n]+`)|<(script|style)\b[^]*?<\/\2>|<!--[^]*?-->|<\/?([a-z]\w*)(?:\s[^<>]*)?\/?>/gi;
const MAX_CHARACTERS = 20_000;

/** Keeps the text of elements. Public copies of dashboards use this too, since a comment can hold a secret. */
export function withoutHtml(text = ""): string {
  return text
    .slice(0, MAX_CHARACTERS)
    .replace(CODE_OR_HTML, (_, code, _element, tag) => code ?? (/^(p|div|br|li|tr|h\d)$/i.test(tag) ? "\n\n" : ""));
}

export function Markdown({ text }: { text?: string }) {
  const source = withoutHtml(text);
  const { data, error } = useData(async () => (await import("./markdownNodes")).renderMarkdown(source), [source]);
  return <div class="dash-markdown">{error ? source : data}</div>;
}
