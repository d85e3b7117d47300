//! Members, versions and shards.

use super::*;
use crate::facts::MemberFacts;

impl InstallationFacts {
    fn ring(&mut self) -> &mut RingFacts {
        self.ring.as_mut().unwrap()
    }

    fn member(&mut self, name: &str) -> &mut MemberFacts {
        self.ring().members.live.iter_mut().find(|member| member.name == name).unwrap()
    }

    /// Removes a member as if gossip had forgotten it.
    fn forget(&mut self, name: &str) {
        self.processes.retain(|process| process.name != name);
        self.ring().members.live.retain(|member| member.name != name);
        self.disconnect_replicas(name);
    }

    fn disconnect_replicas(&mut self, name: &str) {
        let replicas = self.ring().groups.iter_mut().flat_map(|group| &mut group.replicas);
        for replica in replicas.filter(|replica| replica.member == name) {
            replica.member = format!("{name} (away)");
            replica.active = false;
        }
    }

    fn add_down(&mut self, name: &str, has_left: bool) {
        let member = MemberFacts { name: name.to_owned(), draining: has_left, ..self.member("q").clone() };
        self.ring().members.down.push(serde_json::from_value(json!({"member": member})).unwrap());
    }

    fn lose_majority(&mut self) {
        self.forget("i1");
        self.forget("i2");
        self.ring().groups.remove(0);
        self.ring().groups[0].leader = None;
        self.ring().groups[0].has_majority = false;
    }
}

#[test]
fn members_are_live_ready_and_enough() {
    check(&[
        (|facts| facts.add_down("q1", true), &[]),
        (|facts| facts.add_down("q1", false), &["Warning member_lost: q1"]),
        (
            |facts| facts.process("r").report = Err(MissingReport::NoAnswer("late".into())),
            &["Warning member_silent: r", "Unchecked no_report: r (late)"],
        ),
        (|facts| facts.report("i0").unready_reason = Some("waits".into()), &["Warning member_unready: i0 (waits)"]),
        (|facts| facts.set_metric("i0", "ouro_ingester_draining", 1.0), &["Warning member_draining: i0"]),
        (
            |facts| facts.forget("d"),
            &["Problem role_missing: distributors", "Unchecked no_report: distributors (none is live)"],
        ),
        (
            |facts| facts.forget("c"),
            &["Warning no_compactor: compactors", "Unchecked no_report: compactors (none is live)"],
        ),
        (|facts| facts.forget("r"), &["Warning no_ruler: rulers"]),
        (
            |facts| facts.report("i0").wanted_replicas = Some(5),
            &[
                "Warning few_ingesters: 3 ingesters (ingester.placement.replicas is 5)",
                "Warning few_replicas: logs-0 (3 of 5 replicas)",
            ],
        ),
        (|facts| ["i0", "i1", "i2"].iter().for_each(|name| facts.member(name).zone = "default".into()), &[]),
        (
            |facts| ["i1", "i2"].iter().for_each(|name| facts.member(name).zone = "a".into()),
            &["Warning few_zones: zone a (ingester.placement.replicas is 3)"],
        ),
    ]);
}

#[test]
fn versions_are_equal_and_not_held_back() {
    check(&[
        (
            |facts| facts.member("c").version = "0.9+features.2".into(),
            &["Warning versions_mixed: c (0.9), d (1.0), i0 (1.0), i1 (1.0), i2 (1.0), q (1.0), r (1.0)"],
        ),
        (|facts| facts.ring().feature_version = 1, &["Warning features_held_back: the cluster (uses 1 of 2)"]),
        (|facts| facts.member("r").version = "1.0".into(), &["Warning features_held_back: r (supports only 0)"]),
    ]);
}

#[test]
fn a_group_has_its_worst_finding() {
    const NO_MAJORITY: [&str; 2] =
        ["Warning member_lost: i1, i2", "Problem no_majority: logs-0 (1 of 3 replicas, without i1 and i2)"];
    const FEW_REPLICAS: &str =
        "Warning few_replicas: control (2 of 3 replicas, without i2), logs-0 (2 of 3 replicas, without i2)";
    check(&[
        (|facts| facts.forget("i2"), &["Warning member_lost: i2", FEW_REPLICAS]),
        // It has returned without its disk.
        (|facts| facts.disconnect_replicas("i2"), &[FEW_REPLICAS]),
        (|facts| facts.lose_majority(), &NO_MAJORITY),
        (
            |facts| {
                facts.lose_majority();
                facts.add_fault("q", "no_majority");
            },
            &NO_MAJORITY,
        ),
        (|facts| facts.ring().groups[1].leader = None, &["Problem no_leader: logs-0"]),
        (|facts| facts.ring().groups[1].replicas[1].lag = Some(1000), &[]),
        (
            |facts| facts.ring().groups[1].replicas[1].lag = Some(1001),
            &["Warning replica_lags: logs-0 (i1 lacks 1001 entries)"],
        ),
        (
            |facts| {
                let fourth = MemberFacts { name: "i3".into(), ..facts.member("i0").clone() };
                facts.ring().members.live.push(fourth);
                facts.ring().groups[1].replicas[2].member = "i3".into();
            },
            &["Warning replicas_in_one_zone: logs-0 (zone a)"],
        ),
    ]);
}

#[test]
fn a_querier_that_is_cut_off_advises_no_recovery() {
    check(&[(
        |facts| {
            facts.lose_majority();
            facts.ring().silent.push("i0".into());
        },
        &[
            "Warning member_lost: i1, i2",
            "Warning member_silent: i0",
            "Unchecked features_unknown: ingesters (none answers)",
            "Unchecked shards_unknown: all shards",
        ],
    )]);
}

#[test]
fn a_slow_disk_is_named() {
    check(&[(
        |facts| facts.ring().slow_disks = [("i1".to_owned(), 700)].into(),
        &["Problem disk_slow: i1 (700 ms for a sync)"],
    )]);
}
