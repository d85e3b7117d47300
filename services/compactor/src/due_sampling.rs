//! Finds the blocks that are old enough to be sampled. These are pure functions of the catalog, the rules and the time.
//!
//! A block lists the version of the rule that it was sampled by among those of its shorter retentions.

use control::catalog::{BlockEntry, Catalog, MergeInputs};
use model::duration::saturating_millis;
use model::{PerSignal, Signal, TenantId, TimeRange};
use signals::SamplingRule;
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Debug, Default)]
pub struct DueSampling {
    rules: BTreeMap<TenantId, PerSignal<SamplingRule>>,
    /// In Unix milliseconds.
    now: i64,
    flush_margin: Duration,
}

/// What a merge does about sampling. Its blocks count as sampled either way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MergeSampling {
    pub rule: SamplingRule,
    /// False if all inputs were sampled before.
    pub is_needed: bool,
}

impl DueSampling {
    /// `now` is in Unix milliseconds. A row is in the catalog at most `flush_margin` after it has arrived.
    pub fn new(
        catalog: &Catalog,
        now: i64,
        flush_margin: Duration,
        rule_of: impl Fn(&TenantId, Signal) -> Option<SamplingRule>,
    ) -> DueSampling {
        let mut rules: BTreeMap<TenantId, PerSignal<SamplingRule>> = BTreeMap::new();
        for (tenant, signal, _) in catalog.blocks_by_tenant() {
            if let Some(rule) = rule_of(tenant, signal) {
                *rules.entry(tenant.clone()).or_default().slot(signal) = Some(rule);
            }
        }
        DueSampling { rules, now, flush_margin }
    }

    fn rule(&self, block: &BlockEntry) -> Option<SamplingRule> {
        self.rules.get(&block.tenant)?.get(block.signal).copied()
    }

    /// Whether a block is still to be sampled, now or later.
    pub fn is_unsampled(&self, block: &BlockEntry) -> bool {
        self.rule(block).is_some_and(|rule| !block.shortened.contains(&rule.version))
    }

    pub fn is_due(&self, block: &BlockEntry) -> bool {
        // A row from the future must not spare a block for years, so the time of the flush stands in for it. A flush
        // before all of its rows was timed by a wrong clock itself.
        let [oldest, newest] = [block.min, block.max].map(|time| time.div_euclid(block.signal.units_per_milli()));
        let newest = if newest > self.now && block.created >= oldest { block.created } else { newest };
        // Until then, rows that must be kept together with its own can still arrive.
        let min_age = |rule: SamplingRule| rule.after.max(rule.reach.saturating_add(self.flush_margin));
        let is_old = |rule: SamplingRule| newest < self.now.saturating_sub(saturating_millis(min_age(rule)));
        self.is_unsampled(block) && self.rule(block).is_some_and(is_old)
    }

    /// Returns `None` unless each input is a block that is due or sampled.
    pub fn for_merge(&self, inputs: &MergeInputs) -> Option<MergeSampling> {
        let rule = self.rule(inputs.blocks.first()?)?;
        let mut unsampled = inputs.blocks.iter().filter(|block| self.is_unsampled(block)).peekable();
        let is_needed = unsampled.peek().is_some();
        let is_ready = inputs.segments.is_empty() && unsampled.all(|block| self.is_due(block));
        is_ready.then_some(MergeSampling { rule, is_needed })
    }
}

/// Returns the names of the other objects that have rows of the tenant within `reach` of the input blocks.
pub fn find_neighbours(catalog: &Catalog, inputs: &MergeInputs, reach: Duration) -> Vec<String> {
    let Some(BlockEntry { tenant, signal, .. }) = inputs.blocks.first().map(|block| &**block) else {
        return Vec::new();
    };
    let reach = saturating_millis(reach).saturating_mul(signal.units_per_milli());
    let widened = |block: &BlockEntry| TimeRange::new(block.min.saturating_sub(reach), block.max.saturating_add(reach));
    let range = inputs.blocks.iter().map(|block| widened(block)).fold(TimeRange::EMPTY, TimeRange::union);
    let segments =
        catalog.segments().filter(|segment| segment.shard.signal == *signal && segment.has_rows(tenant, range));
    let blocks = catalog.tenant_blocks(tenant, *signal).iter().filter(|block| block.has_rows(tenant, range));
    let others = blocks.filter(|block| inputs.blocks.iter().all(|input| input.name != block.name));
    segments.map(|segment| segment.name.clone()).chain(others.map(|block| block.name.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_catalogs::{catalog_with, replace_by_block, segment_entry};
    use std::sync::Arc;

    const RULE: SamplingRule = SamplingRule { version: 7, after: Duration::from_millis(100), reach: Duration::ZERO };

    /// Has a block and a segment of the tenant `a`, each with one row at the time 1.
    fn test_catalog() -> Catalog {
        let segments = [0, 1].map(|after| segment_entry(Signal::Metrics, 0, after, 0));
        let merged = segments[0].name.clone();
        replace_by_block(catalog_with(segments), "a", &[&merged])
    }

    /// Each block has its newest time, the time of its flush, and the version that it was sampled by.
    fn inputs_of(blocks: &[(i64, i64, u64)]) -> MergeInputs {
        let entry = test_catalog().blocks().next().expect("a block").clone();
        let to_block = |&(max, created, version): &(i64, i64, u64)| {
            Arc::new(BlockEntry { min: max.min(800), max, created, shortened: vec![version], ..(*entry).clone() })
        };
        MergeInputs { segments: Vec::new(), blocks: blocks.iter().map(to_block).collect() }
    }

    #[test]
    fn old_blocks_are_sampled_once_for_each_rule() {
        let check = |blocks: &[(i64, i64, u64)], want: Option<bool>| {
            let due = DueSampling::new(&test_catalog(), 1000, Duration::ZERO, |_, _| Some(RULE));
            assert_eq!(due.for_merge(&inputs_of(blocks)).map(|sampling| sampling.is_needed), want, "{blocks:?}");
        };
        check(&[(899, 950, 0)], Some(true));
        check(&[(900, 950, 0)], None);
        check(&[(i64::MAX, 899, 0)], Some(true));
        check(&[(900, 0, 0)], None);
        check(&[(1001, 0, 0)], None);
        check(&[(899, 899, 7)], Some(false));
        check(&[(899, 899, 6)], Some(true));
        check(&[(899, 899, 7), (899, 899, 0)], Some(true));
        check(&[(899, 899, 7), (950, 950, 0)], None);
        assert_eq!(
            DueSampling::new(&test_catalog(), 1000, Duration::ZERO, |_, _| None).for_merge(&inputs_of(&[(1, 1, 0)])),
            None
        );
    }

    #[test]
    fn a_block_waits_for_rows_within_reach() {
        let rule = SamplingRule { reach: Duration::from_millis(200), ..RULE };
        let due = DueSampling::new(&test_catalog(), 1000, Duration::from_millis(50), |_, _| Some(rule));
        assert_eq!([749, 750].map(|newest| due.is_due(&inputs_of(&[(newest, 999, 0)]).blocks[0])), [true, false]);
    }

    #[test]
    fn neighbours_are_the_other_objects_within_reach() {
        let catalog = test_catalog();
        let segment = catalog.segments().next().expect("a segment").name.clone();
        let inputs = inputs_of(&[(11, 0, 0)]);
        assert_eq!(find_neighbours(&catalog, &inputs, Duration::from_millis(10)), [segment]);
        assert!(find_neighbours(&catalog, &inputs, Duration::from_millis(9)).is_empty());
    }
}
