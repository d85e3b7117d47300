//! Keeps equal lines of different bodies apart. A CDN divides the requests of one second among several bodies, and
//! entries with the same time and line would count as one.
//!
//! The distributor remembers which line of which body has each recent entry. A line whose entry belongs to another one
//! moves by some nanoseconds. No other line moves, and the distance depends only on the body. A retry therefore adds
//! nothing even where all this is unknown: each of its lines gets its own entry again, or that of the equal line.

use super::body_identity::{BodyIdentity, combine_hashes};
use model::{TenantId, lock};
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;
use wire::lines::{LineEntry, REPEAT_METADATA, spare_nanos};
use xxhash_rust::xxh3::xxh3_64;

/// A generation ends after this time or this many lines. A tenant's last two generations are remembered.
const GENERATION_TIME: Duration = Duration::from_secs(5 * 60);
const GENERATION_LINES: usize = 200_000;
/// The lines of all tenants together, at 20 to 40 bytes each. Above it, the tenant with the most loses a generation.
const MAX_LINES: usize = 4 * GENERATION_LINES;
/// The memory of a tenant without its lines, in lines. It bounds the number of tenants.
const TENANT_OVERHEAD_LINES: usize = 100;
/// The first try moves a line by less than a microsecond. Each further one doubles the range.
const FIRST_MOVE_NANOS: u64 = 999;
const MAX_MOVE_TRIES: u64 = 16;

/// The entries that were recently made from plain lines, by tenant.
#[derive(Debug)]
pub struct RecentLines(Mutex<RecentTenants>);

#[derive(Debug)]
struct RecentTenants {
    tenants: HashMap<TenantId, EntryOwners>,
    /// The sum of the tenants' weights.
    weight: usize,
    generation_start: Instant,
}

/// Maps the hash of an entry to that of its body and line number, and the head of a body to the body's id.
#[derive(Debug, Default)]
struct EntryOwners {
    newer: HashMap<u64, u64>,
    older: HashMap<u64, u64>,
}

/// A body whose parts are being stored.
#[derive(Debug)]
pub struct BodyProgress {
    /// A hash of the labels.
    stream: u64,
    identity: BodyIdentity,
    /// Set by the first part.
    id: Option<u64>,
    /// The number of entries in earlier parts.
    entries: u64,
}

impl BodyProgress {
    pub fn new(labels: &str, identity: BodyIdentity) -> BodyProgress {
        BodyProgress { stream: xxh3_64(labels.as_bytes()), identity, id: None, entries: 0 }
    }
}

impl Default for RecentLines {
    fn default() -> RecentLines {
        RecentLines(Mutex::new(RecentTenants { tenants: HashMap::new(), weight: 0, generation_start: Instant::now() }))
    }
}

impl RecentLines {
    /// Changes those entries of the next part of a body that equal an entry of another body.
    pub fn separate_entries(&self, tenant: &TenantId, body: &mut BodyProgress, entries: &mut [LineEntry]) {
        let contents: Vec<u64> =
            entries.iter().map(|entry| combine_hashes(body.stream, entry.content_hash())).collect();
        let mut recent = lock(&self.0);
        recent.expire_generations();
        recent.update(tenant, |owners| {
            if owners.newer.len() >= GENERATION_LINES {
                owners.end_generation();
            }
            let id = *body.id.get_or_insert_with(|| owners.find_body(body.stream, &body.identity));
            // Written with every part, so that the id is remembered as long as any line of the body.
            owners.newer.insert(combine_hashes(body.stream, body.identity.head), id);
            for (entry, content) in entries.iter_mut().zip(contents) {
                owners.place_entry(entry, content, id, body.entries);
                body.entries += 1;
            }
        });
        recent.enforce_limit();
    }
}

impl RecentTenants {
    fn update(&mut self, tenant: &TenantId, change: impl FnOnce(&mut EntryOwners)) {
        let mut owners = self.tenants.remove(tenant).unwrap_or_default();
        self.weight -= owners.weight();
        change(&mut owners);
        self.weight += owners.weight();
        if owners.weight() > 0 {
            self.tenants.insert(tenant.clone(), owners);
        }
    }

    fn expire_generations(&mut self) {
        let ended = self.generation_start.elapsed().as_secs() / GENERATION_TIME.as_secs();
        for _ in 0..ended.min(2) {
            self.tenants.values_mut().for_each(EntryOwners::end_generation);
            self.tenants.retain(|_, owners| owners.weight() > 0);
            self.weight = self.tenants.values().map(EntryOwners::weight).sum();
            self.generation_start = Instant::now();
        }
    }

    fn enforce_limit(&mut self) {
        while self.weight > MAX_LINES
            && let Some((largest, _)) = self.tenants.iter().max_by_key(|(_, owners)| owners.weight())
        {
            self.update(&largest.clone(), EntryOwners::end_generation);
        }
    }
}

impl EntryOwners {
    fn weight(&self) -> usize {
        match self.newer.len() + self.older.len() {
            0 => 0,
            lines => lines + TENANT_OVERHEAD_LINES,
        }
    }

    fn end_generation(&mut self) {
        self.older = std::mem::take(&mut self.newer);
    }

    fn get(&self, key: u64) -> Option<u64> {
        self.newer.get(&key).or_else(|| self.older.get(&key)).copied()
    }

    /// Returns the id of the longest known body that a body equals or continues, or else a new id.
    fn find_body(&self, stream: u64, identity: &BodyIdentity) -> u64 {
        let mut heads = identity.shorter_heads.iter().chain([&identity.head]).rev();
        heads.find_map(|head| self.get(combine_hashes(stream, *head))).unwrap_or(identity.head)
    }

    /// Finds a time at which the entry at `index` of a body equals no other one.
    fn place_entry(&mut self, entry: &mut LineEntry, content: u64, body: u64, index: u64) {
        let time = entry.time.unwrap_or(0);
        let owner = combine_hashes(body, index);
        let moves = (0..MAX_MOVE_TRIES).filter_map(|attempt| {
            let range = spare_nanos(time).min(FIRST_MOVE_NANOS << attempt);
            Some(1 + combine_hashes(body, attempt).checked_rem(range)? as i64)
        });
        for moved in [0].into_iter().chain(moves).map(|nanos| time + nanos) {
            let key = combine_hashes(content, moved as u64);
            if self.get(key).is_none_or(|known| known == owner) {
                self.newer.insert(key, owner);
                entry.time = Some(moved);
                return;
            }
        }
        entry.metadata.retain(|(name, _)| *name != REPEAT_METADATA);
        entry.metadata.push((REPEAT_METADATA, owner.to_string()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::lines::{LineDecoder, LineOptions};

    /// Returns the entry that the first of two lines of a body gets.
    fn send(recent: &RecentLines, tenant: &str, time: i64, body: u64) -> LineEntry {
        let mut decoder = LineDecoder::new(LineOptions::default(), 0);
        let mut entries = Vec::new();
        decoder.feed(format!("equal\nbody {body}\n").as_bytes(), &mut entries);
        decoder.finish(&mut entries);
        entries.iter_mut().for_each(|entry| entry.time = Some(time));
        let mut body = BodyProgress::new("{}", BodyIdentity::from_entries(&entries));
        recent.separate_entries(&TenantId::new(tenant).expect("a name"), &mut body, &mut entries);
        entries.swap_remove(0)
    }

    #[tokio::test(start_paused = true)]
    async fn any_number_of_bodies_is_kept_apart_within_the_millisecond() {
        for time in [0, 999_990, 999_999] {
            let recent = RecentLines::default();
            let send_all = || (0..2000).map(|body| send(&recent, "a", time, body)).collect::<Vec<_>>();
            let entries = send_all();
            assert!(entries == send_all());
            assert!(entries.iter().all(|entry| entry.time.is_some_and(|moved| (time..1_000_000).contains(&moved))));
            let distinct: std::collections::HashSet<_> = entries.iter().map(|e| (e.time, &e.metadata)).collect();
            assert_eq!(distinct.len(), entries.len());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn lines_are_forgotten_after_two_generations() {
        let recent = RecentLines::default();
        send(&recent, "a", 0, 0);
        tokio::time::advance(GENERATION_TIME).await;
        assert_ne!(send(&recent, "a", 0, 1).time, Some(0));
        tokio::time::advance(2 * GENERATION_TIME).await;
        assert_eq!(send(&recent, "a", 0, 2).time, Some(0));
    }

    #[tokio::test(start_paused = true)]
    async fn the_largest_tenants_make_room() {
        let recent = RecentLines::default();
        send(&recent, "small", 0, 0);
        for name in ["a", "b", "c", "d"] {
            let fill = |owners: &mut EntryOwners| owners.newer.extend((0..GENERATION_LINES as u64).map(|n| (n, n)));
            recent.0.lock().expect("not poisoned").update(&TenantId::new(name).expect("a name"), fill);
        }
        send(&recent, "other", 0, 0);
        assert!(recent.0.lock().expect("not poisoned").weight <= MAX_LINES);
        assert_ne!(send(&recent, "small", 0, 1).time, Some(0));
    }
}
