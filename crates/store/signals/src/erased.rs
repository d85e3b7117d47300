//! Trait objects for any [`SignalStore`], so that services are not generic over signals.
//!
//! Signals do not implement these traits. Each method calls the one of [`SignalStore`] that documents it.

use crate::derived::DerivedKind;
use crate::error::SignalError;
use crate::head::{AdmittedBatch, HeadContext, PartTask, PayloadLocation, ShardHeadStats};
use crate::query::{EmitReply, QueryResources, ShardQuery};
use crate::store::{SignalProfile, SignalStore};
use crate::stored_parts::{MergeRequest, PartContents, RowKeyVisitor, SamplingRule};
use block::{HeadPart, PartDamage, PartSections, TenantPart};
use control::deletes::DeleteRequest;
use model::{InvalidSetting, Matcher, TenantId, TimeRange};
use std::any::Any;
use std::sync::Arc;
use tenancy::{SeriesShare, TenantLimits};
use transport::v1::MetricSeriesKeys;
use wire::batch::ShardBatch;

pub type DecodedBatch = Box<dyn Any + Send>;
pub type MergedParts = Box<dyn Iterator<Item = Result<TenantPart, SignalError>> + Send>;

/// A signal in a registry.
pub trait RegisteredSignal: Send + Sync {
    fn profile(&self) -> SignalProfile;
    fn new_head(&self, context: &HeadContext) -> Arc<dyn ShardHead>;
    fn release_idle_buffers(&self);
    fn verify(&self, sections: Arc<dyn PartSections>) -> Result<u64, SignalError>;
    fn find_damage(&self, sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, SignalError>;
    fn describe(&self, sections: Arc<dyn PartSections>) -> Result<PartContents, SignalError>;
    fn merge(&self, inputs: Vec<Arc<dyn PartSections>>, request: &MergeRequest<'_>)
    -> Result<MergedParts, SignalError>;
    fn may_have_deleted_rows(
        &self,
        sections: Arc<dyn PartSections>,
        requests: &[Arc<DeleteRequest>],
    ) -> Result<bool, SignalError>;
    fn visit_rows(
        &self,
        sections: Arc<dyn PartSections>,
        range: TimeRange,
        visit: RowKeyVisitor<'_>,
    ) -> Result<(), SignalError>;
    fn derived_kinds(&self) -> Vec<Arc<dyn DerivedKind>>;
    fn parse_selector(&self, selector: &str) -> Result<Vec<Matcher>, SignalError>;
    fn check_limits(&self, limits: &TenantLimits) -> Result<(), InvalidSetting>;
    fn sampling_rule(&self, limits: &TenantLimits) -> Option<SamplingRule>;
}

/// The recent rows of one shard.
pub trait ShardHead: Send + Sync {
    fn admit(
        &self,
        batch: ShardBatch,
        limits: &TenantLimits,
        share: SeriesShare,
    ) -> Result<AdmittedBatch<DecodedBatch>, SignalError>;
    fn apply(
        &self,
        index: u64,
        batch: &ShardBatch,
        decoded: Option<DecodedBatch>,
        location: PayloadLocation,
    ) -> Result<(), SignalError>;
    fn stats(&self) -> ShardHeadStats;
    fn list_series_keys(&self, tenant: &TenantId, share: SeriesShare) -> Vec<MetricSeriesKeys>;
    fn expect_series(&self, tenant: &TenantId, share: SeriesShare, series: Vec<MetricSeriesKeys>);
    fn freeze(&self, through: u64) -> Box<dyn FrozenHead>;
    fn drop_frozen(&self, through: u64);
    fn begin_serving(&self);
    fn drop_idle_series(&self) -> bool;
    fn drop_caches(&self);
    fn view(&self) -> Box<dyn HeadView>;
    fn tick(&self);
    fn part_tasks(&self) -> Vec<PartTask>;
    fn part_bytes(&self) -> u64;
}

/// The rows of one flush.
pub trait FrozenHead: Send + Sync {
    fn encode(&self) -> Result<Vec<TenantPart>, SignalError>;
}

/// The rows of a head at one moment.
pub trait HeadView: Send + Sync {
    fn profile(&self) -> SignalProfile;
    fn may_have_tenant(&self, tenant: &TenantId) -> bool;
    fn find_backlog(&self, query: &ShardQuery) -> Option<u64>;
    fn end_at(&mut self, index: u64);
    fn split_parts(self: Box<Self>, query: &ShardQuery) -> (Vec<Arc<HeadPart>>, Box<dyn HeadView>);
    fn select(&self, query: &ShardQuery, resources: &QueryResources, emit: EmitReply<'_>) -> Result<(), SignalError>;
}

pub(crate) struct ErasedSignal<S>(pub S);
struct ErasedHead<S: SignalStore>(S::Head);
struct ErasedFrozen<S: SignalStore>(S::Frozen);
struct ErasedView<S: SignalStore>(S::View);

impl<S: SignalStore> RegisteredSignal for ErasedSignal<S> {
    fn profile(&self) -> SignalProfile {
        S::PROFILE
    }

    fn new_head(&self, context: &HeadContext) -> Arc<dyn ShardHead> {
        Arc::new(ErasedHead::<S>(self.0.new_head(context)))
    }

    fn release_idle_buffers(&self) {
        S::release_idle_buffers();
    }

    fn verify(&self, sections: Arc<dyn PartSections>) -> Result<u64, SignalError> {
        S::open_part(sections).and_then(|reader| S::verify(&reader)).map_err(Into::into)
    }

    fn find_damage(&self, sections: Arc<dyn PartSections>) -> Result<Option<PartDamage>, SignalError> {
        S::find_damage(sections).map_err(Into::into)
    }

    fn describe(&self, sections: Arc<dyn PartSections>) -> Result<PartContents, SignalError> {
        S::open_part(sections).and_then(|reader| S::describe(&reader)).map_err(Into::into)
    }

    fn merge(
        &self,
        inputs: Vec<Arc<dyn PartSections>>,
        request: &MergeRequest<'_>,
    ) -> Result<MergedParts, SignalError> {
        let readers = inputs.into_iter().map(S::open_part).collect::<Result<Vec<_>, _>>().map_err(Into::into)?;
        let parts = self.0.merge(&readers, request).map_err(Into::into)?;
        Ok(Box::new(parts.map(|part| part.map_err(Into::into))))
    }

    fn may_have_deleted_rows(
        &self,
        sections: Arc<dyn PartSections>,
        requests: &[Arc<DeleteRequest>],
    ) -> Result<bool, SignalError> {
        let reader = S::open_part(sections).map_err(Into::<SignalError>::into)?;
        for request in requests {
            if S::may_have_deleted_rows(&reader, request).map_err(Into::<SignalError>::into)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn visit_rows(
        &self,
        sections: Arc<dyn PartSections>,
        range: TimeRange,
        visit: RowKeyVisitor<'_>,
    ) -> Result<(), SignalError> {
        S::open_part(sections).and_then(|reader| S::visit_rows(&reader, range, visit)).map_err(Into::into)
    }

    fn derived_kinds(&self) -> Vec<Arc<dyn DerivedKind>> {
        self.0.derived_kinds()
    }

    fn parse_selector(&self, selector: &str) -> Result<Vec<Matcher>, SignalError> {
        S::parse_selector(selector).map_err(Into::into)
    }

    fn check_limits(&self, limits: &TenantLimits) -> Result<(), InvalidSetting> {
        S::check_limits(limits)
    }

    fn sampling_rule(&self, limits: &TenantLimits) -> Option<SamplingRule> {
        S::sampling_rule(limits)
    }
}

impl<S: SignalStore> ShardHead for ErasedHead<S> {
    fn admit(
        &self,
        batch: ShardBatch,
        limits: &TenantLimits,
        share: SeriesShare,
    ) -> Result<AdmittedBatch<DecodedBatch>, SignalError> {
        let AdmittedBatch { batch, decoded, refused } = S::admit(&self.0, batch, limits, share).map_err(Into::into)?;
        Ok(AdmittedBatch { batch, decoded: decoded.map(|decoded| Box::new(decoded) as DecodedBatch), refused })
    }

    fn apply(
        &self,
        index: u64,
        batch: &ShardBatch,
        decoded: Option<DecodedBatch>,
        location: PayloadLocation,
    ) -> Result<(), SignalError> {
        let decoded = decoded.and_then(|decoded| decoded.downcast::<S::Decoded>().ok()).map(|decoded| *decoded);
        S::apply(&self.0, index, batch, decoded, location).map_err(Into::into)
    }

    fn stats(&self) -> ShardHeadStats {
        S::stats(&self.0)
    }

    fn list_series_keys(&self, tenant: &TenantId, share: SeriesShare) -> Vec<MetricSeriesKeys> {
        S::list_series_keys(&self.0, tenant, share)
    }

    fn expect_series(&self, tenant: &TenantId, share: SeriesShare, series: Vec<MetricSeriesKeys>) {
        S::expect_series(&self.0, tenant, share, series);
    }

    fn freeze(&self, through: u64) -> Box<dyn FrozenHead> {
        Box::new(ErasedFrozen::<S>(S::freeze(&self.0, through)))
    }

    fn drop_frozen(&self, through: u64) {
        S::drop_frozen(&self.0, through);
    }

    fn begin_serving(&self) {
        S::begin_serving(&self.0);
    }

    fn drop_idle_series(&self) -> bool {
        S::drop_idle_series(&self.0)
    }

    fn drop_caches(&self) {
        S::drop_caches(&self.0);
    }

    fn view(&self) -> Box<dyn HeadView> {
        Box::new(ErasedView::<S>(S::view(&self.0)))
    }

    fn tick(&self) {
        S::tick(&self.0);
    }

    fn part_tasks(&self) -> Vec<PartTask> {
        S::part_tasks(&self.0)
    }

    fn part_bytes(&self) -> u64 {
        S::part_bytes(&self.0)
    }
}

impl<S: SignalStore> FrozenHead for ErasedFrozen<S> {
    fn encode(&self) -> Result<Vec<TenantPart>, SignalError> {
        S::encode(&self.0).map_err(Into::into)
    }
}

impl<S: SignalStore> HeadView for ErasedView<S> {
    fn profile(&self) -> SignalProfile {
        S::PROFILE
    }

    fn may_have_tenant(&self, tenant: &TenantId) -> bool {
        S::may_have_tenant(&self.0, tenant)
    }

    fn find_backlog(&self, query: &ShardQuery) -> Option<u64> {
        S::find_backlog(&self.0, query)
    }

    fn end_at(&mut self, index: u64) {
        S::end_view_at(&mut self.0, index);
    }

    fn split_parts(self: Box<Self>, query: &ShardQuery) -> (Vec<Arc<HeadPart>>, Box<dyn HeadView>) {
        let (parts, rest) = S::split_parts(self.0, query);
        (parts, Box::new(ErasedView::<S>(rest)))
    }

    fn select(&self, query: &ShardQuery, resources: &QueryResources, emit: EmitReply<'_>) -> Result<(), SignalError> {
        S::select(&self.0, query, resources, emit).map_err(Into::into)
    }
}
