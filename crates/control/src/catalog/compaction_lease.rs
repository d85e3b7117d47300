//! The leases of compactors. One compactor has the maintenance lease: it applies retention and deletes objects. Each
//! merge has its own lease on its inputs.
//!
//! Leases do not depend on clocks. A compactor that wants to take over a lease names its epoch and renewal as last
//! seen, and gets it only if the lease was not renewed since. How long it waits before is its own setting: a wait that
//! is too short wastes work but never loses a row, because every change is tied to an epoch.

use model::TenantId;
use serde::{Deserialize, Serialize};

/// No name of an object begins with these.
const DERIVED_INPUT_PREFIX: &str = "derived:";
const IMPORT_INPUT_PREFIX: &str = "import:";

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CompactionLease {
    /// The holder; empty if the lease is free. Holders draw a new name for each lease, so a name has only one epoch.
    pub holder: String,
    /// Higher than that of all earlier leases of any kind.
    pub epoch: u64,
    /// Incremented at each renewal by the same holder.
    pub renewal: u64,
    /// The objects to merge. Empty for the maintenance lease.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inputs: Vec<String>,
}

impl CompactionLease {
    /// Returns the input that stands for an object while a derived object is made of it. It conflicts neither with a
    /// merge of that object, nor with other tenants and kinds.
    pub fn derived_input(tenant: &TenantId, kind: &str, object: &str) -> String {
        format!("{DERIVED_INPUT_PREFIX}{kind}:{tenant}:{object}")
    }

    /// Returns the input of a lease that only protects a new block from the janitor. `attempt` must be unique.
    pub fn import_input(attempt: &str) -> String {
        format!("{IMPORT_INPUT_PREFIX}{attempt}")
    }

    pub(crate) fn is_for_import(&self) -> bool {
        matches!(&self.inputs[..], [input] if input.starts_with(IMPORT_INPUT_PREFIX))
    }

    pub fn is_for_derived_object(&self) -> bool {
        !self.inputs.is_empty() && self.inputs.iter().all(|input| input.starts_with(DERIVED_INPUT_PREFIX))
    }

    /// Renews the maintenance lease for its holder. Grants it to another compactor if it is free or unchanged since
    /// that one saw it.
    pub(crate) fn request(&mut self, asked: CompactionLease, next: u64) {
        if asked.holder == self.holder {
            self.renewal += 1;
        } else if self.holder.is_empty() || asked.is_same_renewal(self) {
            *self = CompactionLease { epoch: next, renewal: 0, ..asked };
        }
    }

    /// Whether the lease is held under this epoch.
    pub(crate) fn is_held_under(&self, epoch: u64) -> bool {
        !self.holder.is_empty() && self.epoch == epoch
    }

    fn is_same_renewal(&self, other: &CompactionLease) -> bool {
        (self.epoch, self.renewal) == (other.epoch, other.renewal)
    }
}

/// The leases of merges. Each object is in at most one.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct MergeLeases {
    /// The epoch of the last merge lease.
    pub epoch: u64,
    pub held: Vec<CompactionLease>,
}

impl MergeLeases {
    /// Renews the holder's lease, or grants one on these objects. If some of them are being merged, returns that lease
    /// instead. Without a holder, releases the lease that is unchanged since it was seen.
    pub fn request(&mut self, asked: CompactionLease, next: u64) -> CompactionLease {
        if asked.holder.is_empty() {
            self.held.retain(|lease| !asked.is_same_renewal(lease));
            return asked;
        }
        if let Some(own) = self.held.iter_mut().find(|lease| lease.holder == asked.holder) {
            own.renewal += 1;
            return own.clone();
        }
        if let Some(other) = asked.inputs.iter().find_map(|name| self.lease_on(name)) {
            return other.clone();
        }
        self.epoch = next;
        let lease = CompactionLease { epoch: next, renewal: 0, ..asked };
        self.held.push(lease.clone());
        lease
    }

    /// The lease that covers an object.
    pub fn lease_on(&self, name: &str) -> Option<&CompactionLease> {
        self.held.iter().find(|lease| lease.inputs.iter().any(|input| input == name))
    }

    /// Whether the lease of this epoch covers all these objects.
    pub fn covers(&self, epoch: u64, names: &[String]) -> bool {
        names.iter().all(|name| self.lease_on(name).is_some_and(|lease| lease.epoch == epoch))
    }

    /// Ends the lease of a merge.
    pub fn release(&mut self, epoch: u64) {
        self.held.retain(|lease| lease.epoch != epoch);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requested(holder: &str, epoch: u64, renewal: u64, inputs: &[&str]) -> CompactionLease {
        let inputs = inputs.iter().map(|name| (*name).to_owned()).collect();
        CompactionLease { holder: holder.into(), epoch, renewal, inputs }
    }

    #[test]
    fn the_maintenance_lease_has_one_holder_and_a_growing_epoch() {
        let mut lease = CompactionLease::default();
        let mut ask = |holder: &str, epoch, renewal| {
            let next = lease.epoch + 1;
            lease.request(requested(holder, epoch, renewal, &[]), next);
            (lease.holder.clone(), lease.epoch, lease.renewal)
        };
        let is = |holder: &str, epoch, renewal| (holder.to_owned(), epoch, renewal);
        assert_eq!(ask("a", 9, 9), is("a", 1, 0), "nobody has it");
        assert_eq!(ask("b", 0, 0), is("a", 1, 0), "seen before a had it");
        assert_eq!(ask("a", 1, 9), is("a", 1, 1), "renewed");
        assert_eq!(ask("b", 1, 0), is("a", 1, 1), "a was faster");
        assert_eq!(ask("b", 1, 1), is("b", 2, 0), "a has not moved since");
        assert_eq!(ask("a", 1, 1), is("b", 2, 0), "a is too late");
        assert_eq!(ask("", 1, 1), is("b", 2, 0), "only the holder gives it back");
        assert_eq!(ask("", 2, 0), is("", 3, 0), "given back");
        assert_eq!(ask("b", 2, 0), is("b", 4, 0), "and granted again, under another epoch");
        assert_eq!(ask("b", 0, 0), is("b", 4, 1), "whoever has it renews it, even without having heard so");
    }

    #[test]
    fn an_object_is_merged_under_one_lease() {
        let mut merges = MergeLeases::default();
        let mut next = 0;
        let mut ask = |merges: &mut MergeLeases, holder: &str, epoch, renewal, inputs: &[&str]| {
            next += 1;
            let lease = merges.request(requested(holder, epoch, renewal, inputs), next);
            (lease.holder, lease.epoch, lease.renewal)
        };
        let is = |holder: &str, epoch, renewal| (holder.to_owned(), epoch, renewal);
        assert_eq!(ask(&mut merges, "a", 0, 0, &["1", "2"]), is("a", 1, 0));
        assert_eq!(ask(&mut merges, "b", 0, 0, &["2", "3"]), is("a", 1, 0), "a merges one of them");
        assert_eq!(ask(&mut merges, "b", 0, 0, &["3", "4"]), is("b", 3, 0), "at the same time");
        assert_eq!(ask(&mut merges, "a", 0, 0, &[]), is("a", 1, 1), "renewed");
        let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        for (epoch, inputs, want) in
            [(1, vec!["1"], true), (1, vec!["1", "2"], true), (3, vec!["1"], false), (1, vec!["1", "3"], false)]
        {
            assert_eq!(merges.covers(epoch, &names(&inputs)), want, "{epoch} {inputs:?}");
        }
        ask(&mut merges, "", 1, 0, &[]);
        assert!(merges.covers(1, &names(&["1"])), "a has renewed it since");
        ask(&mut merges, "", 1, 1, &[]);
        assert!(!merges.covers(1, &names(&["1"])), "a has not moved since");
        assert_eq!(ask(&mut merges, "c", 0, 0, &["1", "2"]).0, "c");
        merges.release(3);
        assert!(merges.lease_on("3").is_none() && merges.lease_on("1").is_some());
    }
}
