// Finds the frames of a stack trace that its reader looks for: those of the application, and the innermost.

import { plural } from "../../format/number";
import { clip } from "../../logs/spans";

/** A frame, or a line of other text. */
interface StackPart {
  text: string;
  isFrame: boolean;
}

/** Consecutive frames or lines of one kind. Frames of libraries are `folded`, except for the innermost. */
export interface FrameGroup {
  kind: "text" | "own" | "library" | "folded";
  texts: string[];
}

/** The bars are those of Python's exception groups. */
const PYTHON_FRAME = /^[ |]+File "/;
const PYTHON_SOURCE = /^(?: *\|)? {4,}[^ |+]/;
const PYTHON_CARETS = /^[ |]+[~^]+$/;
/** Java, Node.js and .NET. */
const AT_FRAME = /^\s+at \S/;
/** Go writes the function on the line before. */
const GO_LOCATION = /^\t\S+\.(?:go|s):\d/;
const RUBY_FRAME = /^\s*(?:from )?\S+:\d+:in [`'][^']*'$/;
/** Ruby writes the innermost frame in front of the message. */
const RUBY_MESSAGE = /^\S+:\d+:in [`'][^']*': /;
const PHP_FRAME = /^#\d+ \S+\(\d+\): /;
const FRAME_STARTS = [PYTHON_FRAME, AT_FRAME, RUBY_FRAME, RUBY_MESSAGE, PHP_FRAME];
const LIBRARY_FRAMES = [
  /[/\\](?:site-packages|dist-packages|lib\/python[\d.]+|node_modules|gems|lib\/ruby|vendor)[/\\]/,
  /"<frozen |[ (]node:|<internal:|\((?:<anonymous>|index \d+)\)$|\/usr\/(?:share|lib)\/nodejs\//,
  // Go's modules and standard library, also as -trimpath writes them.
  /\/pkg\/mod\/|@v\d+\.\d|\/(?:local|lib|share)\/go[-\d.]*\/src\/|(?:\t|\/src\/)(?:runtime|net\/http|reflect|sync)\//,
  /^\s+at (?:javax?|jakarta|jdk|(?:com\.)?sun|kotlinx?|scala|reactor|System|Microsoft)\./,
  /^\s+at (?:org\.(?:apache|eclipse|hibernate|postgresql|springframework)|io\.(?:grpc|netty|opentelemetry)|com\.(?:fasterxml|google|mysql|zaxxer))\./,
];

const isOwnFrame = ({ text, isFrame }: StackPart) => isFrame && !LIBRARY_FRAMES.some((frame) => frame.test(text));

function splitFrames(text: string): StackPart[] {
  const parts: StackPart[] = [];
  let isInPythonFrame = false;
  for (const line of text.trimEnd().split(/\r?\n/)) {
    const last = parts.at(-1);
    const startsFrame = FRAME_STARTS.some((start) => start.test(line));
    const isSource: boolean = isInPythonFrame && !startsFrame && PYTHON_SOURCE.test(line);
    isInPythonFrame = isSource || PYTHON_FRAME.test(line);
    if (isSource && PYTHON_CARETS.test(line)) continue;
    if (last && (isSource || GO_LOCATION.test(line))) {
      last.text += `\n${line}`;
      last.isFrame = true;
    } else parts.push({ text: line, isFrame: startsFrame });
  }
  return parts;
}

const isPython = (parts: StackPart[]) => parts.some(({ text }) => PYTHON_FRAME.test(text));

function groupParts(parts: StackPart[]): FrameGroup[] {
  // An application that is installed as a package looks like a library.
  if (!parts.some(isOwnFrame)) return [{ kind: "text", texts: parts.map(({ text }) => text) }];

  const inward = isPython(parts) ? 1 : -1;
  const groups: FrameGroup[] = [];
  for (const [at, part] of parts.entries()) {
    const kind = kindOf(part, parts[at + inward]);
    if (groups.at(-1)?.kind !== kind) groups.push({ kind, texts: [] });
    groups.at(-1)!.texts.push(part.text);
  }
  return groups;
}

/** Each exception of a chain keeps its innermost frame. */
function kindOf(part: StackPart, inner: StackPart | undefined): FrameGroup["kind"] {
  if (isOwnFrame(part)) return "own";
  if (!part.isFrame || RUBY_MESSAGE.test(part.text)) return "text";
  return inner?.isFrame ? "folded" : "library";
}

export const groupFrames = (text: string) => groupParts(splitFrames(text));

/** Returns about `length` characters from the inner end, or `null` if `text` has no frames. */
export function shortenStack(text: string, length: number): string | null {
  const parts = splitFrames(text);
  if (!parts.some(({ isFrame }) => isFrame)) return null;
  const isInnermostLast = isPython(parts);
  const lines = groupParts(parts).flatMap(({ kind, texts }) =>
    kind === "folded" ? `  ⋯ ${plural(texts.length, "library frame")}` : texts,
  );
  const kept: string[] = [];
  let left = length;
  for (const part of isInnermostLast ? lines.toReversed() : lines) {
    if (left <= 0) {
      kept.push("⋯");
      break;
    }
    // A long message must leave room for frames.
    const shown = clip(part, length / 3);
    kept.push(shown);
    left -= shown.length + 1;
  }
  return (isInnermostLast ? kept.toReversed() : kept).join("\n");
}
