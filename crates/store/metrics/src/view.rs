//! Consistent reads of a head.

mod label_index;
mod selector;
mod series_iter;
mod symbol_order;
mod usage;

pub use label_index::LabelIndex;
pub use selector::SeriesSelector;
pub use series_iter::HeadSeriesIter;
pub use symbol_order::sort_series;
pub use usage::UnflushedSamples;

use crate::generation::MetricGeneration;
use crate::head::MetricHeadState;
use crate::part::series_iter::SeriesProjection;
use crate::registry::SeriesRegistry;
use crate::sample_times::HeadSampleTimes;
use hashbrown::HashSet;
use label_index::LabelQuery;
use model::{Exemplar, Labels, Matcher, MetricMetadata, TenantId, TimeRange};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Number of series that are read under one lock, so that a scan of many series does not block new ones.
const SERIES_PER_LOCK: usize = 512;

/// The samples of all generations that were not dropped when the view was taken. They stay readable as long as the view
/// exists. Samples that are applied later may or may not be visible.
pub struct MetricHeadView {
    pub(crate) shared: Arc<MetricHeadState>,
    /// Oldest first.
    pub(crate) generations: Vec<Arc<MetricGeneration>>,
}

impl MetricHeadView {
    /// Returns the tenants with active series.
    pub fn tenants(&self) -> Vec<TenantId> {
        self.shared.registry().active_tenants().cloned().collect()
    }

    /// Returns false if the head does not know the tenant. Does not wait while series are added or removed.
    pub fn may_have_tenant(&self, tenant: &TenantId) -> bool {
        self.shared.try_registry().is_none_or(|registry| registry.tenant(tenant).is_some())
    }

    /// Returns each series that meets all matchers and has samples within `range` (milliseconds), in the order of
    /// [`crate::compare_labels`].
    pub fn select(&self, tenant: &TenantId, matchers: &[Matcher], range: TimeRange) -> HeadSeriesIter<'_> {
        self.select_projected(tenant, matchers, range, &SeriesProjection::default())
    }

    /// Like `select`, but leaves out what the projection does not need. If that drops labels, series come in no
    /// particular order.
    pub fn select_projected(
        &self,
        tenant: &TenantId,
        matchers: &[Matcher],
        range: TimeRange,
        projection: &SeriesProjection,
    ) -> HeadSeriesIter<'_> {
        let mut selected = self.selector(range).select(tenant, matchers);
        if projection.labels.is_none() {
            selected = sort_series(&self.shared, &selected);
        }
        HeadSeriesIter::new(self, selected, range, projection.clone())
    }

    /// Returns the labels of each series that meets all matchers and whose time from first to last sample overlaps
    /// `range`.
    pub fn series(&self, tenant: &TenantId, matchers: &[Matcher], range: TimeRange) -> Vec<Labels> {
        let selected = self.selector(range).select(tenant, matchers);
        self.map_locked(&selected, SeriesRegistry::labels)
    }

    /// Returns the values of a label in the series that [`MetricHeadView::series`] returns, each once and in no
    /// particular order. An empty `name` returns the names of their labels.
    pub fn label_values(&self, tenant: &TenantId, name: &str, matchers: &[Matcher], range: TimeRange) -> Vec<String> {
        let selector = self.selector(range);
        let symbols = if matchers.is_empty() {
            self.shared.label_index.symbols(&selector, tenant, name)
        } else {
            self.label_symbols(&selector.select(tenant, matchers), name)
        };
        let symbols: Vec<u32> = symbols.into_iter().collect();
        self.map_locked(&symbols, |registry, symbol| registry.symbols().text(symbol).to_owned())
    }

    fn label_symbols(&self, series: &[u32], name: &str) -> HashSet<u32> {
        let mut symbols = HashSet::new();
        for numbers in series.chunks(SERIES_PER_LOCK) {
            let registry = self.shared.registry();
            let Some(query) = LabelQuery::resolve(&registry, name) else { break };
            numbers.iter().for_each(|&series| query.add_symbols(&registry, series, &mut symbols));
        }
        symbols
    }

    /// Has the times of the tenant's generations that overlap `range`, and the counts of all. `None` if none overlaps.
    pub fn sample_times(&self, tenant: &TenantId, range: TimeRange) -> Option<HeadSampleTimes> {
        let tenant = self.shared.registry().tenant(tenant)?;
        let mut all = HeadSampleTimes::default();
        for times in self.generations.iter().filter_map(|generation| generation.sample_times(tenant)) {
            let own = if times.range.overlaps(range) { times.range } else { TimeRange::EMPTY };
            all.add(&HeadSampleTimes { range: own, ..times });
        }
        if all.range.is_empty() { None } else { Some(all) }
    }

    /// Returns the metadata of the tenant's metric families. If a family has several versions, the newest one wins.
    pub fn metadata(&self, tenant: &TenantId) -> Vec<MetricMetadata> {
        let Some(tenant) = self.shared.registry().tenant(tenant) else { return Vec::new() };
        let all = self.generations.iter().flat_map(|generation| generation.metadata(tenant));
        all.map(|m| (m.family.clone(), m)).collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// Returns the exemplars within `range` of the series that meet all matchers, sorted by time.
    pub fn exemplars(&self, tenant: &TenantId, matchers: &[Matcher], range: TimeRange) -> Vec<(Labels, Vec<Exemplar>)> {
        let mut all = Vec::new();
        for series in self.selector(TimeRange::ALL).select(tenant, matchers) {
            let mut found: Vec<Exemplar> = Vec::new();
            for generation in &self.generations {
                let stripe = generation.read(MetricGeneration::stripe_of(series));
                found.extend(stripe.exemplars(series).iter().filter(|e| range.contains(e.time)).cloned());
            }
            found.sort_by_key(|exemplar| exemplar.time);
            if !found.is_empty() {
                all.push((self.shared.registry().labels(series), found));
            }
        }
        all
    }

    fn selector(&self, range: TimeRange) -> SeriesSelector<'_> {
        SeriesSelector { shared: &self.shared, generations: &self.generations, range }
    }

    /// Looks up series or symbols in the registry, which is locked for a few of them at a time.
    fn map_locked<T>(&self, numbers: &[u32], mut look_up: impl FnMut(&SeriesRegistry, u32) -> T) -> Vec<T> {
        let mut all = Vec::with_capacity(numbers.len());
        for numbers in numbers.chunks(SERIES_PER_LOCK) {
            let registry = self.shared.registry();
            all.extend(numbers.iter().map(|&number| look_up(&registry, number)));
        }
        all
    }
}
