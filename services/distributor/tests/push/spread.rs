//! Tests that a busy stream uses all shards of its tenant, and that other streams stay in one.

use crate::agent::{TestAgent, encode_logs};
use std::collections::{BTreeMap, BTreeSet};
use wire::batch::BatchHeader;

const BUSY: &str = r#"{job="cdn"}"#;
const QUIET: &str = r#"{job="cron"}"#;

/// Returns the shards and the lines of each time of a stream, from the batch at `first` on.
fn lines_by_time(agent: &TestAgent, first: usize, labels: &str) -> BTreeMap<i64, (BTreeSet<u32>, Vec<String>)> {
    let mut found = BTreeMap::<_, (BTreeSet<_>, Vec<_>)>::new();
    for (shard, batch) in &agent.shards.batches()[first..] {
        let body = batch.body().expect("reads");
        let described = BatchHeader::of_loki_push(batch.header.id, batch.header.tenant.clone(), &body);
        assert_eq!(described.as_ref(), Ok(&batch.header));
        for stream in wire::loki::streams(&body).flatten().filter(|stream| stream.labels == labels) {
            for entry in stream.entries().flatten() {
                let (shards, lines) = found.entry(entry.time).or_default();
                shards.insert(shard.index);
                lines.push(entry.line.to_owned());
            }
        }
    }
    found
}

fn count_shards(agent: &TestAgent, first: usize, labels: &str) -> usize {
    lines_by_time(agent, first, labels).into_values().flat_map(|(shards, _)| shards).collect::<BTreeSet<_>>().len()
}

#[tokio::test(start_paused = true)]
async fn a_busy_stream_is_spread_by_the_times_of_its_lines() {
    let settings = ouro_distributor::DistributorSettings { offload: model::ByteSize::mib(64), ..Default::default() };
    let agent = TestAgent::with(settings, r#"{"defaults": {"shards": 4}}"#, crate::shards::RecordingShards::new());
    let long_line = "x".repeat(200_000);
    let long_lines: Vec<(i64, &str)> = (1..=45).map(|time| (time, long_line.as_str())).collect();
    let large = encode_logs(&[(BUSY, &long_lines)]);
    agent.push_logs(&large).await.assert_status(204, &[]);
    assert_eq!(agent.shards.batches().len(), 1);
    agent.push_logs(&large).await.assert_status(204, &[]);

    // The same times come in pushes of different sizes.
    let first = agent.shards.batches().len();
    for (line, times_per_push) in [("a", 60), ("b", 7)] {
        let lines: Vec<(i64, &str)> = (1..=60).map(|second| (second * 1_000_000_000, line)).collect();
        for some in lines.chunks(times_per_push) {
            agent.push_logs(&encode_logs(&[(QUIET, some), (BUSY, some)])).await.assert_status(204, &[]);
        }
    }
    assert_eq!((count_shards(&agent, first, BUSY), count_shards(&agent, first, QUIET)), (4, 1));
    let found = lines_by_time(&agent, first, BUSY);
    assert_eq!(found.len(), 60);
    assert!(found.values().all(|(shards, lines)| shards.len() == 1 && *lines == ["a", "b"]), "{found:?}");
}
