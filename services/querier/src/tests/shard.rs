//! A shard that answers queries like its leader.

use super::span_head::TestSpanHead;
use super::world::tenant;
use block::TenantPart;
use builtin_signals::series_projection;
use bytes::Bytes;
use eval::source::{PageIter, PageSource, SourceError};
use model::{SeriesSamples, ShardId, TimeRange};
use std::sync::Arc;
use stored_logs::added_labels::{AddedLabels, RowLabeler};
use stored_logs::task_envelope::TaskEnvelope;
use tonic::Status;
use transport::v1::select_reply::Reply as Rows;
use transport::{rows, status, v1};

pub enum TestHead {
    Logs(logs::LogHead),
    Metrics(metrics::MetricHead),
    Traces(TestSpanHead),
}

pub struct TestShard {
    pub id: ShardId,
    pub head: TestHead,
    pub applied: u64,
    /// What the head has dropped: the last log index, and the catalog version that includes it.
    pub flushed: (u64, u64),
    /// What the catalog has and the head has not dropped yet.
    pub pending_flush: Option<(u64, u64)>,
}

impl TestShard {
    pub fn cut(&self, through: u64) -> Vec<TenantPart> {
        match &self.head {
            TestHead::Logs(head) => head.freeze(through).encode().collect::<Result<_, _>>().expect("encodes"),
            TestHead::Metrics(head) => head.freeze(through).encode().collect::<Result<_, _>>().expect("encodes"),
            TestHead::Traces(head) => head.encode_all(),
        }
    }

    /// Answers like an ingester.
    pub fn select(&self, request: v1::SelectRequest, changed: u64) -> (Vec<Rows>, Result<(), Status>) {
        let tenant = model::TenantId::new(&request.tenant).expect("a name");
        let range = TimeRange::new(request.min_time, request.max_time);
        let matchers = rows::decode_matchers(request.matchers.clone()).expect("matchers");
        let wants_spans = tenant == self::tenant() && request.parts() == v1::PartUse::Encode;
        let (parts, lines) = match &self.head {
            TestHead::Logs(head) if request.parts() != v1::PartUse::Unspecified => {
                let (parts, rest) = head.view().split_parts(&tenant);
                (parts, Some(rest))
            }
            TestHead::Traces(head) if wants_spans => (head.listed_parts(), None),
            _ => (Vec::new(), None),
        };
        let stored_until = request.stored_until.max(parts.iter().map(|part| part.times().max).max());
        let describe = |part: &Arc<block::HeadPart>| {
            let id = Bytes::copy_from_slice(&part.id().to_le_bytes());
            v1::HeadPart { id, size: part.size(), min_time: part.times().min, max_time: part.times().max }
        };
        let mut replies = vec![Rows::Position(v1::HeadPosition {
            parts: parts.iter().map(describe).collect(),
            flushed: self.flushed.0,
            version: self.flushed.1.max(changed),
            applied: request.through_index.unwrap_or(self.applied),
            ..v1::HeadPosition::default()
        })];
        if request.kind() == v1::SelectKind::Tenants
            && !request.argument.is_empty()
            && let TestHead::Metrics(head) = &self.head
        {
            let mut encoded = Vec::new();
            let own = head.view().count_usage(&[self::tenant()])[0];
            for count in [own.samples, 0, own.series] {
                encoding::varint::put_varint(&mut encoded, count);
            }
            replies.push(Rows::Encoded(encoded.into()));
            return (replies, Ok(()));
        }
        if request.kind() == v1::SelectKind::Tenants {
            // Like a leader of 0.4.0, it does not count the usage of lines and spans.
            let tenants = match &self.head {
                TestHead::Logs(head) => head.view().tenants(),
                TestHead::Metrics(head) => head.view().tenants(),
                TestHead::Traces(_) if self.applied > self.flushed.0 => vec![self::tenant()],
                TestHead::Traces(_) => Vec::new(),
            };
            replies.push(Rows::Values(v1::ValueList { values: tenants.iter().map(ToString::to_string).collect() }));
            return (replies, Ok(()));
        }
        if request.kind() == v1::SelectKind::Series {
            let found = match &self.head {
                TestHead::Logs(head) => head.view().series(&tenant, &matchers, range),
                TestHead::Metrics(head) => head.view().series(&tenant, &matchers, range),
                TestHead::Traces(_) => Vec::new(),
            };
            replies.extend(found.iter().map(rows::encode_labels_reply));
            return (replies, Ok(()));
        }
        if request.kind() == v1::SelectKind::LabelValues {
            let label = String::from_utf8(request.argument.to_vec()).expect("a name");
            let found = match &self.head {
                TestHead::Logs(head) => head.view().series(&tenant, &matchers, range),
                TestHead::Metrics(head) => head.view().series(&tenant, &matchers, range),
                TestHead::Traces(_) => Vec::new(),
            };
            let all = found.iter().flat_map(model::Labels::iter);
            let wanted = all.filter(|(name, _)| label.is_empty() || label == *name);
            let values = wanted.map(|(name, value)| if label.is_empty() { name } else { value }.to_owned()).collect();
            replies.push(Rows::Values(v1::ValueList { values }));
            return (replies, Ok(()));
        }
        match &self.head {
            TestHead::Traces(head) if wants_spans => {
                replies.extend(head.inline_parts().into_iter().map(Rows::Encoded));
            }
            TestHead::Traces(_) => {}
            TestHead::Logs(head) if request.kind() == v1::SelectKind::Pushdown => {
                let view = lines.unwrap_or_else(|| head.view());
                let series = view.stream_keys(&tenant, &matchers);
                let mut range = range;
                if let Some(after) = stored_until {
                    let stored = TimeRange::new(range.min, range.max.min(after));
                    let selection = logs::LineSelection { matchers, range: stored, ..logs::LineSelection::all() };
                    let pages = view.pages(&tenant, &selection);
                    replies.extend(pages.map(|page| Rows::Logs(rows::encode_log_page(page.expect("a page")))));
                    range.min = range.min.max(after.saturating_add(1));
                }
                let (envelope, task) = TaskEnvelope::open(&request.argument).expect("an envelope");
                let source = HeadLineSource { view, tenant, range, added: envelope.added };
                let folded = logql::evaluate_task(&source, task, &logql::LogqlOptions::default(), &mut |message| {
                    replies.push(Rows::Encoded(message.into()));
                    Ok(())
                });
                if let Err(error) = folded {
                    return (replies, Err(status::grpc_status(error.reason(), error.to_string())));
                }
                replies.push(Rows::PushdownEnd(v1::PushdownEnd { series, ..v1::PushdownEnd::default() }));
            }
            TestHead::Logs(head) => {
                let selection =
                    logs::LineSelection { matchers, range, contains: request.contains, ..logs::LineSelection::all() };
                let mut view = lines.unwrap_or_else(|| head.view());
                if request.kind == i32::from(v1::SelectKind::NewRows) {
                    if let Some(index) = request.through_index {
                        view.end_at(index);
                    }
                    let pages = view.pages_after(&tenant, &selection, request.after_index);
                    replies.extend(pages.map(|page| Rows::Logs(rows::encode_log_page(page.expect("a page")))));
                    return (replies, Ok(()));
                }
                let mut pages = match (request.limit as usize, request.newest) {
                    (0, _) => view.pages(&tenant, &selection),
                    (limit, false) => view.oldest_pages(&tenant, &selection, limit),
                    (limit, true) => view.newest_pages(&tenant, &selection, limit),
                };
                while let Some(page) = pages.next() {
                    let page = rows::encode_log_page(page.expect("a page"));
                    replies.push(Rows::Logs(v1::LogRows { time_bound: pages.time_bound(), ..page }));
                }
            }
            TestHead::Metrics(head) if request.kind() == v1::SelectKind::OldestTime => {
                let times = head.view().sample_times(&tenant, range);
                let (minutes, sample_counts) = times.iter().flat_map(|times| times.counts.clone()).unzip();
                let time = times.map(|times| times.range.min);
                replies.push(Rows::OldestTime(v1::OldestTime { time, minutes, sample_counts }));
            }
            TestHead::Metrics(head) if request.kind() == v1::SelectKind::Pushdown => {
                let series: Vec<SeriesSamples> = head.view().select(&tenant, &matchers, range).collect();
                let ids = series.iter().map(|series| series.labels().id().0 as u64).collect();
                let options = promql::PromqlOptions::default();
                let folded =
                    promql::evaluate_task(&super::SingleSource(series), &request.argument, &options, &mut |message| {
                        replies.push(Rows::Encoded(message.into()));
                        Ok(())
                    });
                if let Err(error) = folded {
                    return (replies, Err(status::grpc_status(error.reason(), error.to_string())));
                }
                replies.push(Rows::PushdownEnd(v1::PushdownEnd { series: ids, ..v1::PushdownEnd::default() }));
            }
            TestHead::Metrics(head) => {
                let hints = eval::source::SelectHints::decode(&request.argument).unwrap_or_default();
                let projection = series_projection(&hints);
                let view = head.view();
                let mut series = view.select_projected(&tenant, &matchers, range, &projection);
                let mut page = metrics::SeriesPageWriter::default();
                std::iter::from_fn(|| series.next_identified()).for_each(|one| page.push(one));
                replies.push(Rows::Encoded(page.take().into()));
            }
        }
        (replies, Ok(()))
    }
}

/// Completes the answer of the home shard. Any other shard drops its guest together with the flushed rows.
pub fn name_tenant_shards(shards: &[TestShard], asked: ShardId, position: &mut v1::HeadPosition) {
    if control::ring::home_shard(&tenant(), asked.signal, shards.len() as u32) == Some(asked) {
        let named = shards.iter().filter(|shard| shard.id == asked || shard.applied > shard.flushed.0);
        position.tenant_shards = named.map(|shard| shard.id.index).collect();
        position.version = shards.iter().map(|shard| shard.flushed.1).fold(position.version, u64::max);
    }
}

/// The lines of a head.
struct HeadLineSource {
    view: logs::LogHeadView,
    tenant: model::TenantId,
    range: TimeRange,
    added: AddedLabels,
}

impl PageSource for HeadLineSource {
    fn pages(&self, selection: &logs::LineSelection) -> Result<PageIter<'_>, SourceError> {
        let (labeler, mut stored) = RowLabeler::new(self.tenant.clone(), self.added.clone(), selection);
        stored.range = stored.range.intersect(self.range);
        let pages = self.view.pages(&self.tenant, &stored);
        Ok(Box::new(pages.filter_map(move |page| labeler.label_page(page.expect("a page"))).map(Ok)))
    }
}
