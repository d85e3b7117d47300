//! Decides which objects a query opens, and when.

use crate::error::QueryError;
use crate::log_rows::duplicate_rows::StoredStreams;
use crate::log_rows::group_share::GroupShare;
use crate::log_rows::ordered_pages::PendingObject;
use crate::log_rows::rollups::SumPlan;
use crate::log_rows::row_group_view::RowGroupView;
use crate::log_rows::search_queue::estimate_share;
use crate::log_rows::time_slices::TimeSlice;
use crate::rows::period_indexes::CandidateGroups;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use control::catalog::Catalog;
use eval::source::RowProducer;
use logs::LineSelection;

/// A metric query with objects for fewer time slices opens all of them, which divides its work more evenly.
const MIN_SLICES: usize = 16;

/// Returns the objects of a snapshot, oldest first.
pub fn list_objects(rows: &TenantRows, snapshot: &RowSnapshot) -> Vec<PendingObject> {
    let object = |(ordinal, name): (u64, &String)| PendingObject {
        name: name.clone(),
        times: snapshot.object_times(name, &rows.tenant),
        ordinal,
        groups: None,
        share: GroupShare::ALL,
    };
    (0..).zip(&snapshot.objects).map(object).collect()
}

/// Returns what the period indexes leave of some objects. Blocks.
pub fn keep_candidates(
    rows: &TenantRows,
    catalog: &Catalog,
    mut objects: Vec<PendingObject>,
    wanted: &LineSelection,
) -> Result<Vec<PendingObject>, QueryError> {
    let names = objects.iter().map(|object| &object.name);
    let candidates = CandidateGroups::find(rows, catalog, names, || logs::period_query(wanted))?;
    wanted.hints.stats.record(|counts| {
        counts.objects_skipped += candidates.skipped_objects;
        counts.groups_skipped += candidates.skipped_groups;
    });

    objects.retain(|object| candidates.has_object(&object.name));
    objects.iter_mut().for_each(|object| object.groups = candidates.groups_of(&object.name).map(<[u32]>::to_vec));
    Ok(objects)
}

/// The stored rows of a metric query. Each is in one of the parts.
pub struct MetricSources<'r> {
    /// Of the objects that rollups answer for.
    pub sums: RowProducer<'r>,
    /// The newest time slice, which is mostly the only one, and the view with its range.
    pub stored: StoredStreams<'r>,
    pub stored_view: RowGroupView,
    /// Newest first.
    pub older: Vec<TimeSlice>,
}

impl<'r> MetricSources<'r> {
    /// Blocks.
    pub fn open(
        rows: &'r TenantRows,
        snapshot: &mut RowSnapshot,
        view: &RowGroupView,
    ) -> Result<MetricSources<'r>, QueryError> {
        let (sums, summed) = SumPlan::take_objects(rows, snapshot, view)?;
        let objects = keep_candidates(rows, &snapshot.catalog, list_objects(rows, snapshot), &view.selection)?;

        let mut newest = TimeSlice { range: view.selection.range, objects };
        let mut older = Vec::new();
        let slice_objects = rows.backends.splits.objects_per_slice;
        if newest.objects.len() >= MIN_SLICES * slice_objects {
            newest.objects.iter_mut().for_each(|object| estimate_share(object, rows, &snapshot.catalog));
            older = newest.split_off_older(slice_objects);
        }

        let stored_view = view.within(newest.range);
        let stored = StoredStreams::open_groups(rows.opener(), &newest.objects, &stored_view.selection)?;
        let stored = stored.with_unopened(summed, TimeSlice::join(&older).objects)?;
        Ok(MetricSources { sums: sums.into_producer(rows, view.clone()), stored, stored_view, older })
    }
}
