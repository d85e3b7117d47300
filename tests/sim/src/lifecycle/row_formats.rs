//! The rows of the model as lines and samples, and back. Times are Unix milliseconds.

use super::retention_model::RowSource;
use super::row_model::RowNumber;
use crate::clients::build_stream_batch;
use encoding::protobuf::put_message;
use model::labels::{METRIC_NAME, batch_id};
use model::{Labels, LogPage, SeriesSamples, Signal, TenantId, TimeRange};
use std::ops::Range;
use wire::batch::{BatchHeader, ShardBatch};
use wire::prometheus::{RemoteWriteVersion, write};

pub fn tenant_id(name: &str) -> TenantId {
    TenantId::new(name).expect("the tenants of the model have valid names")
}

/// It is valid for both signals.
pub fn app_selector(app: &str) -> String {
    format!("{{app=\"{app}\"}}")
}

/// The rows are lines of one stream, or samples of one series each.
pub fn build_batch(source: RowSource, rows: Range<RowNumber>, time: i64) -> ShardBatch {
    let tenant = tenant_id(source.tenant);
    if source.signal == Signal::Logs {
        let lines: Vec<String> = rows.map(|number| number.to_string()).collect();
        return build_stream_batch(tenant, &app_selector(source.app), &lines, time * Signal::Logs.units_per_milli());
    }

    let mut body = Vec::new();
    for (series, number) in rows.clone().enumerate() {
        let labels = Labels::from_pairs([(METRIC_NAME, &*format!("metric_{series}")), ("app", source.app)]);
        put_message(&mut body, 1, |out| {
            write::put_labels(out, &labels);
            write::put_sample(out, time, number as f64);
        });
    }
    let header = BatchHeader {
        id: batch_id(source.tenant, &body),
        tenant,
        format: RemoteWriteVersion::V1.format(),
        rows: rows.len() as u32,
        body_len: body.len() as u32,
        times: TimeRange::new(time, time),
        streams: Vec::new(),
    };
    ShardBatch { header, payload: encoding::snappy::compress(&body).into() }
}

/// Returns the rows with their times. A line that is no number becomes a row that was never written.
pub fn page_rows(page: &LogPage) -> impl Iterator<Item = (RowNumber, i64)> {
    let number = |row| page.line(row).parse().unwrap_or(RowNumber::MAX);
    (0..page.len()).map(move |row| (number(row), page.times[row] / Signal::Logs.units_per_milli()))
}

pub fn series_rows(series: &SeriesSamples) -> impl Iterator<Item = (RowNumber, i64)> {
    series.values.iter().zip(series.times.iter()).map(|(value, time)| (*value as RowNumber, *time))
}
