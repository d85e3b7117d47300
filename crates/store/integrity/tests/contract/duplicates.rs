//! The copies of a row have the same key and time, and no other rows do.

use crate::bit_flips::{encode_samples, encode_spans};
use block::MemorySections;
use model::{Signal, TimeRange};
use std::collections::BTreeSet;
use std::sync::Arc;

#[test]
fn visited_rows_differ_unless_they_are_copies() {
    let rows: Vec<(i64, u64)> = (0..60).map(|row| (1000 + row as i64 % 20, 700 + row)).collect();
    let registry = builtin_signals::default_registry();

    for (signal, encode) in
        [(Signal::Metrics, encode_samples as fn(&[(i64, u64)]) -> _), (Signal::Traces, encode_spans)]
    {
        let visit = |rows: &[(i64, u64)], range| {
            let mut visited = BTreeSet::new();
            let mut add = |key: u64, times: &[i64]| visited.extend(times.iter().map(|time| (key, *time)));
            let sections = Arc::new(MemorySections(encode(rows).sections));
            registry.get(signal).expect("built in").visit_rows(sections, range, &mut add).expect("decodes");
            visited
        };
        let all = visit(&rows, TimeRange::ALL);
        let resent = visit(&rows[..27], TimeRange::new(1005, 1009));
        assert_eq!((all.len(), resent.len(), all.intersection(&resent).count()), (60, 7, 7), "{signal}");
    }
}
