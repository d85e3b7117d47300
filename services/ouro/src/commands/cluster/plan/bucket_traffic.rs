//! The requests that keep rows in the bucket, and the traffic of the background check. Queries are left out, because
//! caches decide what they read.

use super::costs::{IDLE_READS_PER_DAY, IDLE_WRITES_PER_DAY};
use serde::Serialize;

const DAY_SECONDS: f64 = 86_400.0;
const MIB: f64 = (1 << 20) as f64;

/// Larger objects are uploaded in parts of this size.
const PART_BYTES: f64 = 8.0 * MIB;
/// Merges read large objects in pieces of about this size.
const MERGE_READ_BYTES: f64 = MIB;
/// The start and the end of an upload.
const EXTRA_WRITES_PER_OBJECT: f64 = 2.0;
/// The checks of the owner around its write and before its delete, and its directory.
const EXTRA_READS_PER_OBJECT: f64 = 4.0;

// From the default settings.
/// `compactor.scrub_rate`.
const SCRUB_BYTES_PER_SECOND: f64 = MIB;
/// After a pass, the check waits one `compactor.interval` for each object or 16 MiB, and at most a thousand.
const SCRUB_PAUSE_SECONDS: f64 = 600.0;
const BYTES_PER_SCRUB_PAUSE: f64 = 16.0 * MIB;
const MAX_SCRUB_PAUSES: f64 = 1000.0;

/// What an installation keeps in its bucket, and adds to it.
pub struct BucketLoad {
    pub stored_bytes: f64,
    pub stored_objects: f64,
    /// Flushes, merges and derived objects together.
    pub written_bytes_per_day: f64,
    pub written_objects_per_day: f64,
}

#[derive(Debug, Serialize)]
pub struct BucketTraffic {
    /// With listings, which stores price as writes. Deletes are free, and not counted.
    pub writes_per_day: u64,
    pub reads_per_day: u64,
    pub scrub_bytes_per_day: u64,
}

impl BucketTraffic {
    pub fn new(load: &BucketLoad) -> BucketTraffic {
        let pauses = (load.stored_bytes / BYTES_PER_SCRUB_PAUSE).max(load.stored_objects).clamp(1.0, MAX_SCRUB_PAUSES);
        let pass_seconds = load.stored_bytes / SCRUB_BYTES_PER_SECOND + pauses * SCRUB_PAUSE_SECONDS;
        let passes_per_day = DAY_SECONDS / pass_seconds;

        let writes = load.written_bytes_per_day / PART_BYTES + load.written_objects_per_day * EXTRA_WRITES_PER_OBJECT;
        // What is written is read once more, by the next merge or to verify it.
        let reads =
            load.written_bytes_per_day / MERGE_READ_BYTES + load.written_objects_per_day * EXTRA_READS_PER_OBJECT;
        BucketTraffic {
            writes_per_day: (IDLE_WRITES_PER_DAY + writes) as u64,
            reads_per_day: (IDLE_READS_PER_DAY + reads + passes_per_day * load.stored_objects) as u64,
            scrub_bytes_per_day: (passes_per_day * load.stored_bytes) as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scrub_of_a_large_bucket_approaches_its_rate() {
        let gib_per_day = [0.0, 1.0, 1024.0, 1e6].map(|stored_gib| {
            let stored_bytes = stored_gib * 1024.0 * MIB;
            let load = BucketLoad {
                stored_bytes,
                stored_objects: 10.0,
                written_bytes_per_day: 0.0,
                written_objects_per_day: 0.0,
            };
            BucketTraffic::new(&load).scrub_bytes_per_day >> 30
        });
        assert_eq!(gib_per_day, [0, 2, 53, 84]);
    }
}
