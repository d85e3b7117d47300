//! Leaderships leave an ingester with a slow disk, and return when it is healthy.

use super::*;
use crate::placement::DiskHealth;

fn count_led(world: &SimulatedGroups, node: u64) -> usize {
    world.groups.values().filter(|group| group.leader == node).count()
}

#[test]
fn all_leaderships_leave_in_one_round_and_return_only_to_a_healthy_disk() {
    let mut world = SimulatedGroups::new(3, 6);
    world.rounds(10);
    for (disk, rounds, expected) in [
        (DiskHealth::Doubtful, 10, 3),
        (DiskHealth::Slow, 1, 0),
        (DiskHealth::Doubtful, 10, 0),
        (DiskHealth::Healthy, 10, 2),
    ] {
        world.ingesters[0].disk = disk;
        world.rounds(rounds);
        assert_eq!(count_led(&world, 1), expected, "{disk:?}");
    }
}

#[test]
fn the_standby_succeeds_unless_it_is_slow_too() {
    for (slow, standby, expected) in [(1, 2, 2), (1, 3, 3), (2, 2, 3), (3, 2, 1)] {
        let ingesters = (0..3).map(|number| ingester(number as u64 + 1, number)).collect();
        let mut world = SimulatedGroups::with_placement(ingesters, vec![(group(0), vec![1, 2, 3])]);
        world.group_led_by(group(0), 1).standbys = vec![standby];
        world.ingesters[..slow].iter_mut().for_each(|ingester| ingester.disk = DiskHealth::Slow);
        world.round();
        assert_eq!(world.groups[&group(0)].leader, expected);
    }
}
