//! Runs the stages of a tail's query on new rows, a few at a time.

use crate::error::QueryError;
use crate::read_control::read_budget::ReadBudget;
use crate::tail::pending_lines::PendingLines;
use crate::tail::push_order::PushOrder;
use eval::source::{LogDirection, PageIter, PageSource, SourceError};
use eval::tenant_label::SplitMatchers;
use logql::{LogEntry, LogqlExpr, LogqlOptions, StreamEntries};
use logs::LineSelection;
use model::clock::unix_nanos;
use model::{Labels, LogPage, QueryMemory, TenantId};
use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use tenancy::TenantLimits;

/// The stages run when the collected rows would take about this much as entries.
const MAX_COLLECTED_BYTES: usize = 256 << 10;
/// What an entry takes beside its line and labels.
const ENTRY_OVERHEAD_BYTES: usize = 256;
/// What a hash takes in a set.
const BYTES_PER_HASH: u64 = 20;

#[derive(Clone)]
pub struct TailQuery {
    expr: LogqlExpr,
    /// In a tail of several tenants: the one that this copy reads, and the matchers on the labels that tell them apart.
    tenant: Option<(TenantId, Arc<SplitMatchers>)>,
    /// The rows that can pass the stages, at any time.
    pub selection: LineSelection,
    /// Set if lines get detected levels.
    level_limits: Option<Arc<TenantLimits>>,
    first_lines: Arc<FirstLines>,
}

/// The lines with which a tail began. Those that arrived meanwhile are also in its first poll.
#[derive(Default)]
pub struct FirstLines {
    hashes: HashSet<u64>,
    newest_ns: Option<i64>,
}

/// Passes rows through the stages to the lines that wait for the client.
pub struct LineFeed<'f> {
    query: &'f TailQuery,
    budget: &'f ReadBudget,
    order: &'f mut PushOrder,
    lines: &'f mut PendingLines,
    collected: Vec<LogPage>,
    collected_bytes: usize,
}

/// Lines in memory.
struct MemoryPages<'p>(&'p [LogPage]);

impl PageSource for MemoryPages<'_> {
    fn pages(&self, _: &LineSelection) -> Result<PageIter<'_>, SourceError> {
        Ok(Box::new(self.0.iter().cloned().map(Ok)))
    }
}

impl TailQuery {
    /// # Errors
    /// It is a metric query, or a stage cannot be compiled.
    pub fn new(expr: LogqlExpr, level_limits: Option<Arc<TenantLimits>>) -> Result<TailQuery, QueryError> {
        let LogqlExpr::Log(log) = &expr else { return Err(QueryError::bad_input("only log selector is supported")) };
        let contains = logql::entries::required_texts(&expr)?;
        let selection = LineSelection { matchers: log.matchers.clone(), contains, ..LineSelection::all() };
        Ok(TailQuery { expr, tenant: None, selection, level_limits, first_lines: Arc::default() })
    }

    /// Returns the query for one of several tenants, or `None` if its selector excludes that tenant.
    pub fn for_tenant(&self, tenant: &TenantId) -> Option<TailQuery> {
        let split = SplitMatchers::new(&self.selection.matchers);
        if !split.may_match_tenant(tenant) {
            return None;
        }
        let mut own = self.clone();
        own.selection.matchers.clone_from(&split.stored);
        own.tenant = Some((tenant.clone(), Arc::new(split)));
        Some(own)
    }

    pub fn skip_repeats_of(&mut self, first_lines: Arc<FirstLines>) {
        self.first_lines = first_lines;
    }

    /// Returns the lines that the stages make of some rows. They are no longer charged.
    fn run_stages(&self, pages: &mut Vec<LogPage>, budget: &ReadBudget) -> Result<Vec<StreamEntries>, QueryError> {
        if let Some((tenant, split)) = &self.tenant {
            pages.retain_mut(|page| {
                let Some(labels) = split.label_if_matching(&page.labels, tenant) else { return false };
                page.labels = labels;
                true
            });
        }
        if let Some(limits) = &self.level_limits {
            for page in pages.iter_mut() {
                logs::add_detected_levels(page, &limits.discover.level_fields);
            }
        }

        let memory = budget.account().clone();
        let options =
            LogqlOptions { memory, is_cancelled: budget.cancellation(), now: unix_nanos(), ..Default::default() };
        let source = MemoryPages(pages);
        let mut found = logql::select_entries(
            &source,
            &self.expr,
            i64::MIN,
            i64::MAX,
            usize::MAX,
            LogDirection::Forward,
            &options,
        )?;

        for stream in &mut found {
            budget.account().release(stream.charged_bytes() as u64);
            stream.entries.retain(|entry| !self.first_lines.contains(&stream.labels, entry));
        }
        Ok(found)
    }
}

impl FirstLines {
    pub fn new(found: &[StreamEntries], account: &QueryMemory) -> Result<FirstLines, QueryError> {
        let mut first = FirstLines::default();
        for stream in found {
            for entry in &stream.entries {
                first.hashes.insert(hash_entry(&stream.labels, entry));
                first.newest_ns = first.newest_ns.max(Some(entry.time_ns));
            }
        }
        account.charge(first.hashes.len() as u64 * BYTES_PER_HASH)?;
        Ok(first)
    }

    fn contains(&self, labels: &Labels, entry: &LogEntry) -> bool {
        Some(entry.time_ns) <= self.newest_ns && self.hashes.contains(&hash_entry(labels, entry))
    }
}

fn hash_entry(labels: &Labels, entry: &LogEntry) -> u64 {
    let mut hasher = DefaultHasher::new();
    (labels.packed(), entry.time_ns, &entry.line).hash(&mut hasher);
    hasher.finish()
}

impl<'f> LineFeed<'f> {
    pub fn new(
        query: &'f TailQuery,
        budget: &'f ReadBudget,
        order: &'f mut PushOrder,
        lines: &'f mut PendingLines,
    ) -> LineFeed<'f> {
        LineFeed { query, budget, order, lines, collected: Vec::new(), collected_bytes: 0 }
    }

    /// Adds some rows of a page. [`Self::flush`] must follow the last call.
    pub fn push(&mut self, page: &LogPage, rows: &[usize]) -> Result<(), QueryError> {
        let mut start = 0;
        for (position, &row) in rows.iter().enumerate() {
            let metadata_bytes = page.metadata(row).map_or(0, |metadata| metadata.packed().len());
            self.collected_bytes +=
                ENTRY_OVERHEAD_BYTES + page.labels.packed().len() + page.line(row).len() + metadata_bytes;
            if self.collected_bytes >= MAX_COLLECTED_BYTES {
                self.collected.push(page.select_rows(rows[start..=position].iter().copied()));
                start = position + 1;
                self.flush()?;
            }
        }
        if start < rows.len() {
            self.collected.push(page.select_rows(rows[start..].iter().copied()));
        }
        Ok(())
    }

    /// Runs the stages on the collected rows. If other requests leave no memory for that, the rows are dropped.
    pub fn flush(&mut self) -> Result<(), QueryError> {
        self.collected_bytes = 0;
        for (mut pages, hold) in self.order.divide(std::mem::take(&mut self.collected)) {
            pages.retain(|page| !page.is_empty());
            if pages.is_empty() {
                continue;
            }
            match self.query.run_stages(&mut pages, self.budget) {
                Ok(found) => self.lines.add_held(found, hold.as_ref()),
                Err(error) if error.is_transient() => self.lines.drop_pages(&pages),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ByteSize, MemoryPool};

    fn page_of(lines: &[&str]) -> LogPage {
        let mut page = LogPage::new(Labels::from_pairs([("app", "a")]));
        for line in lines {
            page.push(1, line, Labels::empty());
        }
        page
    }

    /// Feeds each page in a poll of its own.
    fn feed_pages(account: &Arc<QueryMemory>, pages: &[LogPage]) -> PendingLines {
        let query = TailQuery::new(logql::parse(r#"{app="a"} | classify"#).expect("a query"), None).expect("compiles");
        let budget = ReadBudget::with_account(account, ByteSize(u64::MAX), Arc::new(|| false));
        let mut lines = PendingLines::new(account);
        let mut order = PushOrder::new(account);
        for page in pages {
            let mut feed = LineFeed::new(&query, &budget, &mut order, &mut lines);
            feed.push(page, &Vec::from_iter(0..page.len())).and_then(|()| feed.flush()).expect("goes on");
        }
        lines
    }

    #[test]
    fn lines_of_one_time_keep_their_order_across_labels_and_polls() {
        let pages = [page_of(&["zeta", "  at f()", "KeyError: 'a'"]), page_of(&["omega", "alpha"])];
        let batch = feed_pages(&MemoryPool::unlimited().new_query(), &pages).take_batch().expect("lines");

        let mut entries: Vec<LogEntry> = batch.streams.into_iter().flat_map(|stream| stream.entries).collect();
        entries.sort_by_key(|entry| entry.position);
        let lines: Vec<&str> = entries.iter().map(|entry| entry.line.as_str()).collect();
        assert_eq!(lines, ["zeta", "  at f()", "KeyError: 'a'", "omega", "alpha"]);
    }

    #[test]
    fn rows_are_dropped_while_others_hold_all_memory() {
        let pool = MemoryPool::new(ByteSize::mib(16), ByteSize::mib(32));
        let [tail, others] = [pool.new_query(), pool.new_query()];
        tail.charge(1 << 20).and(others.charge(15 << 20)).expect("there is room");

        let batch = feed_pages(&tail, &[page_of(&["a", "b"])]).take_batch().expect("a report");
        assert_eq!((batch.streams.len(), batch.dropped, batch.dropped_entries.len()), (0, 2, 2));
    }
}
