//! Evaluates parts of a query on shard leaders, with the rows in their heads, so that only partial results are sent.
//!
//! Log lines are counted individually, so it does not matter where each is evaluated. Leaders evaluate those that are
//! in no encoded part. An object or a part can have such a line too, if an agent sent it twice. Leaders therefore return
//! lines up to the newest time in objects and in their parts unevaluated.
//!
//! A metric series must be evaluated as a whole. That works if no object has samples of the same time range, and if the
//! series is in only one shard. It can be in two: the shard depends on the bytes that were sent, and two senders may
//! encode the same labels differently. If rows may be hidden, they are read instead.

use crate::backends::shard_heads::{HeadQuery, HeadStream};
use crate::error::QueryError;
use crate::log_rows::log_reader::decode_head_page;
use crate::rows::tenant_rows::{RowSnapshot, TenantRows};
use eval::source::{LogSelection, PartialResult};
use model::{LogPage, Matcher, Reason, ShardId, Signal, TimeRange};
use std::collections::HashSet;
use std::sync::atomic::Ordering::Relaxed;
use transport::v1::{PushdownEnd, SelectKind, select_reply::Reply};

/// The maximum bytes of lines that leaders may return unevaluated. With more, all lines are read.
const MAX_UNFOLDED_BYTES: usize = 16 << 20;

/// The answer of one leader.
struct HeadAnswer {
    partial: PartialResult,
    series: Vec<u64>,
    lines: Vec<LogPage>,
}

/// The partial results of all leaders for the lines in their heads.
pub(crate) struct LogHeadPartials {
    pub partials: Vec<PartialResult>,
    /// Lines that were not evaluated, because objects may have them too.
    pub lines: Vec<LogPage>,
    /// Lists the objects that have the remaining lines.
    pub snapshot: RowSnapshot,
}

impl TenantRows {
    /// Returns the partial results of all leaders that have matching series, or `None` if the series must be read.
    pub(crate) async fn fold_series_in_heads(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        work: &[u8],
    ) -> Result<Option<Vec<PartialResult>>, QueryError> {
        if self.backends.catalog.last_fetched().newest_time(Signal::Metrics, &self.tenant, range).is_some() {
            return Ok(None);
        }
        let query = HeadQuery { argument: work, ..self.head_query(SelectKind::Pushdown, matchers, range) };
        let Ok(RowSnapshot { heads, objects, hidden, .. }) = self.try_snapshot(&query).await? else { return Ok(None) };
        if !objects.is_empty() || !hidden.is_empty() {
            return Ok(None);
        }
        let Some(all) = self.collect_head_answers(heads.heads).await? else { return Ok(None) };
        let with_series = all.iter().filter(|answer| !answer.series.is_empty());
        let mut seen = HashSet::new();
        if with_series.count() > 1 && !all.iter().flat_map(|answer| &answer.series).all(|id| seen.insert(*id)) {
            return Ok(None);
        }
        self.backends.peer_task_counters.folded_in_heads.fetch_add(1, Relaxed);
        Ok(Some(all.into_iter().map(|answer| answer.partial).collect()))
    }

    /// Returns the partial results of all leaders for the lines in their heads, or `None` if all lines must be read.
    pub(crate) async fn fold_lines_in_heads(
        &self,
        selection: &LogSelection,
        work: &[u8],
    ) -> Result<Option<LogHeadPartials>, QueryError> {
        let query = HeadQuery { argument: work, ..self.line_query(SelectKind::Pushdown, selection) };
        let mut folds_after = self.backends.catalog.last_fetched().newest_time(Signal::Logs, &self.tenant, query.range);
        let mut snapshot = loop {
            let query = HeadQuery { stored_until: folds_after, ..query };
            let Ok(snapshot) = self.try_snapshot(&query).await? else { return Ok(None) };
            let newest = snapshot.newest_stored_time(&self.tenant);
            if newest <= folds_after {
                break snapshot;
            }
            // The catalog has a newer object than the last copy had.
            folds_after = newest;
        };
        if snapshot.hidden.may_hide_selection(&selection.matchers) {
            return Ok(None);
        }
        let heads = std::mem::take(&mut snapshot.heads.heads);
        let Some(all) = self.collect_head_answers(heads).await? else { return Ok(None) };
        self.backends.peer_task_counters.folded_in_heads.fetch_add(1, Relaxed);
        let mut partials = Vec::new();
        let mut lines = Vec::new();
        for mut answer in all {
            partials.push(answer.partial);
            lines.append(&mut answer.lines);
        }
        Ok(Some(LogHeadPartials { partials, lines, snapshot }))
    }

    /// Collects the answers of all leaders. Returns `None` if one runs another version.
    async fn collect_head_answers(&self, heads: Vec<HeadStream>) -> Result<Option<Vec<HeadAnswer>>, QueryError> {
        let answers = futures::future::join_all(heads.into_iter().map(|head| self.read_head_answer(head))).await;
        let mut all = Vec::with_capacity(answers.len());
        for answer in answers {
            match answer {
                Ok(Some(answer)) => all.push(answer),
                Ok(None) => return Ok(None),
                Err((_, error)) if error.reason == Reason::Internal => return Ok(None),
                // The leader failed while it answered, so the result is partial.
                Err((shard, error)) => self.partial.skip_shard(shard, error)?,
            }
        }
        Ok(Some(all))
    }

    /// Returns `None` if the answer is incomplete, because the leader runs an older version.
    async fn read_head_answer(&self, mut head: HeadStream) -> Result<Option<HeadAnswer>, (ShardId, QueryError)> {
        let mut said = PartialResult::default();
        let mut given = Vec::new();
        let mut given_bytes = 0;
        loop {
            self.budget.check().map_err(|error| (head.shard, error))?;
            match head.next_reply().await {
                Ok(Some(Reply::Encoded(message))) => {
                    self.budget.hold(message.len()).map_err(|error| (head.shard, error))?;
                    said.messages.push(message.into());
                }
                Ok(Some(Reply::PushdownEnd(PushdownEnd { series, pages, lines, bytes }))) => {
                    return Ok(Some(HeadAnswer {
                        partial: PartialResult { pages, lines, bytes, ..said },
                        series,
                        lines: given,
                    }));
                }
                Ok(Some(Reply::Logs(message))) => {
                    let page = decode_head_page(head.shard, message).map_err(|error| (head.shard, error))?;
                    self.budget.hold(page.memory_bytes()).map_err(|error| (head.shard, error))?;
                    given_bytes += page.memory_bytes();
                    if given_bytes > MAX_UNFOLDED_BYTES {
                        return Ok(None);
                    }
                    given.push(page);
                }
                Ok(_) => return Ok(None),
                Err(error) => return Err((head.shard, error)),
            }
        }
    }
}
