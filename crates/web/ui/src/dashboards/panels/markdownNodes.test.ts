import { type ComponentChildren, toChildArray, type VNode } from "preact";
import { expect, test } from "vitest";
import { withoutHtml } from "./Markdown";
import { renderMarkdown } from "./markdownNodes";

type NodeProps = { children?: ComponentChildren; href?: string; start?: number };

/** Writes elements as `name(children)`, so that they differ from text that looks like HTML. */
function outline(nodes: ComponentChildren): string {
  const parts = toChildArray(nodes).map((node) => {
    if (typeof node !== "object") return String(node);
    const { type, props } = node as VNode<NodeProps>;
    if (typeof type !== "string") return outline((type as (props: NodeProps) => ComponentChildren)(props));
    if (type === "span") return "aria-hidden" in props ? "" : outline(props.children);
    const detail = props.href ?? props.start;
    return `${type}${detail ? `[${detail}]` : ""}(${outline(props.children)})`;
  });
  return parts.join("");
}

test.each([
  [
    "# Title\nText with **bold _words_** and `a < b`",
    "strong(Title)p(Text with strong(bold em(words)) and code(a < b))",
  ],
  ["- a\n  - b\n- [x] c", "ul(li(aul(li(b)))li(☑ c))"],
  ["3. a\r\n4. b", "ol[3](li(a)li(b))"],
  ["| a | b |\n|---|--:|\n| 1 | *2* |", "table(thead(tr(th(a)th(b)))tbody(tr(td(1)td(em(2)))))"],
  ["```\n<b>&amp;</b>\n```", "pre(<b>&amp;</b>)"],
  ["http_requests_total \\* 2 &lt;b&gt; & c", "p(http_requests_total * 2 <b> & c)"],
  ["[docs](https://a.test/?b=1&amp;c=2)", "p(a[https://a.test/?b=1&c=2](docs))"],
  ["![](https://a.test/x.png)", "p(a[https://a.test/x.png](https://a.test/x.png))"],
  ["[![build](https://a.test/x.png)](https://b.test)", "p(a[https://b.test](build))"],
  ["[a](javascript:alert(1)) [b](data:text/html,x) [c](//a.test)", "p(a b c)"],
  ["a<script>alert(1)</script><img src=x onerror=alert(1)><!-- b --><my-tag>c", "p(ac)"],
  ["<div>\n      **a**\n</div>", "p(strong(a))"],
])("%j", (text, expected) => {
  expect(outline(renderMarkdown(withoutHtml(text))).replace(/\( +/g, "(")).toBe(expected);
});
