//! The segments that continue a catalog.

use super::*;
use model::Signal;

fn segment(shard: u32, after: u64, through: u64, term: u64) -> ObjectName {
    ObjectName::Segment { shard: ShardId::new(Signal::Logs, shard), after, through, term }
}

#[test]
fn each_segment_follows_the_one_before() {
    let check = |from: u64, all: &[(u64, u64, u64)], want: &[(u64, u64, u64)]| {
        let mut catalog = Catalog::default();
        catalog.resume(0, &[(ShardId::new(Signal::Logs, 1), from)]);
        let names: Vec<ObjectName> =
            all.iter().map(|(after, through, term)| segment(1, *after, *through, *term)).collect();
        let found: Vec<ObjectName> = continuing_segments(&catalog, &names).into_iter().cloned().collect();
        let want: Vec<ObjectName> =
            want.iter().map(|(after, through, term)| segment(1, *after, *through, *term)).collect();
        assert_eq!(found, want, "{all:?} after {from}");
    };
    check(0, &[], &[]);
    check(0, &[(5, 9, 1), (0, 5, 1)], &[(0, 5, 1), (5, 9, 1)]);
    check(5, &[(5, 9, 1), (0, 5, 1)], &[(5, 9, 1)]);
    check(9, &[(5, 9, 1), (0, 5, 1)], &[]);
    check(0, &[(0, 5, 1), (6, 9, 1)], &[(0, 5, 1)]); // a segment is missing
    // An old leader wrote a larger segment than the new one, which continued.
    check(0, &[(0, 7, 1), (0, 5, 2), (5, 9, 2)], &[(0, 5, 2), (5, 9, 2)]);
    check(0, &[(0, 7, 1), (0, 5, 2)], &[(0, 7, 1)]);
    check(0, &[(0, 0, 1), (3, 1, 1)], &[]); // no log goes backwards
}

#[test]
fn epochs_and_indexes_are_not_reused() {
    let block = |epoch| ObjectName::Block { tenant: "a".into(), signal: Signal::Logs, epoch, serial: 0 };
    let names = [segment(1, 0, 5, 1), segment(1, 9, 12, 1), segment(2, 0, 3, 1), block(7), block(3)];
    let (epoch, logs) = highest_used(&names);
    let mut catalog = Catalog::default();
    catalog.resume(epoch, &logs);
    let through = |shard| catalog.shard(ShardId::new(Signal::Logs, shard)).through;
    assert_eq!((catalog.epoch(), through(1), through(2)), (7, 12, 3));
}
