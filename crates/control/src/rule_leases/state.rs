//! The state machine: rule slots, their holders, and the holders' checkpoints.

use crate::rule_leases::command::{LeaseCommand, LeaseReply};
use crate::state::collections::{OrdMap, value_change};
use crate::state::{ControlPart, FeatureVersion};
use model::{Role, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of slots. It must never change. Larger than the number of rulers, and small enough for one reply.
pub const SLOT_COUNT: u32 = 64;
/// The most bytes of a tenant's checkpoints with their names: some thousand pending or firing alerts.
pub const MAX_TENANT_BYTES: u64 = 1 << 20;
const MAX_NAME_BYTES: usize = 512;
const MAX_HOLDERS: usize = 1024;

/// The replicated state. Clones share the checkpoints.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RuleLeases {
    /// The number of renewals of all holders. It numbers them, so that a holder that was lost and returned is not confused
    /// with its earlier self.
    #[serde(rename = "beats")]
    renewals: u64,
    holders: BTreeMap<String, LeaseHolder>,
    slots: BTreeMap<u32, RuleSlot>,
    #[serde(rename = "notes")]
    checkpoints: OrdMap<TenantId, BTreeMap<String, SlotCheckpoint>>,
}

/// A live holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseHolder {
    /// The number of its last renewal.
    #[serde(rename = "beat")]
    pub renewal: u64,
    /// Milliseconds after a renewal during which others must not take over its slots.
    #[serde(rename = "patience")]
    pub lease_millis: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RuleSlot {
    /// Empty if the slot is free.
    pub holder: String,
    /// Incremented with every grant.
    pub epoch: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct SlotCheckpoint {
    slot: u32,
    text: Arc<str>,
}

impl RuleLeases {
    /// Applies a committed command, encoded by [`LeaseCommand::encode`].
    pub fn apply(&mut self, command: &[u8]) -> LeaseReply {
        match serde_json::from_slice(command) {
            Ok(LeaseCommand::Renew { holder, lease_millis, want, free, dead }) => {
                self.renew(holder, lease_millis, &want, &free, dead)
            }
            Ok(LeaseCommand::Leave { holder }) => {
                self.remove_holder(&holder);
                LeaseReply::Done
            }
            Ok(LeaseCommand::Load { slot, epoch } | LeaseCommand::Save { slot, epoch, .. })
                if !self.is_held_under(slot, epoch) =>
            {
                LeaseReply::Fenced { epoch: self.slots.get(&slot).map_or(0, |slot| slot.epoch) }
            }
            Ok(LeaseCommand::Load { slot, .. }) => LeaseReply::Checkpoints { checkpoints: self.slot_checkpoints(slot) },
            Ok(LeaseCommand::Save { slot, checkpoints, .. }) => self.save_checkpoints(slot, checkpoints),
            Err(error) => LeaseReply::Refused { why: error.to_string() },
        }
    }

    /// The size of all checkpoints in bytes.
    pub fn checkpoint_bytes(&self) -> u64 {
        self.checkpoints.values().map(total_bytes).sum()
    }

    fn renew(
        &mut self,
        holder: String,
        lease_millis: u64,
        want: &[u32],
        free: &[u32],
        dead: Vec<(String, u64)>,
    ) -> LeaseReply {
        if holder.is_empty() || holder.len() > MAX_NAME_BYTES {
            return LeaseReply::Refused { why: format!("a holder's name has 1 to {MAX_NAME_BYTES} bytes") };
        }
        for (name, renewal) in dead {
            if name != holder && self.holders.get(&name).is_some_and(|other| other.renewal == renewal) {
                self.remove_holder(&name);
            }
        }
        if self.holders.len() >= MAX_HOLDERS && !self.holders.contains_key(&holder) {
            return LeaseReply::Refused { why: format!("there are {MAX_HOLDERS} holders, which is the limit") };
        }
        self.renewals += 1;
        self.holders.insert(holder.clone(), LeaseHolder { renewal: self.renewals, lease_millis });
        for slot in free {
            if let Some(slot) = self.slots.get_mut(slot).filter(|slot| slot.holder == holder) {
                slot.holder.clear();
            }
        }
        for number in want.iter().filter(|number| **number < SLOT_COUNT) {
            let slot = self.slots.entry(*number).or_default();
            if slot.holder.is_empty() {
                *slot = RuleSlot { holder: holder.clone(), epoch: slot.epoch + 1 };
            }
        }
        LeaseReply::Held {
            holders: self.holders.clone(),
            slots: self.slots.iter().map(|(n, slot)| (*n, slot.clone())).collect(),
        }
    }

    fn remove_holder(&mut self, holder: &str) {
        self.holders.remove(holder);
        self.slots.values_mut().filter(|slot| slot.holder == holder).for_each(|slot| slot.holder.clear());
    }

    fn is_held_under(&self, slot: u32, epoch: u64) -> bool {
        self.slots.get(&slot).is_some_and(|slot| !slot.holder.is_empty() && slot.epoch == epoch)
    }

    fn slot_checkpoints(&self, slot: u32) -> Vec<(TenantId, String, Arc<str>)> {
        let all = self.checkpoints.iter().flat_map(|(tenant, checkpoints)| {
            checkpoints.iter().map(move |(name, checkpoint)| (tenant, name, checkpoint))
        });
        let own = all.filter(|(_, _, checkpoint)| checkpoint.slot == slot);
        own.map(|(tenant, name, checkpoint)| (tenant.clone(), name.clone(), checkpoint.text.clone())).collect()
    }

    fn tenant_bytes(&self, tenant: &TenantId) -> u64 {
        self.checkpoints.get(tenant).map_or(0, total_bytes)
    }

    fn save_checkpoints(&mut self, slot: u32, checkpoints: Vec<(TenantId, String, Option<Arc<str>>)>) -> LeaseReply {
        // Checkpoints that shrink are always accepted, so that a full tenant can recover.
        let mut grown: BTreeMap<&TenantId, i64> = BTreeMap::new();
        for (tenant, name, text) in &checkpoints {
            let before = self.checkpoints.get(tenant).and_then(|checkpoints| checkpoints.get(name));
            let size = |text: &Arc<str>| (name.len() + text.len()) as i64;
            let before = before.map_or(0, |checkpoint| size(&checkpoint.text));
            let after = text.as_ref().map_or(0, size);
            *grown.entry(tenant).or_default() += after - before;
        }
        for (tenant, grown) in grown {
            let bytes = self.tenant_bytes(tenant).saturating_add_signed(grown);
            if grown > 0 && bytes > MAX_TENANT_BYTES {
                return LeaseReply::Full { tenant: tenant.clone(), bytes, limit: MAX_TENANT_BYTES };
            }
        }
        for (tenant, name, text) in checkpoints {
            match text {
                Some(text) => {
                    drop(self.checkpoints.entry(tenant).or_default().insert(name, SlotCheckpoint { slot, text }))
                }
                None => {
                    if let Some(kept) = self.checkpoints.get_mut(&tenant) {
                        kept.remove(&name);
                        if kept.is_empty() {
                            self.checkpoints.remove(&tenant);
                        }
                    }
                }
            }
        }
        LeaseReply::Done
    }
}

fn total_bytes(checkpoints: &BTreeMap<String, SlotCheckpoint>) -> u64 {
    checkpoints.iter().map(|(name, checkpoint)| (name.len() + checkpoint.text.len()) as u64).sum()
}

impl ControlPart for RuleLeases {
    const TAG: u8 = 3;
    const NAME: &str = "leases";
    /// A ruler loads the state of a slot by a command, which checks its lease.
    const READERS: &[Role] = &[];
    const IS_BACKED_UP: bool = false;
    const IS_ESSENTIAL: bool = true;

    type Change = RuleLeases;

    fn may_commit(role: Role, _: &[u8]) -> bool {
        role == Role::Ruler
    }

    fn apply_command(&mut self, command: &[u8], _: FeatureVersion) -> Vec<u8> {
        self.apply(command).encode()
    }

    fn version(&self) -> u64 {
        self.renewals
    }

    fn changes_since<'a>(&'a self, older: &'a RuleLeases) -> impl Iterator<Item = RuleLeases> + Send + 'a {
        value_change(older, self).into_iter()
    }

    fn apply_change(&mut self, leases: RuleLeases) {
        *self = leases;
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        self.checkpoints.remove(tenant);
    }

    fn size_bytes(&self) -> u64 {
        self.checkpoint_bytes()
    }
}

#[cfg(test)]
mod tests;
