// An opened line: its whole text and exact time, its fields, and links to it.

import { CopyButton } from "../components/CopyButton";
import { IconButton } from "../editor/buttons";
import { formatDateTime, timeZoneName } from "../format/time";
import { useTimeRange } from "../shell/timeRange";
import { findTraceInLine } from "../traces/ids";
import { traceUrl } from "../traces/links";
import { ColumnButton } from "./FieldPanel";
import { listedFields } from "./fields";
import { fractionOf, type LogLine, toSeconds } from "./line";
import { LogText } from "./LogText";
import { type LogQuery, streamQuery } from "./query";
import { clip } from "./spans";
import { lineUrl, showFiltered } from "./view";

interface LineDetailsProps {
  line: LogLine;
  query?: LogQuery;
  columns: string[];
  hits?: RegExp;
}

const MAX_FIELDS = 200;
const MAX_VALUE_CHARACTERS = 10_000;

export function LineDetails({ line, query, columns, hits }: LineDetailsProps) {
  const fields = listedFields(line);
  const range = useTimeRange();
  const trace = findTraceInLine(line);
  return (
    <div class="log-details" role="group" aria-label="Details of the line">
      <div class="row">
        {query && (
          <a class="button small" href={lineUrl(line, streamQuery(query, line.labels))}>
            Show context
          </a>
        )}
        {trace && (
          <a class="button small" href={traceUrl(trace)}>
            Open trace
          </a>
        )}
        {query && <CopyButton class="small" label="Copy link" text={lineUrl(line, query)} />}
        <CopyButton class="small" label="Copy line" text={line.text} />
        <span class="muted">
          {formatDateTime(toSeconds(line.timeNs))}.{fractionOf(line.timeNs)} {timeZoneName()}
        </span>
      </div>
      <pre class="code-block" tabIndex={0}>
        <LogText text={line.text} hits={hits} />
      </pre>
      <dl class="mono">
        {fields.slice(0, MAX_FIELDS).map((field) => (
          <>
            <dt class="side-row muted">
              {query && (
                <IconButton
                  icon="+"
                  label={`Include this ${field.name}`}
                  onClick={() => showFiltered(query, field, "=", range)}
                />
              )}
              {query && (
                <IconButton
                  icon="−"
                  label={`Exclude this ${field.name}`}
                  onClick={() => showFiltered(query, field, "!=", range)}
                />
              )}
              <ColumnButton name={field.name} columns={columns} />
              <span class="truncate">{field.name}</span>
            </dt>
            <dd>
              <LogText text={clip(field.value, MAX_VALUE_CHARACTERS)} hits={hits} />
            </dd>
          </>
        ))}
      </dl>
      {fields.length > MAX_FIELDS && <p class="muted">and {fields.length - MAX_FIELDS} more fields</p>}
    </div>
  );
}
