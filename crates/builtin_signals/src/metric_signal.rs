//! Metrics. Samples are decoded once, when they are admitted, and kept compressed in the head.

pub mod pushdown;
mod select;
mod series_budget;

use crate::deleted_rows::has_deleted_samples;
use crate::error::BuiltinSignalError;
use block::{PartDamage, PartSections, TenantPart};
use bytes::Bytes;
use control::deletes::DeleteRequest;
use control::state::FeatureVersion;
use delete_filter::HiddenRows;
use metrics::{
    AdmissionLimits, AdmittedSamples, FrozenMetrics, MetricHead, MetricHeadView, MetricMerge, MetricPartReader,
    MetricStoreSettings, SampleRefusal,
};
use model::clock::{unix_millis, unix_time};
use model::labels::batch_id;
use model::{Matcher, Signal, TenantId, TimeRange};
use series_budget::MetricShardHead;
use signals::{
    AdmittedBatch, EmitReply, HeadContext, MergeRequest, PartContents, PayloadLocation, QueryResources, RowKeyVisitor,
    SeriesAccount, ShardHeadStats, ShardQuery, SignalProfile, SignalStore,
};
use std::sync::Arc;
use tenancy::{SeriesShare, TenantLimits};
use transport::v1;
use wire::batch::ShardBatch;
use wire::prometheus::{self, RemoteWriteVersion};

pub struct MetricSignal(pub MetricStoreSettings);

/// The result of decoding a batch, reused when the batch is applied.
pub enum DecodedWrite {
    /// All samples; the batch contains nothing else.
    Samples(AdmittedSamples),
    /// The uncompressed body, if it contains more than samples, and the memory that is reserved for its new series.
    Body(Bytes, Option<SeriesAccount>),
}

impl SignalStore for MetricSignal {
    const PROFILE: SignalProfile = SignalProfile {
        signal: Signal::Metrics,
        min_version: FeatureVersion::FLOOR,
        admits_inline: false,
        encodes_parts: false,
        // It holds their labels, which can be most of their bytes.
        merge_holds_inputs: true,
        // Samples are held in memory by the querier.
        rows_limit: "limits.query_memory",
        // A series takes memory, however briefly a format writes its samples. With a scrape each minute, a shard thus
        // gets at most 630,000 series of a tenant.
        min_row_load_bytes: 200,
        keeps_receive_order: false,
        visits_rows: true,
        repeats_within_part: false,
    };

    type Head = MetricShardHead;
    type Decoded = DecodedWrite;
    type Frozen = FrozenMetrics;
    type View = MetricHeadView;
    type Reader = Arc<MetricPartReader>;
    type Merge = Box<dyn Iterator<Item = Result<TenantPart, Self::Error>> + Send>;
    type Error = BuiltinSignalError;

    fn new_head(&self, context: &HeadContext) -> MetricShardHead {
        MetricShardHead::new(MetricHead::new(self.0), context.series_memory.clone())
    }

    /// Removes samples that are too old for their series, contradict a stored one, or belong to series beyond the
    /// limits.
    fn admit(
        head: &MetricShardHead,
        batch: ShardBatch,
        limits: &TenantLimits,
        share: SeriesShare,
    ) -> Result<AdmittedBatch<DecodedWrite>, Self::Error> {
        let body = batch.body()?;
        let (admission, reserved) = head.admit(&batch.header, &body, admission_limits(limits, share))?;
        if admission.refused.is_empty() {
            let decoded =
                admission.samples.map_or_else(|| DecodedWrite::Body(body.into(), reserved), DecodedWrite::Samples);
            return Ok(AdmittedBatch { batch: Some(batch), decoded: Some(decoded), refused: Vec::new() });
        }
        let rows: u32 = admission.refusals.iter().map(|refusal| refusal.rows).sum();
        let refused = admission.refusals.into_iter().map(encode_refusal).collect();
        if rows >= batch.header.rows {
            return Ok(AdmittedBatch { batch: None, decoded: None, refused });
        }
        let version = RemoteWriteVersion::from_format(batch.header.format).unwrap_or(RemoteWriteVersion::V1);
        let rest = prometheus::remove_samples(&body, version, &admission.refused);
        let mut header = batch.header;
        // More of the same push may be admitted when it is sent again. That must not count as a repeat.
        header.id = batch_id(header.tenant.as_str(), &rest);
        header.rows -= rows;
        header.body_len = rest.len() as u32;
        let batch = ShardBatch { header, payload: encoding::snappy::compress(&rest).into() };
        Ok(AdmittedBatch { batch: Some(batch), decoded: Some(DecodedWrite::Body(rest.into(), reserved)), refused })
    }

    fn apply(
        head: &MetricShardHead,
        index: u64,
        batch: &ShardBatch,
        decoded: Option<DecodedWrite>,
        _: PayloadLocation,
    ) -> Result<(), Self::Error> {
        let (body, _reserved) = match decoded {
            Some(DecodedWrite::Samples(samples)) if head.samples.apply_samples(&batch.header, &samples).is_some() => {
                return Ok(());
            }
            Some(DecodedWrite::Body(body, reserved)) => (body, reserved),
            _ => (batch.body()?.into(), None),
        };
        let applied = head.samples.apply(index, &batch.header, &body);
        head.report_memory(Some(&batch.header.tenant));
        applied?;
        Ok(())
    }

    fn stats(head: &MetricShardHead) -> ShardHeadStats {
        shard_stats(head.samples.stats())
    }

    fn list_series_keys(head: &MetricShardHead, tenant: &TenantId, share: SeriesShare) -> Vec<v1::MetricSeriesKeys> {
        let mut series = Vec::new();
        for (metric, keys) in head.samples.list_series_keys(tenant, share) {
            series.push(v1::MetricSeriesKeys { metric, keys: keys.into_iter().flat_map(u128::to_le_bytes).collect() });
        }
        series
    }

    fn expect_series(head: &MetricShardHead, tenant: &TenantId, share: SeriesShare, series: Vec<v1::MetricSeriesKeys>) {
        let mut decoded = Vec::new();
        for v1::MetricSeriesKeys { metric, keys } in series {
            decoded.push((metric, keys.as_chunks().0.iter().copied().map(u128::from_le_bytes).collect()));
        }
        head.samples.expect_series(tenant, share, decoded, unix_time());
    }

    fn freeze(head: &MetricShardHead, through: u64) -> FrozenMetrics {
        head.samples.freeze(through)
    }

    fn encode(frozen: &FrozenMetrics) -> Result<Vec<TenantPart>, Self::Error> {
        Ok(frozen.encode().collect::<Result<_, _>>()?)
    }

    fn drop_frozen(head: &MetricShardHead, through: u64) {
        head.samples.drop_frozen(through);
    }

    fn begin_serving(head: &MetricShardHead) {
        head.begin_serving();
    }

    fn drop_idle_series(head: &MetricShardHead) -> bool {
        head.drop_idle_series(unix_time())
    }

    fn drop_caches(head: &MetricShardHead) {
        head.samples.drop_caches();
    }

    fn view(head: &MetricShardHead) -> MetricHeadView {
        head.samples.view()
    }

    fn may_have_tenant(view: &MetricHeadView, tenant: &TenantId) -> bool {
        view.may_have_tenant(tenant)
    }

    fn select(
        view: &MetricHeadView,
        query: &ShardQuery,
        resources: &QueryResources,
        emit: EmitReply<'_>,
    ) -> Result<(), Self::Error> {
        select::answer_query(view, query, resources, emit)
    }

    fn open_part(sections: Arc<dyn PartSections>) -> Result<Self::Reader, Self::Error> {
        Ok(Arc::new(MetricPartReader::open(sections)?))
    }

    fn verify(reader: &Self::Reader) -> Result<u64, Self::Error> {
        reader.verify()?;
        Ok(reader.rows())
    }

    fn find_damage(sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, Self::Error> {
        Ok(MetricPartReader::find_damage(sections)?)
    }

    fn describe(reader: &Self::Reader) -> Result<PartContents, Self::Error> {
        Ok(PartContents { series: reader.series_count(), sizes: reader.sizes() })
    }

    fn visit_rows(reader: &Self::Reader, range: TimeRange, visit: RowKeyVisitor<'_>) -> Result<(), Self::Error> {
        Ok(reader.visit_sample_times(range, visit)?)
    }

    fn may_have_deleted_rows(reader: &Self::Reader, request: &DeleteRequest) -> Result<bool, Self::Error> {
        has_deleted_samples(reader, request)
    }

    fn merge(&self, inputs: &[Self::Reader], request: &MergeRequest<'_>) -> Result<Self::Merge, Self::Error> {
        let hidden = HiddenRows::from_requests(request.deletes.iter().map(|request| &**request))?;
        let mut merge = MetricMerge::new(request.tenant.clone(), inputs, request.range, request.part_bytes, &self.0)?;
        if !hidden.is_empty() {
            merge = merge.with_filter(Box::new(move |series, exemplars| {
                hidden.remove_exemplars(&series.labels(), exemplars);
                hidden.remove_from_series(series);
            }));
        }
        Ok(Box::new(merge.map(|part| part.map_err(BuiltinSignalError::Metrics))))
    }

    fn parse_selector(selector: &str) -> Result<Vec<Matcher>, Self::Error> {
        Ok(delete_filter::parse_matchers(Signal::Metrics, selector)?)
    }
}

fn admission_limits(limits: &TenantLimits, share: SeriesShare) -> AdmissionLimits {
    AdmissionLimits {
        out_of_order_window: limits.out_of_order_window,
        now_ms: Some(unix_millis()),
        series: limits.max_series,
        series_per_metric: limits.max_series_per_metric,
        new_series_bytes: None,
        share,
    }
}

fn encode_refusal(SampleRefusal { reason, rows, text }: SampleRefusal) -> v1::Refusal {
    v1::Refusal { text, rows, reason: reason.name().to_owned() }
}

/// The numbers that trigger flushes. Samples count with their size in segments, without labels.
fn shard_stats(head: metrics::MetricHeadStats) -> ShardHeadStats {
    ShardHeadStats {
        rows: head.rows,
        raw_bytes: head.rows * metrics::RAW_SAMPLE_BYTES,
        memory_bytes: head.memory_bytes,
        flushed_bytes: head.samples_bytes,
        series: head.series,
        active_rows: head.active_rows.max(head.needs_flush.into()),
        active_raw_bytes: head.active_rows * metrics::RAW_SAMPLE_BYTES,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Labels, TimeRange};
    use wire::batch::BatchHeader;

    #[test]
    fn active_series_do_not_count_towards_a_flush() {
        let stats = shard_stats(metrics::MetricHeadStats {
            series: 1_000_000,
            symbols: 1_000_000,
            rows: 3000,
            active_rows: 2000,
            memory_bytes: 1 << 30,
            samples_bytes: 4000,
            series_bytes: 1 << 29,
            needs_flush: true,
        });
        assert_eq!((stats.flushed_bytes, stats.active_raw_bytes), (4000, 2000 * metrics::RAW_SAMPLE_BYTES));
    }

    #[test]
    fn a_push_is_no_repeat_of_the_part_that_was_admitted_before() {
        let mut body = Vec::new();
        for name in ["a", "b"] {
            encoding::protobuf::put_message(&mut body, 1, |out| {
                prometheus::write::put_labels(out, &Labels::from_pairs([("__name__", name)]));
                prometheus::write::put_sample(out, 1000, 1.0);
            });
        }
        let header = BatchHeader {
            id: batch_id("", &body),
            tenant: TenantId::anonymous(),
            format: RemoteWriteVersion::V1.format(),
            rows: 2,
            body_len: body.len() as u32,
            times: TimeRange::new(1000, 1000),
            streams: Vec::new(),
        };
        let push = ShardBatch { header, payload: encoding::snappy::compress(&body).into() };

        let [part, same_part, whole] = [1, 1, 2].map(|max_series| {
            let limits = TenantLimits { max_series: Some(max_series), ..TenantLimits::default() };
            let memory = signals::SeriesMemory::new(model::ByteSize::mib(1));
            let head = MetricShardHead::new(MetricHead::new(Default::default()), memory);
            let admitted = MetricSignal::admit(&head, push.clone(), &limits, SeriesShare::default());
            admitted.expect("valid").batch.expect("has rows").header
        });
        assert_eq!([part.rows, whole.rows], [1, 2]);
        assert!(part.id == same_part.id && part.id != whole.id);
    }
}
