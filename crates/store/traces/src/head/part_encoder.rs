//! Encodes batches as a tenant's part, with the counts of its spans.

use super::batch_group::LoggedBatch;
use super::body_cutter::BodyCutter;
use super::lock;
use crate::error::TraceStoreError;
use crate::settings::TraceStoreSettings;
use crate::{EncodedRowGroup, TracePartReader, TracePartWriter, add_span_counts, encode_row_group};
use block::{HeadPart, HeadPartPool, TenantPart};
use bytes::Bytes;
use model::TenantId;
use spans::{ColumnResult, GatheredSpans, SpanBatch, SpanTable};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};

/// One for each query of the process that may encode at the same time. That bounds the memory of this work.
static QUERY_TURNS: [Mutex<()>; 4] = [const { Mutex::new(()) }; 4];
static NEXT_QUERY_TURN: AtomicUsize = AtomicUsize::new(0);

pub(super) fn wait_for_query_turn() -> MutexGuard<'static, ()> {
    let idle = QUERY_TURNS.iter().find_map(|turn| turn.try_lock().ok());
    idle.unwrap_or_else(|| lock(&QUERY_TURNS[NEXT_QUERY_TURN.fetch_add(1, Relaxed) % QUERY_TURNS.len()]))
}

/// Makes the section of span counts, whose format belongs to a crate above this one.
///
/// Both methods return `None` for counts that do not read back. The part then has none, and queriers count its rows.
pub trait SpanCounter: Send + Sync {
    fn count(&self, tenant: &TenantId, table: &dyn SpanTable) -> ColumnResult<Option<Bytes>>;

    /// Adds up results of `count` and of `combine`.
    fn combine(&self, counts: &[Bytes]) -> ColumnResult<Option<Bytes>>;
}

/// What a head needs to encode its spans.
pub struct SpanEncoder {
    pub settings: TraceStoreSettings,
    pub pool: Arc<HeadPartPool>,
    pub counter: Box<dyn SpanCounter>,
}

impl SpanEncoder {
    pub(super) fn encode_batches(
        &self,
        tenant: &TenantId,
        batches: &[Arc<LoggedBatch>],
    ) -> Result<TenantPart, TraceStoreError> {
        let mut builder = SpanPartBuilder::new(self, tenant);
        builder.add_batches(batches)?;
        builder.finish()
    }
}

type CountedRowGroup = (EncodedRowGroup, Option<Bytes>);

pub(super) struct SpanPartBuilder<'e> {
    encoder: &'e SpanEncoder,
    tenant: &'e TenantId,
    writer: TracePartWriter,
    counts: Vec<Option<Bytes>>,
}

impl<'e> SpanPartBuilder<'e> {
    pub fn new(encoder: &'e SpanEncoder, tenant: &'e TenantId) -> SpanPartBuilder<'e> {
        SpanPartBuilder { encoder, tenant, writer: TracePartWriter::new(), counts: Vec::new() }
    }

    /// Leaves out bodies that cannot be decoded, or they would block the shard's flushes for ever. A body that cannot be
    /// read from the journal is an error, since another attempt or another replica may read it.
    pub fn add_batches(&mut self, batches: &[Arc<LoggedBatch>]) -> Result<(), TraceStoreError> {
        let groups = match self.encode_groups(batches) {
            Err(TraceStoreError::InvalidBody { .. }) => self.encode_groups(&self.valid_batches(batches)?)?,
            encoded => encoded?,
        };
        for (group, counts) in groups {
            self.writer.push(group);
            self.counts.push(counts);
        }
        Ok(())
    }

    fn encode_groups(&self, batches: &[Arc<LoggedBatch>]) -> Result<Vec<CountedRowGroup>, TraceStoreError> {
        let SpanEncoder { settings, counter, .. } = self.encoder;
        let mut groups = Vec::new();
        let spans = batches.iter().map(|batch| batch.spans as usize).sum();
        let mut cutter = BodyCutter::new(settings, spans, |table: GatheredSpans| {
            groups.push((encode_row_group(&table)?, counter.count(self.tenant, &table)?));
            Ok(())
        });

        let mut buffer = Vec::new();
        for batch in batches {
            cutter.add_body(batch.index, batch.read_body(&mut buffer)?)?;
        }
        drop(buffer);
        cutter.finish()?;
        Ok(groups)
    }

    fn valid_batches(&self, batches: &[Arc<LoggedBatch>]) -> Result<Vec<Arc<LoggedBatch>>, TraceStoreError> {
        let mut valid = Vec::new();
        for batch in batches {
            let invalid = |source| TraceStoreError::InvalidBody { index: batch.index, source };
            match batch
                .read_body(&mut Vec::new())
                .and_then(|body| SpanBatch::default().add_request(body).map_err(invalid))
            {
                Ok(()) => valid.push(batch.clone()),
                Err(error @ TraceStoreError::InvalidBody { .. }) => {
                    tracing::error!(tenant = %self.tenant, %error, "logged spans cannot be decoded and are left out");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(valid)
    }

    pub fn copy_part(&mut self, part: Arc<HeadPart>) -> Result<(), TraceStoreError> {
        let reader = TracePartReader::open(Arc::new(part.sections()))?;
        for group in 0..reader.row_groups().len() {
            self.writer.push(reader.copy_row_group(group)?);
        }
        if reader.rows() > 0 {
            self.counts.push(reader.span_counts_section()?);
        }
        Ok(())
    }

    pub fn finish(self) -> Result<TenantPart, TraceStoreError> {
        let mut part = self.writer.finish(self.tenant.clone())?;
        // Counts of only some row groups would give wrong answers.
        let all_counts: Option<Vec<Bytes>> = self.counts.into_iter().collect();
        let counts = match all_counts.as_deref() {
            None | Some([]) => None,
            Some([counts]) => Some(counts.clone()),
            Some(all) => self.encoder.counter.combine(all)?,
        };
        if let Some(counts) = counts {
            add_span_counts(&mut part, &counts)?;
        }
        Ok(part)
    }
}
