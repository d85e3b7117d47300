//! Converts rows of heads to protocol messages and back. Messages from other processes are validated.

use crate::v1;
use bytes::Bytes;
use model::{Exemplar, Labels, LogPage, MatchOp, Matcher, MetricMetadata, ShardId, Signal};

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
}
