//! Kubernetes' events are lines about an application, and not of it.

use crate::{TimedLines, judge, summarize};
use ouro_insights::{SummaryDetail, SummaryFold};
use std::collections::BTreeMap;
use std::sync::Arc;

const NOW: i64 = 30 * 86_400;

fn each_minute_until(end: i64, text: &str) -> TimedLines {
    (NOW - 7200..end).step_by(60).map(|second| (second, text.to_owned())).collect()
}

#[test]
fn events_change_no_verdict() {
    let events = |service, end| {
        let text = "level=info msg=\"Started container web\"\nlevel=warn msg=\"Readiness probe failed\"";
        summarize(&[("job", "kubernetes-events"), ("service_name", service)], each_minute_until(end, text), 60)
    };
    let lines = |service, end| summarize(&[("service_name", service)], each_minute_until(end, "INFO sent a file"), 60);
    let summaries = [
        events("gone", NOW - 1800),
        events("mute", NOW),
        events("well", NOW),
        lines("mute", NOW - 1800),
        lines("well", NOW),
    ];

    let mut variants = vec![summaries.to_vec()];
    for detail in [SummaryDetail::Full, SummaryDetail::Habits] {
        let mut fold = SummaryFold::new(detail);
        for summary in &summaries {
            fold.add(summary);
        }
        variants.push(vec![Arc::new(fold.finish())]);
    }
    for summaries in variants {
        let verdicts = judge(&summaries, &BTreeMap::new(), NOW);
        let states: Vec<_> = verdicts.iter().map(|one| format!("{} {:?}", one.name, one.health)).collect();
        assert_eq!(states, ["mute Silent", "well Ok"]);
    }
}
