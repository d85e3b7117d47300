//! Counts the copies among lines, by the comparisons of a query. All of this blocks.

use crate::error::{QueryError, in_object};
use crate::log_rows::duplicate_rows::StoredStreams;
use crate::log_rows::head_pages::head_pages;
use crate::log_rows::pending_object::PendingObject;
use crate::log_rows::row_group_ranges::select_row_groups;
use crate::log_rows::summary_repeats::SummaryComparison;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use control::catalog::Catalog;
use control::catalog::counts::CountSource;
use control::catalog::usage::{DuplicateUsage, SignalUsage};
use logs::{LineSelection, RowGroupRange, measure_lines};

pub fn count_repeated_lines<'a>(
    rows: &TenantRows,
    catalog: &'a Catalog,
    part: &CountSource<'a>,
) -> Result<DuplicateUsage, QueryError> {
    if let Some(recorded) = catalog.repeats(part.tenant, part.name) {
        return Ok(recorded.usage());
    }

    let earlier = list_readable(rows, &catalog.earlier_parts(part));
    let mut copies = DuplicateUsage::default();
    for range in compare_objects(rows, list_readable(rows, &[*part]), earlier)?.0 {
        copies = copies.plus(measure_repeats(rows, &range)?);
    }
    Ok(copies)
}

/// Returns the lines of heads that repeat no other.
pub fn count_new_lines(rows: &TenantRows, snapshot: RowSnapshot) -> Result<SignalUsage, QueryError> {
    let is_in_head = |object: &PendingObject| snapshot.part_ordinal(&object.name).is_some();
    let (head_parts, objects): (Vec<_>, Vec<_>) =
        PendingObject::list(rows, &snapshot).into_iter().partition(is_in_head);

    let mut new = SignalUsage::default();
    let (ranges, mut stored) = compare_objects(rows, head_parts, objects)?;
    for range in &ranges {
        let repeats = measure_repeats(rows, range)?;
        new.rows += range.reader.rows().saturating_sub(repeats.rows);
        new.raw_bytes += range.reader.raw_bytes().saturating_sub(repeats.raw_bytes);
    }
    for page in head_pages(snapshot.heads, None) {
        rows.budget.check()?;
        let page = stored.remove_stored(page?)?;
        new.rows += page.len() as u64;
        new.raw_bytes += measure_lines(&page);
    }
    Ok(new)
}

fn list_readable(rows: &TenantRows, parts: &[CountSource<'_>]) -> Vec<PendingObject> {
    let mut objects = Vec::new();
    for (ordinal, part) in (0..).zip(parts) {
        if let Some(name) = rows.partial.readable_name(part.name.to_owned()) {
            objects.push(PendingObject::new(name, part.times, ordinal));
        }
    }
    objects
}

/// Returns the `own` objects with settled readers, and the index that removes the lines of all from the pages of heads.
fn compare_objects(
    rows: &TenantRows,
    own: Vec<PendingObject>,
    earlier: Vec<PendingObject>,
) -> Result<(Vec<RowGroupRange>, StoredStreams), QueryError> {
    let selection = LineSelection::all();
    let names = Vec::from_iter(own.iter().map(|object| object.name.clone()));
    let opened = select_row_groups(rows.opener(), &names, &selection)?;
    SummaryComparison::with_earlier(own, earlier).leave_out_repeats(rows, opened, &selection)
}

fn measure_repeats(rows: &TenantRows, range: &RowGroupRange) -> Result<DuplicateUsage, QueryError> {
    rows.budget.check()?;
    let raw_bytes = range.reader.measure_repeats().map_err(in_object(&range.name))?;
    Ok(DuplicateUsage { rows: range.groups().map(|group| range.reader.count_repeats(group)).sum(), raw_bytes })
}
