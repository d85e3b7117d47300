//! Compares a catalog with the bucket: every object must exist, and no log entry may be in two segments.

use model::ShardId;
use objects::ListedObject;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};

/// An object that the catalog names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogObject {
    pub name: String,
    pub bytes: u64,
    pub rows: u64,
    /// Segments only: the shard and its log entries with `after < index <= through`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entries: Option<(ShardId, u64, u64)>,
}

/// The differences between a catalog and a listing of the bucket.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct BucketAudit {
    /// Objects that are missing or have another size, and segments that share log entries.
    pub faults: Vec<String>,
    /// Objects that the catalog does not name. The compactor deletes those that lie in no gap.
    pub unnamed: Vec<ListedObject>,
}

impl BucketAudit {
    pub fn compare(named: &[CatalogObject], listed: &[ListedObject]) -> BucketAudit {
        let there: HashMap<&str, u64> = listed.iter().map(|object| (object.name.as_str(), object.bytes)).collect();
        let mut faults = Vec::new();
        for object in named {
            match there.get(object.name.as_str()) {
                None => faults.push(format!("{}: the catalog names it, the bucket does not have it", object.name)),
                Some(bytes) if *bytes != object.bytes => {
                    faults.push(format!("{}: it has {bytes} bytes, the catalog says {}", object.name, object.bytes));
                }
                Some(_) => {}
            }
        }

        let mut segments: Vec<_> = named.iter().filter_map(|object| Some((object.entries?, &object.name))).collect();
        segments.sort();
        for pair in segments.windows(2) {
            let ((shard, _, through), name) = pair[0];
            let ((next_shard, after, _), next_name) = pair[1];
            if shard == next_shard && after < through {
                faults.push(format!("{name} and {next_name}: both have entry {} of shard {shard}", after + 1));
            }
        }

        let names: HashSet<&str> = named.iter().map(|object| object.name.as_str()).collect();
        let unnamed = listed.iter().filter(|object| !names.contains(object.name.as_str())).cloned().collect();
        BucketAudit { faults, unnamed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Signal;
    use std::time::SystemTime;

    #[test]
    fn differences_are_reported() {
        let shard = ShardId::new(Signal::Logs, 1);
        let named = |name: &str, bytes, entries: Option<(u64, u64)>| CatalogObject {
            name: name.into(),
            bytes,
            rows: 1,
            entries: entries.map(|(after, through)| (shard, after, through)),
        };
        let listed = |name: &str, bytes| ListedObject { name: name.into(), bytes, modified: SystemTime::UNIX_EPOCH };
        let check = |all: &[CatalogObject], there: &[ListedObject], want: &[&str], unnamed: usize| {
            let audit = BucketAudit::compare(all, there);
            assert_eq!((audit.faults, audit.unnamed.len()), (want.iter().map(|s| (*s).to_owned()).collect(), unnamed));
        };
        check(&[], &[], &[], 0);
        check(&[named("a", 1, Some((0, 5))), named("b", 2, Some((5, 6)))], &[listed("a", 1), listed("b", 2)], &[], 0);
        check(&[named("c", 1, None)], &[listed("d", 1)], &["c: the catalog names it, the bucket does not have it"], 1);
        check(&[named("a", 1, None)], &[listed("a", 2)], &["a: it has 2 bytes, the catalog says 1"], 0);
        let overlap = [named("b", 2, Some((4, 6))), named("a", 1, Some((0, 5)))];
        let want = ["a and b: both have entry 5 of shard logs-1"];
        check(&overlap, &[listed("a", 1), listed("b", 2)], &want, 0);
    }
}
