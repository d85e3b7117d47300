//! Replaces objects of a metric query by the sums of their rows.
//!
//! That is exact if no window or end of the range cuts a sum, the sums have the labels that the query uses, no selected
//! row is hidden, and no other object has the same row. Rows of heads are compared later, by `duplicate_rows`.

use super::source_runs::{SourceRun, keep_usable, read_frames, read_stream_lists, remove_sources};
use crate::error::QueryError;
use crate::log_rows::duplicate_rows::{StoredStreams, SummedObjects};
use crate::log_rows::row_group_ranges::{RowGroupRange, select_row_groups};
use crate::log_rows::row_group_view::RowGroupView;
use crate::log_rows::stream_index::StreamIndex;
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use eval::source::{RowBatch, RowProducer, chain_producers, produce_pages};
use logs::stream_key;
use model::{Labels, Matcher};
use stored_logs::rollup::{
    ROLLUP_KIND, RollupSection, StreamExtent, StreamList, SumInterval, decode_sums, has_levels_for, select_sums,
};

/// If more extents of a stream overlap, they are taken to share rows. That keeps the comparison linear.
const MAX_COMPARED_EXTENTS: usize = 8;

#[derive(Default)]
pub struct SumPlan {
    runs: Vec<(SourceRun, SumInterval)>,
}

/// A run of sources, or an object that is read anyway.
struct ComparedRows {
    run: Option<SourceRun>,
    can_be_summed: bool,
    /// Those of the selected streams, with their keys.
    extents: Vec<(u64, StreamExtent)>,
}

impl SumPlan {
    /// Removes the objects that can be summed from the snapshot. Also returns these by their streams. Blocks.
    pub fn take_objects(
        rows: &TenantRows,
        snapshot: &mut RowSnapshot,
        view: &RowGroupView,
    ) -> Result<(SumPlan, StreamIndex<SummedObjects>), QueryError> {
        let mut plan = SumPlan::default();
        let mut streams = StreamIndex::new();
        if view.selection.hints.summed_labels.is_none() || !has_levels_for(&view.selection) {
            return Ok((plan, streams));
        }

        let runs = SourceRun::find_of_kind(rows, &snapshot.catalog, &snapshot.objects, ROLLUP_KIND)?;
        let mut summed = Vec::new();
        for ComparedRows { run, extents, .. } in find_exact_runs(rows, runs, &snapshot.objects, view)? {
            let Some(run) = run else { continue };
            let times = run.split().map(|source| source.span.times);
            let objects: SummedObjects = run.names().iter().cloned().zip(times).collect();
            extents.iter().for_each(|(key, extent)| streams.add(*key, extent.times, objects.clone()));
            if !extents.is_empty() {
                plan.runs.extend(exact_interval(&run, view).map(|interval| (run.clone(), interval)));
            }
            summed.push(run);
        }
        remove_sources(&mut snapshot.objects, &summed);
        Ok((plan, streams))
    }

    pub fn into_producer(self, rows: &TenantRows, view: RowGroupView) -> RowProducer<'_> {
        Box::new(move |take| {
            let wanted = self.runs.iter().map(|(run, interval)| (run, RollupSection::Sums(*interval))).collect();
            let mut unreadable = Vec::new();
            for frame in read_frames(rows, wanted, |position, frame| decode_sums(frame, self.runs[position].1)) {
                let (position, sums) = frame?;
                let (run, _) = &self.runs[position];
                let Some(sums) = sums else {
                    unreadable.extend_from_slice(run.names());
                    continue;
                };
                for series in sums.into_iter().filter_map(|series| select_sums(series, run.span.times, &view.selection))
                {
                    view.selection.hints.stats.record(|counts| counts.rows_counted += series.row_count());
                    if take(RowBatch::Summed(series)).is_break() {
                        return Ok(());
                    }
                }
            }

            // Their duplicates can only be within themselves.
            let mut stored = StoredStreams::open(rows.opener(), &unreadable, &view.selection)?;
            let (ranges, repeated) = stored.split_duplicates()?;
            chain_producers(vec![view.row_producer(ranges), produce_pages(view.deduplicated_pages(repeated))])(take)
        })
    }
}

fn exact_interval(run: &SourceRun, view: &RowGroupView) -> Option<SumInterval> {
    [SumInterval::Minute, SumInterval::Second].into_iter().find(|interval| {
        run.has(RollupSection::Sums(*interval))
            && interval.is_exact(run.span.times, view.selection.range, view.time_grid)
    })
}

/// Compares the runs with each other and with the rest of `objects`. Those that fail are tried again source by source.
fn find_exact_runs(
    rows: &TenantRows,
    runs: Vec<SourceRun>,
    objects: &[String],
    view: &RowGroupView,
) -> Result<Vec<ComparedRows>, QueryError> {
    let mut runs = keep_usable(runs, |run| exact_interval(run, view).is_some());
    let mut all = Vec::new();
    if runs.is_empty() {
        return Ok(all);
    }
    let mut others = objects.to_vec();
    remove_sources(&mut others, &runs);
    let mut charge = rows.budget.charge();

    loop {
        all.extend(describe_rows(rows, &runs, std::mem::take(&mut others), view, &mut charge)?);
        let may_repeat = find_shared_rows(&all);
        let mut exact = Vec::new();
        runs.clear();
        for (compared, may_repeat) in std::mem::take(&mut all).into_iter().zip(may_repeat) {
            match &compared.run {
                _ if compared.can_be_summed && !may_repeat => exact.push(compared),
                Some(run) if run.names().len() > 1 => runs.extend(run.split()),
                _ => all.push(compared),
            }
        }

        if runs.is_empty() {
            return Ok(exact);
        }
        all.append(&mut exact);
    }
}

fn describe_rows(
    rows: &TenantRows,
    runs: &[SourceRun],
    mut objects: Vec<String>,
    view: &RowGroupView,
    charge: &mut MemoryCharge,
) -> Result<Vec<ComparedRows>, QueryError> {
    let mut all = Vec::new();
    let mut add = |compared: ComparedRows| {
        let bytes = compared.extents.iter().map(|(_, extent)| extent.memory_bytes()).sum();
        all.push(compared);
        charge.add(bytes)
    };

    for frame in read_stream_lists(rows, runs) {
        match frame? {
            (position, Some(list)) => add(ComparedRows::of_run(&runs[position], list, view))?,
            (position, None) => objects.extend_from_slice(runs[position].names()),
        }
    }
    for range in select_row_groups(rows.opener(), &objects, &view.selection)? {
        add(ComparedRows::of_object(&range, view))?;
    }
    Ok(all)
}

impl ComparedRows {
    fn of_run(run: &SourceRun, mut list: StreamList, view: &RowGroupView) -> ComparedRows {
        let RowGroupView { selection, hidden, .. } = view;
        list.streams.retain(|(labels, extent)| {
            extent.times.overlaps(selection.range) && Matcher::all_match(&selection.matchers, labels)
        });

        let names = selection.hints.summed_labels.as_ref().and_then(|names| names.0.as_deref());
        let is_exact = |(labels, extent): &(Labels, StreamExtent)| {
            !extent.may_repeat && list.sums_by(labels, names) && !hidden.may_hide(labels, extent.times)
        };
        let can_be_summed = exact_interval(run, view).is_some() && list.streams.iter().all(is_exact);

        let mut extents = Vec::with_capacity(list.streams.len());
        extents.extend(list.streams.into_iter().map(|(labels, extent)| (stream_key(labels.as_packed()), extent)));
        ComparedRows { run: Some(run.clone()), can_be_summed, extents }
    }

    fn of_object(range: &RowGroupRange, view: &RowGroupView) -> ComparedRows {
        let spans = range.reader.stream_spans(&range.selected_streams, view.selection.range, range.groups());
        let extents =
            spans.iter().map(|(stream, span)| (range.reader.stream_key(*stream), StreamExtent::new(span.times)));
        ComparedRows { run: None, can_be_summed: false, extents: extents.collect() }
    }
}

/// Returns for each whether another one may have one of its rows.
fn find_shared_rows(all: &[ComparedRows]) -> Vec<bool> {
    let mut extents = Vec::new();
    for (owner, compared) in all.iter().enumerate() {
        extents.extend(compared.extents.iter().map(|(key, extent)| (*key, extent, owner)));
    }
    extents.sort_unstable_by_key(|(key, extent, _)| (*key, extent.times.min, extent.times.max));

    let mut may_repeat = vec![false; all.len()];
    for stream in extents.chunk_by(|a, b| a.0 == b.0) {
        // The extents before this position overlap one that was not compared.
        let mut uncompared_end = 0;
        for (position, &(_, extent, owner)) in stream.iter().enumerate() {
            let later = &stream[position + 1..];
            let overlapping = &later[..later.partition_point(|(_, other, _)| other.times.min <= extent.times.max)];
            if overlapping.len() > MAX_COMPARED_EXTENTS {
                uncompared_end = uncompared_end.max(position + 1 + overlapping.len());
            } else {
                for (_, _, other) in overlapping.iter().filter(|(_, other, _)| extent.may_share_rows(other)) {
                    may_repeat[owner] = true;
                    may_repeat[*other] = true;
                }
            }
            may_repeat[owner] |= position < uncompared_end;
        }
    }
    may_repeat
}
