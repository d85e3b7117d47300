//! Which heads can have a tenant's rows: that of its home shard, and those of the shards that list it as a guest.
//!
//! The home follows from the number of shards, so most tenants take no room here. Each shard records the number for
//! which its list is complete. More shards only take homes away from it, so an old record asks too much, never too
//! little. A shard without a complete list can have any tenant. `ingester::guest_tenants` keeps the lists.

use crate::ring::home_shard;
use crate::state::collections::{OrdMap, map_changes, set_in_map, value_change};
use crate::state::{ClusterReply, ControlPart, FeatureVersion};
use model::{GroupId, Role, ShardCounts, ShardId, Signal, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// About the JSON of a guest of a few shards, or of a shard's record.
const ENTRY_BYTES: u64 = 100;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ShardTenants {
    version: u64,
    saved: Option<ShardCounts>,
    records: OrdMap<GroupId, GuestListRecord>,
    guests: OrdMap<TenantId, BTreeSet<ShardId>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuestListRecord {
    /// Rises with every command for the shard.
    revision: u64,
    /// The number of shards for which the list is complete. Zero if it is not.
    shard_count: u32,
}

/// The reply is a [`ClusterReply`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub enum GuestCommand {
    /// Every ingester has these readable shards on its disk, so no leader can go back to fewer.
    RecordSaved {
        shards: ShardCounts,
    },
    Add {
        shard: ShardId,
        tenant: TenantId,
    },
    /// Replaces a shard's list, unless its revision has changed.
    Replace {
        shard: ShardId,
        revision: u64,
        shard_count: u32,
        guests: BTreeSet<TenantId>,
    },
}

impl GuestCommand {
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }
}

#[derive(Serialize, Deserialize)]
pub enum ShardTenantChange {
    Saved(Option<ShardCounts>),
    Record(GroupId, Option<GuestListRecord>),
    Guest(TenantId, Option<BTreeSet<ShardId>>),
    Version(u64),
}

impl ShardTenants {
    /// See [`GuestCommand::RecordSaved`].
    pub fn saved_shards(&self) -> ShardCounts {
        self.saved.unwrap_or_else(ShardCounts::none)
    }

    /// Whether queries of the signal may leave shards out.
    pub fn is_in_use(&self, signal: Signal) -> bool {
        self.saved_shards().count(signal) > 0
    }

    /// Whether every home is certain to know these shards. One that knew of fewer would hide new ones from queries.
    pub fn is_known_to_homes(&self, shards: ShardCounts) -> bool {
        let saved = self.saved_shards();
        shards.signals().all(|signal| !self.is_in_use(signal) || shards.count(signal) <= saved.count(signal))
    }

    /// Returns the indexes of those of `readable` shards whose heads can have rows of the tenant.
    pub fn find_shards(&self, tenant: &TenantId, signal: Signal, readable: u32) -> Vec<u32> {
        let hosts = self.guests.get(tenant);
        let mut homes = BTreeMap::new();
        let can_have_rows = |index: &u32| {
            let shard = ShardId::new(signal, *index);
            let count = self.record(shard).shard_count;
            let home = *homes.entry(count).or_insert_with(|| home_shard(tenant, signal, count));
            home.is_none_or(|home| home == shard) || hosts.is_some_and(|hosts| hosts.contains(&shard))
        };
        (0..readable).filter(can_have_rows).collect()
    }

    /// Returns the command that makes a shard's list exact, if it needs one. `tenants` must include all that were in
    /// the head at some moment after this state was read.
    pub fn plan_list(&self, shard: ShardId, mut tenants: BTreeSet<TenantId>) -> Option<GuestCommand> {
        if !self.is_in_use(shard.signal) {
            return None;
        }

        // The lowest number by which a later leader can take a tenant to be at home here, and not list it.
        let shard_count = self.saved_shards().count(shard.signal).max(shard.index + 1);
        tenants.retain(|tenant| home_shard(tenant, shard.signal, shard_count) != Some(shard));
        let record = self.record(shard);
        let is_exact = record.shard_count == shard_count && self.list_guests(shard) == tenants;
        (!is_exact).then_some(GuestCommand::Replace { shard, revision: record.revision, shard_count, guests: tenants })
    }

    fn record(&self, shard: ShardId) -> GuestListRecord {
        self.records.get(&shard.group()).copied().unwrap_or_default()
    }

    fn list_guests(&self, shard: ShardId) -> BTreeSet<TenantId> {
        self.guests.iter().filter(|(_, hosts)| hosts.contains(&shard)).map(|(tenant, _)| tenant.clone()).collect()
    }

    fn apply(&mut self, command: GuestCommand) -> ClusterReply {
        match command {
            GuestCommand::RecordSaved { shards } => self.saved = Some(self.saved_shards().max_each(shards)),
            GuestCommand::Add { shard, tenant } => {
                self.set_guest(shard, &tenant, true);
                self.revise(shard, self.record(shard).shard_count);
            }
            GuestCommand::Replace { shard, revision, shard_count, guests } => {
                if revision != self.record(shard).revision {
                    return ClusterReply::Refused { why: format!("the guests of shard {shard} have changed") };
                }
                for tenant in self.list_guests(shard).symmetric_difference(&guests) {
                    self.set_guest(shard, tenant, guests.contains(tenant));
                }
                self.revise(shard, shard_count);
            }
        }
        self.version += 1;
        ClusterReply::Done
    }

    fn revise(&mut self, shard: ShardId, shard_count: u32) {
        let revision = self.record(shard).revision + 1;
        self.records.insert(shard.group(), GuestListRecord { revision, shard_count });
    }

    fn set_guest(&mut self, shard: ShardId, tenant: &TenantId, is_guest: bool) {
        let mut hosts = self.guests.get(tenant).cloned().unwrap_or_default();
        hosts.remove(&shard);
        hosts.extend(is_guest.then_some(shard));
        set_in_map(&mut self.guests, tenant.clone(), (!hosts.is_empty()).then_some(hosts));
    }
}

impl ControlPart for ShardTenants {
    const TAG: u8 = 9;
    const NAME: &str = "shard_tenants";
    const MIN_VERSION: FeatureVersion = FeatureVersion::SHARD_TENANTS;
    const READERS: &[Role] = &[];
    const IS_BACKED_UP: bool = false;
    const IS_ESSENTIAL: bool = true;

    type Change = ShardTenantChange;

    fn may_commit(_: Role, _: &[u8]) -> bool {
        false
    }

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        match serde_json::from_slice(command) {
            Ok(command) => self.apply(command).encode(),
            Err(error) => ClusterReply::Refused { why: error.to_string() }.encode(),
        }
    }

    fn version(&self) -> u64 {
        self.version
    }

    fn changes_since<'a>(&'a self, older: &'a ShardTenants) -> impl Iterator<Item = ShardTenantChange> + Send + 'a {
        let records = map_changes(&older.records, &self.records);
        let guests = map_changes(&older.guests, &self.guests);
        records
            .map(|(group, record)| ShardTenantChange::Record(group, record))
            .chain(guests.map(|(tenant, hosts)| ShardTenantChange::Guest(tenant, hosts)))
            .chain(value_change(&older.saved, &self.saved).map(ShardTenantChange::Saved))
            .chain(value_change(&older.version, &self.version).map(ShardTenantChange::Version))
    }

    fn apply_change(&mut self, change: ShardTenantChange) {
        match change {
            ShardTenantChange::Saved(shards) => self.saved = shards,
            ShardTenantChange::Record(group, record) => _ = set_in_map(&mut self.records, group, record),
            ShardTenantChange::Guest(tenant, hosts) => _ = set_in_map(&mut self.guests, tenant, hosts),
            ShardTenantChange::Version(version) => self.version = version,
        }
    }

    /// The next tenant of that name may have rows already. Shards drop their idle guests themselves.
    fn remove_tenant(&mut self, _: &TenantId) {}

    fn size_bytes(&self) -> u64 {
        (self.records.len() + self.guests.len()) as u64 * ENTRY_BYTES
    }
}

#[cfg(test)]
mod tests;
