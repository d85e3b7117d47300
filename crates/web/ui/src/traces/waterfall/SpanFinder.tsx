// Steps through the spans that contain a text, and through those that failed.

import { useMemo, useState } from "preact/hooks";
import { formatCount, plural } from "../../format/number";
import { valueText } from "../values";
import { nextAfter, type WaterfallRow } from "./rows";
import type { TraceSpan } from "./trace";

interface SpanFinderProps {
  rows: WaterfallRow[];
  selected: WaterfallRow;
  onSelect: (row?: WaterfallRow) => void;
}

function searchedText({ id, name, service, otlp: { attributes = [], events = [], status } }: TraceSpan): string {
  const pairs = [...attributes, ...events.flatMap((event) => event.attributes ?? [])];
  const texts = pairs.map(({ key, value }) => `${key}=${valueText(value)}`);
  return [id, name, service, status?.message, ...texts].join("\n").toLowerCase();
}

export function SpanFinder({ rows, selected, onSelect }: SpanFinderProps) {
  const [typed, setTyped] = useState("");
  const needle = typed.trim().toLowerCase();
  const spanRows = useMemo(() => rows.filter(({ repeats }) => !repeats), [rows]);
  const failed = useMemo(() => spanRows.filter(({ span }) => span.isError), [rows]);
  const texts = useMemo(() => (needle ? spanRows.map(({ span }) => searchedText(span)) : []), [rows, needle === ""]);
  const matches = useMemo(() => spanRows.filter((_, index) => texts[index]?.includes(needle)), [rows, needle]);
  const place = matches.indexOf(selected) + 1;

  function findNext(event: Event) {
    event.preventDefault();
    onSelect(nextAfter(matches, selected));
  }

  return (
    <>
      <form class="row grow" role="search" onSubmit={findNext}>
        <input
          type="search"
          aria-label="Find in the spans"
          placeholder="Find in the spans"
          title="Enter goes to the next match"
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
        <span class="muted small" role="status">
          {needle && (place > 0 ? `${formatCount(place)} of ` : "") + plural(matches.length, "span")}
        </span>
      </form>
      {failed.length > 0 && (
        <button type="button" class="small" onClick={() => onSelect(nextAfter(failed, selected))}>
          Next error <span class="badge error">{formatCount(failed.length)}</span>
        </button>
      )}
    </>
  );
}
