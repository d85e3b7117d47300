// The queries of the panel that is being edited.

import { useRef } from "preact/hooks";
import { useData } from "../../api/useData";
import { Choice } from "../../components/Choice";
import { ErrorNotice } from "../../components/Status";
import { QueryEditor } from "../../editor/QueryEditor";
import { fetchMetrics } from "../../metrics/api";
import type { MetricInfo } from "../../metrics/suggestions";
import { useTimeRange } from "../../shell/timeRange";
import type { DashboardJson, PanelJson, TargetJson } from "../model/grafana";
import { looksLikeLogql, suggestLegend } from "../model/suggestions";
import { MIN_STEP } from "../shipped/build";
import { Checkbox, IconButton } from "./fields";
import { isNewPanel } from "./followQueries";
import { addTarget, isInstant, setInstant, setLanguage, setTarget, targetLanguage } from "./panelChanges";
import type { PanelUpdate } from "./PanelEditor";
import { QueryBuilder } from "./QueryBuilder";

export const LANGUAGES = { promql: "Metrics", logql: "Logs" };

interface QueryListProps {
  json: DashboardJson;
  panel: PanelJson;
  update: PanelUpdate;
}

export function QueryList(props: QueryListProps) {
  const { json, panel, update } = props;
  const targets = panel.targets ?? [];
  const variables = (json.templating?.list ?? [])
    .filter(({ type }) => type !== "datasource")
    .map(({ name }) => `$${name}`);
  const range = useTimeRange();
  const metrics = useData((signal) => fetchMetrics(range, signal), []);

  function add({ currentTarget }: { currentTarget: HTMLElement }) {
    update((old) => addTarget(json, old));
    requestAnimationFrame(() =>
      currentTarget.parentElement!.previousElementSibling!.querySelector("textarea")?.focus(),
    );
  }

  return (
    <>
      {targets.map((target, index) => (
        // Each field holds its own text, so all begin anew when the list changes.
        <Query
          key={`${index} of ${targets.length}`}
          {...props}
          target={target}
          index={index}
          metrics={metrics.data ?? []}
          variables={variables}
        />
      ))}
      {metrics.error && <ErrorNotice error={metrics.error} onRetry={metrics.reload} />}
      <div class="row">
        <button type="button" onClick={add}>
          Add query
        </button>
        <p class="grow muted small">
          Queries can use <code>{variables.join(" ")} $__rate_interval $__interval $__range</code>
        </p>
      </div>
    </>
  );
}

interface QueryProps extends QueryListProps {
  target: TargetJson;
  index: number;
  metrics: MetricInfo[];
  variables: string[];
}

function Query({ json, panel, update, target, index, metrics, variables }: QueryProps) {
  const name = target.refId ?? String.fromCharCode(65 + index);
  const language = targetLanguage(json, panel, target);
  const change = (edit: (target: TargetJson) => TargetJson) =>
    update((old) => setTarget(old, index, edit(old.targets![index])));
  const set = (changes: TargetJson) => change((old) => ({ ...old, ...changes }));

  function setBuilt(expr: string) {
    // A legend that names the groups follows them.
    const namesGroups = panel.type !== "heatmap" && target.legendFormat === suggestLegend(target.expr ?? "");
    set(namesGroups ? { expr, legendFormat: suggestLegend(expr) } : { expr });
    // A rate needs two samples, also of a program that sends one a minute.
    if (isNewPanel(panel) && expr.includes("$__rate_interval")) update((old) => ({ interval: MIN_STEP, ...old }));
  }

  function switchToLogs({ currentTarget }: { currentTarget: HTMLElement }) {
    const group = currentTarget.closest(".dash-query")!;
    update((old) => setLanguage(json, old, index, "logql"));
    requestAnimationFrame(() => group.querySelector("textarea")?.focus());
  }

  return (
    <div class="dash-query" role="group" aria-label={`Query ${name}`}>
      <div class="row">
        <b>{name}</b>
        <Choice
          label="Source"
          options={LANGUAGES}
          value={language ?? ""}
          onChange={(chosen) => chosen !== language && update((old) => setLanguage(json, old, index, chosen))}
        />
        <input
          class="grow"
          aria-label="Legend"
          placeholder="Legend, such as {{instance}}"
          value={target.legendFormat === "__auto" ? "" : (target.legendFormat ?? "")}
          onInput={(event) => set({ legendFormat: event.currentTarget.value })}
        />
        <Checkbox label="Instant" value={isInstant(target)} onChange={(on) => change((old) => setInstant(old, on))} />
        <Checkbox label="Hidden" value={target.hide} onChange={(hide) => set({ hide })} />
        <IconButton
          label={`Remove query ${name}`}
          icon="×"
          onClick={() => update((old) => ({ ...old, targets: old.targets!.toSpliced(index, 1) }))}
        />
      </div>
      {language === "promql" && (
        <QueryBuilder text={target.expr ?? ""} metrics={metrics} variables={variables} onChange={setBuilt} />
      )}
      {language ? (
        <QueryField
          key={JSON.stringify(target.datasource)}
          language={language}
          text={target.expr ?? ""}
          onEdit={(expr) => set({ expr })}
        />
      ) : (
        <p class="muted">This query reads another kind of data source. It stays as it is.</p>
      )}
      {language === "promql" && looksLikeLogql(target.expr ?? "") && (
        <p class="row" role="status">
          This looks like LogQL, but the source is Metrics.
          <button type="button" class="primary" onClick={switchToLogs}>
            Switch to Logs
          </button>
        </p>
      )}
    </div>
  );
}

interface QueryFieldProps {
  language: keyof typeof LANGUAGES;
  text: string;
  onEdit: (query: string) => void;
}

/** The editor keeps its cursor while someone types, and begins anew when the builder or a preset writes the query. */
function QueryField({ language, text, onEdit }: QueryFieldProps) {
  const field = useRef({ key: 0, initial: text, typed: text });
  if (text !== field.current.typed) field.current = { key: field.current.key + 1, initial: text, typed: text };

  function edit(typed: string) {
    field.current.typed = typed;
    onEdit(typed);
  }

  const { key, initial } = field.current;
  return <QueryEditor key={key} language={language} value={initial} onEdit={edit} onRun={edit} />;
}
