//! Finds the series of a head that meet matchers and have samples in a time range.

use super::SERIES_PER_LOCK;
use crate::generation::MetricGeneration;
use crate::head::MetricHeadState;
use crate::registry::{RegistryEpoch, SeriesRegistry, selected_metric};
use hashbrown::HashMap;
use model::labels::METRIC_NAME;
use model::rows::retain_flagged;
use model::{Matcher, TenantId, TimeRange};
use std::sync::{Arc, RwLockReadGuard};

/// Selects series in some generations. A head does not remove a series that one of them has, so the numbers of
/// selected series and of their symbols stay valid as long as the generations exist.
pub struct SeriesSelector<'a> {
    pub shared: &'a MetricHeadState,
    pub generations: &'a [Arc<MetricGeneration>],
    pub range: TimeRange,
}

impl SeriesSelector<'_> {
    /// Returns the series that meet all matchers and whose time from first to last sample overlaps the range. The
    /// unlimited range also selects series with only exemplars.
    pub fn select(&self, tenant: &TenantId, matchers: &[Matcher]) -> Vec<u32> {
        if self.is_empty() {
            return Vec::new();
        }
        loop {
            if let Some(selected) = self.try_select(tenant, matchers) {
                return selected;
            }
        }
    }

    /// Whether no generation has samples around the range.
    pub(super) fn is_empty(&self) -> bool {
        self.overlapping().next().is_none()
    }

    /// Returns whether `select` accepts the times of a series.
    pub(super) fn is_present(&self, series: u32) -> bool {
        let stripe = MetricGeneration::stripe_of(series);
        self.overlapping().any(|generation| generation.read(stripe).may_have(series, self.range))
    }

    /// Locks the registry. Returns `None` if series were removed since `epoch`, so that numbers may have changed.
    pub(super) fn registry_at(&self, epoch: RegistryEpoch) -> Option<RwLockReadGuard<'_, SeriesRegistry>> {
        Some(self.shared.registry()).filter(|registry| registry.epoch() == epoch)
    }

    fn overlapping(&self) -> impl Iterator<Item = &Arc<MetricGeneration>> {
        self.generations.iter().filter(|g| self.range == TimeRange::ALL || g.counts.times().overlaps(self.range))
    }

    /// Returns `None` if series were removed meanwhile.
    fn try_select(&self, tenant: &TenantId, matchers: &[Matcher]) -> Option<Vec<u32>> {
        let registry = self.shared.registry();
        let epoch = registry.epoch();
        let Some(tenant) = registry.tenant(tenant) else { return Some(Vec::new()) };
        let lists = registry.series_lists(tenant, selected_metric(matchers));
        let (by_metric, others): (Vec<_>, Vec<_>) = matchers.iter().partition(|matcher| matcher.name == METRIC_NAME);
        let Some(mask) = registry.required_mask(&others) else { return Some(Vec::new()) };
        let mut tests: Vec<_> = others.into_iter().map(|matcher| SymbolMatcher::new(matcher, &registry)).collect();
        drop(registry);
        let mut candidates = Vec::new();
        for (metric, len) in lists {
            let registry = self.registry_at(epoch)?;
            if by_metric.iter().all(|matcher| matcher.matches(registry.symbols().text(metric))) {
                let listed = registry.series_list(tenant, metric)[..len].iter().copied();
                candidates.extend(listed.filter(|series| registry.has_mask(*series, mask)));
            }
        }
        // Series lie in memory in the order of their numbers.
        candidates.sort_unstable();
        let mut selected = Vec::new();
        for piece in candidates.chunks(SERIES_PER_LOCK) {
            let mut piece = piece.to_vec();
            for test in &mut tests {
                let registry = self.registry_at(epoch)?;
                registry.preload(&piece);
                piece.retain(|&series| test.matches_series(&registry, series));
            }
            self.retain_present(&mut piece);
            selected.append(&mut piece);
        }
        self.registry_at(epoch).map(|_| selected)
    }

    fn retain_present(&self, series: &mut Vec<u32>) {
        let mut flags = [false; SERIES_PER_LOCK];
        for generation in self.overlapping() {
            generation.flag_present(series, self.range, &mut flags);
        }
        retain_flagged(series, &flags);
    }
}

/// A matcher for the symbol numbers of one epoch. Tests each distinct value once.
struct SymbolMatcher<'a> {
    matcher: &'a Matcher,
    name_symbol: Option<u32>,
    matches_absent: bool,
    known_values: HashMap<u32, bool>,
}

impl<'a> SymbolMatcher<'a> {
    /// The result is valid for the series that the registry has now.
    fn new(matcher: &'a Matcher, registry: &SeriesRegistry) -> SymbolMatcher<'a> {
        SymbolMatcher {
            matcher,
            name_symbol: registry.symbols().find(&matcher.name),
            matches_absent: matcher.matches_absent(),
            known_values: HashMap::new(),
        }
    }

    fn matches_series(&mut self, registry: &SeriesRegistry, series: u32) -> bool {
        let Some(value) = self.name_symbol.and_then(|name| registry.value_symbol(series, name)) else {
            return self.matches_absent;
        };
        *self.known_values.entry(value).or_insert_with(|| self.matcher.matches(registry.symbols().text(value)))
    }
}
