//! Decides which traces a merge keeps once they are old (`limits.traces.sampling`).
//!
//! A trace is dropped only if the merge has all of it. Its other fragments could have the span that `keep` finds.
//! A trace that only the share has kept gets a weight, and stands for the dropped ones.

use super::counts::read_counts;
use crate::error::BuiltinSignalError;
use block::PartSections;
use eval::budget::EvalBudget;
use model::{InvalidSetting, Reason};
use signals::{MergeRequest, SamplingRule};
use spans::{GatheredSpans, NumberField, SpanColumns, SpanRun, SpanTable, TraceFragment, TraceId, weigh_flags};
use std::collections::HashSet;
use std::sync::Arc;
use tenancy::{TraceLimits, TraceSamplingSettings};
use traceql::{RowSet, SpansetPipeline, TraceqlBody};
use traces::{TraceIndex, TracePartReader, TraceStoreError};
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub struct SamplingPolicy {
    /// `None` finds no trace.
    keep: Option<SpansetPipeline>,
    share: f64,
}

impl SamplingPolicy {
    /// The error names the key.
    pub fn parse(settings: &TraceSamplingSettings) -> Result<SamplingPolicy, InvalidSetting> {
        let TraceSamplingSettings { keep, share, .. } = settings;
        if !(0.0..=1.0).contains(share) {
            return Err(InvalidSetting::new("traces.sampling.share", format!("is {share}, it must be 0 to 1")));
        }
        if keep.trim().is_empty() {
            return Ok(SamplingPolicy { keep: None, share: *share });
        }
        match traceql::parse(keep).map(|query| query.body) {
            Ok(TraceqlBody::Search(pipeline)) => Ok(SamplingPolicy { keep: Some(pipeline), share: *share }),
            Ok(TraceqlBody::Metrics(_)) => Err(InvalidSetting::because(
                "traces.sampling.keep",
                format!("{keep}: it must find traces, not compute metrics"),
            )),
            Err(error) => Err(InvalidSetting::because("traces.sampling.keep", format!("{keep}: {error}"))),
        }
    }

    /// A larger share has all traces of a smaller one.
    fn is_in_share(&self, id: TraceId) -> bool {
        let position = (id.stable_hash() >> 11) as f64 / (1u64 << 53) as f64;
        position < self.share
    }

    fn find_kept_rows(&self, table: &dyn SpanTable) -> Result<RowSet, BuiltinSignalError> {
        let Some(keep) = &self.keep else { return Ok(RowSet::none(0)) };
        // The size of a row group bounds this work.
        Ok(keep.matching_rows(table, &EvalBudget::new(usize::MAX, &|| false))?)
    }
}

pub fn sampling_rule(limits: &TraceLimits) -> Option<SamplingRule> {
    let TraceSamplingSettings { after, keep, share } = &limits.sampling;
    // As for retention, zero means never.
    let after = after.filter(|after| !after.is_zero() && *share < 1.0)?;
    Some(SamplingRule {
        version: xxh3_64_with_seed(keep.as_bytes(), share.to_bits()),
        after,
        reach: limits.max_duration,
    })
}

pub struct MergeSampler {
    policy: SamplingPolicy,
    /// The hashes, as indexes have them, of the traces that other objects may have too.
    shared_traces: HashSet<u64>,
}

pub struct SampledTraces {
    pub kept: Arc<dyn SpanTable>,
    pub dropped: GatheredSpans,
}

impl MergeSampler {
    /// Returns `None` if the merge keeps all traces. Blocks.
    pub fn for_merge(
        inputs: &[TracePartReader],
        request: &MergeRequest<'_>,
    ) -> Result<Option<MergeSampler>, BuiltinSignalError> {
        let Some(neighbours) = request.sampling_neighbours else { return Ok(None) };
        let why = match SamplingPolicy::parse(&request.limits.traces.sampling) {
            Ok(policy) => match find_shared_traces(inputs, neighbours) {
                Ok(shared_traces) => return Ok(Some(MergeSampler { policy, shared_traces })),
                Err(error) if matches!(error.reason(), Reason::Unavailable | Reason::Timeout) => {
                    return Err(error.into());
                }
                Err(damage) => damage.to_string(),
            },
            Err(why) => why.text,
        };
        tracing::error!(tenant = %request.tenant, why, "cannot sample a block; all its traces are kept");
        Ok(None)
    }

    /// Divides the traces of a table. Returns `None` if all stay as they are.
    pub fn sample(
        &self,
        table: &Arc<dyn SpanTable>,
        is_whole: impl Fn(TraceId) -> bool,
    ) -> Result<Option<SampledTraces>, BuiltinSignalError> {
        let kept_rows = self.policy.find_kept_rows(&**table)?;
        let may_drop = |fragment: &&TraceFragment| {
            !kept_rows.has_any_in(fragment.rows.clone())
                && is_whole(fragment.id)
                && !self.shared_traces.contains(&TraceIndex::hash_of(fragment.id))
        };
        let (drawn, mut kept): (Vec<&TraceFragment>, Vec<_>) = table.fragments()?.iter().partition(may_drop);
        if drawn.is_empty() {
            return Ok(None);
        }
        let (share, dropped): (Vec<_>, Vec<_>) = drawn.into_iter().partition(|trace| self.policy.is_in_share(trace.id));
        let weighed: HashSet<TraceId> = share.iter().map(|trace| trace.id).collect();
        kept.extend(share);

        let gather = |fragments: Vec<&TraceFragment>| {
            let runs = fragments.into_iter().map(|fragment| SpanRun::of_fragment(0, fragment)).collect();
            GatheredSpans::new(vec![table.clone()], runs)
        };
        let mut kept = gather(kept)?;
        let mut flags = kept.numbers(NumberField::Flags)?.to_vec();
        for row in
            kept.fragments()?.iter().filter(|trace| weighed.contains(&trace.id)).flat_map(|trace| trace.rows.clone())
        {
            flags[row as usize] = weigh_flags(flags[row as usize], self.policy.share);
        }
        kept.set_flags(flags);
        Ok(Some(SampledTraces { kept: Arc::new(kept), dropped: gather(dropped)? }))
    }
}

/// Whether the result of a merge is sampled, and has weights for all traces that were ever dropped. A share of zero
/// leaves none, and neither did older releases.
pub fn is_weighed(inputs: &[TracePartReader], sampler: Option<&MergeSampler>) -> Result<bool, BuiltinSignalError> {
    let has_weights = match sampler {
        Some(sampler) => sampler.policy.share > 0.0,
        None => inputs.iter().any(TracePartReader::is_weighed),
    };
    for input in inputs.iter().filter(|input| has_weights && !input.is_weighed()) {
        if read_counts(input)?.is_some_and(|counts| counts.has_sampled_out()) {
            return Ok(false);
        }
    }
    Ok(has_weights)
}

/// Compares the trace indexes, with one neighbour's in memory at a time.
fn find_shared_traces(
    inputs: &[TracePartReader],
    neighbours: &[Arc<dyn PartSections>],
) -> Result<HashSet<u64>, TraceStoreError> {
    let own: Vec<TraceIndex> = inputs.iter().map(TracePartReader::trace_index).collect::<Result<_, _>>()?;
    let mut shared = HashSet::new();
    for sections in neighbours {
        let other = TracePartReader::open(sections.clone())?.trace_index()?;
        let hashes = own.iter().flat_map(|index| index.entries()).map(|(hash, _)| hash);
        shared.extend(hashes.filter(|hash| other.row_groups_of_hash(*hash).next().is_some()));
    }
    Ok(shared)
}
