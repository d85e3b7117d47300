//! Collects what shard leaders have evaluated with the rows in their heads.

use crate::backends::shard_heads::{HeadStream, decode_head_page};
use crate::error::QueryError;
use crate::read_control::read_budget::ReadBudget;
use crate::rows::tenant_rows::TenantRows;
use eval::source::PartialResult;
use model::{LogPage, MemoryReservation, Reason};
use std::collections::HashSet;
use transport::v1::PushdownEnd;
use transport::v1::select_reply::Reply;

/// The maximum bytes of lines that a leader may return unevaluated. With more, all lines are read.
const MAX_UNEVALUATED_BYTES: u64 = 16 << 20;
/// All lines are also read once the request holds one part in this many of its memory, for all heads and tenants.
const MEMORY_LIMIT_DIVISOR: u64 = 4;

/// The answer of one leader.
pub struct HeadAnswer {
    pub partial: PartialResult,
    /// The ids of its selected series or streams.
    series: Vec<u64>,
    /// The lines that it did not evaluate.
    pub lines: Vec<LogPage>,
    memory: MemoryReservation,
}

/// Collects the answers of all leaders. Returns `None` if the caller must read the rows instead.
pub async fn collect_head_answers(
    rows: &TenantRows,
    heads: Vec<HeadStream>,
) -> Result<Option<Vec<HeadAnswer>>, QueryError> {
    let answers = heads.into_iter().map(async |head| (head.shard, read_head_answer(head, &rows.budget).await));
    let mut all = Vec::new();
    for (shard, answer) in futures::future::join_all(answers).await {
        match answer {
            Ok(Some(answer)) => all.push(answer),
            Ok(None) => return Ok(None),
            // The leader cannot decode the task, because it runs another version.
            Err(error) if error.reason == Reason::Internal => return Ok(None),
            // The leader failed while it answered, so the result is partial.
            Err(error) => rows.partial.skip_shard(shard, error)?,
        }
    }
    if have_common_series(&all) {
        return Ok(None);
    }

    // Only answers that are used stay charged until the query ends.
    for answer in &all {
        let bytes = answer.memory.bytes();
        answer.memory.release(bytes);
        rows.budget.hold(bytes)?;
    }
    Ok(Some(all))
}

/// A series or stream that has changed its shard is in two heads, and so may be the rows of a retried push.
fn have_common_series(answers: &[HeadAnswer]) -> bool {
    let with_series = answers.iter().filter(|answer| !answer.series.is_empty());
    let mut seen = HashSet::new();
    with_series.count() > 1 && !answers.iter().flat_map(|answer| &answer.series).all(|id| seen.insert(*id))
}

/// Returns `None` if the answer has too many lines, or lacks its end.
async fn read_head_answer(mut head: HeadStream, budget: &ReadBudget) -> Result<Option<HeadAnswer>, QueryError> {
    let memory = MemoryReservation::new(budget.account());
    let mut messages = Vec::new();
    let mut unevaluated = Vec::new();
    let mut unevaluated_bytes = 0;
    loop {
        budget.check()?;
        match head.next_reply().await? {
            Some(Reply::Encoded(message)) => {
                memory.add(message.len())?;
                messages.push(message.into());
            }
            Some(Reply::Logs(message)) => {
                let page = decode_head_page(head.shard, message)?;
                memory.add(page.memory_bytes())?;
                unevaluated_bytes += page.memory_bytes();
                let holds_much = budget.account().held() > budget.limit() / MEMORY_LIMIT_DIVISOR;
                if holds_much || unevaluated_bytes as u64 > MAX_UNEVALUATED_BYTES {
                    return Ok(None);
                }
                unevaluated.push(page);
            }
            Some(Reply::PushdownEnd(PushdownEnd { series, pages, lines, bytes })) => {
                let partial = PartialResult { messages, pages, lines, bytes, ..PartialResult::default() };
                return Ok(Some(HeadAnswer { partial, series, lines: unevaluated, memory }));
            }
            _ => return Ok(None),
        }
    }
}
