//! Evaluates LogQL metric queries on shard leaders and on other queriers. Lines are counted individually, so it does not
//! matter where each is evaluated.
//!
//! Leaders evaluate the lines that are in no encoded part. An object or a part can have such a line too, if an agent
//! sent it twice. Leaders therefore return lines up to the newest time in objects and in their parts unevaluated.
//!
//! Other queriers evaluate row groups of objects. Each preferably gets the objects that the ring assigns to it, because
//! it may have them in its cache. Of a query with very many objects, each gets a time slice instead.

use crate::backends::shard_heads::HeadQuery;
use crate::error::QueryError;
use crate::log_rows::log_task::{evaluate_log_task, evaluate_slice_task};
use crate::log_rows::row_group_ranges::{RowGroupRange, assign_row_groups, divide_by_weight};
use crate::log_rows::search_queue;
use crate::log_rows::search_task::encode_object;
use crate::log_rows::time_slices::TimeSlice;
use crate::pushdown::head_pushdown::collect_head_answers;
use crate::pushdown::peer_tasks::{PeerTasks, task_client};
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use bytes::Bytes;
use control::catalog::ObjectName;
use eval::source::{PartialResult, RemoteTasks};
use model::{LogPage, TimeRange};
use std::sync::atomic::Ordering::Relaxed;
use transport::v1::{self, LogTaskRequest, SearchTaskRequest};

/// The partial results of all leaders for the lines in their heads.
pub struct LogHeadPartials {
    pub partials: Vec<PartialResult>,
    /// Lines that were not evaluated, because objects may have them too.
    pub lines: Vec<LogPage>,
    /// Lists the objects that have the remaining lines.
    pub snapshot: RowSnapshot,
}

/// Returns the partial results of all leaders for the lines in their heads, or `None` if all lines must be read.
pub async fn evaluate_in_heads(rows: &TenantRows, query: HeadQuery<'_>) -> Result<Option<LogHeadPartials>, QueryError> {
    let mut stored_until = rows.newest_known_time(query.range);
    let mut snapshot = loop {
        let Ok(snapshot) = rows.try_snapshot(&HeadQuery { stored_until, ..query }).await? else { return Ok(None) };
        let newest = snapshot.newest_stored_time(&rows.tenant);
        if newest <= stored_until {
            break snapshot;
        }
        // The catalog has a newer object than the last copy had.
        stored_until = newest;
    };
    if snapshot.hidden.may_hide_selection(query.matchers) {
        return Ok(None);
    }
    let heads = std::mem::take(&mut snapshot.heads.heads);
    let Some(all) = collect_head_answers(rows, heads).await? else { return Ok(None) };
    rows.backends.pushdown_counters.evaluated_in_heads.fetch_add(1, Relaxed);
    let mut partials = Vec::new();
    let mut lines = Vec::new();
    for mut answer in all {
        partials.push(answer.partial);
        lines.append(&mut answer.lines);
    }
    Ok(Some(LogHeadPartials { partials, lines, snapshot }))
}

/// Sends some of the row groups to other queriers. Returns the rest, which this querier evaluates.
pub fn share_with_peers<'r>(
    rows: &'r TenantRows,
    group_ranges: Vec<RowGroupRange>,
    range: TimeRange,
    task: &[u8],
) -> (Vec<RowGroupRange>, Option<RemoteTasks<'r>>) {
    // Peers read only segments and blocks.
    let is_stored = |group_range: &RowGroupRange| ObjectName::parse(&group_range.name).is_some();
    let total: u64 =
        group_ranges.iter().filter(|group_range| is_stored(group_range)).map(RowGroupRange::row_count).sum();
    let mut peers = rows.backends.peers.available();
    peers.truncate((total / rows.backends.splits.rows_per_peer).saturating_sub(1) as usize);
    if peers.is_empty() {
        return (group_ranges, None);
    }

    let ways = 1 + peers.len();
    // A querier can get a quarter more than its share of the objects that the ring assigns to it, because it may
    // have them in its cache.
    let max_rows = total / ways as u64 * 5 / 4;
    let owner = |name: &str| match rows.backends.peers.owner(name) {
        Some((owner, _)) => peers.iter().position(|(peer, _)| *peer == owner).map(|peer| 1 + peer),
        None => Some(0),
    };
    let (stored, in_heads): (Vec<_>, Vec<_>) = group_ranges.into_iter().partition(is_stored);
    let mut parts = assign_row_groups(stored, ways, max_rows, owner).into_iter();
    let mut own = parts.next().unwrap_or_default();
    own.extend(in_heads);

    let mut tasks = PeerTasks::new(rows);
    for (part, (name, link)) in parts.zip(peers).filter(|(part, _)| !part.is_empty()) {
        let span = |group_range: &RowGroupRange| {
            let groups = group_range.groups();
            v1::RowGroupSpan {
                object: group_range.name.to_string(),
                start: groups.start as u32,
                end: groups.end as u32,
            }
        };
        let request = LogTaskRequest {
            tenant: rows.tenant.to_string(),
            row_groups: part.iter().map(span).collect(),
            min_time: range.min,
            max_time: range.max,
            task: Bytes::copy_from_slice(task),
            max_bytes: rows.budget.limit(),
            max_read: rows.budget.remaining_read(),
        };
        tasks.spawn(name, request.clone(), async move { task_client(link).fold_lines(request).await });
    }
    (own, Some(tasks.into_remote(evaluate_log_task)))
}

/// Sends some of the slices to other queriers. Returns the rest, which this querier evaluates.
pub fn share_slices<'r>(
    rows: &'r TenantRows,
    slices: Vec<TimeSlice>,
    task: &[u8],
) -> (Vec<TimeSlice>, RemoteTasks<'r>) {
    let total: u128 = slices.iter().map(TimeSlice::weight).sum();
    let mut peers = rows.backends.peers.available();
    peers.truncate((total / u128::from(rows.backends.splits.rows_per_peer)).saturating_sub(1) as usize);
    let mut parts = divide_by_weight(slices, 1 + peers.len(), TimeSlice::weight).into_iter();
    let mut own = parts.next().unwrap_or_default();

    let mut tasks = PeerTasks::new(rows);
    for (part, (name, link)) in parts.zip(peers).filter(|(part, _)| !part.is_empty()) {
        let TimeSlice { range, objects } = TimeSlice::join(&part);
        if !objects.iter().all(search_queue::is_stored) {
            own.extend(part);
            continue;
        }
        let request = SearchTaskRequest {
            tenant: rows.tenant.to_string(),
            objects: objects.iter().map(encode_object).collect(),
            min_time: range.min,
            max_time: range.max,
            task: Bytes::copy_from_slice(task),
            max_bytes: rows.budget.limit(),
            max_read: rows.budget.remaining_read(),
            ..SearchTaskRequest::default()
        };
        tasks.spawn(name, request.clone(), async move { task_client(link).search_lines(request).await });
    }
    (own, tasks.into_remote(evaluate_slice_task))
}
