//! Answers a querier from the lines of a head.

use super::pushdown;
use crate::error::BuiltinSignalError;
use signals::{EmitReply, HeadReply, QueryResources, ShardQuery, ValueEmitter, emit_labels, emit_tenants};
use transport::{rows, v1};

/// The most bytes of new lines in one answer to a tail. It ends with a complete log entry, and the querier asks again.
const MAX_TAIL_BYTES: usize = 4 << 20;

pub fn line_selection(query: &ShardQuery) -> logs::LineSelection {
    let ShardQuery { matchers, range, contains, .. } = query;
    logs::LineSelection {
        matchers: matchers.clone(),
        range: *range,
        contains: contains.clone(),
        ..logs::LineSelection::all()
    }
}

pub fn answer_query(
    view: &logs::LogHeadView,
    query: &ShardQuery,
    resources: &QueryResources,
    emit: EmitReply<'_>,
) -> Result<(), BuiltinSignalError> {
    let ShardQuery { tenant, kind, matchers, range, limit, newest, after_index, .. } = query;
    match kind {
        v1::SelectKind::Series => emit_labels(view.series(tenant, matchers, *range), emit),
        v1::SelectKind::Tenants => emit_tenants(&view.tenants(), emit),
        v1::SelectKind::LabelValues => {
            let mut values = ValueEmitter::new(query, emit);
            view.for_each_series(tenant, matchers, *range, |labels| values.add(labels));
            values.finish();
        }
        v1::SelectKind::Rows => {
            let selection = line_selection(query);
            let mut pages = match (limit, newest) {
                (None, _) => view.pages(tenant, &selection),
                (Some(limit), false) => view.oldest_pages(tenant, &selection, *limit),
                (Some(limit), true) => view.newest_pages(tenant, &selection, *limit),
            };
            while let Some(page) = pages.next() {
                let page = page?;
                let size = page.memory_bytes();
                let page = v1::LogRows { time_bound: pages.time_bound(), ..rows::encode_log_page(page) };
                if !emit(HeadReply::Logs(page), size) {
                    return Ok(());
                }
            }
        }
        v1::SelectKind::NewRows => {
            let mut pages = view.pages_after(tenant, &line_selection(query), *after_index);
            let mut sent = 0;
            let mut through = *after_index;
            while let Some(page) = pages.next() {
                let page = page?;
                if sent >= MAX_TAIL_BYTES && pages.log_index() != through {
                    emit(HeadReply::Through(through), 0);
                    return Ok(());
                }
                let size = page.memory_bytes();
                sent += size;
                through = pages.log_index();
                if !emit(HeadReply::Logs(rows::encode_log_page(page)), size) {
                    return Ok(());
                }
            }
        }
        v1::SelectKind::Pushdown => pushdown::evaluate_logs(view, query, resources, emit)?,
        v1::SelectKind::Metadata
        | v1::SelectKind::Exemplars
        | v1::SelectKind::OldestTime
        | v1::SelectKind::Unspecified => {}
    }
    Ok(())
}
