// Loads and draws the content of a panel, and says what it leaves out.

import { useContext, useMemo } from "preact/hooks";
import type { Interval } from "../../api/types";
import { useData } from "../../api/useData";
import { ErrorNotice, Loaded } from "../../components/Status";
import { loadPanel, type PanelData } from "../data/load";
import { hasReducer } from "../data/reduce";
import { transformFrames } from "../data/transform";
import { styleFrames } from "../display/overrides";
import { displayValue } from "../display/value";
import { ignoredVariables } from "../model/ignored";
import type { PlacedPanel } from "../model/layout";
import { Markdown } from "./Markdown";
import { PanelLinks } from "./PanelLinks";
import { PanelHostContext, type PanelProps } from "./props";
import { viewOf } from "./views";

type BodyProps = Omit<PanelProps, "frames"> & { range: Interval };

const MAX_SERIES = 200;
const MAX_BUCKETS = 1000;

export function PanelBody(props: BodyProps) {
  const { type, options } = props.panel;
  if (viewOf(type)) return <DataBody {...props} />;
  return (
    <div class="dash-body" tabIndex={0} aria-busy={false}>
      {type === "text" ? (
        <Markdown text={options?.content} />
      ) : (
        <p class="dash-message">
          Ouro does not draw panels of the type “{type}”. <PanelLinks {...props} />
        </p>
      )}
    </div>
  );
}

function DataBody({ panel, plan, range }: BodyProps) {
  const { run } = useContext(PanelHostContext);
  const state = useData((signal) => loadPanel(plan, run, signal), [range, JSON.stringify(plan)]);
  const { data } = state;
  const result = useMemo(() => data && <PanelResult panel={panel} data={data} />, [panel, data]);
  return (
    <div class="dash-body" tabIndex={0} aria-busy={state.isLoading}>
      {data?.errors.map((message) => (
        <ErrorNotice error={new Error(message)} onRetry={state.reload} />
      ))}
      <Loaded state={state}>{() => result}</Loaded>
    </div>
  );
}

function PanelResult({ panel, data }: { panel: PlacedPanel; data: PanelData }) {
  const { plan } = data;
  const View = viewOf(panel.type)!;
  const { frames, ignored } = transformFrames(data.frames, panel.transformations);
  const skipped = [...plan.ignored, ...ignored, ...ignoredOptions(panel), ...ignoredVariables(panel)];
  const notes = [...data.warnings];
  if (skipped.length) notes.push(`Ignored: ${skipped.join(", ")}.`);
  const limit = panel.type === "heatmap" ? MAX_BUCKETS : MAX_SERIES;
  if (frames.length > limit) notes.push(`The first ${limit} of ${frames.length} series.`);
  return (
    <>
      {notes.length > 0 && (
        <p class="badge warning">
          {notes.join(" ")} <PanelLinks panel={panel} plan={plan} />
        </p>
      )}
      {frames.length > 0 ? (
        <View panel={panel} plan={plan} frames={styleFrames(frames.slice(0, limit), panel.fieldConfig)} />
      ) : (
        !data.errors.length && <NoData panel={panel} plan={plan} />
      )}
    </>
  );
}

function NoData({ panel, plan }: Omit<PanelProps, "frames">) {
  if (!plan.queries.length && !plan.ignored.length) return <p class="dash-message">No query yet</p>;
  const { noValue, ...config } = panel.fieldConfig?.defaults ?? {};
  // In a chart, "0" fills gaps.
  const hasOwnText = noValue && !(panel.type === "timeseries" && noValue === "0");
  const { text } = displayValue(null, {
    type: "number",
    config: { ...config, noValue: hasOwnText ? noValue : "No data" },
  });
  return (
    <p class="dash-message">
      {text} {!hasOwnText && panel.gridPos.h > 4 && <PanelLinks panel={panel} plan={plan} />}
    </p>
  );
}

function ignoredOptions({ type, options, fieldConfig }: PlacedPanel): string[] {
  const calculations = [...(options?.reduceOptions?.calcs ?? []), ...(options?.legend?.calcs ?? [])];
  const isLogarithmic = fieldConfig?.defaults?.custom?.scaleDistribution?.type?.endsWith("log");
  return [
    ...calculations.filter((id) => !hasReducer(id)).map((id) => `calculation “${id}”`),
    ...(isLogarithmic && type !== "heatmap" ? ["logarithmic scale"] : []),
  ];
}
