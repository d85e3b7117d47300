//! The shards of a tenant, and the shard of a series.

use model::{ShardId, Signal, TenantId};
use xxhash_rust::xxh3::xxh3_64;

/// Chooses the `count` shards of `total` for a tenant's rows of a signal, in ascending order. Returns all shards if
/// `count` is larger, and one if it is 0.
///
/// This is rendezvous hashing: each shard gets a hash for the tenant, and the highest ones win. A tenant that gets one
/// shard more keeps its other shards. A cluster that gets one shard more moves only the tenants for which the new shard
/// wins.
pub fn tenant_shards(tenant: &TenantId, signal: Signal, total: u32, count: u32) -> Vec<u32> {
    let count = count.max(1);
    if count >= total {
        return (0..total).collect();
    }
    let mut drawn: Vec<(u64, u32)> = (0..total).map(|shard| (hash_shard(tenant, signal, shard), shard)).collect();
    drawn.select_nth_unstable_by(count as usize - 1, |a, b| b.cmp(a));
    let mut shards: Vec<u32> = drawn[..count as usize].iter().map(|(_, shard)| *shard).collect();
    shards.sort_unstable();
    shards
}

/// The shard that a tenant has with any number of shards. `None` if `total` is 0.
pub fn home_shard(tenant: &TenantId, signal: Signal, total: u32) -> Option<ShardId> {
    (0..total).max_by_key(|shard| hash_shard(tenant, signal, *shard)).map(|index| ShardId::new(signal, index))
}

fn hash_shard(tenant: &TenantId, signal: Signal, shard: u32) -> u64 {
    let name = tenant.as_str().as_bytes();
    let mut bytes = [0u8; model::tenant::MAX_LEN + 5];
    let len = name.len().min(model::tenant::MAX_LEN);
    bytes[..4].copy_from_slice(&shard.to_le_bytes());
    bytes[4] = signal.code();
    bytes[5..5 + len].copy_from_slice(&name[..len]);
    xxh3_64(&bytes[..5 + len])
}

/// The shard for the series with this key; `None` if `shards` is empty.
pub fn series_shard(key: u128, shards: &[u32]) -> Option<u32> {
    shards.get(tenancy::key_position(key, shards.len())).copied()
}

/// The slot of a key, from 0 to `slots - 1`.
pub fn key_slot(key: &[u8], slots: u32) -> u32 {
    ((u128::from(xxh3_64(key)) * u128::from(slots)) >> 64) as u32
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn tenant(name: &str) -> TenantId {
        TenantId::new(name).expect("a name")
    }

    #[test]
    fn shards_never_change() {
        let found = [
            ("anonymous", Signal::Logs, 4, 1),
            ("anonymous", Signal::Metrics, 4, 1),
            ("org-env", Signal::Logs, 16, 3),
            ("a", Signal::Metrics, 1000, 3),
        ]
        .map(|(name, signal, total, count)| tenant_shards(&tenant(name), signal, total, count));
        assert_eq!(found, GOLDEN);
        assert_eq!(tenant_shards(&tenant("a"), Signal::Logs, 3, 9), [0, 1, 2]);
        assert_eq!(tenant_shards(&tenant("a"), Signal::Logs, 3, 0).len(), 1);
        assert_eq!(tenant_shards(&tenant("a"), Signal::Logs, 0, 1), [0u32; 0]);
    }

    const GOLDEN: [&[u32]; 4] = [&[1], &[2], &[7, 9, 12], &[236, 624, 908]];

    #[test]
    fn growth_moves_little() {
        let mut moved = 0;
        let mut used = BTreeMap::<u32, u32>::new();
        for n in 0..4000 {
            let tenant = tenant(&format!("tenant-{n}"));
            let shards = |total, count| tenant_shards(&tenant, Signal::Logs, total, count);
            let small = shards(8, 2);
            let large = shards(8, 3);
            assert!(small.iter().all(|shard| large.contains(shard)), "more shards keep the old ones");
            assert_eq!(home_shard(&tenant, Signal::Logs, 8), Some(ShardId::new(Signal::Logs, shards(8, 1)[0])));
            moved += usize::from(shards(8, 1) != shards(9, 1));
            *used.entry(shards(8, 1)[0]).or_default() += 1;
        }
        assert!((300..600).contains(&moved), "{moved} of 4000 moved to the ninth shard");
        assert!(used.len() == 8 && used.values().all(|n| (400..600).contains(n)), "{used:?}");
    }

    #[test]
    fn slots_never_change() {
        let found = ["", "team-a/rules.yaml;g", "x"].map(|key| key_slot(key.as_bytes(), 64));
        assert_eq!(found, [11, 63, 58]);
        assert!((0..1000u32).all(|n| key_slot(&n.to_le_bytes(), 7) < 7));
    }

    #[test]
    fn series_spread_over_the_shards() {
        assert_eq!(series_shard(u128::MAX, &[3, 5]), Some(5));
        assert_eq!(series_shard(0, &[3, 5]), Some(3));
        assert_eq!(series_shard(1 << 127, &[3, 5]), Some(5));
        assert_eq!(series_shard(7, &[]), None);
    }
}
