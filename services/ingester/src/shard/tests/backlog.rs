//! The order in which a backlog is encoded, and what queries do with it.

use super::*;
use crate::head_parts::PartSchedule;
use crate::select::{BacklogPolicy, query_of_rows};
use model::ByteSize;
use signals::ShardQuery;
use transport::v1::PartUse;

/// Each batch is a row group, and six are a segment. The entries 5 and 6 of 12 are of a small tenant.
fn shard_with_backlog(pool: ByteSize) -> Arc<LocalShard> {
    let settings = logs::LogStoreSettings { row_group: ByteSize(30), ..Default::default() };
    let registry = builtin_signals::registry(&settings, &Default::default(), &Default::default());
    let signal = registry.get(Signal::Logs).expect("built in").clone();
    let flush = FlushSettings { rows: 6, ..FlushSettings::default() };
    let shard = LocalShard::new(ShardId::new(Signal::Logs, 0), NodeId(1), signal, &new_context(pool), &flush);
    for number in 1..=12 {
        let mut batch = one_line_batch(number);
        batch.header.tenant = if matches!(number, 5 | 6) { TenantId::ouro() } else { TenantId::anonymous() };
        let data = ShardLogEntry::encode_batches(&[batch]);
        shard.apply(CommittedEntry { index: number.into(), term: 1, data, handle: None });
    }
    shard
}

#[test]
fn tenants_take_turns_with_their_oldest_rows_and_the_next_segment_needs_no_room() {
    for (pool_mib, helps_flushes, want) in
        [(1, true, &[[1, 5], [2, 6], [3, 4], [7, 8]][..]), (0, true, &[[1, 5], [2, 6], [3, 4]]), (0, false, &[])]
    {
        let shard = shard_with_backlog(ByteSize::mib(pool_mib));
        let mut schedule = PartSchedule::default();
        let mut chosen = Vec::new();
        for _ in 0..4 {
            let due = shard.head().part_tasks().into_iter().map(|task| (shard.clone(), task)).collect();
            let tasks = schedule.choose(due, 2, helps_flushes);
            chosen.extend(BTreeSet::from_iter(tasks.iter().map(|(_, task)| task.due.first_index)));
        }
        assert_eq!(chosen, want.concat());
    }
}

#[test]
fn a_backlog_is_awaited_or_skipped_only_if_it_will_shrink() {
    let shard = shard_with_backlog(ByteSize::mib(1));
    let query = ShardQuery { parts: PartUse::Encode, ..query_of_rows() };
    // Whether the querier must ask again, and whether the view still has the backlog.
    for (awaits, skips, through_index, will_shrink, want) in [
        (true, false, None, true, (true, true)),
        (true, false, Some(1), true, (false, false)),
        (true, true, None, true, (false, false)),
        (true, true, None, false, (false, true)),
        (false, false, None, true, (false, true)),
    ] {
        let mut view = shard.head().view();
        let must_wait =
            BacklogPolicy { awaits, skips, through_index, now_ms: 0 }.apply(&mut *view, &query, || will_shrink);
        assert_eq!((must_wait, view.find_backlog(&query).is_some()), want);
    }
}

#[test]
fn a_backlog_of_old_rows_is_not_skipped() {
    let query = ShardQuery { parts: PartUse::Encode, ..query_of_rows() };
    for (now_ms, must_wait) in [(170_000, false), (190_000, true)] {
        let mut view = shard_with_backlog(ByteSize::mib(1)).head().view();
        let policy = BacklogPolicy { awaits: true, skips: true, through_index: None, now_ms };
        assert_eq!(policy.apply(&mut *view, &query, || true), must_wait);
    }
}
