//! Converts arbitrary text as a dashboard in Grafana's V2 format. The result needs no further conversion.

use bytes::Bytes;
use dashboards::to_classic_dashboard;
use model::MemoryPool;

pub const SEEDS: &[&[u8]] = &[
    br#"{"elements":{"a":{"spec":{"vizConfig":{"group":"stat"},"data":{"spec":{"transformations":[{"spec":{}}],
    "queries":[{"spec":{"query":{"kind":"loki","spec":{"expr":"q"}}}}]}}}}},"layout":{"kind":"GridLayout",
    "spec":{"items":[{"kind":"GridLayoutRow","spec":{"elements":[{"spec":{"y":9,"element":{"name":"a"}}}]}}]}}}"#,
    br#"{"elements":{"a":{}},"variables":[{"kind":"SwitchVariable","spec":{"name":"v"}}],"layout":{"spec":{"tabs":[
    {"spec":{"title":"t","collapse":true,"repeat":{"value":"v"},"layout":{"spec":{"columnWidthMode":"custom",
    "columnWidth":1,"maxColumnCount":5,"items":[{"spec":{"element":{"name":"a"}}}]}}}}]}}}"#,
];

pub fn run(data: &[u8]) {
    let memory = MemoryPool::unlimited().new_query();
    let Ok(classic) = to_classic_dashboard(Bytes::copy_from_slice(data), &memory) else { return };
    assert_eq!(to_classic_dashboard(classic.clone(), &memory).ok(), Some(classic));
}
