//! Leases on rule slots, so that each group is evaluated by one ruler.
//!
//! A ruler trusts a lease for `lease_duration` after it *sent* the request, on its own monotonic clock. Others wait
//! that long after they *saw* the renewal, which is later. A ruler that was stopped and continues therefore finds that
//! its lease has ended before it writes samples or sends alerts. A write that is already on its way does no harm:
//! samples have the time of their evaluation, so a second one is equal or rejected, and saved alerts carry the epoch of
//! the slot.

use crate::error::RulerError;
use control::rule_leases::{LeaseCommand, LeaseReply, RuleLeases};
use mesh::control_client::ControlGroupClient;
use model::{TenantId, lock};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{Instant, timeout};
use transport::ServiceLink;

/// The timeout of requests to the control group.
pub const CONTROL_TIMEOUT: Duration = Duration::from_secs(5);

/// The client of the control group. Cheap to clone.
#[derive(Clone)]
pub struct RuleLeaseClient(ControlGroupClient);

impl RuleLeaseClient {
    pub fn new(link: ServiceLink) -> RuleLeaseClient {
        RuleLeaseClient(ControlGroupClient::new(link))
    }

    async fn commit(&self, command: &LeaseCommand) -> Result<LeaseReply, RulerError> {
        match LeaseReply::decode(&await_control_reply(self.0.commit::<RuleLeases>(command.encode())).await?) {
            LeaseReply::Fenced { .. } => Err(RulerError::LeaseLost),
            LeaseReply::Full { tenant, bytes, limit } => Err(RulerError::CheckpointsFull { tenant, bytes, limit }),
            LeaseReply::Refused { why } => Err(RulerError::ControlGroup(why)),
            reply => Ok(reply),
        }
    }
}

async fn await_control_reply<T>(call: impl Future<Output = tonic::Result<T>>) -> Result<T, RulerError> {
    match timeout(CONTROL_TIMEOUT, call).await {
        Ok(Ok(reply)) => Ok(reply),
        Ok(Err(status)) => Err(RulerError::ControlGroup(status.message().to_owned())),
        Err(_) => Err(RulerError::ControlGroup(format!("no answer within {} s", CONTROL_TIMEOUT.as_secs()))),
    }
}

/// The slots on which this ruler has leases.
#[derive(Debug, Default)]
struct HeldSlots {
    /// When the leases end; `None` before the first answer.
    until: Option<Instant>,
    /// Epochs by slot.
    epochs: BTreeMap<u32, u64>,
}

/// All leases of this ruler.
pub struct SlotLeases {
    control: RuleLeaseClient,
    holder: String,
    lease_duration: Duration,
    /// The duration that is announced to other rulers, zero if there are none.
    announced_duration: Duration,
    held: Arc<Mutex<HeldSlots>>,
    /// Other rulers: their last renewal, and when this ruler first saw it.
    other_holders: HashMap<String, (control::rule_leases::LeaseHolder, Instant)>,
}

/// The lease on one rule slot. It is the right to evaluate its groups. Cheap to clone.
#[derive(Clone)]
pub struct SlotLease {
    slot: u32,
    epoch: u64,
    held: Arc<Mutex<HeldSlots>>,
    control: RuleLeaseClient,
}

impl SlotLeases {
    /// Creates the leases of a ruler. `holder` must be different after each start. `alone`: there is no other ruler, so
    /// the next process does not have to wait.
    pub fn new(control: RuleLeaseClient, holder: String, lease_duration: Duration, alone: bool) -> SlotLeases {
        let announced_duration = if alone { Duration::ZERO } else { lease_duration };
        SlotLeases {
            control,
            holder,
            lease_duration,
            announced_duration,
            held: Arc::default(),
            other_holders: HashMap::new(),
        }
    }

    /// Renews all leases, releases the slots `free`, and requests the slots `wanted` that it does not have.
    pub async fn renew(&mut self, wanted: &BTreeSet<u32>, free: &[u32]) -> Result<(), RulerError> {
        let sent_at = Instant::now();
        let want = wanted.iter().filter(|slot| !lock(&self.held).epochs.contains_key(slot)).copied().collect();
        // The slots are released from here on, whether the request succeeds or not.
        lock(&self.held).epochs.retain(|slot, _| !free.contains(slot));
        let is_over = |(other, since): &(control::rule_leases::LeaseHolder, Instant)| {
            sent_at - *since >= Duration::from_millis(other.lease_millis)
        };
        let dead = self
            .other_holders
            .iter()
            .filter(|(_, seen)| is_over(seen))
            .map(|(name, seen)| (name.clone(), seen.0.renewal));
        let command = LeaseCommand::Renew {
            holder: self.holder.clone(),
            lease_millis: self.announced_duration.as_millis() as u64,
            want,
            free: free.to_vec(),
            dead: dead.collect(),
        };
        // Others could not renew either while the control group was away.
        let reply = self.control.commit(&command).await.inspect_err(|_| self.other_holders.clear())?;
        let LeaseReply::Held { holders, slots } = reply else {
            return Err(RulerError::ControlGroup("unexpected answer".into()));
        };
        let now = Instant::now();
        self.other_holders.retain(|name, _| holders.contains_key(name));
        for (name, holder) in holders.into_iter().filter(|(name, _)| *name != self.holder) {
            let seen = self.other_holders.entry(name).or_insert((holder, now));
            if seen.0 != holder {
                *seen = (holder, now);
            }
        }
        let own = slots.into_iter().filter(|(_, slot)| slot.holder == self.holder);
        let mut held = lock(&self.held);
        held.epochs = own.map(|(number, slot)| (number, slot.epoch)).collect();
        held.until = Some(sent_at + self.lease_duration);
        Ok(())
    }

    /// Releases all slots, so that other rulers need not wait.
    pub async fn release_all(&mut self) {
        *lock(&self.held) = HeldSlots::default();
        // If this fails, others wait until the leases end.
        let _ = self.control.commit(&LeaseCommand::Leave { holder: self.holder.clone() }).await;
    }

    /// Returns the current leases.
    pub fn held(&self) -> BTreeMap<u32, SlotLease> {
        let held = lock(&self.held);
        if held.until.is_none_or(|until| Instant::now() >= until) {
            return BTreeMap::new();
        }
        let lease = |(slot, epoch): (&u32, &u64)| {
            let held = self.held.clone();
            let control = self.control.clone();
            (*slot, SlotLease { slot: *slot, epoch: *epoch, held, control })
        };
        held.epochs.iter().map(lease).collect()
    }
}

impl SlotLease {
    /// Checks the lease. Call it before anything is written or sent.
    ///
    /// # Errors
    /// [`RulerError::LeaseLost`]: another ruler may have the slot.
    pub fn check(&self) -> Result<(), RulerError> {
        let held = lock(&self.held);
        let holds = held.until.is_some_and(|until| Instant::now() < until);
        match holds && held.epochs.get(&self.slot) == Some(&self.epoch) {
            true => Ok(()),
            false => Err(RulerError::LeaseLost),
        }
    }

    /// Whether the slot was released or taken. A lease that has only run out can still be renewed.
    pub fn is_revoked(&self) -> bool {
        lock(&self.held).epochs.get(&self.slot) != Some(&self.epoch)
    }

    pub fn slot(&self) -> u32 {
        self.slot
    }

    pub fn is_same(&self, other: &SlotLease) -> bool {
        (self.slot, self.epoch) == (other.slot, other.epoch)
    }

    /// Loads the saved alerts of all groups of the slot, by tenant and name.
    pub async fn load_checkpoints(&self) -> Result<HashMap<(TenantId, String), Arc<str>>, RulerError> {
        match self.control.commit(&LeaseCommand::Load { slot: self.slot, epoch: self.epoch }).await? {
            LeaseReply::Checkpoints { checkpoints } => {
                Ok(checkpoints.into_iter().map(|(tenant, name, text)| ((tenant, name), text)).collect())
            }
            _ => Err(RulerError::ControlGroup("unexpected answer".into())),
        }
    }

    /// Saves the alerts of a group, or removes them if `text` is `None`.
    pub async fn save_checkpoint(
        &self,
        (tenant, name): (TenantId, String),
        text: Option<Arc<str>>,
    ) -> Result<(), RulerError> {
        let bytes = text.as_ref().map_or(0, |text| text.len() as u64);
        let limit = control::rule_leases::MAX_TENANT_BYTES;
        // The control group would replicate the checkpoint before it refuses it.
        if bytes > limit {
            return Err(RulerError::CheckpointsFull { tenant, bytes, limit });
        }
        let checkpoints = vec![(tenant, name, text)];
        self.control.commit(&LeaseCommand::Save { slot: self.slot, epoch: self.epoch, checkpoints }).await.map(drop)
    }
}

#[cfg(test)]
mod tests;
