//! Seeds that once found a bug, each with a description of the bug. The tests run them every time.

/// Seeds of the scenario `replication`. After a change of the simulation, a seed may no longer reach the situation
/// described here.
pub const REGRESSION_SEEDS: &[(u64, &str)] = &[
    (40, "a head that was rebuilt from the log after a flush of another leader contained repeated batches twice"),
    (56, "like seed 40, with the first of the repeated batches already in a segment"),
    (70, "a request to flush and wait never returned if the leader lost its lead meanwhile"),
    (124, "a node whose journal failed between two rounds kept leading, and refused all proposals"),
    (
        502,
        "after a power loss, nodes restarted with a configuration older than the committed one, and requested votes \
         from a voter that had been removed since",
    ),
    (814, "like seed 502, before new shards were open for writes"),
    (1379, "a leader that lost its lead and received a snapshot at the same time never noticed that it no longer led"),
    (1645, "a node was elected, committed its own removal, and kept leading the control group without taking writes"),
    (1907, "like seed 1645, in a shard"),
    (
        4633,
        "shards that were added before the first ones were open for writes were opened together with them, without the \
         grace period that readers need",
    ),
];

/// The same for the scenario `lifecycle`.
pub const LIFECYCLE_REGRESSION_SEEDS: &[(u64, &str)] = &[
    (90, "a damaged segment kept the expired rows of one tenant for as long as those of any other"),
    (998, "the damaged input of a merge stayed in the bucket after its damaged block had left the catalog"),
    (1133, "the retry of a push that was refused in part was acknowledged, and dropped as a repeat"),
    (1647, "a delete request began early when the clock of the janitor caught up"),
    (4835, "two short jumps of all clocks counted as a lasting one, because no janitor ran between them"),
];
