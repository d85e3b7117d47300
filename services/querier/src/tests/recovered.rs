//! A querier that runs on while the control group is recovered.

use super::*;

#[test]
fn a_copy_with_a_higher_version_hides_no_flush() {
    let world = TestWorld::new(Signal::Metrics, 1);
    let labels = Labels::from_pairs([("__name__", "up")]);
    append_samples(&world, 0, &[(&labels, 1, 1.0)]);
    world.write_segment(0);
    world.drop_flushed(0);

    world.copy_lost_catalog();
    assert_eq!(world.series_reader().series(&[], TimeRange::ALL), Ok([labels].into()));
}
