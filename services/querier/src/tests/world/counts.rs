//! Writes blocks of counts as the keeper of counts would.

use super::*;
use crate::tests::SentSample;
use control::catalog::counts::{
    CountCell, CountChange, CountCommand, CountProgress, SeriesPartition, day_bit, find_empty_days,
};
use control::catalog::imports::ImportReceipt;
use model::{Labels, SeriesSamples};

const PARTITION_LABEL: &str = "project";
const PARTITION_COUNT: u32 = 2;

/// The samples of one block, sorted by their labels, and what it stores as their subtotals.
pub type CountedSamples<'a> = (&'a [SentSample<'a>], &'a [SentSample<'a>]);

impl TestWorld {
    pub fn apply_to_counts(&self, command: CountCommand) {
        self.backends.catalog.expire();
        let reply = self.ingesters.lock().catalog.apply(&CatalogCommand::Count { tenant: tenant(), command }.encode());
        assert!(!matches!(reply, CatalogReply::Refused { .. } | CatalogReply::Fenced { .. }), "{reply:?}");
    }

    /// Commits a step of the count that is named after its metric. The series of a block must be of one partition.
    pub fn commit_count(&self, progress: CountProgress, blocks: &[CountedSamples<'_>], is_last: bool) {
        self.apply_to_counts(CountCommand::BeginWrite);
        let name = progress.definition.outputs[0].record.clone();
        let (epoch, revision) = {
            let catalog = &self.ingesters.lock().catalog;
            let epoch = catalog.tenant_counts(&tenant()).and_then(|counts| counts.write_epoch).expect("an epoch");
            (epoch, catalog.count_progress(&tenant(), &name).map(|own| own.revision))
        };

        let mut added = Vec::new();
        for (serial, samples) in (0..).zip(blocks) {
            added.push(self.write_count_block(&progress, *samples, epoch, serial));
        }
        self.apply_to_counts(CountCommand::Commit(Box::new(CountChange {
            name,
            revision,
            fork_count: 0,
            progress,
            is_last,
            sources: Vec::new(),
            removed: Vec::new(),
            added,
            epoch: Some(epoch),
        })));
    }

    /// Adds a block as `ouro import` would. The samples are sorted by their labels.
    pub fn import_samples(&self, samples: &[SentSample<'_>]) {
        self.backends.catalog.expire();
        let holder = format!("import-{}", self.ingesters.lock().catalog.epoch());
        let inputs = vec![CompactionLease::import_input(&holder)];
        let lease = CatalogCommand::Lease(CompactionLease { holder, inputs, ..Default::default() });
        self.ingesters.lock().catalog.apply(&lease.encode());
        let epoch = self.ingesters.lock().catalog.epoch();

        let place = RowPlace::of_import(Signal::Metrics, 0, epoch);
        let block = self.write_metric_block(encode_part(samples), place, epoch, 0);
        let receipt = ImportReceipt { id: epoch, window: 0, rows: block.rows, total: 0, read: 0 };
        let import = CatalogCommand::Import { epoch, block: BlockEntry { imports: vec![receipt], ..block } };
        let reply = self.ingesters.lock().catalog.apply(&import.encode());
        assert!(matches!(reply, CatalogReply::Done { .. }), "{reply:?}");
    }

    fn write_count_block(
        &self,
        progress: &CountProgress,
        (samples, subtotals): CountedSamples<'_>,
        epoch: u64,
        serial: u32,
    ) -> BlockEntry {
        let mut part = encode_part(samples);
        let place = RowPlace::of_counts();
        part.sections.push((metrics::SUBTOTALS_SECTION, encode_block(epoch, place, encode_part(subtotals))));
        let block = self.write_metric_block(part, place, epoch, serial);

        let day_bits = samples.iter().fold(0, |all, (_, time_ms, _)| all | day_bit(*time_ms));
        let labels: &Labels = samples[0].0;
        let index = SeriesPartition::index_of(labels.value(PARTITION_LABEL), PARTITION_COUNT);
        let cell = CountCell {
            count: labels.metric_name().to_owned(),
            interval_ms: progress.definition.interval_ms,
            first_ms: block.min,
            last_ms: block.max,
            partition: SeriesPartition { label: PARTITION_LABEL.into(), count: PARTITION_COUNT, index },
            metrics: vec![labels.metric_name().to_owned()],
            labels: Some(labels.iter().map(|(name, _)| name.to_owned()).collect()),
            series: block.rows,
            empty_days: find_empty_days(TimeRange::new(block.min, block.max), day_bits),
        };
        BlockEntry { counts: Some(Box::new(cell)), ..block }
    }

    fn write_metric_block(&self, part: TenantPart, place: RowPlace, epoch: u64, serial: u32) -> BlockEntry {
        let TenantPart { rows, raw_bytes, times, .. } = part;
        let name = ObjectName::block(&tenant(), Signal::Metrics, epoch, serial).to_string();
        let data = encode_block(epoch, place, part);
        let bytes = data.len() as u64;
        self.write_object(&name, data);
        BlockEntry {
            name,
            signal: Signal::Metrics,
            tenant: tenant(),
            level: 1,
            place,
            created: 0,
            rows,
            raw_bytes,
            bytes,
            min: times.min,
            max: times.max,
            flushed: Vec::new(),
            without: Vec::new(),
            shortened: Vec::new(),
            imports: Vec::new(),
            arrival: None,
            counts: None,
        }
    }
}

/// Each sample must have a series of its own.
fn encode_part(samples: &[SentSample<'_>]) -> TenantPart {
    let mut encoder = metrics::MetricEncoder::new(&metrics_settings()).expect("an encoder");
    for &(labels, time_ms, value) in samples {
        let labels = Some(labels.clone());
        let series = SeriesSamples { labels, times: vec![time_ms].into(), values: vec![value], ..Default::default() };
        encoder.push(&series, &[]).expect("encodes");
    }
    encoder.finish(tenant()).expect("encodes")
}

fn encode_block(epoch: u64, place: RowPlace, part: TenantPart) -> Bytes {
    let RowPlace { order, after, shard } = place;
    let signal = shard.signal;
    let meta = BlockMeta { signal, level: 1, epoch, created: 0, order, after, shard: shard.index, flushed: Vec::new() };
    block::write_block(meta, part).0
}
