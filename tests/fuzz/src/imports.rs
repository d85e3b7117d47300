//! What `ouro import` reads.

mod remote_read;
mod tsdb_block;
mod tsdb_meta;

use crate::target::{FuzzTarget, targets};
use metrics::{MetricEncoder, MetricPartReader, MetricStoreSettings};
use model::{TenantId, TimeRange};
use std::sync::Arc;
use tsdb::{SeriesDecoder, SourceSeries};

pub const TARGETS: &[FuzzTarget] = targets![remote_read, tsdb_block, tsdb_meta];

/// Whatever can be decoded must pass the compactor's check, or it would stop the whole import.
fn encode_and_verify(copies: &[SourceSeries]) {
    let series = SeriesDecoder::new(TimeRange::new(0, 1 << 42)).decode(copies);
    if series.is_empty() {
        return;
    }
    let mut encoder = MetricEncoder::new(&MetricStoreSettings::default()).expect("an encoder");
    encoder.push(&series, &[]).expect("the series is encoded");
    let part = encoder.finish(TenantId::anonymous()).expect("a part");
    let reader = MetricPartReader::open(Arc::new(block::MemorySections(part.sections))).expect("the part opens");
    reader.verify().expect("the part is valid");
}
