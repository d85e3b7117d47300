//! Each slot has one holder, epochs grow, and checkpoints need the current epoch; by example and with random steps.

use super::*;
use proptest::prelude::*;
use std::collections::BTreeSet;

fn renewal(
    leases: &mut RuleLeases,
    holder: &str,
    want: &[u32],
    free: &[u32],
    dead: &[(&str, u64)],
) -> Vec<(u32, String, u64)> {
    let dead = dead.iter().map(|(name, renewals)| ((*name).to_owned(), *renewals)).collect();
    let holder = holder.to_owned();
    let want = want.to_vec();
    let free = free.to_vec();
    let reply = leases.apply(&LeaseCommand::Renew { holder, lease_millis: 1000, want, free, dead }.encode());
    match LeaseReply::decode(&reply.encode()) {
        LeaseReply::Held { slots, .. } => slots.into_iter().map(|(n, slot)| (n, slot.holder, slot.epoch)).collect(),
        other => panic!("{other:?}"),
    }
}

fn expected_slots(slots: &[(u32, &str, u64)]) -> Vec<(u32, String, u64)> {
    slots.iter().map(|(n, holder, epoch)| (*n, (*holder).to_owned(), *epoch)).collect()
}

fn save(leases: &mut RuleLeases, slot: u32, epoch: u64, name: &str, text: Option<&str>) -> LeaseReply {
    let checkpoints = vec![(TenantId::anonymous(), name.to_owned(), text.map(Arc::from))];
    leases.apply(&LeaseCommand::Save { slot, epoch, checkpoints }.encode())
}

#[test]
fn a_slot_has_one_holder_until_that_one_is_lost() {
    let mut leases = RuleLeases::default();
    assert_eq!(renewal(&mut leases, "a", &[0, 1, SLOT_COUNT], &[], &[]), expected_slots(&[(0, "a", 1), (1, "a", 1)]));
    assert_eq!(
        renewal(&mut leases, "b", &[1, 2], &[], &[]),
        expected_slots(&[(0, "a", 1), (1, "a", 1), (2, "b", 1)]),
        "taken"
    );
    assert_eq!(
        renewal(&mut leases, "a", &[], &[1], &[]),
        expected_slots(&[(0, "a", 1), (1, "", 1), (2, "b", 1)]),
        "let go of"
    );
    assert_eq!(renewal(&mut leases, "b", &[1], &[2, 0], &[]), expected_slots(&[(0, "a", 1), (1, "b", 2), (2, "", 1)]));
    // `a` has renewed since, so a holder that saw an older renewal gets nothing.
    assert_eq!(renewal(&mut leases, "b", &[0], &[], &[("a", 1)])[0], (0, "a".to_owned(), 1));
    assert_eq!(renewal(&mut leases, "b", &[0], &[], &[("a", 3)])[0], (0, "b".to_owned(), 2));
    assert_eq!(renewal(&mut leases, "a", &[0], &[], &[])[0], (0, "b".to_owned(), 2), "a comes back to nothing");
    leases.apply(&LeaseCommand::Leave { holder: "b".into() }.encode());
    assert_eq!(renewal(&mut leases, "a", &[0], &[], &[])[0], (0, "a".to_owned(), 3));
    // A holder that missed all of this knows only an old renewal of `a`.
    assert_eq!(renewal(&mut leases, "c", &[0], &[], &[("a", 1)])[0], (0, "a".to_owned(), 3));
}

#[test]
fn checkpoints_are_accepted_only_under_the_current_epoch() {
    let mut leases = RuleLeases::default();
    renewal(&mut leases, "a", &[7], &[], &[]);
    assert_eq!(save(&mut leases, 7, 1, "group", Some("firing")), LeaseReply::Done);
    renewal(&mut leases, "b", &[7], &[], &[("a", 1)]);
    assert_eq!(save(&mut leases, 7, 1, "group", Some("pending")), LeaseReply::Fenced { epoch: 2 });
    let load = |leases: &mut RuleLeases, slot, epoch| leases.apply(&LeaseCommand::Load { slot, epoch }.encode());
    let checkpoints = vec![(TenantId::anonymous(), "group".to_owned(), Arc::from("firing"))];
    let reply = load(&mut leases, 7, 2);
    assert_eq!(LeaseReply::decode(&reply.encode()), reply);
    assert_eq!(reply, LeaseReply::Checkpoints { checkpoints });
    assert_eq!(load(&mut leases, 7, 1), LeaseReply::Fenced { epoch: 2 });
    assert_eq!(load(&mut leases, 8, 0), LeaseReply::Fenced { epoch: 0 });
    let back: RuleLeases = serde_json::from_slice(&serde_json::to_vec(&leases).expect("writes")).expect("reads");
    assert_eq!(back, leases);
    assert_eq!(save(&mut leases, 7, 2, "group", None), LeaseReply::Done);
    assert_eq!(
        (load(&mut leases, 7, 2), leases.checkpoint_bytes()),
        (LeaseReply::Checkpoints { checkpoints: Vec::new() }, 0)
    );
}

#[test]
fn the_checkpoints_of_a_tenant_are_limited() {
    let mut leases = RuleLeases::default();
    renewal(&mut leases, "a", &[0], &[], &[]);
    let half = "x".repeat(MAX_TENANT_BYTES as usize / 2);
    assert_eq!(save(&mut leases, 0, 1, "a", Some(&half)), LeaseReply::Done);
    let LeaseReply::Full { limit, .. } = save(&mut leases, 0, 1, "b", Some(&half)) else { panic!("it is full") };
    assert_eq!(limit, MAX_TENANT_BYTES);
    assert_eq!(save(&mut leases, 0, 1, "a", Some(&half)), LeaseReply::Done, "as large as it was");
    assert_eq!(save(&mut leases, 0, 1, "a", Some("x")), LeaseReply::Done);
    assert_eq!(save(&mut leases, 0, 1, "b", Some(&half)), LeaseReply::Done);
}

#[test]
fn malformed_commands_are_refused_and_change_nothing() {
    let mut leases = RuleLeases::default();
    for command in [&b""[..], b"{}", b"{\"do\":\"explode\"}", b"{\"do\":\"renewal\"}"] {
        assert!(matches!(leases.apply(command), LeaseReply::Refused { .. }));
    }
    let nameless =
        LeaseCommand::Renew { holder: String::new(), lease_millis: 1, want: vec![0], free: vec![], dead: vec![] };
    assert!(matches!(leases.apply(&nameless.encode()), LeaseReply::Refused { .. }));
    assert_eq!(leases, RuleLeases::default());
}

/// The next step of one of a few holders, based on what it saw last.
#[derive(Debug, Clone)]
enum HolderStep {
    Beat { who: usize, want: Vec<u32>, free: Vec<u32>, bury: bool },
    Leave { who: usize },
    Save { who: usize, slot: u32 },
}

fn any_step() -> impl Strategy<Value = HolderStep> {
    let slots = || proptest::collection::vec(0..6u32, 0..4);
    prop_oneof![
        5 => (0..3usize, slots(), slots(), any::<bool>())
            .prop_map(|(who, want, free, bury)| HolderStep::Beat { who, want, free, bury }),
        1 => (0..3usize).prop_map(|who| HolderStep::Leave { who }),
        4 => (0..3usize, 0..6u32).prop_map(|(who, slot)| HolderStep::Save { who, slot }),
    ]
}

proptest! {
    #[test]
    fn checkpoints_need_the_callers_own_lease(steps in proptest::collection::vec(any_step(), 1..80)) {
        let mut leases = RuleLeases::default();
        // The last reply that each holder saw: slots and other holders.
        let mut views: [(BTreeMap<u32, RuleSlot>, BTreeMap<String, LeaseHolder>); 3] = Default::default();
        let mut epochs: BTreeMap<u32, u64> = BTreeMap::new();
        let mut granted: BTreeSet<(u32, u64, String)> = BTreeSet::new();
        for step in steps {
            match step {
                HolderStep::Beat { who, want, free, bury } => {
                    let dead = views[who].1.iter().filter(|_| bury).map(|(name, h)| (name.clone(), h.renewal)).collect();
                    let command = LeaseCommand::Renew { holder: format!("h{who}"), lease_millis: 1, want, free, dead };
                    let LeaseReply::Held { holders, slots } = leases.apply(&command.encode()) else { panic!("it renewals") };
                    let me = format!("h{who}");
                    prop_assert!(holders.contains_key(&me));
                    for (number, slot) in &slots {
                        let known = epochs.insert(*number, slot.epoch).unwrap_or(0);
                        prop_assert!(slot.epoch >= known, "epochs grow");
                        if !slot.holder.is_empty() {
                            granted.insert((*number, slot.epoch, slot.holder.clone()));
                            prop_assert!(holders.contains_key(&slot.holder), "who holds lives");
                        }
                    }
                    views[who] = (slots.into_iter().collect(), holders);
                }
                HolderStep::Leave { who } => drop(leases.apply(&LeaseCommand::Leave { holder: format!("h{who}") }.encode())),
                HolderStep::Save { who, slot } => {
                    let me = format!("h{who}");
                    let Some(seen) = views[who].0.get(&slot).filter(|slot| slot.holder == me) else { continue };
                    let done = save(&mut leases, slot, seen.epoch, "n", Some(&me)) == LeaseReply::Done;
                    let now = &leases.slots[&slot];
                    prop_assert_eq!(done, now.epoch == seen.epoch && now.holder == me);
                }
            }
            let mut holders = BTreeSet::new();
            prop_assert!(granted.iter().all(|(slot, epoch, _)| holders.insert((*slot, *epoch))), "one holder an epoch");
        }
    }
}
