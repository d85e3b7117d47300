//! Any order of writes, rotations, pauses and restarts.

use crate::story::LogStory;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

#[derive(Debug, Clone, Copy)]
enum RotationScheme {
    Logrotate { copies: bool, compresses: bool },
    Kubelet,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Write(usize),
    Rotate,
    Look,
    Read,
    CatchUp,
    CloseFiles,
    Restart,
}

fn any_scheme() -> impl Strategy<Value = RotationScheme> {
    let logrotate =
        any::<(bool, bool)>().prop_map(|(copies, compresses)| RotationScheme::Logrotate { copies, compresses });
    prop_oneof![4 => logrotate, 1 => Just(RotationScheme::Kubelet)]
}

fn any_step() -> impl Strategy<Value = Step> {
    let others = prop::sample::select(
        &[Step::Rotate, Step::Look, Step::Read, Step::CatchUp, Step::CloseFiles, Step::Restart][..],
    );
    prop_oneof![10 => (1..100usize).prop_map(Step::Write), 1 => Just(Step::Write(6000)), 6 => Just(Step::Rotate), 24 => others]
}

/// `count` is the number of earlier rotations.
fn rotate(story: &mut LogStory, scheme: RotationScheme, count: usize) {
    let RotationScheme::Logrotate { copies, compresses } = scheme else {
        let name = |count: usize| format!("x.log.20261226-{count:06}");
        if count > 0 {
            story.compress(&name(count - 1), false);
        }
        story.rename("x.log", &name(count));
        return story.truncate();
    };
    let ending = if compresses { ".gz" } else { "" };
    for number in (1..=count).rev() {
        story.rename(&format!("x.log.{number}{ending}"), &format!("x.log.{}{ending}", number + 1));
    }
    if copies {
        story.copy("x.log", "x.log.1")
    } else {
        story.rename("x.log", "x.log.1")
    }
    story.truncate();
    if compresses {
        story.compress("x.log.1", true);
    }
}

proptest! {
    #![proptest_config(Config { cases: 200, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn all_text_is_read_once_and_in_order(scheme in any_scheme(), steps in prop::collection::vec(any_step(), 0..50)) {
        let mut story = LogStory::new();
        story.truncate();
        let mut rotations = 0;
        for step in steps {
            match step {
                Step::Write(count) => story.write("x.log", count),
                Step::Rotate => {
                    rotate(&mut story, scheme, rotations);
                    rotations += 1;
                }
                Step::Look => story.look(),
                Step::Read => drop(story.step()),
                Step::CatchUp => story.catch_up(),
                Step::CloseFiles => story.follower().close_files(),
                Step::Restart => story.restart(),
            }
        }
        story.assert_complete();
    }
}

#[test]
fn more_rotations_than_files_may_be_open_are_read_in_order() {
    let mut story = LogStory::new();
    for count in 0..300 {
        story.write("x.log", 3);
        rotate(&mut story, RotationScheme::Kubelet, count);
    }
    story.look();
    assert!(story.follower().open_files() < 150);
    story.restart();
    story.assert_complete();
}

#[test]
fn a_paused_follower_holds_a_limited_number_of_deleted_files_and_counts_the_others() {
    let mut story = LogStory::new();
    for _ in 0..200 {
        story.write("x.log", 3);
        story.look();
        story.remove("x.log");
    }
    assert!(story.follower().open_files() < 150);
    story.catch_up();
    let lost_bytes: u64 = story.losses.iter().map(|loss| loss.bytes).sum();
    assert_eq!(story.read.len() + lost_bytes as usize, story.written.len());
}
