// The rows of heatmaps, from the answers to their queries.

import { expect, test } from "vitest";
import type { RangeSeries } from "../../api/types";
import { toFrames } from "../data/frames";
import { planPanel } from "../data/plan";
import type { PanelJson } from "../model/grafana";
import { layOut } from "../model/layout";
import { normalizeDashboard } from "../model/normalize";
import { heatmapOf } from "./heatmap";
import { styleFrames } from "./overrides";

function rowsOf(result: RangeSeries[], settings: object): string[] {
  const json: PanelJson = { type: "heatmap", targets: [{ expr: "rate(a_seconds_bucket[1m])" }], ...settings };
  const [panel] = layOut(normalizeDashboard({ panels: [json] }).sections, new Map())[0].panels;
  const frames = toFrames({ resultType: "matrix", result }, planPanel(panel, { start: 0, end: 60 }).queries[0], true);
  const { series } = heatmapOf(styleFrames(frames), panel.options);
  return series.flatMap(({ label, values }) => (values[0] ? `${label}: ${values}` : []));
}

const sample = (metric: Record<string, string>, value: number): RangeSeries => ({ metric, values: [[0, `${value}`]] });
const bucket = (le: string, value: number) => sample({ le }, value);
const native = (...buckets: [number, string, string, string][]): RangeSeries => ({
  metric: {},
  histograms: [[0, { count: "0", sum: "0", buckets }]],
});

test.each<[string, RangeSeries[], object, string[]]>([
  [
    "classic buckets of two pods",
    [bucket("+Inf", 9), bucket("0.1", 2), bucket("1", 6), bucket("0.1", 1), bucket("1.0", 1), bucket("+Inf", 1)],
    {},
    ["up to 100 ms: 3", "100 ms to 1 s: 4", "over 1 s: 3"],
  ],
  [
    "native buckets with a gap",
    [native([0, "0.25", "0.5", "2"], [0, "2", "4", "1"]), native([0, "2", "4", "5"])],
    {},
    ["250 ms to 500 ms: 2", "2 s to 4 s: 6"],
  ],
  ["other series", [sample({ pod: "a" }, 7)], {}, ['{pod="a"}: 7']],
  [
    "values in the heatmap of Grafana 8",
    [sample({}, 0), sample({}, 0.5), sample({}, 16)],
    { dataFormat: "timeseries", yAxis: { format: "bytes" } },
    ["0 B to 1 B: 2", "15 B to 16 B: 1"],
  ],
])("draws %s", (_, result, settings, rows) => expect(rowsOf(result, settings)).toEqual(rows));
