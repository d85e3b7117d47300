// One line of the list, which opens to its details.

import { useMemo } from "preact/hooks";
import { formatDateTime } from "../format/time";
import { findTraceInLine } from "../traces/ids";
import { traceUrl } from "../traces/links";
import { digestLine, type SearchedParts } from "./digest";
import { fieldValue, metadataNote } from "./fields";
import { levelOf, type LogLine, toSeconds } from "./line";
import { LineDetails } from "./LineDetails";
import { LogText } from "./LogText";
import type { LogQuery } from "./query";
import { clip, foldLines, shortText } from "./spans";
import { toggleLine } from "./view";

/** What all rows have in common. */
export interface RowOptions extends SearchedParts {
  query?: LogQuery;
  columns: string[];
  showsDate: boolean;
  wraps: boolean;
  isRaw: boolean;
}

interface LineRowProps {
  line: LogLine;
  options: RowOptions;
  isMarked: boolean;
  isTabStop: boolean;
  isOpen: boolean;
}

const MAX_ROW_CHARACTERS = 2000;

export function LineRow({ line, options, isMarked, isTabStop, isOpen }: LineRowProps) {
  function toggle(event: MouseEvent) {
    const target = event.target as Element;
    const isReading = target.closest("a") || !getSelection()?.isCollapsed;
    if (target.closest("button") || !isReading) toggleLine(line);
  }

  // Preact skips an element that it has rendered before, so a change of the list costs little for each unchanged row.
  return useMemo(
    () => (
      <>
        <div class="log-row" data-level={levelOf(line)} aria-current={isMarked || undefined} onClick={toggle}>
          <button
            type="button"
            class="log-time"
            title={levelOf(line)}
            aria-expanded={isOpen}
            tabIndex={isTabStop || isOpen ? 0 : -1}
          >
            {formatDateTime(toSeconds(line.timeNs), { milliseconds: true }).slice(options.showsDate ? 0 : 11)}
          </button>
          {options.columns.map((name) => (
            <span class="log-cell">{shortText(fieldValue(line, name))}</span>
          ))}
          <span class="log-text">
            <TraceLink line={line} />
            <RowText line={line} options={options} />
            <MetadataNote line={line} hits={options.hits} />
          </span>
        </div>
        {isOpen && <LineDetails line={line} {...options} />}
      </>
    ),
    [line.key, options, isMarked, isTabStop, isOpen],
  );
}

function RowText({ line, options }: Pick<LineRowProps, "line" | "options">) {
  const show = (text: string) => (
    <LogText text={clip(options.wraps ? text : foldLines(text), MAX_ROW_CHARACTERS)} hits={options.hits} />
  );
  const digest = !options.isRaw && digestLine(line, options);
  if (!digest) return show(line.text);
  return (
    <>
      <span class="log-level">{levelOf(line)}</span> {digest.request && <b>{show(digest.request)} </b>}
      {show(digest.message)} <span class="muted">{show(digest.fields)}</span>
    </>
  );
}

/** Its word comes from the style sheet, so that it is not copied with the line. Keys reach the link of the details. */
function TraceLink({ line }: { line: LogLine }) {
  const trace = findTraceInLine(line);
  return trace && <a class="log-trace" href={traceUrl(trace)} aria-label="Trace of this line" tabIndex={-1} />;
}

function MetadataNote({ line, hits }: { line: LogLine; hits?: RegExp }) {
  const note = metadataNote(line, hits);
  if (!note) return null;
  return (
    <span class="log-note">
      {" "}
      <LogText text={clip(foldLines(note), MAX_ROW_CHARACTERS)} hits={hits} />
    </span>
  );
}
