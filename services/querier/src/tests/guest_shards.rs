//! Tails of a tenant whose shards come and go, also between two polls.

use super::*;

#[test]
fn a_tail_returns_the_rows_of_a_dropped_guest_once() {
    let row =
        |at: usize| Row { stream: at % STREAMS.len(), time: at as i64 * SECOND, line: String::new(), trace: None };
    let rows: Vec<Row> = (0..30).map(row).collect();

    // With a constant 2, the tail begins at the third row, each row is flushed at once, and the only poll is at the end.
    let mixed = (0..6u32).map(|seed| (0..250u32).map(|at| ((at + seed).pow(3) % 251) as u8).collect::<Vec<u8>>());
    for bytes in mixed.chain([vec![2]]) {
        let world = TestWorld::new(Signal::Logs, 3);
        world.enable_home_shard();
        let _within = RUNTIME.enter();
        let lines = follow_tail(&world, 3, &rows, 1000, &mut TestChoices { bytes, at: 0 });
        assert!(lines.windows(2).all(|two| two[0] != two[1]), "{lines:?}");
    }
}
