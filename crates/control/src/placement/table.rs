//! The placement table, a replicated state machine. Its commands and snapshots are JSON, like those of the catalog.

use crate::ring::tenant_shards;
use crate::state::collections::value_change;
use crate::state::{ControlPart, FeatureVersion};
use model::{GroupId, Role, ShardCounts, ShardId, Signal, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tenancy::TenantLimits;

/// Which nodes may hold replicas of which group, and the number of shards. Every change increases the version.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PlacementTable {
    version: u64,
    /// Shards that readers query.
    readable: ShardCounts,
    /// Shards that writers use. Never more than readers query, so that readers see every row.
    writable: ShardCounts,
    groups: BTreeMap<GroupId, GroupPlacement>,
    /// All known ingesters, by Raft id.
    nodes: BTreeMap<u64, KnownIngester>,
    /// The tenants whose load asks for more than one shard, and for how many.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    spread: BTreeMap<TenantId, BTreeMap<Signal, u32>>,
}

/// A known ingester.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownIngester {
    pub name: String,
    pub zone: String,
}

impl Default for PlacementTable {
    fn default() -> PlacementTable {
        let none = ShardCounts::none();
        PlacementTable {
            version: 0,
            readable: none,
            writable: none,
            groups: BTreeMap::new(),
            nodes: BTreeMap::new(),
            spread: BTreeMap::new(),
        }
    }
}

/// The placement of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupPlacement {
    /// The initial voters. One of them that opens the group for the first time starts with this configuration.
    pub first: Vec<u64>,
    /// The nodes that hold a replica or are about to. Sorted.
    pub nodes: Vec<u64>,
    /// The log starts after this index. It is zero unless the group continues a lost log.
    #[serde(default)]
    pub after: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub enum PlacementCommand {
    /// Creates groups with these voters. `after` optionally sets the index after which a log starts. Existing groups
    /// are unchanged.
    Place {
        groups: Vec<(GroupId, Vec<u64>)>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        after: Vec<(GroupId, u64)>,
    },
    /// The node may hold a replica from now on.
    Join { group: GroupId, node: u64 },
    /// The node no longer holds a replica.
    Leave { group: GroupId, node: u64 },
    /// Adds or updates a known ingester.
    #[serde(rename = "meet")]
    RecordNode { node: u64, name: String, zone: String },
    /// Removes an ingester that is gone for good and holds no replicas.
    Forget { node: u64 },
    /// Readers query at least this many shards.
    Read { shards: ShardCounts },
    /// Writers use at least this many shards. They must not exceed those that readers query.
    Write { shards: ShardCounts },
    /// Changes the number of shards that a tenant's load asks for, unless that is no longer `from`.
    Spread { tenant: TenantId, signal: Signal, from: u32, to: u32 },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum PlacementReply {
    /// Applied, or already the case. `version` is the table's current version.
    Done { version: u64 },
    /// Rejected for this reason.
    Refused { why: String },
}

impl PlacementCommand {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

impl PlacementReply {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub fn decode(bytes: &[u8]) -> PlacementReply {
        serde_json::from_slice(bytes)
            .unwrap_or_else(|e| PlacementReply::Refused { why: format!("the reply cannot be read: {e}") })
    }
}

impl PlacementTable {
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The shards that readers query.
    pub fn readable(&self) -> ShardCounts {
        self.readable
    }

    /// The shards that writers use.
    pub fn writable(&self) -> ShardCounts {
        self.writable
    }

    pub fn group(&self, group: GroupId) -> Option<&GroupPlacement> {
        self.groups.get(&group)
    }

    pub fn shard(&self, shard: ShardId) -> Option<&GroupPlacement> {
        self.group(shard.group())
    }

    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &GroupPlacement)> {
        self.groups.iter().map(|(group, placed)| (*group, placed))
    }

    pub fn node(&self, id: u64) -> Option<&KnownIngester> {
        self.nodes.get(&id)
    }

    pub fn nodes(&self) -> impl Iterator<Item = (u64, &KnownIngester)> {
        self.nodes.iter().map(|(id, known)| (*id, known))
    }

    /// The number of shards that a tenant's load asks for.
    pub fn shards_by_load(&self, tenant: &TenantId, signal: Signal) -> u32 {
        self.spread.get(tenant).and_then(|counts| counts.get(&signal)).copied().unwrap_or(1)
    }

    /// Lists those numbers that are above one.
    pub fn spread_tenants(&self) -> impl Iterator<Item = (&TenantId, Signal, u32)> {
        let tenants = self.spread.iter();
        tenants.flat_map(|(tenant, counts)| counts.iter().map(move |(signal, count)| (tenant, *signal, *count)))
    }

    /// The indexes of the shards that a tenant writes to, in ascending order.
    pub fn tenant_shards(&self, tenant: &TenantId, signal: Signal, limits: &TenantLimits) -> Vec<u32> {
        let count = limits.count_shards(signal, self.shards_by_load(tenant, signal));
        tenant_shards(tenant, signal, self.writable.count(signal), count)
    }

    /// Applies a committed command, encoded by [`PlacementCommand::encode`].
    pub fn apply(&mut self, command: &[u8]) -> PlacementReply {
        self.apply_at(command, FeatureVersion::SUPPORTED)
    }

    fn apply_at(&mut self, command: &[u8], features: FeatureVersion) -> PlacementReply {
        let command: PlacementCommand = match serde_json::from_slice(command) {
            Ok(command) => command,
            Err(error) => return PlacementReply::Refused { why: error.to_string() },
        };
        let changed = match command {
            PlacementCommand::Place { groups, after } => self.create_groups(groups, &after),
            PlacementCommand::Join { group, node } => {
                self.change_group(group, |placed| match placed.nodes.binary_search(&node) {
                    Ok(_) => false,
                    Err(at) => {
                        placed.nodes.insert(at, node);
                        true
                    }
                })
            }
            PlacementCommand::Leave { group, node } => self.change_group(group, |placed| {
                let before = placed.nodes.len();
                placed.nodes.retain(|other| *other != node);
                placed.nodes.len() < before
            }),
            PlacementCommand::RecordNode { node, name, zone } => {
                let known = KnownIngester { name, zone };
                Ok(self.nodes.insert(node, known.clone()).as_ref() != Some(&known))
            }
            PlacementCommand::Forget { node } => Ok(self.nodes.remove(&node).is_some()),
            PlacementCommand::Read { shards } => Ok(raise_counts(&mut self.readable, shards)),
            PlacementCommand::Write { shards } => match shards.max_each(self.readable) == self.readable {
                true => Ok(raise_counts(&mut self.writable, shards)),
                false => Err(format!("writers cannot use {shards:?} while readers query only {:?}", self.readable)),
            },
            PlacementCommand::Spread { .. } if features < FeatureVersion::SPREAD_TENANTS => {
                Err("tenants spread only when all members are upgraded".to_owned())
            }
            PlacementCommand::Spread { tenant, signal, from, to } => Ok(self.change_spread(tenant, signal, from, to)),
        };
        match changed {
            Ok(changed) => {
                self.version += u64::from(changed);
                PlacementReply::Done { version: self.version }
            }
            Err(why) => PlacementReply::Refused { why },
        }
    }

    fn change_spread(&mut self, tenant: TenantId, signal: Signal, from: u32, to: u32) -> bool {
        if self.shards_by_load(&tenant, signal) != from || from == to {
            return false;
        }
        let counts = self.spread.entry(tenant.clone()).or_default();
        counts.insert(signal, to);
        counts.retain(|_, count| *count > 1);
        if counts.is_empty() {
            self.spread.remove(&tenant);
        }
        true
    }

    fn create_groups(&mut self, groups: Vec<(GroupId, Vec<u64>)>, after: &[(GroupId, u64)]) -> Result<bool, String> {
        if let Some((group, _)) = groups.iter().find(|(_, voters)| voters.is_empty()) {
            return Err(format!("group {} cannot begin without voters", group.0));
        }
        let before = self.groups.len();
        for (group, first) in groups {
            let mut nodes = first.clone();
            nodes.sort_unstable();
            nodes.dedup();
            let after = after.iter().find(|(id, _)| *id == group).map_or(0, |(_, after)| *after);
            self.groups.entry(group).or_insert(GroupPlacement { first, nodes, after });
        }
        Ok(self.groups.len() > before)
    }

    fn change_group(
        &mut self,
        group: GroupId,
        change: impl FnOnce(&mut GroupPlacement) -> bool,
    ) -> Result<bool, String> {
        let placed = self.groups.get_mut(&group).ok_or_else(|| format!("there is no group {}", group.0))?;
        Ok(change(placed))
    }

    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// The shards of `shards` that have no group yet.
    pub fn missing_shards(&self, shards: ShardCounts) -> Vec<ShardId> {
        shards.all_shards().filter(|shard| self.shard(*shard).is_none()).collect()
    }
}

/// Raises the counts; they never shrink. Returns whether they changed.
fn raise_counts(counts: &mut ShardCounts, least: ShardCounts) -> bool {
    let before = *counts;
    *counts = before.max_each(least);
    *counts != before
}

impl ControlPart for PlacementTable {
    const TAG: u8 = 2;
    const NAME: &str = "table";
    const READERS: &[Role] = &Role::ALL;
    const IS_BACKED_UP: bool = false;
    const IS_ESSENTIAL: bool = true;

    type Change = PlacementTable;

    fn may_commit(_: Role, _: &[u8]) -> bool {
        false
    }

    fn apply_command(&mut self, command: &[u8], features: FeatureVersion) -> Vec<u8> {
        self.apply_at(command, features).encode()
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a PlacementTable) -> impl Iterator<Item = PlacementTable> + Send + 'a {
        value_change(older, self).into_iter()
    }

    fn apply_change(&mut self, table: PlacementTable) {
        *self = table;
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        if self.spread.remove(tenant).is_some() {
            self.version += 1;
        }
    }

    /// It has a few kilobytes, and no size limit may keep an ingester from being replaced.
    fn size_bytes(&self) -> u64 {
        0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenancy::ShardSetting;

    #[test]
    fn later_signals_are_listed_only_if_they_have_shards() {
        let traces = Signal::from_name("traces").expect("a reserved name");
        let released = r#"{"logs":0,"metrics":0}"#;
        for (count, json) in [(0, released), (2, r#"{"logs":0,"metrics":0,"traces":2}"#)] {
            let counts = ShardCounts::none().with_count(traces, count);
            assert_eq!(serde_json::to_string(&counts).expect("encodes"), json);
            assert_eq!(serde_json::from_str::<ShardCounts>(json).expect("decodes"), counts);
            assert_eq!(PlacementTable::default().missing_shards(counts).len(), count as usize);
        }
    }

    const GROUP: GroupId = GroupId(77);

    fn apply(table: &mut PlacementTable, command: PlacementCommand) -> PlacementReply {
        table.apply(&command.encode())
    }

    #[test]
    fn nodes_join_and_leave() {
        let mut table = PlacementTable::default();
        let place = PlacementCommand::Place { groups: vec![(GROUP, vec![3, 1, 2])], after: vec![(GROUP, 5)] };
        assert_eq!(apply(&mut table, place.clone()), PlacementReply::Done { version: 1 });
        assert_eq!(apply(&mut table, place), PlacementReply::Done { version: 1 }, "again changes nothing");
        assert_eq!(
            apply(&mut table, PlacementCommand::Join { group: GROUP, node: 9 }),
            PlacementReply::Done { version: 2 }
        );
        assert_eq!(
            apply(&mut table, PlacementCommand::Join { group: GROUP, node: 9 }),
            PlacementReply::Done { version: 2 }
        );
        assert_eq!(
            apply(&mut table, PlacementCommand::Leave { group: GROUP, node: 1 }),
            PlacementReply::Done { version: 3 }
        );
        let record = |zone: &str| PlacementCommand::RecordNode { node: 9, name: "i".into(), zone: zone.into() };
        assert_eq!(apply(&mut table, record("a")), PlacementReply::Done { version: 4 });
        assert_eq!(apply(&mut table, record("a")), PlacementReply::Done { version: 4 });
        assert_eq!(apply(&mut table, record("b")), PlacementReply::Done { version: 5 });
        assert_eq!(apply(&mut table, PlacementCommand::Forget { node: 8 }), PlacementReply::Done { version: 5 });
        assert_eq!(table.node(9).map(|known| known.zone.as_str()), Some("b"));
        let placed = table.group(GROUP).expect("placed");
        assert_eq!((placed.first.as_slice(), placed.nodes.as_slice()), (&[3, 1, 2][..], &[2, 3, 9][..]));
        assert_eq!(placed.after, 5);
        assert_eq!(serde_json::from_slice::<PlacementTable>(&table.encode()).expect("reads"), table);
    }

    #[test]
    fn writers_use_only_shards_that_readers_query() {
        let mut table = PlacementTable::default();
        let counts = |logs, metrics| Signal::INITIAL.into_iter().zip([logs, metrics]).collect::<ShardCounts>();
        let refused = apply(&mut table, PlacementCommand::Write { shards: counts(1, 0) });
        assert!(matches!(refused, PlacementReply::Refused { .. }), "{refused:?}");
        apply(&mut table, PlacementCommand::Read { shards: counts(4, 2) });
        apply(&mut table, PlacementCommand::Write { shards: counts(4, 1) });
        apply(&mut table, PlacementCommand::Read { shards: counts(1, 3) });
        assert_eq!((table.readable(), table.writable(), table.version()), (counts(4, 3), counts(4, 1), 3));
        assert_eq!(table.missing_shards(table.readable()).len(), 7);
    }

    #[test]
    fn the_shards_of_a_tenant_change_only_from_the_number_that_was_seen() {
        let tenant = TenantId::anonymous();
        let spread = |from, to| PlacementCommand::Spread { tenant: tenant.clone(), signal: Signal::Logs, from, to };
        let mut table = PlacementTable::default();
        apply(&mut table, PlacementCommand::Read { shards: ShardCounts::default() });
        apply(&mut table, PlacementCommand::Write { shards: ShardCounts::default() });
        let released = table.encode();
        let too_early = table.apply_at(&spread(1, 3).encode(), FeatureVersion::FLOOR);
        assert!(matches!(too_early, PlacementReply::Refused { .. }) && table.encode() == released);

        for (from, to, want) in [(1, 3, 3), (1, 2, 3), (3, 9, 4), (9, 1, 1), (1, 2, 2)] {
            apply(&mut table, spread(from, to));
            let count = |signal, shards| {
                table.tenant_shards(&tenant, signal, &TenantLimits { shards, ..TenantLimits::default() }).len()
            };
            assert_eq!(count(Signal::Logs, ShardSetting::Auto), want, "{from} to {to}");
            assert_eq!(count(Signal::Logs, ShardSetting::Fixed(1)), 1);
            assert_eq!(count(Signal::Metrics, ShardSetting::Auto), 1);
            assert_eq!(table.spread_tenants().count(), usize::from(want > 1));
            assert_eq!(serde_json::from_slice::<PlacementTable>(&table.encode()).expect("reads"), table);
        }
        table.remove_tenant(&tenant);
        assert_eq!(table.spread_tenants().count(), 0);
    }

    #[test]
    fn invalid_commands_are_rejected_without_effect() {
        let mut table = PlacementTable::default();
        let unknown = PlacementCommand::Join { group: GroupId(5), node: 1 }.encode();
        let empty = PlacementCommand::Place { groups: vec![(GROUP, vec![])], after: Vec::new() }.encode();
        for command in [&b""[..], b"{}", b"{\"do\":\"explode\"}", &unknown, &empty] {
            assert!(matches!(table.apply(command), PlacementReply::Refused { .. }));
        }
        assert_eq!(table.version(), 0);
        assert!(serde_json::from_slice::<PlacementTable>(b"[").is_err());
    }
}
