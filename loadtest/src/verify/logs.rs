//! Reads the rows of a lane by `query_range`, in limited time ranges.

use super::{RowTally, TargetReader, body_ranges};
use crate::args::TargetArgs;
use crate::corpus::BodyId;
use crate::logs::LogGenerator;
use crate::state::LaneRecord;
use anyhow::{Context, ensure};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
struct StreamsResponse {
    data: StreamsData,
}

#[derive(Deserialize)]
struct StreamsData {
    result: Vec<ReturnedStream>,
}

#[derive(Deserialize)]
struct ReturnedStream {
    stream: BTreeMap<String, String>,
    /// Unix nanoseconds as text, and the line.
    values: Vec<(String, String)>,
}

/// Reads all rows from a lane's first body to its last.
pub async fn read_lane(
    logs: &LogGenerator,
    lane: &LaneRecord,
    reader: &TargetReader,
    reading: &TargetArgs,
    tenant: &str,
    tally: &mut RowTally<'_>,
) -> anyhow::Result<()> {
    // Use one row less than the limit, so that a response with `limit` rows means that there are unexpected rows.
    for slice in body_ranges(lane, logs.batch(), reading.limit - 1) {
        // No row is at a boundary, so it does not matter whether the target includes boundaries.
        let from = lane.bases[slice.start] - 1;
        let to = lane.bases.get(slice.end).map_or(lane.bases[slice.end - 1] + logs.span(), |next| next - 1);
        let mut open = vec![(from, to)];
        while let Some((from, to)) = open.pop() {
            let query = [
                ("query", logs.selector(lane.lane)),
                ("start", from.to_string()),
                ("end", to.to_string()),
                ("limit", reading.limit.to_string()),
                ("direction", "forward".to_owned()),
            ];
            let body = reader.get(tenant, "/loki/api/v1/query_range", &query).await?;
            let answer: StreamsResponse =
                serde_json::from_slice(&body).context("query_range did not return streams")?;
            let rows: usize = answer.data.result.iter().map(|found| found.values.len()).sum();
            if rows >= reading.limit as usize {
                // Split the range at a time without a row.
                ensure!(to - from > 2, "{tenant}: more than {} rows at {from}", reading.limit);
                let middle = split_time(logs, lane, from, to);
                open.extend([(middle, to), (from, middle)]);
                continue;
            }
            for found in &answer.data.result {
                for (time, line) in &found.values {
                    check_line(logs, lane, &found.stream, time, line, tally);
                }
            }
        }
    }
    Ok(())
}

/// Returns a time inside `(from, to)` at which no row was sent, if there is one.
fn split_time(logs: &LogGenerator, lane: &LaneRecord, from: i64, to: i64) -> i64 {
    let middle = from + (to - from) / 2;
    let number = lane.bases.partition_point(|base| *base <= middle).saturating_sub(1);
    let since = middle - lane.bases[number];
    let row = (0..logs.span()).contains(&since) && since % crate::logs::ROW_STEP_NANOS == 0;
    if row && middle + 1 < to { middle + 1 } else { middle }
}

/// Compares one row with what was sent.
fn check_line(
    logs: &LogGenerator,
    lane: &LaneRecord,
    stream: &BTreeMap<String, String>,
    time: &str,
    line: &str,
    tally: &mut RowTally<'_>,
) {
    let short = || line.chars().take(200).collect::<String>();
    let Some(origin) = logs.origin(line) else {
        return tally.record_unexpected(&format!("a line at {time} has no id of this run: {}", short()));
    };
    if (u32::from(origin.tenant), u32::from(origin.lane)) != (lane.tenant, lane.lane) {
        return tally
            .record_unexpected(&format!("a line at {time} belongs to tenant {}, lane {}", origin.tenant, origin.lane));
    }
    let number = origin.number;
    let row = u32::from(origin.row);
    let place = BodyId { tenant: lane.tenant, lane: lane.lane, number };
    let sent = lane.bases.get(number as usize).and_then(|base| logs.row(place, row, *base));
    let Some(sent) = sent else {
        return tally.record_unexpected(&format!("row {row} of body {number} was never sent: {}", short()));
    };
    if sent.time.to_string() != time {
        tally.record_changed(number, row, "the time", time, &sent.time.to_string());
    } else if sent.line != line {
        tally.record_changed(number, row, "the line", line, &sent.line);
    } else if let Some((name, value)) = sent.stream.labels.iter().find(|(name, value)| stream.get(*name) != Some(value))
    {
        tally.record_changed(number, row, &format!("label {name}"), stream.get(name).map_or("", String::as_str), value);
    } else {
        tally.record_found(number, row);
    }
}
