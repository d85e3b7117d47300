//! The head of a metrics shard: samples are decoded once, when they are admitted, and kept compressed in memory.

use crate::error::IngesterError;
use crate::pushdown;
use crate::shard_head::{
    AdmittedBatch, EmitReply, HeadReply, PayloadLocation, QueryResources, ShardHead, ShardHeadStats, ShardQuery,
    emit_labels, emit_tenants,
};
use block::TenantPart;
use bytes::Bytes;
use eval::source::SelectHints;
use metrics::{
    AdmissionLimits, AdmittedSamples, HeadSeriesIter, LabelFilter, SampleRefusal, SeriesPageWriter, SeriesProjection,
};
use model::TenantId;
use model::clock::unix_time;
use std::sync::Arc;
use std::time::Duration;
use transport::{rows, v1};
use wire::batch::{BodyFormat, ShardBatch};
use wire::prometheus::{self, RemoteWriteVersion};

/// How long a head remembers a series without samples.
const IDLE_SERIES_TTL: Duration = Duration::from_secs(2 * 3600);

/// The target size of a message with series.
const MAX_PAGE_BYTES: usize = 256 << 10;
/// The most label values in a message.
const VALUES_PER_MESSAGE: usize = 4 << 10;

/// The result of decoding a batch, reused when the batch is applied.
pub enum DecodedBatch {
    /// All samples; the batch contains nothing else.
    Samples(AdmittedSamples),
    /// The uncompressed body, if it contains more than samples.
    Body(Bytes),
}

pub struct MetricShardHead(metrics::MetricHead);

fn remote_write_version(format: BodyFormat) -> RemoteWriteVersion {
    match format {
        BodyFormat::PromV2 => RemoteWriteVersion::V2,
        _ => RemoteWriteVersion::V1,
    }
}

impl ShardHead for MetricShardHead {
    type Settings = metrics::MetricStoreSettings;
    type Frozen = metrics::FrozenMetrics;
    type View = metrics::MetricHeadView;
    type Decoded = DecodedBatch;

    fn new(settings: &metrics::MetricStoreSettings) -> MetricShardHead {
        MetricShardHead(metrics::MetricHead::new(*settings))
    }

    /// Removes samples that are too old for their series, contradict a stored one, or belong to series beyond the
    /// limits.
    fn admit(&self, batch: ShardBatch, bounds: &AdmissionLimits) -> Result<AdmittedBatch<DecodedBatch>, IngesterError> {
        let body = batch.body()?;
        let admission = self.0.admit(&batch.header.tenant, batch.header.format, &body, bounds)?;
        if admission.refused.is_empty() {
            let seen = admission.samples.map_or_else(|| DecodedBatch::Body(body.into()), DecodedBatch::Samples);
            return Ok(AdmittedBatch { batch: Some(batch), decoded: Some(seen), refused: Vec::new() });
        }
        let rows: u32 = admission.refusals.iter().map(|refusal| refusal.rows).sum();
        let refusals = admission.refusals.into_iter();
        let told = |r: SampleRefusal| v1::Refusal { text: r.text, rows: r.rows, reason: r.reason.name().to_owned() };
        let refused = refusals.map(told).collect();
        if rows >= batch.header.rows {
            return Ok(AdmittedBatch { batch: None, decoded: None, refused });
        }
        let rest = prometheus::remove_samples(&body, remote_write_version(batch.header.format), &admission.refused);
        let mut header = batch.header;
        header.rows -= rows;
        header.body_len = rest.len() as u32;
        let batch = ShardBatch { header, payload: wire::snappy::compress(&rest).into() };
        Ok(AdmittedBatch { batch: Some(batch), decoded: Some(DecodedBatch::Body(rest.into())), refused })
    }

    fn apply(
        &self,
        index: u64,
        batch: &ShardBatch,
        seen: Option<DecodedBatch>,
        _: PayloadLocation,
    ) -> Result<(), IngesterError> {
        let body = match seen {
            Some(DecodedBatch::Samples(samples)) if self.0.apply_samples(&batch.header, &samples).is_some() => {
                return Ok(());
            }
            Some(DecodedBatch::Body(body)) => body,
            _ => batch.body()?.into(),
        };
        self.0.apply(index, &batch.header, &body)?;
        Ok(())
    }

    fn freeze(&self, through: u64) -> metrics::FrozenMetrics {
        self.0.freeze(through)
    }

    fn encode(frozen: &metrics::FrozenMetrics) -> Result<Vec<TenantPart>, IngesterError> {
        Ok(frozen.encode().collect::<Result<_, _>>()?)
    }

    fn drop_frozen(&self, through: u64) {
        self.0.drop_frozen(through);
    }

    /// A series that returns after this time counts as new: only its order check is forgotten.
    fn drop_idle_series(&self) {
        let now = unix_time();
        self.0.remove_idle_series(now.saturating_sub(IDLE_SERIES_TTL).as_millis() as i64);
    }

    fn view(&self) -> metrics::MetricHeadView {
        self.0.view()
    }

    fn stats(&self) -> ShardHeadStats {
        shard_stats(self.0.stats())
    }

    // Samples are held in memory by the querier.
    const ROWS_LIMIT: &str = "limits.query_memory";

    fn may_have_tenant(view: &metrics::MetricHeadView, tenant: &TenantId) -> bool {
        view.may_have_tenant(tenant)
    }

    fn select(
        view: &metrics::MetricHeadView,
        question: &ShardQuery,
        means: &QueryResources,
        emit: EmitReply<'_>,
    ) -> Result<(), IngesterError> {
        let ShardQuery { tenant, kind, matchers, range, .. } = question;
        match kind {
            v1::SelectKind::Series => emit_labels(view.series(tenant, matchers, *range), emit),
            v1::SelectKind::Tenants => emit_tenants(&view.tenants(), emit),
            v1::SelectKind::LabelValues => {
                let name = String::from_utf8_lossy(&question.argument);
                emit_values(view.label_values(tenant, &name, matchers, *range), emit);
            }
            v1::SelectKind::Rows => match SelectHints::decode(&question.argument) {
                Some(hints) => {
                    emit_projected(view.select_projected(tenant, matchers, *range, &series_projection(&hints)), emit);
                }
                None => {
                    let projection = SeriesProjection { newest_only: question.newest, ..SeriesProjection::default() };
                    let series = view.select_projected(tenant, matchers, *range, &projection);
                    emit_whole_series(series, question.accepts_batches, emit);
                }
            },
            v1::SelectKind::Metadata => {
                for metadata in view.metadata(tenant) {
                    let size = metadata.help.len() + metadata.family.len() + 32;
                    if !emit(HeadReply::Metadata(rows::encode_metadata(&metadata)), size) {
                        return Ok(());
                    }
                }
            }
            v1::SelectKind::Exemplars => {
                for (labels, exemplars) in view.exemplars(tenant, matchers, *range) {
                    let size = labels.packed().len() + 64 * exemplars.len();
                    if !emit(HeadReply::Exemplars(rows::encode_exemplars(&labels, &exemplars)), size) {
                        return Ok(());
                    }
                }
            }
            v1::SelectKind::OldestTime => {
                emit(HeadReply::OldestTime(v1::OldestTime { time: view.oldest_time(tenant, *range) }), 8);
            }
            v1::SelectKind::Pushdown => pushdown::evaluate_metrics(view, question, means, emit)?,
            v1::SelectKind::NewRows | v1::SelectKind::Unspecified => {}
        }
        Ok(())
    }
}

/// Translates what a query needs into what a head must decode.
pub(crate) fn series_projection(hints: &SelectHints) -> SeriesProjection {
    let labels = hints.label_filter().map(|keep| Arc::new(keep) as LabelFilter);
    SeriesProjection { labels, newest_only: hints.newest_only, presence_only: hints.presence_only }
}

/// Emits at least one message, by which the querier knows that the request was understood.
fn emit_values(all: Vec<String>, emit: EmitReply<'_>) {
    let mut rest = all.into_iter();
    loop {
        let values: Vec<String> = rest.by_ref().take(VALUES_PER_MESSAGE).collect();
        let size = values.iter().map(|value| value.len() + size_of::<String>()).sum();
        if !emit(HeadReply::Values(v1::ValueList { values }), size) || rest.len() == 0 {
            return;
        }
    }
}

/// Emits series for a querier that has sent hints.
fn emit_projected(mut all: HeadSeriesIter<'_>, emit: EmitReply<'_>) {
    let mut page = SeriesPageWriter::default();
    loop {
        while page.bytes() < MAX_PAGE_BYTES
            && let Some(series) = all.next_identified()
        {
            page.push(series);
        }
        let size = page.bytes();
        if size == 0 || !emit(HeadReply::Encoded(page.take().into()), size) {
            return;
        }
    }
}

/// Emits series for a querier of a version that sends no hints.
fn emit_whole_series(all: HeadSeriesIter<'_>, accepts_pages: bool, emit: EmitReply<'_>) {
    let mut pages = rows::SeriesPageBuilder::default();
    for series in all {
        let goes_on = if !accepts_pages || !pages.try_add(&series) {
            let size = series.memory_bytes();
            emit(HeadReply::Series(rows::encode_series(series)), size)
        } else if pages.bytes() < MAX_PAGE_BYTES {
            true
        } else {
            let size = pages.bytes();
            emit(HeadReply::Page(pages.take()), size)
        };
        if !goes_on {
            return;
        }
    }
    let size = pages.bytes();
    emit(HeadReply::Page(pages.take()), size);
}

/// The numbers that trigger flushes. Samples count with their size in segments, without labels.
fn shard_stats(head: metrics::MetricHeadStats) -> ShardHeadStats {
    ShardHeadStats {
        rows: head.rows,
        raw_bytes: head.rows * metrics::RAW_SAMPLE_BYTES,
        memory_bytes: head.memory_bytes,
        flushed_bytes: head.samples_bytes,
        series: head.series,
        active_rows: head.active_rows,
        active_raw_bytes: head.active_rows * metrics::RAW_SAMPLE_BYTES,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::FlushSettings;
    use model::{Labels, TenantId, TimeRange};

    /// A head with more series than fit into a message.
    fn large_head() -> metrics::MetricHead {
        let mut body = Vec::new();
        for pod in 0..=VALUES_PER_MESSAGE {
            let mut series = Vec::new();
            prometheus::write::put_labels(&mut series, &Labels::from_pairs([("pod", format!("{pod:0100}"))]));
            (1..=2).for_each(|time| prometheus::write::put_sample(&mut series, time, 1.0));
            wire::protobuf::put_bytes(&mut body, 1, &series);
        }
        let header = wire::batch::BatchHeader {
            id: model::BatchId(0),
            tenant: TenantId::anonymous(),
            format: BodyFormat::PromV1,
            rows: 0,
            body_len: body.len() as u32,
            times: TimeRange::EMPTY,
            streams: Vec::new(),
        };
        let head = metrics::MetricHead::new(Default::default());
        head.apply(1, &header, &body).expect("applies");
        head
    }

    fn replies(send: impl FnOnce(EmitReply<'_>)) -> Vec<HeadReply> {
        let mut all = Vec::new();
        send(&mut |reply, _| {
            all.push(reply);
            true
        });
        all
    }

    #[test]
    fn queriers_with_and_without_hints_get_the_same_series() {
        let view = large_head().view();
        let select = || view.select(&TenantId::anonymous(), &[], TimeRange::ALL);
        let want: Vec<metrics::IdentifiedSeries> = select().map(Into::into).collect();
        let answers = [
            replies(|emit| emit_projected(select(), emit)),
            replies(|emit| emit_whole_series(select(), true, emit)),
            replies(|emit| emit_whole_series(select(), false, emit)),
        ];
        for answer in answers {
            assert!(answer.len() > 1);
            let mut got = Vec::new();
            for reply in answer {
                match reply {
                    HeadReply::Encoded(page) => metrics::read_series_page(&page, &mut got).expect("a page"),
                    HeadReply::Page(page) => {
                        got.extend(rows::decode_series_page(page).expect("a page").into_iter().map(Into::into));
                    }
                    HeadReply::Series(series) => got.push(rows::decode_series(series).expect("a series").into()),
                    other => panic!("{other:?}"),
                }
            }
            assert!(got == want);
        }
    }

    #[test]
    fn label_values_come_in_at_least_one_message() {
        for (count, want) in [(0, &[0][..]), (VALUES_PER_MESSAGE + 1, &[VALUES_PER_MESSAGE, 1])] {
            let len = |reply| if let HeadReply::Values(message) = reply { message.values.len() } else { usize::MAX };
            let answer = replies(|emit| emit_values(vec![String::new(); count], emit));
            assert_eq!(answer.into_iter().map(len).collect::<Vec<_>>(), want);
        }
    }

    #[test]
    fn many_active_series_alone_do_not_trigger_a_flush() {
        let flush = FlushSettings::default();
        let full = |samples_bytes, rows| metrics::MetricHeadStats {
            series: 1_000_000,
            symbols: 1_000_000,
            rows,
            active_rows: rows,
            memory_bytes: 4 * flush.memory.0 + samples_bytes,
            samples_bytes,
            active_times: TimeRange::EMPTY,
            frozen_generations: 0,
        };
        let few = shard_stats(full(1 << 20, 2_000_000));
        let many = shard_stats(full(flush.memory.0, flush.rows));
        assert!(!flush.frees_enough_memory(&few) && !flush.fills_segment(&few), "{few:?}");
        assert!(flush.frees_enough_memory(&many) && flush.fills_segment(&many), "{many:?}");
    }
}
