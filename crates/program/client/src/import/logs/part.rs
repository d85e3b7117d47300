//! Encodes lines as a part of a block, with a head of its own.

use crate::source_lines::{OBSERVED_TIME, ReturnedLine};
use anyhow::Context;
use block::TenantPart;
use bytes::Bytes;
use control::catalog::imports::{ImportStatus, LevelDiscovery};
use logs::{LogHead, LogStoreSettings, StoredPayload};
use model::{BatchId, Labels, TenantId, TimeRange};
use std::collections::BTreeMap;
use std::sync::Arc;
use wire::batch::{BatchHeader, BodyFormat, StreamHeader};
use wire::discover::{DETECTED_LEVEL, LevelDetector};
use wire::loki;

const BATCH_LINES: usize = 4096;
/// A line with one of these came by OTLP.
const OTLP_METADATA: [&str; 4] = [OBSERVED_TIME, "scope_name", "severity_number", "severity_text"];

struct MemoryPayload(Bytes);

impl StoredPayload for MemoryPayload {
    fn read(&self) -> std::io::Result<Bytes> {
        Ok(self.0.clone())
    }
}

pub fn encode_part(lines: &[&ReturnedLine], tenant: &TenantId, status: &ImportStatus) -> anyhow::Result<TenantPart> {
    let head = LogHead::new(LogStoreSettings::default()).with_annotator(stored_logs::new_annotator);

    let mut index = 0u64;
    for batch in lines.chunks(BATCH_LINES) {
        index += 1;
        let (streams, body) = encode_push(batch, &status.levels);
        let header = BatchHeader {
            id: BatchId(index.into()),
            tenant: tenant.clone(),
            format: BodyFormat::LokiPush,
            rows: streams.iter().map(|stream| stream.rows).sum(),
            body_len: body.len() as u32,
            times: streams.iter().fold(TimeRange::EMPTY, |all, stream| all.union(stream.times)),
            streams,
        };
        let payload = Bytes::from(encoding::snappy::compress(&body).into_boxed_slice());
        head.apply(index, &header, &payload, Arc::new(MemoryPayload(payload.clone())))?;
    }
    Ok(head.freeze(index).encode().next().context("no line could be encoded")??)
}

fn encode_push(lines: &[&ReturnedLine], levels: &LevelDiscovery) -> (Vec<StreamHeader>, Vec<u8>) {
    let mut by_stream: BTreeMap<&Labels, Vec<&ReturnedLine>> = BTreeMap::new();
    for line in lines {
        by_stream.entry(&line.stream).or_default().push(line);
    }

    let mut headers = Vec::new();
    let mut body = Vec::new();
    for (labels, lines) in by_stream {
        let label_text = loki::label_text(labels.iter());
        let mut header = StreamHeader { key: loki::stream_key(&label_text), rows: 0, times: TimeRange::EMPTY };
        let mut entries = Vec::new();
        for line in lines {
            let level = choose_level(line, levels);
            let mut metadata = Vec::from_iter(&line.metadata);
            metadata.extend(level.as_deref().map(|level| (DETECTED_LEVEL, level)));
            loki::put_entry(&mut entries, line.time, &line.text, &metadata);
            header.rows += 1;
            header.times.include(line.time);
        }
        loki::put_stream(&mut body, &label_text, &entries);
        headers.push(header);
    }
    (headers, body)
}

/// Stores a line as a distributor would, so that a copy which an agent delivers later is a duplicate. A level that Ouro
/// would not detect stays, because the sender may have set it.
fn choose_level(line: &ReturnedLine, levels: &LevelDiscovery) -> Option<String> {
    let mut detector = LevelDetector::new(&levels.fields);
    for (name, value) in line.stream.iter().chain(&line.metadata) {
        detector.add_field(name, value);
    }
    let detected = detector.detect(&line.text)?;
    if line.has_known_level() && line.level != detected {
        return Some(line.level.clone());
    }

    let is_otlp = OTLP_METADATA.iter().any(|name| line.metadata.get(name).is_some());
    let is_stored = if is_otlp { levels.is_stored_for_otlp } else { levels.is_stored_for_pushes };
    is_stored.then(|| detected.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_stored_as_for_pushed_lines() {
        for (line, is_stored_for_pushes, want) in [
            ("app=a|detected_level=error|level=error", false, None),
            ("app=a|detected_level=unknown|level=error", false, None),
            ("app=a||level=error", true, Some("error")),
            ("app=a|detected_level=critical|closed", false, Some("critical")),
            ("app=a|detected_level=error severity_number=17|declined", false, Some("error")),
            ("app=a|scope_name=cart|opened", false, Some("unknown")),
            ("app=a detected_level=info|scope_name=cart|opened", true, None),
        ] {
            let levels = LevelDiscovery { is_stored_for_pushes, ..LevelDiscovery::default() };
            assert_eq!(choose_level(&ReturnedLine::parse(line), &levels).as_deref(), want, "{line}");
        }
    }
}
