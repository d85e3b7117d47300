//! The traces of a shop, with spans that are late, repeated, long, lost or linked.

use super::{SECOND, TestChoices};
use spans::SpanKind::{Client, Consumer, Internal, Producer, Server};
use spans::SpanStatus;
use spans::fixture::{PlainSpan, PlainValue};

pub const HOUR: i64 = 3600;
/// A midnight.
pub const FIRST_SECOND: i64 = 20_000 * 24 * HOUR;
pub const DAYS: usize = 3;
const TRACES: u128 = 240;
const BATCHES: usize = 4 * DAYS + 2;
const PRODUCER_ID: u64 = 6;

pub fn end_of(span: &PlainSpan) -> i64 {
    span.start + span.duration
}

pub fn service_of(span: &PlainSpan) -> &str {
    let [(_, PlainValue::Text(service))] = &span.resource[..] else { panic!("{span:?}") };
    service
}

/// A span is sent with those that end in the same six hours, or later.
pub fn random_batches(chance: &mut TestChoices) -> Vec<Vec<PlainSpan>> {
    let mut batches = vec![Vec::new(); BATCHES];
    for trace in 1..=TRACES {
        for span in random_trace(trace, chance) {
            let due = ((end_of(&span) / SECOND - FIRST_SECOND + HOUR) / (6 * HOUR)) as usize;
            let delays: &[usize] = match chance.choose(32) {
                0 | 1 => &[],
                2 => &[3],
                3 => &[0, 1],
                4 => &[0, 0, 2, 7],
                _ => &[0],
            };
            delays.iter().for_each(|delay| batches[(due + delay).min(BATCHES - 1)].push(span.clone()));
        }
    }
    batches.retain(|batch| !batch.is_empty());
    batches
}

fn random_trace(trace: u128, chance: &mut TestChoices) -> Vec<PlainSpan> {
    let route = ["GET /a", "GET /b", "GET /c"][chance.choose(3)];
    let span = |id, parent, name, service, kind| PlainSpan {
        kind,
        ..PlainSpan::new(trace, id, parent, name).in_service(service)
    };
    let mut spans = vec![span(1, [0, 0, 99][chance.choose(3)], route, "web", Server)];
    let producer = span(PRODUCER_ID, 1, "send", "web", Producer);
    let consumer = span(7, PRODUCER_ID, "run", "worker", Consumer);
    let links =
        (0..chance.choose(9) as u128).map(|back| (trace.saturating_sub(back), PRODUCER_ID, Vec::new())).collect();
    spans.extend(match chance.choose(5) {
        0 => vec![span(2, 1, "SELECT", "web", Client).with("db.system", PlainValue::Text("sqlite".into()))],
        1 => vec![span(3, 1, "render", "web", Internal), span(3, 1, "same id", "web", Internal)],
        2 => vec![span(4, 1, "GET", "web", Client), span(5, 4, "GET /stock", "api", Server)],
        3 => vec![producer, PlainSpan { links, ..consumer }],
        _ => vec![producer, PlainSpan { trace: TRACES + trace, parent: 0, links, ..consumer }],
    });

    // Spans lie around the bounds of the queried ranges, but not on them.
    let period = ((trace - 1) * 4 * DAYS as u128 / TRACES) as i64;
    let start = (FIRST_SECOND + 6 * HOUR * period - 30 + chance.choose(50) as i64) * SECOND + 1;
    let is_weighed = chance.choose(8) == 0;
    for span in &mut spans {
        let millis = [3, 3, 3, 3, 90, 90, 90, 700, 700, 20_000, 600_000, 41 * HOUR * 1000][chance.choose(12)];
        span.start = start + if span.kind == Consumer { chance.choose(2) as i64 * HOUR * SECOND } else { 0 };
        span.duration = millis * 1_000_000;
        span.status = if chance.choose(6) == 0 { SpanStatus::Error } else { span.status };
        span.trace_state = if is_weighed { "ot=th:8".into() } else { String::new() };
    }
    spans
}
