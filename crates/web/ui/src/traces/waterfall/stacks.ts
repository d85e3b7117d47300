// Shortens a stack trace to the frames that its reader looks for: those of the application, and the innermost.

import { plural } from "../../format/number";
import { clip } from "../../logs/spans";

/** A frame, or a line of other text. */
interface StackPart {
  text: string;
  isFrame: boolean;
}

/** The bars are those of Python's exception groups. */
const PYTHON_FRAME = /^[ |]+File "/;
const PYTHON_SOURCE = /^(?: *\|)? {4,}[^ |+]/;
const PYTHON_CARETS = /^[ |]+[~^]+$/;
/** Java, Node.js and .NET. */
const AT_FRAME = /^\s+at \S/;
/** Go writes the function on the line before. */
const GO_LOCATION = /^\t\S+\.(?:go|s):\d/;
const LIBRARY_PATH =
  /[/\\](?:site-packages|dist-packages|lib\/python[\d.]+|node_modules|pkg\/mod|local\/go\/src)[/\\]|"<frozen |[ (]node:/;
const LIBRARY_PACKAGE =
  /^\s+at (?:javax?|jakarta|jdk|sun|kotlinx?|scala|org\.(?:apache|eclipse|hibernate|springframework)|io\.(?:netty|opentelemetry)|System|Microsoft)\./;

const isOwnFrame = ({ text, isFrame }: StackPart) => isFrame && !LIBRARY_PATH.test(text) && !LIBRARY_PACKAGE.test(text);

function splitFrames(text: string): StackPart[] {
  const parts: StackPart[] = [];
  let isInPythonFrame = false;
  for (const line of text.trimEnd().split(/\r?\n/)) {
    const last = parts.at(-1);
    const startsFrame = PYTHON_FRAME.test(line) || AT_FRAME.test(line);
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

/** `parts` begin with the innermost frame. Each exception of a chain keeps its own. */
function foldLibraries(parts: StackPart[]): string[] {
  // An application that is installed as a package looks like a library.
  if (!parts.some(isOwnFrame)) return parts.map(({ text }) => text);
  const isFolded = (at: number) => parts[at]?.isFrame && parts[at - 1]?.isFrame && !isOwnFrame(parts[at]);
  let folded = 0;
  return parts.flatMap(({ text }, at) => {
    folded = isFolded(at) ? folded + 1 : 0;
    if (folded === 0) return text;
    return isFolded(at + 1) ? [] : `  ⋯ ${plural(folded, "library frame")}`;
  });
}

/** Returns about `length` characters from the inner end, or `null` if `text` has no frames. */
export function shortenStack(text: string, length: number): string | null {
  const parts = splitFrames(text);
  if (!parts.some(({ isFrame }) => isFrame)) return null;
  const isInnermostLast = parts.some((part) => PYTHON_FRAME.test(part.text));
  const kept: string[] = [];
  let left = length;
  for (const part of foldLibraries(isInnermostLast ? parts.toReversed() : parts)) {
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
