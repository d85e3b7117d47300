//! The stages that stored spans go through, and the comparison of their results with what was sent.

use block::{HeadPartPool, MemorySections};
use bytes::Bytes;
use model::{BatchId, ByteSize, Signal, TenantId, TimeRange};
use span_metrics::{SpanCounts, SpanCountsBuilder};
use spans::fixture::{PlainSpan, encode_request, table_of};
use spans::{ColumnResult, OtlpWriter, SpanColumns, SpanTable, TextField};
use std::collections::HashSet;
use std::sync::Arc;
use traces::{
    FragmentJoiner, JoinedTraces, RowGroupPacker, SpanCounter, SpanEncoder, TraceHead, TracePartReader,
    TracePartWriter, TraceStoreSettings, encode_row_group,
};
use wire::batch::{BatchHeader, BodyFormat};

/// A request with one span. Several can be concatenated.
pub struct SentSpan {
    request: Vec<u8>,
    /// The request as a reader returns it, if that differs: ids of spans that are zero are left out.
    returned: Option<Vec<u8>>,
}

pub fn encode_span(span: &PlainSpan) -> SentSpan {
    let spans = std::slice::from_ref(span);
    let has_zero_id = span.id == 0 || span.links.iter().any(|(_, id, _)| *id == 0);
    let returned = if has_zero_id { write_requests(&table_of(spans)).pop() } else { None };
    SentSpan { request: encode_request(spans), returned }
}

/// Returns a request for each span.
fn write_requests(table: &dyn SpanTable) -> Vec<Vec<u8>> {
    let writer = OtlpWriter::new(table).expect("the columns decode");
    let mut requests = Vec::new();
    for fragment in table.fragments().expect("the traces decode") {
        for row in fragment.rows.clone() {
            let mut request = Vec::new();
            writer.write_request(&mut request, [(fragment.id, row)]);
            requests.push(request);
        }
    }
    requests
}

/// Panics unless the parts have exactly these spans, and searches by id and by name would find them.
pub fn assert_has_spans(parts: &[TracePartReader], sent: &[SentSpan]) {
    let mut stored = Vec::new();
    for part in parts {
        for group in 0..part.row_groups().len() {
            let table = part.row_group(group).expect("the header decodes");
            stored.extend(write_requests(&*table));

            let ids = Vec::from_iter(table.fragments().expect("the traces decode").iter().map(|fragment| fragment.id));
            let found = part.find_traces(&ids).expect("the index decodes");
            assert_eq!(found.iter().filter(|(_, other)| *other == group).count(), ids.len(), "traces are not listed");

            let names = &table.texts(TextField::Name).expect("the names decode").values;
            let filter = part.text_filter(group).expect("the filter decodes");
            assert!((0..names.len() as u32).all(|code| filter.may_contain(names.text(code))), "names are filtered out");
        }
    }

    // Equal spans are stored once in each row group that gets them.
    assert!(stored.len() <= sent.len(), "{} spans were sent, and {} are stored", sent.len(), stored.len());
    let stored: HashSet<_> = stored.iter().collect();
    let expected: HashSet<_> = sent.iter().map(|span| span.returned.as_ref().unwrap_or(&span.request)).collect();
    assert!(stored == expected, "{} of {} spans have changed", expected.difference(&stored).count(), expected.len());
}

/// Panics if counts do not read back.
struct ComparingCounter;

impl ComparingCounter {
    fn encode(counts: SpanCountsBuilder) -> ColumnResult<Option<Bytes>> {
        Ok(Some(counts.finish().encode_and_compare().expect("the counts read back").into()))
    }
}

impl SpanCounter for ComparingCounter {
    fn count(&self, _: &TenantId, table: &dyn SpanTable) -> ColumnResult<Option<Bytes>> {
        let mut counts = SpanCountsBuilder::new(&["http.method".to_owned()]);
        counts.add_table(table)?;
        ComparingCounter::encode(counts)
    }

    fn combine(&self, all: &[Bytes]) -> ColumnResult<Option<Bytes>> {
        let mut counts = SpanCountsBuilder::new(&[]);
        for bytes in all {
            counts.add_counts(&SpanCounts::decode(bytes).expect("the counts decode"));
        }
        ComparingCounter::encode(counts)
    }
}

/// The head of one tenant.
pub struct DrawnSpanHead {
    head: TraceHead,
    last_index: u64,
}

impl DrawnSpanHead {
    pub fn new(settings: TraceStoreSettings) -> DrawnSpanHead {
        let pool = Arc::new(HeadPartPool::new(ByteSize::mib(64)));
        let head = TraceHead::new(SpanEncoder { settings, pool, counter: Box::new(ComparingCounter) });
        DrawnSpanHead { head, last_index: 0 }
    }

    pub fn push(&mut self, spans: &[SentSpan]) {
        let body = Vec::from_iter(spans.iter().map(|span| &span.request[..])).concat();
        self.last_index += 1;
        let header = BatchHeader {
            id: BatchId(self.last_index.into()),
            tenant: TenantId::anonymous(),
            format: BodyFormat::Opaque(Signal::Traces),
            rows: spans.len() as u32,
            body_len: body.len() as u32,
            times: TimeRange::ALL,
            streams: Vec::new(),
        };
        let payload = Bytes::from(encoding::snappy::compress(&body));
        self.head.apply(self.last_index, &header, Box::new(move || Ok(payload.clone()))).expect("the batch applies");
    }

    /// Returns the head parts of all spans. A flush copies those that have a whole row group.
    pub fn query(&self) -> Vec<TracePartReader> {
        let (parts, pending) = self.head.view().encode_parts(&TenantId::anonymous(), TimeRange::ALL);
        assert!(pending.is_empty(), "a head part cannot be encoded");
        parts.iter().map(|part| open_part(part.sections())).collect()
    }

    pub fn flush(&self) -> TracePartReader {
        let part = self.head.freeze(self.last_index).encode().expect("the flush succeeds").remove(0);
        self.head.drop_frozen(self.last_index);
        open_part(MemorySections(part.sections))
    }
}

/// Merges as the compactor does if no span has expired or is sampled out.
pub fn merge_parts(inputs: &[TracePartReader], settings: &TraceStoreSettings) -> TracePartReader {
    let mut joiner = FragmentJoiner::new(inputs, settings).expect("the traces decode");
    let mut packer = RowGroupPacker::new(settings);
    let mut writer = TracePartWriter::new();
    let mut tables = Vec::new();
    while let Some(JoinedTraces { table, unchanged }) = joiner.join_next(&|_| Ok(None)).expect("the inputs decode") {
        match unchanged.filter(|group| packer.is_worth_copying(group, &*table)) {
            Some(group) => writer.push(group),
            None => tables.extend(packer.push(table).expect("the columns decode")),
        }
    }
    tables.extend(packer.take_pending().expect("the columns decode"));
    for table in tables {
        writer.push(encode_row_group(&*table).expect("the row group encodes"));
    }

    let input_rows: u64 = inputs.iter().map(TracePartReader::rows).sum();
    assert_eq!(writer.rows() + joiner.duplicates() + packer.duplicates(), input_rows);
    open_part(MemorySections(writer.finish(TenantId::anonymous()).expect("the part encodes").sections))
}

fn open_part(sections: MemorySections) -> TracePartReader {
    TracePartReader::open(Arc::new(sections)).expect("the index decodes")
}
