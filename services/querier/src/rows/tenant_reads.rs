//! Does the same work for each tenant of a query.

use crate::error::QueryError;
use crate::read_control::parallel_reads::map_on_threads;
use crate::rows::tenant_rows::TenantRows;
use model::{Signal, TimeRange};

/// How many tenants of a query wait for leaders or the object store at a time.
pub const MAX_PARALLEL_TENANTS: usize = 16;

/// Calls `work`, which reads rows within `range`, for each reader. Returns the results in their order. Blocks.
///
/// Tenants that would wait for a round trip are read concurrently, and all others on this thread.
pub fn map_tenants<'r, R: Sync, T: Send>(
    readers: &[&'r R],
    rows_of: fn(&R) -> &TenantRows,
    range: TimeRange,
    work: impl Fn(&'r R) -> Result<T, QueryError> + Sync,
) -> Result<Vec<T>, QueryError> {
    let takes_long = |reader: &&'r R| readers.len() > 1 && may_wait(rows_of(reader), range);
    map_on_threads(MAX_PARALLEL_TENANTS, readers, takes_long, |reader| {
        let _within = rows_of(reader).runtime.enter();
        work(reader)
    })
}

fn may_wait(rows: &TenantRows, range: TimeRange) -> bool {
    let TenantRows { backends, tenant, signal, .. } = rows;
    if backends.heads.are_remote() {
        return true;
    }
    let readers = &backends.object_readers;
    let is_open = |name: &String| match *signal {
        Signal::Logs => readers.has_logs(name, tenant),
        Signal::Traces => readers.has_traces(name, tenant),
        _ => readers.has_metrics(name, tenant),
    };
    let objects = backends.catalog.last_fetched().objects(*signal, tenant, range, &[]).unwrap_or_default();
    !objects.iter().all(is_open)
}
