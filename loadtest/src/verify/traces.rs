//! Reads the spans of a lane by Tempo's API. Each trace is read by its id. That shows equal spans once, so the spans are
//! also counted by a metrics query.

use super::{RowTally, TargetReader};
use crate::corpus::BodyId;
use crate::state::LaneRecord;
use crate::traces::{BASE_MICROS_KEY, LANE_KEY, TraceGenerator};
use anyhow::Context;
use encoding::error::DecodeError;
use encoding::protobuf::for_each_field;
use serde::Deserialize;
use spans::fixture::{PlainSpan, encode_request};
use spans::otlp::{repeated, resources, span_field};
use spans::{SpanId, TraceId};
use std::collections::HashMap;

/// How far the range of the count reaches beyond the base times of a lane.
const RANGE_MARGIN_SECONDS: i64 = 60;

#[derive(Deserialize)]
struct InstantResponse {
    #[serde(default)]
    series: Vec<InstantSeries>,
}

#[derive(Deserialize)]
struct InstantSeries {
    #[serde(default)]
    value: f64,
}

/// The encoded fields of a span, its scope and its resource, each in sorted order.
type SpanContent<'a> = [Vec<&'a [u8]>; 3];

pub async fn read_lane(
    traces: &TraceGenerator,
    lane: &LaneRecord,
    reader: &TargetReader,
    tenant: &str,
    tally: &mut RowTally<'_>,
) -> anyhow::Result<()> {
    let mut read_spans = 0;
    for (number, base) in (0..).zip(&lane.bases) {
        for rows in traces.trace_rows() {
            let sent = traces.trace(BodyId { tenant: lane.tenant, lane: lane.lane, number }, *base, rows.clone());
            let path = format!("/tempo/api/v2/traces/{}", TraceId(sent[0].trace));
            let answer = reader.get_as("application/protobuf", tenant, &path, &[]).await?;
            let compared = compare_trace(&answer, &sent, number, rows.start, tally);
            read_spans += compared.with_context(|| format!("{path} did not return a trace"))?;
        }
    }
    tally.record_count(count_spans(lane, reader, tenant).await?, read_spans);
    Ok(())
}

/// Returns the number of spans in a `TraceByIDResponse`.
fn compare_trace(
    answer: &[u8],
    sent: &[PlainSpan],
    number: u32,
    first_row: u32,
    tally: &mut RowTally<'_>,
) -> Result<u64, DecodeError> {
    let sent = encode_request(sent);
    let sent: HashMap<_, _> =
        read_spans(&sent)?.into_iter().zip(first_row..).map(|((id, content), row)| (id, (row, content))).collect();
    let found = read_spans(repeated(answer, 1).next().transpose()?.unwrap_or_default())?;
    let describe = |content: &SpanContent<'_>| content.concat().concat().escape_ascii().to_string();
    for (id, content) in &found {
        match sent.get(id) {
            None => tally.record_unexpected(&format!("span {id} in a trace of body {number} was never sent")),
            Some((row, sent)) if sent == content => tally.record_found(number, *row),
            Some((row, sent)) => tally.record_changed(number, *row, "the span", &describe(content), &describe(sent)),
        }
    }
    Ok(found.len() as u64)
}

fn read_spans(request: &[u8]) -> Result<Vec<(SpanId, SpanContent<'_>)>, DecodeError> {
    let mut spans = Vec::new();
    for resource in resources(request) {
        let resource = resource?;
        for scope in resource.scopes() {
            let scope = scope?;
            for span in scope.spans() {
                let span = span?;
                let id = repeated(span, span_field::SPAN_ID).flatten().find_map(SpanId::from_bytes);
                spans.push((id.unwrap_or_default(), [span, scope.origin, resource.origin].map(sorted_fields)));
            }
        }
    }
    Ok(spans)
}

fn sorted_fields(message: &[u8]) -> Vec<&[u8]> {
    let mut fields = Vec::new();
    for_each_field(message, |_, encoded| fields.push(encoded));
    fields.sort_unstable();
    fields
}

async fn count_spans(lane: &LaneRecord, reader: &TargetReader, tenant: &str) -> anyhow::Result<u64> {
    let [first, last] = [lane.bases.first(), lane.bases.last()].map(|base| base.map_or(0, |nanos| nanos / 1000));
    let bodies = format!("span.{BASE_MICROS_KEY} >= {first} && span.{BASE_MICROS_KEY} <= {last}");
    let query = [
        ("q", format!("{{ span.{LANE_KEY} = {} && {bodies} }} | count_over_time()", lane.lane)),
        ("start", (first / 1_000_000 - RANGE_MARGIN_SECONDS).to_string()),
        ("end", (last / 1_000_000 + RANGE_MARGIN_SECONDS).to_string()),
    ];
    let body = reader.get(tenant, "/tempo/api/metrics/query", &query).await?;
    let answer: InstantResponse = serde_json::from_slice(&body).context("the metrics query did not return series")?;
    Ok(answer.series.iter().map(|series| series.value).sum::<f64>() as u64)
}
