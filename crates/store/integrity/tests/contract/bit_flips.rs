//! One bit flips anywhere in a segment. Reads and merges must have all rows but those of one row group or page, and
//! report exactly what they lack.

use block::{MemorySections, PartSections, SegmentMeta, TenantPart};
use bytes::Bytes;
use control::catalog::ObjectName;
use logs::{LineSelection, LogHead, LogPartReader, LogStoreSettings};
use metrics::{MetricEncoder, MetricPartReader, MetricStoreSettings};
use model::{BatchId, Labels, SeriesSamples, ShardId, Signal, TenantId, TimeRange};
use ouro_integrity::{LoadedObject, PartCondition, PartFinding, SalvagedObject, verify_object};
use signals::{MergeRequest, SignalRegistry};
use spans::fixture::{PlainSpan, table_of};
use spans::{NumberField, SpanColumns, SpanTable};
use std::sync::Arc;
use traces::{TracePartReader, TracePartWriter, encode_row_group};
use wire::batch::BatchHeader;

const GROUP_ROWS: usize = 20;
const FLIPS: u64 = 200;

/// A time and a value.
type PlainRow = (i64, u64);

struct SignalCase {
    signal: Signal,
    encode: fn(&[PlainRow]) -> TenantPart,
    read: fn(Arc<dyn PartSections>) -> Vec<PlainRow>,
}

pub fn scatter(seed: u64) -> u64 {
    (seed + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24
}

pub fn encode_lines(rows: &[PlainRow]) -> TenantPart {
    let labels = r#"{app="a"}"#;
    let mut builder = wire::loki::LokiPushBuilder::new();
    builder.begin_stream(labels);
    for (time, value) in rows {
        builder.entry(*time, &format!("the stored value {value}"), None::<(&str, &str)>);
    }
    let body = builder.finish();
    let header = BatchHeader::of_loki_push(BatchId(1), TenantId::anonymous(), &body).expect("a push");

    let payload = Bytes::from(encoding::snappy::compress(&body));
    let head = LogHead::new(LogStoreSettings::default());
    head.apply(1, &header, &payload, Arc::new(payload.clone())).expect("applies");
    let part = head.freeze(1).encode().next().expect("a part").expect("encodes");

    // A flush does not divide a batch, and a merge does.
    let settings = LogStoreSettings { group_rows: GROUP_ROWS as u32, page_rows: 8, ..LogStoreSettings::default() };
    let signals = builtin_signals::registry(&settings, &Default::default(), &Default::default());
    merge(&signals, Signal::Logs, Arc::new(MemorySections(part.sections)), part.rows)
}

fn read_lines(sections: Arc<dyn PartSections>) -> Vec<PlainRow> {
    let through_filters = LineSelection { contains: vec![" stored ".to_owned()], ..LineSelection::all() };
    let mut rows = Vec::new();
    for page in LogPartReader::open(sections).expect("opens").pages(&through_filters) {
        let page = page.expect("decodes");
        let value = |row| page.line(row).trim_start_matches("the stored value ").parse::<u64>().expect("a number");
        rows.extend((0..page.len()).map(|row| (page.times[row], value(row))));
    }
    rows
}

pub fn encode_samples(rows: &[PlainRow]) -> TenantPart {
    let settings = MetricStoreSettings { page_samples: GROUP_ROWS, ..MetricStoreSettings::default() };
    let mut encoder = MetricEncoder::new(&settings).expect("an encoder");
    for (name, own) in ["a", "b", "c"].into_iter().zip(rows.chunks(GROUP_ROWS)) {
        let series = SeriesSamples {
            labels: Some(Labels::from_pairs([("__name__", name)])),
            times: own.iter().map(|row| row.0).collect::<Vec<_>>().into(),
            values: own.iter().map(|row| row.1 as f64).collect(),
            ..SeriesSamples::default()
        };
        encoder.push(&series, &[]).expect("encodes");
    }
    encoder.finish(TenantId::anonymous()).expect("encodes")
}

fn read_samples(sections: Arc<dyn PartSections>) -> Vec<PlainRow> {
    let reader = MetricPartReader::open(sections).expect("opens");
    let mut rows = Vec::new();
    for series in reader.select(&[], TimeRange::ALL).expect("selects") {
        let series = series.expect("decodes");
        rows.extend(series.times.iter().zip(&series.values).map(|(time, value)| (*time, *value as u64)));
    }
    rows
}

pub fn encode_spans(rows: &[PlainRow]) -> TenantPart {
    let mut writer = TracePartWriter::new();
    for group in rows.chunks(GROUP_ROWS) {
        let spans: Vec<_> =
            group.iter().map(|&(time, id)| PlainSpan::new(id.into(), id, 0, "get").at(time, 0)).collect();
        writer.push(encode_row_group(&table_of(&spans)).expect("encodes"));
    }
    writer.finish(TenantId::anonymous()).expect("written")
}

fn read_spans(sections: Arc<dyn PartSections>) -> Vec<PlainRow> {
    let reader = TracePartReader::open(sections).expect("opens");
    let mut rows = Vec::new();
    for group in 0..reader.row_groups().len() {
        let table = reader.row_group(group).expect("opens");
        assert!(table.may_have_text("get").expect("a filter"));
        let id = table.fragments().expect("decodes")[0].id;
        assert_eq!(reader.find_traces(&[id]).expect("an index"), [(0, group)]);
        let column = |field| table.numbers(field).expect("decodes").iter().copied();
        rows.extend(column(NumberField::Start).zip(column(NumberField::SpanId).map(|id| id as u64)));
    }
    rows.sort_unstable();
    rows
}

fn merge(signals: &SignalRegistry, signal: Signal, input: Arc<dyn PartSections>, rows: u64) -> TenantPart {
    let request = MergeRequest {
        tenant: &TenantId::anonymous(),
        limits: &Default::default(),
        range: TimeRange::ALL,
        deletes: &[],
        repeats: &[],
        part_bytes: u64::MAX,
        expected_rows: Some(rows),
        sampling_neighbours: None,
    };
    let parts = signals.get(signal).expect("built in").merge(vec![input], &request).expect("opens");
    parts.collect::<Result<Vec<_>, _>>().expect("merges").remove(0)
}

fn check(SignalCase { signal, encode, read }: SignalCase) {
    let signals = builtin_signals::default_registry();
    let model: Vec<PlainRow> = (0..3 * GROUP_ROWS as u64).map(|row| (1000 + row as i64, scatter(row))).collect();
    let part = encode(&model);
    let shard = ShardId::new(signal, 0);
    let name = ObjectName::Segment { shard, after: 0, through: 1, term: 1 }.to_string();
    let listed = PartFinding {
        object: name.clone(),
        tenant: part.tenant.clone(),
        signal,
        condition: PartCondition::Missing,
        unreadable_rows: part.rows,
        times: part.times,
    };
    let meta = SegmentMeta { shard, level: 0, after: 0, through: 1, term: 1, created: 0 };
    let (intact, directory) = block::write_segment(meta, vec![part]);

    // Some sections begin with a version.
    let first_bits = directory.parts[0].sections.iter().map(|section| 8 * section.offset + 1);
    let mut conditions = Vec::new();
    for bit in (0..FLIPS).map(|seed| scatter(seed) % (8 * intact.len() as u64)).chain(first_bits) {
        let mut data = intact.to_vec();
        data[bit as usize / 8] ^= 1 << (bit % 8);
        let object = || LoadedObject { name: name.clone(), data: data.clone().into() };
        let salvaged = SalvagedObject::examine(object(), vec![listed.clone()], &signals).expect("examined");
        let PartFinding { tenant, condition, unreadable_rows, times, .. } = &salvaged.findings[0];
        assert_eq!(verify_object(object(), None, &signals).is_ok(), *condition == PartCondition::Intact, "bit {bit}");
        conditions.push(*condition);

        let mut expected = model.clone();
        expected.retain(|(time, _)| !(condition.lacks_rows() && times.contains(*time)));
        assert_eq!(model.len() - expected.len(), *unreadable_rows as usize, "bit {bit}");
        assert!(*unreadable_rows as usize <= GROUP_ROWS, "bit {bit} costs {unreadable_rows} rows");

        let reader = salvaged.reader.expect("opens");
        let sections = reader.tenant_sections(tenant).expect("readable");
        assert_eq!(read(sections.clone()), expected, "bit {bit}");
        let merged = merge(&signals, signal, sections, reader.directory().parts[0].rows);
        assert_eq!(read(Arc::new(MemorySections(merged.sections))), expected, "bit {bit}, merged");
    }
    assert!(conditions.contains(&PartCondition::Damaged) && conditions.contains(&PartCondition::Repairable));
}

#[test]
fn logs_lose_at_most_a_row_group() {
    check(SignalCase { signal: Signal::Logs, encode: encode_lines, read: read_lines });
}

#[test]
fn metrics_lose_at_most_a_page() {
    check(SignalCase { signal: Signal::Metrics, encode: encode_samples, read: read_samples });
}

#[test]
fn traces_lose_at_most_a_row_group() {
    check(SignalCase { signal: Signal::Traces, encode: encode_spans, read: read_spans });
}
