//! Reads rows that were flushed before a tail polled them. Their objects also have rows that the tail has passed: those
//! that it read from the head, and after a merge those of the replaced objects.
//!
//! A row is new if it has no known fingerprint, and no forgotten row can have its time. Otherwise it cannot be told from
//! the forgotten rows and is not returned. Subtracting the number of these gives the number of dropped rows.

use crate::error::{QueryError, in_object};
use crate::rows::tenant_rows::{TenantRows, stored_times};
use crate::tail::line_feed::{LineFeed, TailQuery};
use crate::tail::pending_lines::PendingLines;
use crate::tail::push_order::PushOrder;
use crate::tail::seen_rows::{BYTES_PER_FINGERPRINT, ForgottenRows, SeenRows, row_fingerprints};
use control::catalog::Catalog;
use delete_filter::HiddenRows;
use logs::LineSelection;
use model::{LogPage, MemoryReservation, ShardId, TimeRange};
use std::collections::{BTreeMap, HashSet};

/// The objects to read between the catalog that a tail has passed and a newer one.
pub struct FlushedGap {
    /// Oldest rows first.
    added: Vec<AddedObject>,
    /// The passed objects that were merged into added ones, with their time ranges.
    replaced: Vec<(String, TimeRange)>,
    /// The rows in the added objects that the tail has read from heads and forgotten.
    forgotten: ForgottenRows,
}

struct AddedObject {
    name: String,
    has_passed_rows: bool,
}

pub struct GapLines {
    pub lines: PendingLines,
    /// Of the returned rows, as many as a tail remembers.
    pub fingerprints: Vec<u64>,
}

/// Reads the objects of one gap.
struct GapScan<'g> {
    rows: &'g TenantRows,
    selection: LineSelection,
    hidden: &'g HiddenRows,
    seen: &'g SeenRows,
    /// The fingerprints of rows in replaced objects, and of returned rows. Neither grows beyond `capacity`.
    replaced: HashSet<u64>,
    returned: HashSet<u64>,
    capacity: usize,
    memory: MemoryReservation,
    forgotten: ForgottenRows,
    /// The number of rows that are either forgotten or new.
    ambiguous: u64,
}

impl FlushedGap {
    /// `behind` has the tail's positions in the shards that have flushed later entries.
    pub fn between(
        passed: &Catalog,
        newer: &Catalog,
        behind: &BTreeMap<ShardId, u64>,
        rows: &TenantRows,
        seen: &SeenRows,
    ) -> FlushedGap {
        let names = objects_missing_in(passed, newer, rows);
        let is_recent = |(shard, through): &(ShardId, u64)| *through > passed.shard(*shard).through;
        let is_merged =
            names.iter().filter_map(|name| newer.block(name)).any(|block| block.flushed.iter().any(is_recent));

        // Segments have the rows of one shard. A block may have those of any shard and any replaced object.
        let is_involved = |shard: ShardId| is_merged || behind.contains_key(&shard);
        let mut added = Vec::new();
        for name in names {
            match newer.segment(&name) {
                Some(segment) if is_involved(segment.shard) => {
                    let has_passed_rows = behind.get(&segment.shard).is_none_or(|position| segment.after < *position);
                    added.push(AddedObject { name, has_passed_rows });
                }
                None if is_merged => added.push(AddedObject { name, has_passed_rows: true }),
                _ => {}
            }
        }

        let mut replaced = Vec::new();
        if is_merged {
            for name in objects_missing_in(newer, passed, rows) {
                let times = stored_times(passed, &name, &rows.tenant);
                replaced.push((name, times));
            }
        }
        FlushedGap { added, replaced, forgotten: seen.forgotten_between(passed, newer, is_involved) }
    }

    pub fn is_empty(&self) -> bool {
        self.added.is_empty()
    }

    /// Returns the new lines, and the number of those that cannot be returned. Blocks.
    pub fn read(
        self,
        rows: &TenantRows,
        query: &TailQuery,
        hidden: &HiddenRows,
        seen: &SeenRows,
        order: &mut PushOrder,
    ) -> Result<GapLines, QueryError> {
        let mut scan = GapScan {
            rows,
            selection: LineSelection { range: rows.retention.clip(TimeRange::ALL), ..query.selection.clone() },
            hidden,
            seen,
            replaced: HashSet::new(),
            returned: HashSet::new(),
            capacity: seen.capacity(),
            memory: MemoryReservation::new(rows.budget.account()),
            forgotten: self.forgotten,
            ambiguous: 0,
        };

        for (name, times) in &self.replaced {
            match scan.read_object(name, &mut GapScan::record_replaced) {
                // The object is deleted after `compactor.grace`. Too many rows may then be counted as dropped.
                Err(error) if error.unreadable_object().is_some() => scan.forgotten.add(0, *times),
                result => result?,
            }
        }

        let mut lines = PendingLines::new(rows.budget.account());
        let mut feed = LineFeed::new(query, &rows.budget, order, &mut lines);
        for (ordinal, object) in (0..).zip(&self.added) {
            scan.read_object(&object.name, &mut |scan, mut page| {
                page.receive_order.0 = ordinal;
                feed.push(&page, &scan.find_new_rows(&page, object.has_passed_rows))
            })?;
        }
        feed.flush()?;

        lines.drop_unknown(scan.ambiguous.saturating_sub(scan.forgotten.count), scan.forgotten.times.max);
        Ok(GapLines { lines, fingerprints: scan.returned.into_iter().collect() })
    }
}

/// Returns the tenant's objects in `catalog` that `other` does not list.
fn objects_missing_in(other: &Catalog, catalog: &Catalog, rows: &TenantRows) -> Vec<String> {
    // Only heads can make the selection fail.
    let mut names =
        catalog.objects(rows.signal, &rows.tenant, rows.retention.clip(TimeRange::ALL), &[]).unwrap_or_default();
    names.retain(|name| !other.contains(name));
    names
}

type PageVisitor<'v, 'g> = &'v mut dyn FnMut(&mut GapScan<'g>, LogPage) -> Result<(), QueryError>;

impl<'g> GapScan<'g> {
    /// Visits the rows that a head would have returned.
    fn read_object(&mut self, name: &str, visit: PageVisitor<'_, 'g>) -> Result<(), QueryError> {
        let TenantRows { backends, tenant, budget, .. } = self.rows;
        let Some(reader) = backends.object_readers.logs(name, tenant, budget)? else { return Ok(()) };
        for page in reader.pages(&self.selection) {
            budget.check()?;
            let page = self.hidden.remove_hidden(page.map_err(in_object(name))?);

            // Unlike a head, a reader may return lines without the required texts.
            let has_texts =
                |row: &usize| self.selection.contains.iter().all(|text| page.line(*row).contains(text.as_str()));
            let selected = page.select_rows((0..page.len()).filter(has_texts));
            visit(self, selected)?;
            self.memory.resize((self.replaced.len() + self.returned.len()) * BYTES_PER_FINGERPRINT)?;
        }
        Ok(())
    }

    fn is_known(&self, fingerprint: u64) -> bool {
        self.seen.contains(fingerprint) || self.replaced.contains(&fingerprint) || self.returned.contains(&fingerprint)
    }

    fn record_replaced(&mut self, page: LogPage) -> Result<(), QueryError> {
        for (fingerprint, &time) in row_fingerprints(&page).zip(&page.times) {
            if self.is_known(fingerprint) {
                continue;
            }
            if self.replaced.len() < self.capacity {
                self.replaced.insert(fingerprint);
            } else {
                self.forgotten.add(1, TimeRange::new(time, time));
            }
        }
        Ok(())
    }

    /// Returns the rows of an added object that are certainly new, and counts the ambiguous ones.
    fn find_new_rows(&mut self, page: &LogPage, has_passed_rows: bool) -> Vec<usize> {
        let mut new_rows = Vec::new();
        for (row, fingerprint) in row_fingerprints(page).enumerate() {
            if self.is_known(fingerprint) {
                continue;
            }
            if has_passed_rows && self.forgotten.times.contains(page.times[row]) {
                self.ambiguous += 1;
                continue;
            }
            if self.returned.len() < self.capacity {
                self.returned.insert(fingerprint);
            }
            new_rows.push(row);
        }
        new_rows
    }
}
