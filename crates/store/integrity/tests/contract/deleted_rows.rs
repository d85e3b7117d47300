//! A part has rows of a delete request exactly if its merge would remove some.

use crate::bit_flips::{encode_lines, encode_samples, encode_spans, scatter};
use block::{MemorySections, PartSections};
use control::deletes::{DeleteProgress, DeleteRequest};
use model::{Signal, TimeRange};
use signals::MergeRequest;
use std::sync::Arc;

#[test]
fn the_search_agrees_with_the_merge() {
    let rows: Vec<(i64, u64)> = (0..60).map(|row| (1000 + 10 * row as i64, 700 + row)).collect();
    let lines =
        ["{app=`b`}", "{app=`a`} |= `e 71`", "{app=`a`} != `e 72` |~ `(?i)E 7[23]`", "{app=`a`} |= `x` or `75`"];
    let samples = ["a", "c", "{__name__=~`b|d`}", "a{job=`x`}"];
    let spans = ["{}", "{ name = `get` }", "{ name = `put` }", "{ trace:id = `2d0` }"];
    let registry = builtin_signals::default_registry();

    for (signal, part, queries) in [
        (Signal::Logs, encode_lines(&rows), lines),
        (Signal::Metrics, encode_samples(&rows), samples),
        (Signal::Traces, encode_spans(&rows), spans),
    ] {
        let store = registry.get(signal).expect("built in");
        let sections: Arc<dyn PartSections> = Arc::new(MemorySections(part.sections));
        let mut answers = Vec::new();
        for seed in 0..48 {
            let query = queries[seed as usize % 4].to_owned();
            let start = 950 + (scatter(seed) % 700) as i64;
            let end = start + [3, 50, 700][seed as usize % 3];
            let progress = DeleteProgress::Received;
            let deletes = [Arc::new(DeleteRequest { version: 1, signal, query, start, end, created: 0, progress })];
            let request = MergeRequest {
                tenant: &part.tenant,
                limits: &Default::default(),
                range: TimeRange::ALL,
                deletes: &deletes,
                repeats: &[],
                part_bytes: u64::MAX,
                expected_rows: None,
                sampling_neighbours: None,
            };

            let merged = store.merge(vec![sections.clone()], &request).expect("opens");
            let kept_rows: u64 = merged.map(|part| part.expect("merges").rows).sum();
            let has_rows = store.may_have_deleted_rows(sections.clone(), &deletes).expect("searched");
            assert_eq!(has_rows, kept_rows < part.rows, "{deletes:?}");
            answers.push(has_rows);
        }
        assert!(answers.contains(&true) && answers.contains(&false), "{signal}");
    }
}
