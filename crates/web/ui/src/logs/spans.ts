// Cuts untrusted text into spans: ANSI styles, web links, search hits, and control characters made visible.

export interface TextSpan {
  text: string;
  /** CSS classes from a fixed set. */
  classes: string;
  href?: string;
}

interface AnsiStyle {
  color?: number;
  isBold?: boolean;
}

/* oxlint-disable no-control-regex */
/** Styles, which are captured; other control sequences; operating system commands such as titles and hyperlinks. */
const ANSI_SEQUENCE = /\x1b\[([\d;:]*)m|\x1b\[[0-?]*[ -/]*[@-~]|\x1b[()][\dA-Za-z]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)/;
/** Characters that are invisible or reorder the text around them. */
const CONTROL = /([\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff])/;
/* oxlint-enable no-control-regex */
/** ASCII only and without user names, so that a link leads to the host that it shows. */
const WEB_LINK = /\b(https?:\/\/(?![\w.:-]*@)[\w.:-]*\w(?:\/(?:[\w.~:/?#@!$&*+,;=%-]*[\w/=])?)?)/;
/** Text with more spans is shown without styles, so that one line cannot slow the page down. */
const MAX_SPANS = 400;

/** The nearest of the eight basic colours. Exact colours are not used: they could match the background. */
function basicColor(channels: number[]): number {
  const threshold = Math.max(...channels) * 0.6;
  return channels.reduce((color, channel, bit) => color | (Number(channel > threshold) << bit), 0);
}

function paletteColor(index = 0): number {
  if (index < 16) return index % 8;
  return index > 231 ? 0 : basicColor([36, 6, 1].map((unit) => Math.floor((index - 16) / unit) % 6));
}

function applyCodes(before: AnsiStyle, parameters: string): AnsiStyle {
  let style = { ...before };
  const codes = parameters.split(/;|:+/, 32).map(Number);
  for (let code; (code = codes.shift()) !== undefined;) {
    if (code === 0) style = {};
    else if (code === 1 || code === 22) style.isBold = code === 1;
    else if (code === 39) style.color = undefined;
    else if ((code >= 30 && code <= 37) || (code >= 90 && code <= 97)) style.color = code % 10;
    else if (code === 38 || code === 48) {
      const color = codes.shift() === 5 ? paletteColor(codes.shift()) : basicColor(codes.splice(0, 3));
      if (code === 38) style.color = color;
    }
  }
  return style;
}

function styledSpans(text: string): TextSpan[] {
  let style: AnsiStyle = {};
  return text.split(ANSI_SEQUENCE).flatMap((part: string | undefined, i) => {
    if (i % 2 && part !== undefined) style = applyCodes(style, part);
    const classes = [style.color !== undefined && `ansi-${style.color}`, style.isBold && "ansi-bold"];
    return i % 2 || !part ? [] : { text: part, classes: classes.filter(Boolean).join(" ") };
  });
}

/** Changes the parts that the only group of `pattern` captures. */
const mark = (spans: TextSpan[], pattern: RegExp, change: (text: string) => Partial<TextSpan>) =>
  spans.flatMap((span) =>
    span.text.split(pattern).flatMap((text, i) => (text ? { ...span, text, ...(i % 2 ? change(text) : {}) } : [])),
  );

const writeOut = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;

/** The text without styles and with control characters written out, for places that cannot have elements. */
export const plainText = (text: string) =>
  styledSpans(text)
    .map((span) => span.text.replace(new RegExp(CONTROL, "g"), writeOut))
    .join("");

/** `hits` has one group, which captures what to highlight. */
export function toSpans(text: string, hits?: RegExp): TextSpan[] {
  let spans = mark(styledSpans(text.replace(/\r(?=\n|$)/g, "")), WEB_LINK, (href) => ({ href }));
  if (hits) spans = mark(spans, hits, () => ({ classes: "log-hit" }));
  spans = mark(spans, CONTROL, (character) => ({ text: writeOut(character), classes: "log-control" }));
  return spans.length > MAX_SPANS ? [{ text: plainText(text), classes: "" }] : spans;
}

/** Cuts `text` after `length` characters, and says so with `…`. */
export const clip = (text: string, length: number) =>
  text.length > length ? `${text.slice(0, length).replace(/[\ud800-\udbff]$/, "")}…` : text;

/** A value for a cell or a tooltip. */
export const shortText = (text: string) => plainText(clip(text, 200));

/** The first and the last line of a longer entry. If that is a frame, the exception above it says more. */
export function foldLines(text: string): string {
  const lines = text.trim().split(/\r?\n/);
  if (lines.length <= 3 || /^[{[]$/.test(lines[0])) return text;
  const cause = lines.slice(1).findLast((line) => /^(?:Caused by: )?[\w.$]*(?:Error|Exception)\b/.test(line));
  return `${lines[0]} ⋯ ${lines.length - 2} lines ⋯ ${(/^\s/.test(lines.at(-1)!) && cause) || lines.at(-1)}`;
}
