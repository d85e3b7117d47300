//! Searches objects for the log query of another querier.

use crate::backends::QueryBackends;
use crate::error::QueryError;
use crate::log_rows::group_share::GroupShare;
use crate::log_rows::ordered_pages::{OrderedPages, PageSelection, PendingObject};
use crate::log_rows::{detected_levels, visible_rows};
use crate::object_cache::object_readers::ObjectOpener;
use crate::pushdown::served_task::ServedTask;
use crate::read_control::read_counters::ReadCounters;
use control::deletes::DeleteRequest;
use delete_filter::HiddenRows;
use eval::source::{LogSelection, LogSource, PageIter, PageScans, PartialResult, SourceError};
use logs::LineSelection;
use model::TimeRange;
use std::sync::Arc;
use stored_logs::row_batches::line_selection;
use tenancy::{DiscoverySettings, TenantLimits};
use transport::v1::{SearchTaskRequest, SearchedObject};

pub(super) fn encode_object(object: &PendingObject) -> SearchedObject {
    let PendingObject { name, times, ordinal, groups, share } = object.clone();
    SearchedObject {
        name,
        min_time: times.min,
        max_time: times.max,
        ordinal,
        groups: groups.unwrap_or_default(),
        share_start: share.start,
        share_end: share.end,
        share_total: share.total,
    }
}

pub(super) fn decode_object(object: &SearchedObject) -> PendingObject {
    PendingObject {
        name: object.name.clone(),
        times: TimeRange::new(object.min_time, object.max_time),
        ordinal: object.ordinal,
        groups: (!object.groups.is_empty()).then(|| object.groups.clone()),
        share: GroupShare { start: object.share_start, end: object.share_end, total: object.share_total },
    }
}

/// Sends the best lines and the costs to the caller. Blocks.
pub fn evaluate_search_task(
    backends: &QueryBackends,
    task: &ServedTask<'_>,
    request: &SearchTaskRequest,
) -> Result<(), QueryError> {
    let hiding: Vec<DeleteRequest> = serde_json::from_slice(&request.hiding_requests)
        .map_err(|error| QueryError::bad_input(format!("cannot decode the delete requests of a task: {error}")))?;
    let discover = DiscoverySettings {
        levels: request.adds_levels,
        level_fields: request.level_fields.clone(),
        ..DiscoverySettings::default()
    };
    let source = PeerSearchSource {
        opener: ObjectOpener { readers: &backends.object_readers, tenant: &task.tenant, budget: &task.budget },
        objects: &request.objects,
        hidden: Arc::new(HiddenRows::from_requests(&hiding)?),
        limits: Arc::new(TenantLimits { discover, ..TenantLimits::default() }),
    };

    let options = task.logql_options();
    let range = TimeRange::new(request.min_time, request.max_time);
    logql::evaluate_search_task(&source, &request.task, range, &options, &mut |message| task.send_partial(message))?;

    let counters = ReadCounters::default();
    counters.add_partial_result(&PartialResult {
        lines: options.scan_stats.counts().rows_read,
        ..PartialResult::default()
    });
    Ok(task.send_costs(&counters)?)
}

struct PeerSearchSource<'q> {
    opener: ObjectOpener<'q>,
    objects: &'q [SearchedObject],
    hidden: Arc<HiddenRows>,
    /// Only the settings for levels are those of the tenant.
    limits: Arc<TenantLimits>,
}

impl LogSource for PeerSearchSource<'_> {
    fn select(&self, _: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Err(QueryError::bad_input("this task supports only log queries").into())
    }

    fn select_scans(&self, selection: &LogSelection) -> Result<PageScans<'_>, SourceError> {
        let discover = &self.limits.discover;
        let level_fields = discover.levels.then(|| discover.level_fields.as_slice().into());
        let wanted = PageSelection {
            selection: LineSelection { level_fields, ..line_selection(selection) },
            order: selection.direction,
            limit: None,
            cutoff: selection.cutoff.clone(),
        };

        let scans = OrderedPages::new(self.opener, wanted, self.objects.iter().map(decode_object));
        Ok(Box::new(scans.map(|scan| {
            let shown = visible_rows::filter_pages(self.hidden.clone(), scan?);
            Ok(detected_levels::add_to_pages(shown, self.limits.clone()))
        })))
    }
}
