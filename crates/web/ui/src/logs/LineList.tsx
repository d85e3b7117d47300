// The lines. All are in the document, so that the browser can search and select them; it lays out only those in sight.

import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { IconButton } from "../editor/buttons";
import { formatDateTime, timeZoneName } from "../format/time";
import { setParams } from "../shell/router";
import { fieldValue } from "./fields";
import { type LogLine, toSeconds } from "./line";
import { LineRow, type RowOptions } from "./LineRow";
import { escapeRegex, type LogQuery } from "./query";
import { comparedFields, searchedTerms } from "./search";
import { isMarked, lineId, type LogsView, toggleColumn } from "./view";

const MEAN_BLOCK_LINES = 31;
const MAX_COLUMN_CHARACTERS = 40;
const KEY_MOVES: Record<string, number> = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1 };

/** The lines themselves decide where a block ends, so new lines of a tail leave the other blocks as they are. */
function toBlocks(lines: LogLine[]): LogLine[][] {
  const blocks: LogLine[][] = [[]];
  for (const line of lines) {
    blocks.at(-1)!.push(line);
    if (line.hash % MEAN_BLOCK_LINES === 0) blocks.push([]);
  }
  return blocks.filter((block) => block.length > 0);
}

function columnWidth(name: string, lines: LogLine[]): string {
  const longest = Math.max(...lines.map((line) => fieldValue(line, name).length));
  return `max(${Math.min(longest, MAX_COLUMN_CHARACTERS) + 0.1}ch, ${name.length}ch + 50px)`;
}

const dayOf = (seconds: number) => formatDateTime(seconds).slice(0, 10);

/** The list is one stop for Tab, and arrows move within it. */
function moveFocus(event: KeyboardEvent) {
  if (!(event.key in KEY_MOVES) || event.ctrlKey || event.metaKey || event.altKey) return;
  const buttons = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>(".log-time")];
  const index = buttons.indexOf(event.target as HTMLElement);
  if (index < 0) return;
  event.preventDefault();
  buttons[index + KEY_MOVES[event.key]]?.focus();
}

export function LineList({ lines, query, view }: { lines: LogLine[]; query?: LogQuery; view: LogsView }) {
  const { columns, wraps, isRaw } = view;
  const root = useRef<HTMLDivElement>(null);
  const showsDate = [lines[0], lines.at(-1)!].some(
    (line) => dayOf(toSeconds(line.timeNs)) !== dayOf(Date.now() / 1000),
  );
  const options = useMemo((): RowOptions => {
    const stages = query?.stages ?? [];
    const texts = [...stages.flatMap((stage) => stage.literals ?? []), ...searchedTerms(stages)].filter((text) =>
      text.trim(),
    );
    const pattern = texts.map(escapeRegex).join("|");
    const hits = pattern ? new RegExp(`(${pattern})`, "i") : undefined;
    return { query, columns, showsDate, wraps, isRaw, hits, comparedFields: comparedFields(stages) };
  }, [query, columns.join(), showsDate, wraps, isRaw]);
  const widths = useMemo(() => columns.map((name) => columnWidth(name, lines)), [options, lines]);

  const marked = lines.find((line) => isMarked(line, view));
  useLayoutEffect(() => {
    root.current!.querySelector("[aria-current=true]")?.scrollIntoView({ block: "center" });
  }, [marked?.key, marked && lines.indexOf(marked)]);

  // After going back, the line that was left comes into sight again.
  useLayoutEffect(() => void root.current!.querySelector(".log-details")?.scrollIntoView({ block: "nearest" }), []);

  const tracks = [showsDate ? "23ch" : "12ch", ...widths];
  const style = { "--columns": tracks.join(" "), "--least-width": `calc(${tracks.join(" + 1.5ch + ")} + 35ch)` };
  return (
    <div ref={root} class={wraps ? "log-list wraps" : "log-list"} style={style} onKeyDown={moveFocus}>
      <ColumnHeads columns={columns} />
      {toBlocks(lines).map((block) => (
        <div key={block.at(-1)!.key} class="log-block" style={{ "--lines": block.length }}>
          {block.map((line) => (
            <LineRow
              key={line.key}
              line={line}
              options={options}
              isMarked={line === marked}
              isOpen={view.opened.includes(lineId(line))}
              isTabStop={line === (marked ?? lines[0])}
            />
          ))}
        </div>
      ))}
    </div>
  );
}

function ColumnHeads({ columns }: { columns: string[] }) {
  const swap = (a: number, b: number) => setParams({ column: columns.with(a, columns[b]).with(b, columns[a]) });
  return (
    <div class="log-heads">
      <span title={timeZoneName()}>time</span>
      {columns.map((name, index) => (
        <span key={name} class="side-row">
          {name}
          {index > 0 && <IconButton icon="‹" label={`Move ${name} left`} onClick={() => swap(index, index - 1)} />}
          <IconButton icon="×" label={`Remove column ${name}`} onClick={() => toggleColumn(columns, name)} />
        </span>
      ))}
      <span>line</span>
    </div>
  );
}
