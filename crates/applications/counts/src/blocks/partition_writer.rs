//! Encodes one block: the stored samples of its partition, with a change applied. It holds one series at a time.

use super::layout::PartitionRewrite;
use super::outline::BlockOutline;
use super::{CountSample, SampleEffect};
use crate::error::CountError;
use block::{BlockMeta, SegmentReader, TenantPart};
use bytes::Bytes;
use control::catalog::counts::{CountCell, day_bit, find_empty_days};
use control::catalog::{BlockEntry, ObjectName, RowPlace};
use integrity::LoadedObject;
use metrics::{
    MetricEncoder, MetricPartReader, MetricStoreError, MetricStoreSettings, SUBTOTALS_SECTION, SeriesMerge,
    compare_labels,
};
use model::clock::unix_millis;
use model::labels::sort_by_labels;
use model::{SeriesSamples, Signal, TenantId, TimeRange};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;

/// What is left of a sum of fractions after all of them were subtracted in another order, relative to that sum.
const ROUNDING_ERROR: f64 = 1e-12;

/// What a block needs beside its samples.
#[derive(Clone, Serialize, Deserialize)]
pub struct BlockIdentity {
    pub tenant: TenantId,
    pub count: String,
    pub interval_ms: i64,
    pub epoch: u64,
    pub serial: u32,
}

/// Returns the series of some blocks, merged and in order.
pub fn read_series(
    tenant: &TenantId,
    objects: Vec<LoadedObject>,
) -> Result<impl Iterator<Item = Result<SeriesSamples, MetricStoreError>> + use<>, CountError> {
    let mut sources = Vec::new();
    for object in objects {
        sources.push(open_part(tenant, object)?.select(&[], TimeRange::ALL)?);
    }
    Ok(SeriesMerge::new(sources))
}

/// Returns the samples of one block within some times.
pub fn read_samples(
    tenant: &TenantId,
    object: LoadedObject,
    times: TimeRange,
) -> Result<Vec<SeriesSamples>, CountError> {
    Ok(open_part(tenant, object)?.select(&[], times)?.collect::<Result<_, _>>()?)
}

fn open_part(tenant: &TenantId, object: LoadedObject) -> Result<MetricPartReader, CountError> {
    let name = object.name.clone();
    let sections = SegmentReader::open(object)?.tenant_sections(tenant).ok_or(CountError::ForeignBlock(name))?;
    Ok(MetricPartReader::open(sections)?)
}

/// `inputs` are those of the rewrite. Returns `None` if no sample is left.
pub fn write_partition(
    identity: BlockIdentity,
    mut rewrite: PartitionRewrite,
    inputs: Vec<LoadedObject>,
) -> Result<Option<(BlockEntry, Bytes)>, CountError> {
    // The first order is cheaper, and mostly leaves the second sort nothing to do.
    sort_by_labels(&mut rewrite.samples, |sample| &sample.labels);
    rewrite.samples.sort_by(|a, b| compare_labels(&a.labels, &b.labels));
    let mut changes = rewrite.samples.chunk_by(|a, b| a.labels == b.labels).peekable();
    let encoder = MetricEncoder::new(&MetricStoreSettings::default())?;
    let mut writer = PartitionEncoder { encoder, outline: BlockOutline::new(&rewrite.partition), day_bits: 0 };
    let has_other_series = rewrite.inputs.iter().any(|block| block.cell.partition != rewrite.partition);

    for series in read_series(&identity.tenant, inputs)? {
        let mut series = series?;
        let labels = series.labels();
        if has_other_series && !rewrite.partition.contains(labels.value(&rewrite.partition.label)) {
            continue;
        }
        let is_before =
            |own: &&[CountSample]| own[0].labels != labels && compare_labels(&own[0].labels, &labels) == Ordering::Less;
        while let Some(new) = changes.next_if(is_before) {
            writer.push_new(new)?;
        }
        for cleared in rewrite.cleared.ranges() {
            clear_samples(&mut series, cleared);
        }
        writer.push(series, changes.next_if(|own| own[0].labels == labels).unwrap_or_default())?;
    }
    for new in changes {
        writer.push_new(new)?;
    }

    let mut part = writer.encoder.finish(identity.tenant.clone())?;
    if part.rows == 0 {
        return Ok(None);
    }
    let cell = CountCell {
        count: identity.count.clone(),
        interval_ms: identity.interval_ms,
        first_ms: rewrite.times.min,
        last_ms: rewrite.times.max,
        partition: rewrite.partition,
        metrics: writer.outline.metrics(),
        labels: writer.outline.label_names(),
        series: part.series,
        empty_days: find_empty_days(part.times, writer.day_bits),
    };
    if writer.outline.has_useful_subtotals(part.series) {
        let subtotals = writer.outline.encode_subtotals(identity.tenant.clone())?;
        part.sections.push((SUBTOTALS_SECTION, encode_block(identity.epoch, 0, subtotals)));
    }
    Ok(Some(build_block(&identity, cell, part)))
}

struct PartitionEncoder {
    encoder: MetricEncoder,
    outline: BlockOutline,
    day_bits: u64,
}

impl PartitionEncoder {
    fn push_new(&mut self, changes: &[CountSample]) -> Result<(), MetricStoreError> {
        self.push(SeriesSamples { labels: Some(changes[0].labels.clone()), ..SeriesSamples::default() }, changes)
    }

    fn push(&mut self, mut series: SeriesSamples, changes: &[CountSample]) -> Result<(), MetricStoreError> {
        for change in changes {
            apply_sample(&mut series, change);
        }
        if series.is_empty() {
            return Ok(());
        }

        self.outline.add(&series);
        self.day_bits = series.times.iter().fold(self.day_bits, |all, time_ms| all | day_bit(*time_ms));
        self.encoder.push(&series, &[])
    }
}

fn clear_samples(series: &mut SeriesSamples, cleared: TimeRange) {
    let start = series.times.partition_point(|time| *time < cleared.min);
    let end = series.times.partition_point(|time| *time <= cleared.max).max(start);
    series.times.to_mut().drain(start..end);
    series.values.drain(start..end);
}

fn apply_sample(series: &mut SeriesSamples, change: &CountSample) {
    match (change.effect, series.times.binary_search(&change.time_ms)) {
        (SampleEffect::Add, Ok(at)) => series.values[at] += change.value,
        (SampleEffect::Add, Err(at)) => {
            series.times.to_mut().insert(at, change.time_ms);
            series.values.insert(at, change.value);
        }
        (SampleEffect::Subtract { can_be_negative }, Ok(at)) => {
            let rest = series.values[at] - change.value;
            let is_rounding_error = rest.fract() != 0.0 && rest.abs() <= change.value.abs() * ROUNDING_ERROR;
            series.values[at] = rest;
            if rest == 0.0 || is_rounding_error || rest.is_nan() || (rest < 0.0 && !can_be_negative) {
                series.times.to_mut().remove(at);
                series.values.remove(at);
            }
        }
        // The sample has expired, was deleted, or was over the limit.
        (SampleEffect::Subtract { .. }, Err(_)) => {}
    }
}

fn encode_block(epoch: u64, created: i64, part: TenantPart) -> Bytes {
    let RowPlace { order, after, shard } = RowPlace::of_counts();
    let meta = BlockMeta {
        signal: shard.signal,
        level: 1,
        epoch,
        created,
        order,
        after,
        shard: shard.index,
        flushed: Vec::new(),
    };
    block::write_block_pieces(meta, part).concat().into()
}

fn build_block(identity: &BlockIdentity, cell: CountCell, part: TenantPart) -> (BlockEntry, Bytes) {
    let BlockIdentity { epoch, serial, .. } = *identity;
    let TenantPart { rows, raw_bytes, times, .. } = part;
    let signal = Signal::Metrics;
    // Backups tell objects of one name and size apart by this time.
    let created = unix_millis();
    let place = RowPlace::of_counts();
    let data = encode_block(epoch, created, part);

    let entry = BlockEntry {
        name: ObjectName::block(&identity.tenant, signal, epoch, serial).to_string(),
        signal,
        tenant: identity.tenant.clone(),
        level: 1,
        place,
        created,
        rows,
        raw_bytes,
        bytes: data.len() as u64,
        min: times.min,
        max: times.max,
        flushed: Vec::new(),
        without: Vec::new(),
        shortened: Vec::new(),
        imports: Vec::new(),
        arrival: None,
        counts: Some(Box::new(cell)),
    };
    (entry, data)
}
