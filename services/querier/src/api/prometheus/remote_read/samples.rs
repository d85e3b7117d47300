//! The response as one message (`prometheus.ReadResponse`, compressed with snappy), which every client accepts.

use crate::api::prometheus::remote_read::read_query::RemoteReadQuery;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use encoding::protobuf::put_bytes;
use encoding::snappy;
use eval::source::select_series;
use model::{Reason, SeriesSamples, TimeRange};
use wire::prometheus::write::{put_histogram, put_labels, put_sample};

/// Returns the results of all queries. The whole response is held in memory.
pub fn answer_samples(context: &QueryContext, queries: &[RemoteReadQuery]) -> Result<Vec<u8>, QueryError> {
    let mut out = Vec::new();
    for query in queries {
        put_bytes(&mut out, 1, &encode_result(context, query)?);
    }
    Ok(snappy::compress(&out))
}

fn encode_result(context: &QueryContext, query: &RemoteReadQuery) -> Result<Vec<u8>, QueryError> {
    let mut series = Vec::new();
    let stored = context.metrics.without_span_series();
    for one in select_series(&stored, &query.matchers, query.range)? {
        if (context.cancelled)() {
            return Err(QueryError::new(Reason::Timeout, "the query was cancelled"));
        }
        let one = one?;
        let message = encode_series(&one, query.range);
        // It is copied into the result and into the response, and then compressed.
        context.reserve_answer(3 * message.len())?;
        series.push((one.labels(), message));
    }
    // Clients merge series in the order of their labels.
    series.sort_by(|a, b| a.0.cmp(&b.0));
    let mut out = Vec::new();
    series.iter().for_each(|(_, message)| put_bytes(&mut out, 1, message));
    Ok(out)
}

/// Encodes the samples within a range as `prometheus.TimeSeries`.
fn encode_series(series: &SeriesSamples, range: TimeRange) -> Vec<u8> {
    let mut out = Vec::new();
    put_labels(&mut out, &series.labels());
    for (time, value) in series.times.iter().zip(&series.values).filter(|(time, _)| range.contains(**time)) {
        put_sample(&mut out, *time, *value);
    }
    for sample in series.histograms.iter().filter(|sample| range.contains(sample.time)) {
        put_histogram(&mut out, sample.time, &sample.value);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding::protobuf::ProtobufFields;
    use model::Labels;

    #[test]
    fn samples_outside_the_range_are_left_out() {
        let series = SeriesSamples {
            times: vec![1, 2, 3].into(),
            values: vec![0.5, 1.5, 2.5],
            ..SeriesSamples::new(Labels::from_pairs([("a", "b")]))
        };
        let encoded = encode_series(&series, TimeRange::new(2, 2));
        let fields: Vec<_> = ProtobufFields::new(&encoded).map(|field| field.expect("a field")).collect();
        assert_eq!(fields.iter().map(|field| field.number).collect::<Vec<_>>(), [1, 2]);
        let sample: Vec<_> = fields[1].message().expect("a sample").map(|field| field.expect("a field")).collect();
        assert_eq!((sample[0].double(), sample[1].int()), (Ok(1.5), Ok(2)));
    }
}
