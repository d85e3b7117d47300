//! A merge of any signal reports the copies that it drops, and no other rows.

use crate::bit_flips::{encode_lines, encode_samples, encode_spans};
use block::{MemorySections, PartSections};
use model::{Signal, TimeRange};
use signals::{DuplicateUsage, MergeRequest};
use std::sync::Arc;

#[test]
fn copies_are_reported_and_expired_rows_are_not() {
    let rows: Vec<(i64, u64)> = (0..60).map(|row| (1000 + 10 * row as i64, 700 + row)).collect();
    let registry = builtin_signals::default_registry();

    for (signal, encode) in [
        (Signal::Logs, encode_lines as fn(&[(i64, u64)]) -> _),
        (Signal::Metrics, encode_samples),
        (Signal::Traces, encode_spans),
    ] {
        let all = encode(&rows);
        let resent = encode(&rows[..7]);
        let merge = |parts: &[&block::TenantPart], range| {
            let request = MergeRequest {
                tenant: &all.tenant,
                limits: &Default::default(),
                range,
                deletes: &[],
                repeats: &[],
                part_bytes: u64::MAX,
                expected_rows: None,
                sampling_neighbours: None,
            };
            let inputs =
                parts.iter().map(|part| Arc::new(MemorySections(part.sections.clone())) as Arc<dyn PartSections>);
            let mut merged = registry.get(signal).expect("built in").merge(inputs.collect(), &request).expect("opens");
            let kept_rows: u64 = merged.by_ref().map(|part| part.expect("merges").rows).sum();
            (kept_rows, merged.duplicates())
        };

        let (kept_rows, duplicates) = merge(&[&all, &resent], TimeRange::ALL);
        assert_eq!((kept_rows, duplicates.rows), (60, 7), "{signal}");
        // Spans count with their average size.
        let tolerance = if signal == Signal::Traces { resent.raw_bytes / 4 } else { 0 };
        assert!(duplicates.raw_bytes.abs_diff(resent.raw_bytes) <= tolerance, "{signal}: {duplicates:?}");

        assert_eq!(merge(&[&all], TimeRange::new(1100, i64::MAX)), (50, DuplicateUsage::default()), "{signal}");
    }
}
