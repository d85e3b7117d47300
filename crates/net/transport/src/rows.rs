//! Converts rows of heads to protocol messages and back. Messages from other processes are validated.

use crate::v1;
use bytes::Bytes;
use model::histogram::{BucketSpan, ResetHint};
use model::rows::HistogramSample;
use model::{Exemplar, Histogram, Labels, LogPage, MatchOp, Matcher, MetricMetadata, SeriesSamples, ShardId, Signal};
use std::sync::Arc;

/// The message is invalid, or from an incompatible version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid message from another service: {0}")]
pub struct MalformedMessage(pub &'static str);

pub fn encode_shard(shard: ShardId) -> v1::Shard {
    v1::Shard { signal: shard.signal.code().into(), index: shard.index }
}

pub fn decode_shard(shard: Option<v1::Shard>) -> Result<ShardId, MalformedMessage> {
    let shard = shard.ok_or(MalformedMessage("no shard"))?;
    let signal =
        u8::try_from(shard.signal).ok().and_then(Signal::from_code).ok_or(MalformedMessage("unknown signal"))?;
    Ok(ShardId::new(signal, shard.index))
}

pub fn encode_matchers(matchers: &[Matcher]) -> Vec<v1::Matcher> {
    let code = |op| match op {
        MatchOp::Equal => 0,
        MatchOp::NotEqual => 1,
        MatchOp::Regex => 2,
        MatchOp::NotRegex => 3,
    };
    matchers.iter().map(|m| v1::Matcher { name: m.name.clone(), op: code(m.op), value: m.value.clone() }).collect()
}

/// Whether decoding the matcher compiles a regular expression.
pub fn is_regex(matcher: &v1::Matcher) -> bool {
    matches!(matcher.op, 2 | 3)
}

pub fn decode_matchers(messages: Vec<v1::Matcher>) -> Result<Vec<Matcher>, MalformedMessage> {
    let regexes = &mut model::RegexBudget::default();
    let read = |m: v1::Matcher| {
        let op = match m.op {
            0 => MatchOp::Equal,
            1 => MatchOp::NotEqual,
            2 => MatchOp::Regex,
            3 => MatchOp::NotRegex,
            _ => return Err(MalformedMessage("unknown matcher")),
        };
        Matcher::with_budget(m.name, op, m.value, regexes).map_err(|_| MalformedMessage("bad regular expression"))
    };
    messages.into_iter().map(read).collect()
}

fn encode_labels(labels: &Labels) -> Bytes {
    Bytes::copy_from_slice(labels.packed())
}

pub fn decode_labels(bytes: &[u8]) -> Result<Labels, MalformedMessage> {
    Labels::from_packed(bytes).ok_or(MalformedMessage("bad labels"))
}

pub fn encode_labels_reply(labels: &Labels) -> v1::select_reply::Reply {
    v1::select_reply::Reply::Labels(encode_labels(labels))
}

pub fn encode_log_page(page: LogPage) -> v1::LogRows {
    v1::LogRows {
        labels: encode_labels(&page.labels),
        metadata: page.metadata.iter().map(encode_labels).collect(),
        times: page.times,
        text: page.text.into_bytes().into(),
        ends: page.ends,
        time_bound: None,
        receive_order: page.receive_order.1,
    }
}

pub fn decode_log_page(rows: v1::LogRows) -> Result<LogPage, MalformedMessage> {
    let text = String::from_utf8(rows.text.into()).map_err(|_| MalformedMessage("a line is not UTF-8"))?;
    let sorted = rows.ends.is_sorted() && rows.ends.iter().all(|end| text.is_char_boundary(*end as usize));
    let whole = rows.ends.last().is_none_or(|end| *end as usize == text.len());
    let metadata = rows.metadata.iter().map(|m| decode_labels(m)).collect::<Result<Vec<_>, _>>()?;
    let fits = rows.times.len() == rows.ends.len() && (metadata.is_empty() || metadata.len() == rows.times.len());
    if !(sorted && whole && fits) {
        return Err(MalformedMessage("the columns of a page do not fit"));
    }
    let labels = decode_labels(&rows.labels)?;
    let receive_order = (0, rows.receive_order);
    Ok(LogPage { labels, times: rows.times, text, ends: rows.ends, metadata, receive_order })
}

pub fn encode_series(series: SeriesSamples) -> v1::SeriesRows {
    let mut last = 0i64;
    let deltas = series.times.iter().map(|time| time.wrapping_sub(std::mem::replace(&mut last, *time))).collect();
    v1::SeriesRows {
        labels: encode_labels(&series.labels()),
        time_deltas: deltas,
        values: series.values,
        starts: series.starts,
        histograms: series.histograms.iter().map(encode_histogram).collect(),
    }
}

pub fn decode_series(rows: v1::SeriesRows) -> Result<SeriesSamples, MalformedMessage> {
    let mut last = 0i64;
    let times: Vec<i64> = rows
        .time_deltas
        .iter()
        .map(|delta| {
            last = last.wrapping_add(*delta);
            last
        })
        .collect();
    let fits = times.len() == rows.values.len() && (rows.starts.is_empty() || rows.starts.len() == times.len());
    if !fits {
        return Err(MalformedMessage("the columns of a series do not fit"));
    }
    Ok(SeriesSamples {
        labels: Some(decode_labels(&rows.labels)?),
        times: times.into(),
        values: rows.values,
        starts: rows.starts,
        histograms: rows.histograms.into_iter().map(decode_histogram).collect::<Result<_, _>>()?,
        repeat_ms: 0,
    })
}

/// Collects series that have only float samples in pages.
#[derive(Default)]
pub struct SeriesPageBuilder {
    labels: Vec<u8>,
    page: v1::SeriesPage,
    last_time: i64,
}

impl SeriesPageBuilder {
    /// Adds a series. Returns false and adds nothing if it has histograms or start times.
    pub fn try_add(&mut self, series: &SeriesSamples) -> bool {
        let floats = series.histograms.is_empty() && series.starts.is_empty();
        let Some(labels) = series.labels.as_ref().filter(|_| floats) else { return false };
        self.labels.extend_from_slice(labels.packed());
        self.page.label_ends.push(self.labels.len() as u32);
        self.page.counts.push(series.times.len() as u32);
        let last = &mut self.last_time;
        self.page.time_deltas.extend(series.times.iter().map(|time| time.wrapping_sub(std::mem::replace(last, *time))));
        self.page.values.extend_from_slice(&series.values);
        true
    }

    /// Approximate size in bytes.
    pub fn bytes(&self) -> usize {
        self.labels.len() + 16 * self.page.values.len() + 8 * self.page.counts.len()
    }

    /// Returns the current page and starts a new one.
    pub fn take(&mut self) -> v1::SeriesPage {
        let SeriesPageBuilder { labels, page, .. } = std::mem::take(self);
        v1::SeriesPage { labels: labels.into(), ..page }
    }
}

pub fn decode_series_page(page: v1::SeriesPage) -> Result<Vec<SeriesSamples>, MalformedMessage> {
    let bad = MalformedMessage("the columns of a page of series do not fit");
    let samples: u64 = page.counts.iter().map(|count| u64::from(*count)).sum();
    let fit = page.counts.len() == page.label_ends.len() && page.time_deltas.len() == page.values.len();
    if !fit || samples != page.values.len() as u64 {
        return Err(bad);
    }
    let mut start = 0;
    let mut at = 0;
    let mut last = 0i64;
    let mut read = |(end, count): (&u32, &u32)| {
        let packed = page.labels.get(start..*end as usize).ok_or(bad.clone())?;
        let own = at..at + *count as usize;
        (start, at) = (*end as usize, own.end);
        let times = page.time_deltas[own.clone()].iter().map(|delta| {
            last = last.wrapping_add(*delta);
            last
        });
        let times = times.collect();
        let values = page.values[own].to_vec();
        Ok(SeriesSamples { labels: Some(decode_labels(packed)?), times, values, ..SeriesSamples::default() })
    };
    page.label_ends.iter().zip(&page.counts).map(&mut read).collect()
}

fn encode_histogram(sample: &HistogramSample) -> v1::HistogramRow {
    let spans = |spans: &[BucketSpan]| spans.iter().flat_map(|s| [s.offset, s.length as i32]).collect();
    let h = &sample.value;
    v1::HistogramRow {
        time: sample.time,
        start: sample.start,
        schema: h.schema,
        zero_threshold: h.zero_threshold,
        zero_count: h.zero_count,
        count: h.count,
        sum: h.sum,
        reset: h.reset.code().into(),
        integer: h.integer,
        positive_spans: spans(&h.positive_spans),
        positive: h.positive.clone(),
        negative_spans: spans(&h.negative_spans),
        negative: h.negative.clone(),
        custom_values: h.custom_values.to_vec(),
    }
}

fn decode_histogram(row: v1::HistogramRow) -> Result<HistogramSample, MalformedMessage> {
    let spans = |flat: &[i32]| -> Vec<BucketSpan> {
        flat.chunks_exact(2).map(|pair| BucketSpan { offset: pair[0], length: pair[1] as u32 }).collect()
    };
    let value = Histogram {
        schema: row.schema,
        zero_threshold: row.zero_threshold,
        zero_count: row.zero_count,
        count: row.count,
        sum: row.sum,
        reset: ResetHint::from_code(row.reset.into()),
        integer: row.integer,
        positive_spans: spans(&row.positive_spans),
        positive: row.positive,
        negative_spans: spans(&row.negative_spans),
        negative: row.negative,
        custom_values: row.custom_values.into(),
    };
    let fits = |spans: &[BucketSpan], counts: &[f64]| {
        spans.iter().map(|s| u64::from(s.length)).sum::<u64>() == counts.len() as u64
    };
    if !fits(&value.positive_spans, &value.positive) || !fits(&value.negative_spans, &value.negative) {
        return Err(MalformedMessage("the spans of a histogram do not fit its buckets"));
    }
    Ok(HistogramSample { time: row.time, start: row.start, value: Arc::new(value) })
}

pub fn encode_metadata(m: &MetricMetadata) -> v1::MetricMetadata {
    v1::MetricMetadata { family: m.family.clone(), kind: m.kind.clone(), help: m.help.clone(), unit: m.unit.clone() }
}

pub fn decode_metadata(m: v1::MetricMetadata) -> MetricMetadata {
    MetricMetadata { family: m.family, kind: m.kind, help: m.help, unit: m.unit }
}

pub fn encode_exemplars(series: &Labels, exemplars: &[Exemplar]) -> v1::ExemplarRows {
    let row = |e: &Exemplar| v1::ExemplarRow { labels: encode_labels(&e.labels), value: e.value, time: e.time };
    v1::ExemplarRows { labels: encode_labels(series), exemplars: exemplars.iter().map(row).collect() }
}

pub fn decode_exemplars(rows: v1::ExemplarRows) -> Result<(Labels, Vec<Exemplar>), MalformedMessage> {
    let read =
        |row: v1::ExemplarRow| Ok(Exemplar { labels: decode_labels(&row.labels)?, value: row.value, time: row.time });
    let exemplars = rows.exemplars.into_iter().map(read).collect::<Result<_, MalformedMessage>>()?;
    Ok((decode_labels(&rows.labels)?, exemplars))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_pages_decode_and_invalid_ones_are_rejected() {
        let mut page = LogPage::new(Labels::from_pairs([("a", "1")]));
        page.push(5, "héllo", Labels::empty());
        page.push(3, "", Labels::from_pairs([("trace", "x")]));
        let sent = encode_log_page(page.clone());
        assert_eq!(decode_log_page(sent.clone()), Ok(page));
        let bad: [fn(&mut v1::LogRows); 6] = [
            |m| m.ends[0] = 2,
            |m| m.ends[1] = 99,
            |m| m.ends.truncate(1),
            |m| m.times.push(1),
            |m| m.metadata.truncate(1),
            |m| m.labels = Bytes::from_static(&[1]),
        ];
        for (at, spoil) in bad.iter().enumerate() {
            let mut message = sent.clone();
            spoil(&mut message);
            assert!(decode_log_page(message).is_err(), "spoilt {at}");
        }
    }

    #[test]
    fn series_decode_bit_for_bit() {
        let stale = f64::from_bits(model::rows::STALE_NAN_BITS);
        let histogram = Histogram {
            positive_spans: vec![BucketSpan { offset: -3, length: 2 }],
            positive: vec![1.0, 2.5],
            custom_values: vec![0.5].into(),
            ..Histogram::default()
        };
        let series = SeriesSamples {
            labels: Some(Labels::from_pairs([("__name__", "up")])),
            times: vec![-5, i64::MIN, i64::MAX].into(),
            values: vec![1.0, stale, -0.0],
            starts: vec![0, 1, 2],
            histograms: vec![HistogramSample { time: 9, start: 1, value: Arc::new(histogram) }],
            repeat_ms: 0,
        };
        let back = decode_series(encode_series(series.clone())).expect("reads");
        assert!(!SeriesPageBuilder::default().try_add(&series), "it has more than floats");
        assert_eq!(
            back.values.iter().map(|v| v.to_bits()).collect::<Vec<_>>(),
            series.values.iter().map(|v| v.to_bits()).collect::<Vec<_>>()
        );
        assert_eq!((back.times, back.starts, back.histograms), (series.times, series.starts, series.histograms));
    }

    #[test]
    fn series_pages_decode_and_invalid_ones_are_rejected() {
        let series = |name: &str, times: &[i64]| SeriesSamples {
            labels: Some(Labels::from_pairs([("__name__", name)])),
            times: times.to_vec().into(),
            values: times.iter().map(|time| *time as f64 / 3.0).collect(),
            ..SeriesSamples::default()
        };
        let all = [series("up", &[i64::MIN, 0, i64::MAX]), series("none", &[]), series("down", &[7])];
        let mut pages = SeriesPageBuilder::default();
        assert!(all.iter().all(|one| pages.try_add(one)) && pages.bytes() > 0);
        let sent = pages.take();
        assert_eq!((decode_series_page(sent.clone()).as_deref(), pages.bytes()), (Ok(&all[..]), 0));
        let bad: [fn(&mut v1::SeriesPage); 6] = [
            |m| m.label_ends[0] += 1,
            |m| m.label_ends[2] = 1,
            |m| m.label_ends.truncate(2),
            |m| m.counts[1] = 1,
            |m| m.values.truncate(3),
            |m| m.time_deltas.push(1),
        ];
        for (at, spoil) in bad.iter().enumerate() {
            let mut message = sent.clone();
            spoil(&mut message);
            assert!(decode_series_page(message).is_err(), "spoilt {at}");
        }
    }
}
