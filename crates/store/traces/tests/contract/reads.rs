//! What lookups and scans find, and how little they read for it.

use crate::{open, sample, write_part};
use block::{BlockError, MemorySections, PartSections, TenantPart};
use bytes::Bytes;
use objects::ReadCosts;
use ouro_traces::{SpanSection, TracePartReader};
use spans::fixture::PlainSpan;
use spans::{NumberField, OtlpWriter, RowLevel, SpanColumns, SpanTable, TextField, TraceId};
use std::ops::Range;
use std::sync::{Arc, Mutex};

type SectionRanges = Vec<(u8, Range<u64>)>;

struct RecordingSections {
    sections: MemorySections,
    reads: Mutex<SectionRanges>,
    prefetches: Mutex<SectionRanges>,
}

impl RecordingSections {
    fn open(part: &TenantPart) -> (TracePartReader, Arc<RecordingSections>) {
        let sections = MemorySections(part.sections.clone());
        let recording = Arc::new(RecordingSections { sections, reads: Mutex::default(), prefetches: Mutex::default() });
        let reader = TracePartReader::open(recording.clone()).expect("opens");
        assert_eq!(recording.take_reads().len(), 1);
        (reader, recording)
    }

    fn take_reads(&self) -> SectionRanges {
        std::mem::take(&mut self.reads.lock().expect("a lock"))
    }

    fn assert_reads_only(&self, sections: &[SpanSection]) {
        let mut kinds: Vec<_> = self.take_reads().into_iter().map(|(kind, _)| kind).collect();
        kinds.dedup();
        assert_eq!(kinds, sections.iter().map(|section| section.kind()).collect::<Vec<_>>());
    }

    fn take_prefetched_reads(&self) -> SectionRanges {
        let prefetches = self.prefetches.lock().expect("a lock");
        let reads = self.take_reads();
        for (kind, read) in &reads {
            let covers = |range: &Range<u64>| range.start <= read.start && read.end <= range.end;
            assert!(prefetches.iter().any(|(other, range)| other == kind && covers(range)), "{kind}: {read:?}");
        }
        reads
    }
}

impl PartSections for RecordingSections {
    fn read(&self, kind: u8, range: Range<u64>) -> Result<Bytes, BlockError> {
        self.reads.lock().expect("a lock").push((kind, range.clone()));
        self.sections.read(kind, range)
    }

    fn len(&self, kind: u8) -> Option<u64> {
        self.sections.len(kind)
    }

    fn read_size(&self) -> u64 {
        self.sections.read_size()
    }

    fn prefetch(&self, kind: u8, range: Range<u64>) {
        self.prefetches.lock().expect("a lock").push((kind, range));
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn PartSections> {
        self
    }
}

#[test]
fn a_trace_takes_one_bucket_and_one_round_for_its_row_group() {
    // The traces up to 1000 are in the first and in the last row group.
    let spans: Vec<_> = (0..6000).map(|number| PlainSpan::new(number % 5000 + 1, 1, 0, "")).collect();
    let (reader, recording) = RecordingSections::open(&write_part(spans.chunks(2000)));
    reader.prefetch_traces(&[TraceId(2500)]);
    assert_eq!(reader.find_traces(&[TraceId(2500)]).expect("a bucket"), [(0, 1)]);
    let reads = recording.take_prefetched_reads();
    assert!(matches!(&reads[..], [(_, bucket)] if bucket.end - bucket.start < 5000), "{reads:?}");
    reader.prefetch_row_group(1);
    let table = reader.row_group(1).expect("a header");
    assert!(table.fragments().is_ok() && OtlpWriter::new(&*table).is_ok());
    assert!(!recording.take_prefetched_reads().is_empty());

    let index = reader.trace_index().expect("an index");
    assert_eq!(index.memory_bytes(), reader.trace_index_bytes());
    for step in [1, 701, 2999] {
        let ids: Vec<_> = (1..7000).rev().step_by(step).chain([5, 5]).map(TraceId).collect();
        let groups_of = |id: TraceId| match id.0 {
            ..=1000 => vec![0, 2],
            1001..=5000 => vec![(id.0 as usize - 1) / 2000],
            _ => Vec::new(),
        };
        let pairs =
            ids.iter().enumerate().flat_map(|(at, id)| groups_of(*id).into_iter().map(move |group| (at, group)));
        assert_eq!(reader.find_traces(&ids).expect("buckets"), pairs.collect::<Vec<_>>());
        assert!(ids.iter().all(|id| index.row_groups_of(*id).eq(groups_of(*id))));
    }
}

#[test]
fn a_scan_reads_neither_span_ids_nor_attributes() {
    let (reader, recording) = RecordingSections::open(&write_part(sample::spans(600).chunks(300)));
    let table = reader.row_group(1).expect("a header");
    let keys = table.attribute_keys();
    assert!(keys.iter().any(|key| &*key.name == "route"));
    recording.assert_reads_only(&[SpanSection::Headers]);
    let opened_bytes = table.memory_bytes();
    for field in [NumberField::Duration, NumberField::Kind, NumberField::Status, NumberField::Resource] {
        table.numbers(field).expect("numbers");
    }
    let service = keys.iter().position(|key| key.level == RowLevel::Resource).expect("a key");
    assert!(table.attribute(service).is_ok() && table.texts(TextField::Name).is_ok());
    assert!(table.fragments().is_ok() && table.tree().is_ok());
    recording.assert_reads_only(&[SpanSection::Core]);
    assert!(table.memory_bytes() > opened_bytes + 300 * 5 * size_of::<i64>());
}

#[test]
fn a_later_query_uses_decoded_columns_and_reads_the_others_itself() {
    let part = write_part(sample::spans(300).chunks(300));
    let earlier = open(&part).expect("opens").row_group(0).expect("a header");
    earlier.numbers(NumberField::Start).expect("starts");
    let (reader, recording) = RecordingSections::open(&part);
    let table = reader.row_group_with(earlier.decoded().clone());
    assert!(table.numbers(NumberField::Start).is_ok() && table.numbers(NumberField::SpanId).is_ok());
    recording.assert_reads_only(&[SpanSection::SpanIds]);

    let route = table.attribute_keys().iter().position(|key| &*key.name == "route").expect("a key");
    let values = table.attribute_values(route).expect("values").into_owned();
    assert_eq!(recording.take_reads().len(), 1);
    assert_eq!(values, table.attribute(route).expect("a column").values);
}

#[test]
fn the_filter_has_all_texts_and_few_others() {
    let (reader, recording) = RecordingSections::open(&write_part(sample::spans(300).chunks(300)));
    let filter = reader.text_filter(0).expect("a filter");
    recording.assert_reads_only(&[SpanSection::Filters]);
    let table = reader.row_group(0).expect("a header");
    for text in ["", "step 3", "timeout", "cart", "tracer", "/items/7", "listed", "nested", "exception", "retry"] {
        assert!(filter.may_contain(text) && table.may_have_text(text).expect("a filter"), "{text}");
    }
    let passed = (0..1000).filter(|number| table.may_have_text(&format!("absent {number}")).expect("a filter"));
    assert!(passed.count() < 20);
}

#[test]
fn a_filter_can_have_very_few_texts() {
    let spans: Vec<_> = (0..12).map(|id| PlainSpan::new(1, id + 1, 0, &"a".repeat(id as usize))).collect();
    let reader = open(&write_part((1..=spans.len()).map(|count| &spans[..count]))).expect("opens");
    for group in 0..spans.len() {
        let filter = reader.text_filter(group).expect("a filter");
        assert!(spans[..=group].iter().all(|span| filter.may_contain(&span.name)), "{group}");
    }
}
