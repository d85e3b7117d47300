//! Leases: one compactor maintains the bucket, and each merge is done by one compactor.
//!
//! The catalog accepts changes only with the epoch of a valid lease, so two compactors that both believe to hold it
//! cannot both change anything. Time, measured by the process' monotonic clock, only decides when to try to acquire a
//! lease and when to stop using it.

use crate::control_group::ControlGroup;
use crate::error::CompactorError;
use control::catalog::{CatalogCommand, CatalogReply, CompactionLease};
use model::lock;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// A lease that this compactor holds.
pub struct HeldLease {
    control: ControlGroup,
    /// The lease as it was granted.
    lease: CompactionLease,
    ttl: Duration,
    pub epoch: u64,
    /// No other compactor can get the lease before this time.
    valid_until: Mutex<Instant>,
    is_committing: AtomicBool,
}

/// The result of a request for a merge lease.
pub enum LeaseResult {
    Acquired(HeldLease),
    /// Another compactor merges some of the objects.
    HeldByOther(CompactionLease),
    /// Some objects are no longer in the catalog of this version.
    InputsGone {
        version: u64,
    },
}

/// Waits for the janitor lease: until nobody holds it, or its holder has not renewed it for `ttl`.
pub async fn wait_for_janitor_lease(control: &ControlGroup, ttl: Duration) -> HeldLease {
    let holder = new_holder_name();
    let mut seen = CompactionLease::default();
    loop {
        let requested_at = Instant::now();
        match propose_lease(control, CompactionLease { holder: holder.clone(), ..seen.clone() }).await {
            Ok((lease, _)) if lease.holder == holder => return HeldLease::new(control, lease, ttl, requested_at),
            Ok((lease, _)) => {
                tracing::debug!(
                    holder = lease.holder,
                    epoch = lease.epoch,
                    "another compactor holds the janitor lease"
                );
                seen = lease;
            }
            Err(error) => tracing::warn!(%error, "requesting the janitor lease failed, retrying"),
        }
        tokio::time::sleep(ttl).await;
    }
}

/// Acquires a lease on the inputs of a merge, unless another compactor merges some of them.
pub async fn acquire_merge_lease(
    control: &ControlGroup,
    ttl: Duration,
    inputs: Vec<String>,
) -> Result<LeaseResult, CompactorError> {
    let holder = new_holder_name();
    let requested_at = Instant::now();
    match propose_lease(control, CompactionLease { holder: holder.clone(), inputs, ..CompactionLease::default() }).await
    {
        Ok((lease, _)) if lease.holder == holder => {
            Ok(LeaseResult::Acquired(HeldLease::new(control, lease, ttl, requested_at)))
        }
        Ok((lease, _)) => Ok(LeaseResult::HeldByOther(lease)),
        Err(CompactorError::InputsGone { version }) => Ok(LeaseResult::InputsGone { version }),
        Err(error) => Err(error),
    }
}

/// Ends the lease of a merge, if it was not renewed since it was read.
pub async fn end_merge_lease(control: &ControlGroup, seen: CompactionLease) -> Result<(), CompactorError> {
    match propose_lease(control, CompactionLease { holder: String::new(), ..seen }).await {
        // The merge was completed meanwhile.
        Ok(_) | Err(CompactorError::InputsGone { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Returns a random name, so that each lease gets its own epoch. Commands of an earlier lease that are still under way
/// are then refused.
pub fn new_holder_name() -> String {
    format!("compactor-{:016x}", RandomState::new().build_hasher().finish())
}

impl HeldLease {
    fn new(control: &ControlGroup, lease: CompactionLease, ttl: Duration, requested_at: Instant) -> HeldLease {
        HeldLease {
            control: control.clone(),
            epoch: lease.epoch,
            lease,
            ttl,
            valid_until: Mutex::new(requested_at + ttl),
            is_committing: AtomicBool::new(false),
        }
    }

    /// Runs `work` while the lease is valid, and releases it afterwards.
    pub async fn run_while_held<T>(
        &self,
        work: impl Future<Output = Result<T, CompactorError>>,
    ) -> Result<T, CompactorError> {
        tokio::pin!(work);
        let done = tokio::select! {
            () = self.keep_renewed() => match self.is_committing.load(Ordering::Relaxed) {
                true => work.await,
                false => Err(CompactorError::LeaseLost { epoch: self.epoch }),
            },
            done = &mut work => done,
        };
        if !matches!(done, Err(CompactorError::LeaseLost { .. })) {
            self.release().await;
        }
        done
    }

    /// Proposes the last command of the work. The command ends the lease, and a renewal can notice that before the
    /// reply arrives. So from now on, only the reply decides whether the work has succeeded.
    pub async fn commit(&self, command: &CatalogCommand) -> Result<CatalogReply, CompactorError> {
        self.is_committing.store(true, Ordering::Relaxed);
        self.control.propose(command).await
    }

    /// Renews the lease repeatedly. Returns when it is lost.
    pub async fn keep_renewed(&self) {
        loop {
            tokio::time::sleep(self.ttl / 3).await;
            match self.renew().await {
                Ok(_) => {}
                Err(CompactorError::LeaseLost { .. }) => return,
                Err(error) => tracing::warn!(%error, "renewing a lease failed, retrying"),
            }
            if self.check_valid().is_err() {
                return;
            }
        }
    }

    /// Renews the lease. Returns the current catalog version; older catalogs are outdated.
    pub async fn renew(&self) -> Result<u64, CompactorError> {
        let requested_at = Instant::now();
        let answer = propose_lease(&self.control, self.lease.clone()).await;
        let mut until = lock(&self.valid_until);
        match answer {
            Ok((lease, version)) if lease.holder == self.lease.holder && lease.epoch == self.epoch => {
                *until = (requested_at + self.ttl).max(*until);
                Ok(version)
            }
            // The inputs of a merge can disappear only after its lease has ended.
            Ok(_) | Err(CompactorError::InputsGone { .. }) => {
                *until = requested_at;
                Err(CompactorError::LeaseLost { epoch: self.epoch })
            }
            Err(error) => Err(error),
        }
    }

    /// Returns an error if another compactor may hold the lease. Nothing may be written then.
    pub fn check_valid(&self) -> Result<(), CompactorError> {
        match Instant::now() < *lock(&self.valid_until) {
            true => Ok(()),
            false => Err(CompactorError::LeaseLost { epoch: self.epoch }),
        }
    }

    /// Releases the lease, so that another compactor can get it at once.
    pub async fn release(&self) {
        // A lease can only be ended with its current renewal count, which is requested first.
        if let Ok((lease, _)) = propose_lease(&self.control, self.lease.clone()).await
            && lease.holder == self.lease.holder
        {
            // If this fails, others wait until the lease expires.
            let _ = end_merge_lease(&self.control, lease).await;
        }
    }
}

async fn propose_lease(
    control: &ControlGroup,
    lease: CompactionLease,
) -> Result<(CompactionLease, u64), CompactorError> {
    match control.propose(&CatalogCommand::Lease(lease)).await? {
        CatalogReply::Lease { lease, version } => Ok((lease, version)),
        CatalogReply::Gone { version } => Err(CompactorError::InputsGone { version }),
        other => Err(CompactorError::Refused(format!("{other:?}"))),
    }
}

#[cfg(test)]
mod tests;
