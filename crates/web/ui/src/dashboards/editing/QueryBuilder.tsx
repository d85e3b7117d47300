// Writes a query from a metric, filters and groups, which are chosen among those that the tenant has.

import { useId, useState } from "preact/hooks";
import { prometheus } from "../../api/query";
import type { PromqlMatcher } from "../../api/types";
import { useData } from "../../api/useData";
import { ErrorNotice } from "../../components/Status";
import { NAME_LABEL } from "../../metrics/expression";
import { type MetricInfo, metricSelector, searchMetrics } from "../../metrics/suggestions";
import { useTimeRange } from "../../shell/timeRange";
import { AGGREGATIONS, type BuiltQuery, EMPTY_QUERY, isQuantile, PLAIN_MEASURES, QUANTILES } from "./builtQuery";
import { printBuiltQuery, readBuiltQuery, withMetric } from "./builtQuery";
import { IconButton, optionsOf, Select, SelectField } from "./fields";

const OPERATORS = { "=": "is", "!=": "is not", "=~": "matches", "!~": "does not match" };
const MAX_OPTIONS = 500;

interface QueryBuilderProps {
  text: string;
  metrics: MetricInfo[];
  /** Such as `$pod`. */
  variables: string[];
  onChange: (text: string) => void;
}

export function QueryBuilder({ text, metrics, variables, onChange }: QueryBuilderProps) {
  const query = readBuiltQuery(text) ?? EMPTY_QUERY;
  const change = (fields: Partial<BuiltQuery>) => onChange(printBuiltQuery({ ...query, ...fields }));

  const range = useTimeRange();
  const metric = metrics.find(({ name }) => name === query.metric);
  const found = useData(
    async (signal) => metric && prometheus.labels(range, metricSelector(metric.name), signal),
    [metric],
  );
  const labels = found.data?.filter((name) => name !== NAME_LABEL && !(name === "le" && isQuantile(query.measure)));
  const parts = { query, labels: labels ?? [], onChange: change };

  return (
    <div class="dash-builder">
      <MetricField
        value={query.metric}
        placeholder={text ? "Choose one to replace the query" : "Choose or search"}
        metrics={metrics}
        onChange={(chosen) => change(withMetric(query, chosen))}
      />
      <fieldset disabled={!query.metric}>
        <SelectField
          label="Show"
          options={{ ...PLAIN_MEASURES, ...(metric?.type === "histogram" && QUANTILES) }}
          value={query.measure}
          onChange={(measure) => change({ measure })}
        />
        {!isQuantile(query.measure) && (
          <SelectField
            label="Combine"
            options={{ "": "Each series", ...AGGREGATIONS }}
            value={query.aggregation}
            onChange={(aggregation) => change({ aggregation })}
          />
        )}
        <Groups {...parts} />
      </fieldset>
      <fieldset class="dash-filters" disabled={!query.metric}>
        <Filters key={query.metric} {...parts} variables={variables} />
      </fieldset>
      {found.error && <ErrorNotice error={found.error} onRetry={found.reload} />}
    </div>
  );
}

interface MetricFieldProps {
  value: string;
  placeholder: string;
  metrics: MetricInfo[];
  onChange: (metric: MetricInfo) => void;
}

function MetricField({ value, placeholder, metrics, onChange }: MetricFieldProps) {
  const list = useId();
  const [typed, setTyped] = useState<string>();
  const offered = searchMetrics(metrics, typed ?? "").slice(0, MAX_OPTIONS);

  function search(text: string) {
    setTyped(text);
    const metric = metrics.find(({ name }) => name === text.trim());
    if (metric) onChange(metric);
  }

  return (
    <>
      <label class="field">
        Metric
        <input
          list={list}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          placeholder={placeholder}
          value={typed ?? value}
          onInput={(event) => search(event.currentTarget.value)}
          onBlur={() => setTyped(undefined)}
        />
      </label>
      <datalist id={list}>
        {offered.map(({ name, help }) => (
          // Firefox shows and searches only the label.
          <option value={name} label={help ? `${name}: ${help}` : name} />
        ))}
      </datalist>
    </>
  );
}

interface PartProps {
  query: BuiltQuery;
  labels: string[];
  onChange: (fields: Partial<BuiltQuery>) => void;
}

function Groups({ query: { by, aggregation, measure }, labels, onChange }: PartProps) {
  const add = (label: string) =>
    onChange({ by: [...by, label], aggregation: aggregation || (measure === "value" ? "avg" : "sum") });
  return (
    <>
      <SelectField
        label="Group by"
        options={{ "": "Add a label…", ...optionsOf(labels.filter((label) => !by.includes(label))) }}
        value=""
        onChange={add}
      />
      {by.map((label, index) => (
        <button
          type="button"
          aria-label={`Stop grouping by ${label}`}
          onClick={() => onChange({ by: by.toSpliced(index, 1) })}
        >
          {label} ×
        </button>
      ))}
    </>
  );
}

function Filters({ query: { metric, matchers }, labels, variables, onChange }: PartProps & { variables: string[] }) {
  // A new filter joins the query once it has a value.
  const [unfinished, setUnfinished] = useState<PromqlMatcher>();

  function replace(index: number, matcher?: PromqlMatcher) {
    const isNew = index === matchers.length;
    if (isNew) setUnfinished(matcher?.value ? undefined : matcher);
    if (!isNew || matcher?.value) onChange({ matchers: matchers.toSpliced(index, 1, ...(matcher ? [matcher] : [])) });
  }

  return (
    <>
      {matchers.concat(unfinished ?? []).map((matcher, index) => (
        <Filter metric={metric} matcher={matcher} variables={variables} onChange={(next) => replace(index, next)} />
      ))}
      <Select
        label="Add a filter"
        options={{ "": "Add a filter…", ...optionsOf(labels) }}
        value=""
        onChange={(name) => setUnfinished({ name, type: "=", value: "" })}
      />
    </>
  );
}

interface FilterProps {
  metric: string;
  matcher: PromqlMatcher;
  variables: string[];
  /** Gets nothing if the filter is removed. */
  onChange: (matcher?: PromqlMatcher) => void;
}

function Filter({ metric, matcher, variables, onChange }: FilterProps) {
  const { name, type, value } = matcher;
  const range = useTimeRange();
  const { data: values = [], error } = useData(
    (signal) => prometheus.labelValues(name, range, metricSelector(metric), signal),
    [metric, name],
  );

  function choose(chosen: string) {
    // A variable with several values is a regular expression.
    const regexType = type.startsWith("!") ? "!~" : "=~";
    onChange({ name, type: variables.includes(chosen) ? regexType : type, value: chosen });
  }

  return (
    <span class="dash-filter" role="group" aria-label={`Filter ${name}`}>
      <span class="truncate">{name}</span>
      <Select
        label="Comparison"
        options={OPERATORS}
        value={type}
        onChange={(chosen) => onChange({ ...matcher, type: chosen as PromqlMatcher["type"] })}
      />
      {type.endsWith("~") || error || values.length > MAX_OPTIONS ? (
        <input aria-label="Value" value={value} onInput={(event) => choose(event.currentTarget.value)} />
      ) : (
        <Select label="Value" options={optionsOf([...variables, ...values])} value={value} onChange={choose} />
      )}
      <IconButton label={`Remove the filter ${name}`} icon="×" onClick={() => onChange()} />
    </span>
  );
}
