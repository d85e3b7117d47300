//! The records of outages. A ruler decides when they begin and end, and a querier stores them. Times are Unix seconds.

use crate::health::ApplicationHealth;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What a ruler needs of an application beside its status.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct OutageEvidence {
    pub signs: Vec<TroubleSign>,
    /// When it last began to work again. The tile clears minutes later.
    pub recovered: Option<i64>,
    /// Whether its trouble is announced as that of a site, a declared service or a whole application.
    pub is_covered: bool,
    /// Its former names, and those of its proxies and its feeders. Their subscribers hear of it too.
    pub related: BTreeSet<String>,
    /// Whether it has no rows, or these could not be read. It has then not recovered.
    pub lacks_data: bool,
    /// Whether only the alert of its budget makes it count as failing. The ruler sets this.
    #[serde(skip)]
    pub is_only_burning: bool,
}

/// Something that is wrong now. One that begins during an outage is a new cause.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct TroubleSign {
    pub kind: TroubleSignKind,
    pub since: i64,
    /// The headline of an error.
    pub error: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TroubleSignKind {
    /// A public page says that it is degraded, or worse.
    Degraded,
    /// A public page says that it is disrupted.
    Down,
    /// With a hash of its title.
    Error(u32),
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct OutageListing {
    /// The open ones, and then the others. The newest come first.
    pub outages: Vec<ListedOutage>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ListedOutage {
    pub service: String,
    /// `Failing` if it has failed at any time, and otherwise `Silent`.
    pub health: ApplicationHealth,
    pub start: i64,
    pub end: Option<i64>,
    /// Whether it ended because the tile was dismissed or has disappeared.
    pub is_gone: bool,
    /// The oldest first.
    pub causes: Vec<OutageCause>,
}

/// Its texts quote rows, so they go when these are deleted or expire.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct OutageCause {
    pub since: i64,
    pub reason: Option<String>,
    pub error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct OutageRecord {
    pub listed: ListedOutage,
    /// Equal for the outages that share their messages. With the service, it identifies the record.
    pub group: String,
    /// The last change that is worth storing, in Unix milliseconds. Of two versions, the later holds.
    pub changed_ms: i64,
    pub progress: OutageProgress,
    /// Whether its ruler has yet to store it.
    #[serde(skip)]
    pub is_unsaved: bool,
}

/// What decides the next message of an outage.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct OutageProgress {
    /// When its last cause was announced.
    pub told: i64,
    /// How many causes have followed the first.
    pub later_causes: u32,
    /// Those that are no news, and when each was last seen.
    pub signs: Vec<(TroubleSignKind, i64)>,
    /// Whether it was silent when it was last broken.
    pub is_silent: bool,
    /// Whether the loss of an agent, of which subscribers have heard, explains its silence.
    pub is_explained: bool,
    /// Whether subscribers have heard only that its budget burns.
    pub is_only_burning: bool,
    /// Whether it has broken so often that it must work for longer before the outage ends.
    pub is_flapping: bool,
    /// Since when its tile has not been red, in Unix milliseconds.
    pub calm_since_ms: Option<i64>,
}

impl OutageRecord {
    pub fn is_open(&self) -> bool {
        self.listed.end.is_none()
    }
}

/// Returns the later version of each record, ordered by service. `newer` wins a tie.
pub fn merge_outages(older: Vec<OutageRecord>, newer: Vec<OutageRecord>) -> Vec<OutageRecord> {
    let mut by_id: BTreeMap<(String, String), OutageRecord> = BTreeMap::new();
    for record in older.into_iter().chain(newer) {
        let id = (record.listed.service.clone(), record.group.clone());
        if by_id.get(&id).is_none_or(|known| known.changed_ms <= record.changed_ms) {
            by_id.insert(id, record);
        }
    }

    // A ruler that could not read the records may have begun an outage that was open already.
    let mut all = Vec::from_iter(by_id.into_values());
    all.sort_by(|a, b| {
        (&a.listed.service, a.is_open(), a.changed_ms).cmp(&(&b.listed.service, b.is_open(), b.changed_ms))
    });
    all.dedup_by(|later, earlier| {
        let is_same = later.is_open() && earlier.is_open() && later.listed.service == earlier.listed.service;
        if is_same {
            later.listed.start = later.listed.start.min(earlier.listed.start);
            std::mem::swap(later, earlier);
        }
        is_same
    });
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(service: &str, start: i64, changed_ms: i64, end: Option<i64>) -> OutageRecord {
        let health = ApplicationHealth::Failing;
        let listed = ListedOutage { service: service.into(), health, start, end, is_gone: false, causes: Vec::new() };
        OutageRecord {
            listed,
            group: start.to_string(),
            changed_ms,
            progress: OutageProgress::default(),
            is_unsaved: false,
        }
    }

    #[test]
    fn the_later_version_holds_and_a_service_has_one_open_outage() {
        let stored = vec![record("a", 1, 5, Some(4)), record("b", 2, 2, None), record("c", 3, 3, None)];
        let own = vec![record("a", 1, 1, None), record("b", 2, 6, Some(5)), record("c", 7, 7, None)];
        for all in [merge_outages(stored.clone(), own.clone()), merge_outages(own, stored)] {
            let found = Vec::from_iter(all.iter().map(|one| (&*one.group, one.listed.start, one.listed.end)));
            assert_eq!(found, [("1", 1, Some(4)), ("2", 2, Some(5)), ("7", 3, None)]);
        }
    }
}
