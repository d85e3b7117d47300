// The labels and fields of the listed lines. An opened one has its values counted over the whole range.

import { useState } from "preact/hooks";
import { useData } from "../api/useData";
import { IconButton } from "../editor/buttons";
import { FindInput, SidePanel, ValueList } from "../editor/SidePanel";
import { formatCount } from "../format/number";
import { setParams, useParams } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { isClassifiedField, LEVEL_FIELD } from "./classified";
import { type FieldSummary, findField } from "./fields";
import { SERVICE_LABEL, TENANT_LABEL } from "./line";
import type { LogQuery } from "./query";
import { countValues, withFieldIn } from "./valueCounts";
import { showChart, showFiltered, toggleColumn, toggled } from "./view";

const MAIN_FIELDS = [TENANT_LABEL, SERVICE_LABEL, LEVEL_FIELD];
const GROUPS = ["", "Requests", "Labels", "In the lines"];
const MAX_LISTED_FIELDS = 100;
const MAX_COUNTED_VALUES = 500;

function groupOf(field: FieldSummary): string {
  if (MAIN_FIELDS.includes(field.name)) return "";
  if (isClassifiedField(field.name) && field.name.startsWith("request_")) return "Requests";
  return field.isLabel ? "Labels" : "In the lines";
}

interface FieldPanelProps {
  query: LogQuery;
  fields: FieldSummary[];
  columns: string[];
  /** Otherwise other lines can have further values. */
  hasAllLines: boolean;
}

export function FieldPanel({ query, fields, columns, hasAllLines }: FieldPanelProps) {
  const [search, setSearch] = useState("");
  const opened = useParams().get("fields")?.split(",").filter(Boolean) ?? MAIN_FIELDS;
  const found = fields.filter(({ name }) => name.toLowerCase().includes(search.toLowerCase()));
  const unlisted = found.length === 0 && findField(fields, search);
  if (unlisted) found.push(unlisted);

  const renderField = (field: FieldSummary) => (
    <div key={field.name}>
      <div class="side-row">
        <button
          type="button"
          class="quiet small grow log-field"
          aria-expanded={opened.includes(field.name)}
          onClick={() => setParams({ fields: toggled(opened, field.name).join() }, { replace: true })}
        >
          <span class="grow truncate">{field.name}</span>{" "}
          <span class="muted" title="Different values in the listed lines">
            {field.counts.size > 0 && `${formatCount(field.counts.size)}${hasAllLines ? "" : "+"}`}
          </span>
        </button>
        <ChartButton name={field.name} />
        <ColumnButton name={field.name} columns={columns} />
      </div>
      {opened.includes(field.name) && <FieldValues field={field} query={query} />}
    </div>
  );

  return (
    <SidePanel title="Fields">
      <FindInput label="Find a field" value={search} onInput={setSearch} />
      {GROUPS.map((title) => {
        const group = found.filter((field) => groupOf(field) === title);
        return (
          <div hidden={group.length === 0}>
            {title && <h2>{title}</h2>}
            {group.slice(0, MAX_LISTED_FIELDS).map(renderField)}
            {group.length > MAX_LISTED_FIELDS && <p class="muted small">Type a name to find the others.</p>}
          </div>
        );
      })}
    </SidePanel>
  );
}

function ChartButton({ name }: { name: string }) {
  const isShown = useParams().get("chart") === name;
  return (
    <IconButton
      icon={
        <svg width="12" height="12" fill="currentColor" aria-hidden="true">
          <path d="M0 6h3v6H0zM4.5 1h3v11h-3zM9 4h3v8H9z" />
        </svg>
      }
      label={`Chart ${name}`}
      isPressed={isShown}
      onClick={() => showChart(isShown ? null : name)}
    />
  );
}

export function ColumnButton({ name, columns }: { name: string; columns: string[] }) {
  return (
    <IconButton
      icon="◫"
      label={`Column ${name}`}
      isPressed={columns.includes(name)}
      onClick={() => toggleColumn(columns, name)}
    />
  );
}

function FieldValues({ field, query }: { field: FieldSummary; query: LogQuery }) {
  const { name } = field;
  const range = useTimeRange();
  const { data, error } = useData(
    async (signal) =>
      countValues(await withFieldIn(query, field, range, signal), name, range, { limit: MAX_COUNTED_VALUES, signal }),
    [query, range],
  );
  const isPending = !data && !error;
  const counted = data?.values.length ? data : undefined;
  return (
    <div class="log-values" aria-busy={isPending}>
      <ValueList
        name={name}
        counts={counted ? new Map(counted.values) : field.counts}
        cutOff={counted?.others ?? 0}
        onFilter={(value, operator) => showFiltered(query, { ...field, value }, operator, range)}
      />
      {!isPending && !counted && (
        <p class="muted small" title={error?.message}>
          {error || field.counts.size > 0 ? "Counted in the listed lines only." : "No line has this field."}
        </p>
      )}
    </div>
  );
}
