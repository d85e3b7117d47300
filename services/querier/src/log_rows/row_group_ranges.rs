//! Opens objects, and selects their row groups.

use crate::error::QueryError;
use crate::object_cache::object_readers::ObjectOpener;
use crate::read_control::parallel_reads::map_in_parallel;
use logs::{LineSelection, RowGroupRange};

/// Returns the row groups of some objects that may have rows of a selection. Blocks.
pub fn select_row_groups(
    ObjectOpener { readers, tenant, budget }: ObjectOpener<'_>,
    objects: &[String],
    selection: &LineSelection,
) -> Result<Vec<RowGroupRange>, QueryError> {
    let needs_io = |name: &String| !readers.has_logs(name, tenant);
    let opened = map_in_parallel(objects, needs_io, |name| {
        budget.check()?;
        let reader = readers.logs(name, tenant, budget)?;
        Ok(reader.and_then(|reader| RowGroupRange::select(name, reader, selection)))
    })?;
    Ok(opened.into_iter().flatten().collect())
}
