//! Each case changes the facts of a healthy cluster, and lists all findings that follow.

mod cluster_cases;
mod tenant_cases;

use super::*;
use crate::facts::{
    CatalogFacts, CertificateExpiry, CertificateUse, DamagedPart, ProcessFacts, ProcessReport, ReportedFault,
    TenantFacts,
};
use node::{JobStatus, SubjectFailure};
use serde_json::json;

/// A change, and the findings as `severity name: place (detail), ...`.
type FactsCase = (fn(&mut InstallationFacts), &'static [&'static str]);

const DAY_SECONDS: i64 = 86_400;
const GIB: f64 = (1 << 30) as f64;
const MEMBERS: [(&str, Role, &str); 7] = [
    ("c", Role::Compactor, "a"),
    ("d", Role::Distributor, "a"),
    ("i0", Role::Ingester, "a"),
    ("i1", Role::Ingester, "b"),
    ("i2", Role::Ingester, "c"),
    ("q", Role::Querier, "a"),
    ("r", Role::Ruler, "a"),
];

fn healthy_ring() -> RingFacts {
    let live = MEMBERS.map(|(name, role, zone)| {
        let version = "1.0+features.2";
        json!({"name": name, "role": role, "zone": zone, "address": "h:1", "version": version, "draining": false})
    });
    let replicas = ["i0", "i1", "i2"].map(|name| json!({"member": name, "voter": true, "lag": 0, "active": true}));
    let groups = ["control", "logs-0"]
        .map(|name| json!({"name": name, "leader": "i0", "replicas": replicas, "moving": false, "has_majority": true}));
    let members = json!({"live": live, "down": [], "conflicts": []});
    let ring = json!({"members": members, "groups": groups, "silent": [], "feature_version": 2, "slow_disks": {}});
    serde_json::from_value(ring).unwrap()
}

fn healthy_report(role: Role) -> ProcessReport {
    let metrics = match role {
        Role::Ingester => &[
            ("ouro_data_disk_bytes", 50.0 * GIB),
            ("ouro_data_disk_free_bytes", 40.0 * GIB),
            ("ouro_journal_capacity_bytes", 16.0 * GIB),
            ("ouro_head_memory_limit_bytes", GIB),
            ("ouro_control_state_limit_bytes", GIB),
        ][..],
        _ => &[],
    };
    ProcessReport {
        metrics: metrics.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect(),
        wanted_replicas: (role == Role::Ingester).then_some(3),
        ..ProcessReport::default()
    }
}

impl InstallationFacts {
    fn healthy() -> InstallationFacts {
        let processes = MEMBERS.map(|(name, role, _)| ProcessFacts {
            name: name.to_owned(),
            role: Some(role),
            report: Ok(healthy_report(role)),
            clock: Default::default(),
        });
        InstallationFacts {
            ring: Some(healthy_ring()),
            processes: processes.into(),
            catalog: Ok(CatalogFacts::default()),
            tenants: Ok(TenantFacts::default()),
            clock: Default::default(),
            caller_clock: Default::default(),
        }
    }

    fn catalog(&mut self) -> &mut CatalogFacts {
        self.catalog.as_mut().unwrap()
    }

    fn process(&mut self, name: &str) -> &mut ProcessFacts {
        self.processes.iter_mut().find(|process| process.name == name).unwrap()
    }

    fn report(&mut self, name: &str) -> &mut ProcessReport {
        self.process(name).report.as_mut().unwrap()
    }

    fn set_metric(&mut self, name: &str, metric: &str, value: f64) {
        self.report(name).metrics.insert(metric.to_owned(), value);
    }

    fn add_damage(&mut self, condition: &str) {
        let part = DamagedPart {
            object: "blocks/a".into(),
            condition: condition.into(),
            tenant: "a".into(),
            signal: "logs".into(),
            from: "1".into(),
            to: "2".into(),
            unreadable_rows: 5,
        };
        self.report("c").damaged_parts.push(part);
    }

    fn set_backup(&mut self, name: &str, is_recorded: bool, age_days: i64, limit_days: i64) {
        self.set_metric(name, "ouro_backup_recorded", is_recorded.into());
        self.set_metric(name, "ouro_backup_age_seconds", (age_days * DAY_SECONDS) as f64);
        self.set_metric(name, "ouro_backup_age_limit_seconds", (limit_days * DAY_SECONDS) as f64);
    }

    fn add_fault(&mut self, name: &str, fault: &str) {
        self.report(name).faults.push(ReportedFault { name: fault.into(), summary: "bad".into(), cause: "why".into() });
    }

    fn add_certificate(&mut self, name: &str, used_for: CertificateUse, days: i64) {
        self.report(name).certificates.push(CertificateExpiry { used_for, remaining_seconds: days * DAY_SECONDS });
    }

    fn set_job(&mut self, name: &str, lag_seconds: u64, failing_seconds: u64) {
        let longest_failure =
            Some(SubjectFailure { subject: "a".into(), seconds: failing_seconds, error: "why".into() });
        let job = JobStatus {
            name: "health".into(),
            lag_seconds,
            failing_subjects: 2,
            longest_failure,
            ..JobStatus::default()
        };
        self.report(name).jobs = vec![job];
    }

    fn set_clock(&mut self, name: &str, min_ms: i64, max_ms: i64) {
        self.process(name).clock = crate::facts::ClockOffset { min_ms, max_ms };
    }
}

/// Lists a finding once, also if several areas have it.
fn describe_findings(areas: &[AreaDiagnosis]) -> Vec<String> {
    let mut lines = Vec::new();
    for finding in areas.iter().flat_map(|area| &area.findings.0) {
        let places = finding.places.iter().map(|place| format!("{} ({})", place.name, place.detail).replace(" ()", ""));
        let line = format!("{:?} {}: {}", finding.kind.severity, finding.kind.name, Vec::from_iter(places).join(", "));
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    lines
}

fn check(cases: &[FactsCase]) {
    for (change, expected) in cases {
        let mut facts = InstallationFacts::healthy();
        change(&mut facts);
        assert_eq!(describe_findings(&check_installation(&facts)), *expected);
    }
}

fn passed_areas(areas: &[AreaDiagnosis]) -> Vec<&str> {
    areas.iter().filter(|area| area.summary.is_some()).map(|area| area.area).collect()
}

#[test]
fn faults_are_merged_and_unknown_ones_keep_their_text() {
    check(&[
        (|_| {}, &[]),
        (
            |facts| ["i0", "q"].iter().for_each(|name| facts.add_fault(name, "object_store")),
            &["Problem object_store: i0 (why), q (why)"],
        ),
        (|facts| facts.add_fault("i0", "stop_delayed"), &["Warning stop_delayed: i0 (why)"]),
        (|facts| facts.add_fault("q", "no_majority"), &["Problem no_majority: q (why)"]),
        (|facts| facts.add_fault("r", "new"), &["Problem fault: r (new: bad: why)"]),
    ]);
}

#[test]
fn certificates_warn_for_two_weeks_and_are_a_problem_for_two_days() {
    check(&[
        (|facts| facts.add_certificate("q", CertificateUse::Member, 14), &[]),
        (
            |facts| facts.add_certificate("q", CertificateUse::Member, 13),
            &["Warning certificate_ends: q (ends in 13 days)"],
        ),
        (
            |facts| facts.add_certificate("q", CertificateUse::Authority, 1),
            &["Problem authority_ends: q (ends in 24 hours)"],
        ),
        (
            |facts| facts.add_certificate("q", CertificateUse::Https, -3),
            &["Problem https_certificate_ends: q (ended 3 days ago)"],
        ),
        (
            |facts| facts.report("q").certificate_errors.push("no key".into()),
            &["Warning certificate_unusable: q (no key)"],
        ),
    ]);
}

#[test]
fn clocks_are_compared_with_the_median() {
    check(&[
        (|facts| facts.set_clock("d", 3000, 6000), &[]),
        (|facts| facts.set_clock("d", -9100, -9000), &["Warning clock_skew: d (9 s behind)"]),
        (|facts| facts.set_clock("d", 600_000, 600_100), &["Problem clock_skew: d (10 minutes ahead)"]),
        (
            |facts| {
                ["c", "d", "i0", "i1", "i2", "r"].iter().for_each(|name| facts.set_clock(name, -60_010, -60_000));
                facts.caller_clock = facts.process("c").clock;
            },
            &["Warning clock_skew: q (60 s ahead)"],
        ),
        (|facts| facts.caller_clock.max_ms = 8000, &["Unchecked clock_uncertain: this machine (8 s)"]),
        (
            |facts| facts.caller_clock = crate::facts::ClockOffset { min_ms: 7000, max_ms: 7100 },
            &["Warning caller_clock_skew: this machine (7 s ahead)"],
        ),
    ]);
}

#[test]
fn resources_are_compared_with_their_limits() {
    check(&[
        (|facts| facts.set_metric("i0", "ouro_journal_bytes", 12.0 * GIB), &[]),
        (
            |facts| facts.set_metric("i0", "ouro_journal_bytes", 13.0 * GIB),
            &["Problem journal_filling: i0 (13 GiB of 16 GiB)"],
        ),
        (
            |facts| {
                facts.set_metric("i0", "ouro_journal_bytes", 16.0 * GIB);
                facts.add_fault("i0", "journal_full");
            },
            &["Problem journal_full: i0 (why)"],
        ),
        (|facts| facts.set_metric("i0", "ouro_data_disk_bytes", 1000.0 * GIB), &[]),
        (
            |facts| facts.set_metric("i0", "ouro_data_disk_free_bytes", 4.0 * GIB),
            &["Warning disk_filling: i0 (4 GiB of 50 GiB are free)"],
        ),
        (|facts| facts.report("i0").metrics.clear(), &["Unchecked disk_unknown: i0"]),
        (
            |facts| facts.set_metric("i0", "ouro_head_memory_bytes", GIB),
            &["Problem heads_filling: i0 (1 GiB of 1 GiB)"],
        ),
        (
            |facts| facts.set_metric("i0", "ouro_control_state_bytes", GIB),
            &["Warning control_state_filling: i0 (1 GiB of 1 GiB)"],
        ),
        (|facts| facts.report("i1").is_flush_stalled = true, &["Warning flush_stalled: i1"]),
    ]);
}

#[test]
fn access_and_compaction_are_checked() {
    check(&[
        (|facts| facts.report("d").is_open_to_network = true, &["Warning open_access: d"]),
        (
            |facts| facts.set_metric("d", "ouro_access_copy_age_seconds", 61.0),
            &["Warning credentials_stale: d (for 61 s)"],
        ),
        (|facts| facts.catalog().oldest_segment_seconds = Some(100_000), &[]),
        (
            |facts| facts.catalog().oldest_segment_seconds = Some(300_000),
            &["Warning compaction_lags: the bucket (the oldest segment has waited for 3 days)"],
        ),
        (
            |facts| facts.report("c").increases = [("ouro_compactor_failures_total".into(), 3.0)].into(),
            &["Warning compaction_failing: c (3 times in the last hour)"],
        ),
        (
            |facts| facts.catalog().gaps.push(("segments/a".into(), "is damaged".into())),
            &["Problem catalog_gaps: segments/a (is damaged)"],
        ),
        (|facts| facts.set_metric("c", "ouro_compactor_damaged_merges", 1.0), &["Warning blocks_damaged: c"]),
        (
            |facts| facts.add_damage("missing"),
            &["Problem objects_damaged: blocks/a (missing, 5 rows of logs of tenant a from 1 to 2)"],
        ),
        (
            |facts| facts.add_damage("repairable"),
            &["Warning objects_repairable: blocks/a (logs of tenant a from 1 to 2)"],
        ),
        (
            |facts| facts.add_damage("undecodable"),
            &["Problem rows_undecodable: blocks/a (5 rows of logs of tenant a from 1 to 2)"],
        ),
        (
            |facts| facts.add_damage("damaged and undecodable"),
            &[
                "Problem objects_damaged: blocks/a (damaged, some of 5 rows of logs of tenant a from 1 to 2)",
                "Problem rows_undecodable: blocks/a (some of 5 rows of logs of tenant a from 1 to 2)",
            ],
        ),
        (|facts| facts.set_metric("c", "ouro_encoder_fallbacks_total", 0.0), &[]),
        (
            |facts| facts.set_metric("c", "ouro_encoder_fallbacks_total", 2.0),
            &["Warning encoder_faulty: c (2 times since its start)"],
        ),
        (
            |facts| facts.add_damage("lost"),
            &["Warning stored_rows_lost: blocks/a (5 rows of logs of tenant a from 1 to 2)"],
        ),
    ]);
}

#[test]
fn jobs_must_keep_up_and_succeed() {
    check(&[
        (|facts| facts.set_job("r", 300, 120), &[]),
        (|facts| facts.set_job("r", 301, 0), &["Warning job_behind: health on r (5 minutes behind)"]),
        (|facts| facts.set_job("r", 0, 180), &["Warning job_failing: health on r (2 failing; a for 3 minutes: why)"]),
    ]);
}

#[test]
fn the_highest_lag_is_shown() {
    let mut facts = InstallationFacts::healthy();
    facts.set_job("c", 7, 0);
    facts.set_job("r", 3, 0);
    assert_eq!(jobs::check(&facts, &mut FindingList::default()), "lag: health 7 s");
}

#[test]
fn backups_are_due_after_their_limit() {
    check(&[
        (|facts| facts.set_backup("c", false, 1, 2), &[]),
        (|facts| facts.set_backup("c", false, 3, 0), &[]),
        (
            |facts| facts.set_backup("c", false, 3, 2),
            &["Warning backup_missing: the bucket (its oldest rows were flushed 3 days ago)"],
        ),
        (
            |facts| facts.set_backup("c", true, 3, 2),
            &["Warning backup_old: the bucket (the last one was completed 3 days ago)"],
        ),
        (
            |facts| {
                facts.set_backup("c", true, 3, 2);
                facts.set_backup("r", true, 0, 2);
            },
            &[],
        ),
    ]);
}

#[test]
fn an_area_that_needs_a_missing_report_does_not_pass() {
    for (member, passed) in [
        ("i0", &["versions", "tenants", "agents", "jobs", "compaction", "backups"][..]),
        ("d", &["versions", "shards", "bucket", "disks", "agents", "jobs", "compaction", "backups"]),
        ("c", &["versions", "shards", "disks", "tenants", "agents"]),
    ] {
        let mut facts = InstallationFacts::healthy();
        facts.process(member).report = Err(MissingReport::StartingOrStopping);
        let areas = check_installation(&facts);
        assert_eq!(passed_areas(&areas), passed);
        assert_eq!(describe_findings(&areas), [format!("Unchecked no_report: {member} (starting or stopping)")]);
    }
}

#[test]
fn status_pages_pass_only_the_versions() {
    for (ready, ring, passed, first) in [
        ("ready\n", Some(healthy_ring()), &["versions"][..], "Unchecked no_facts: url (old)"),
        ("ready, but it is bad\n", None, &[], "Problem fault: url (it is bad)"),
        ("not ready: starting\n", None, &[], "Warning member_unready: url (starting)"),
    ] {
        let pages = StatusPageFacts { address: "url".into(), reason: "old".into(), ready: ready.into(), ring };
        let areas = check_status_pages(&pages);
        assert_eq!(passed_areas(&areas), passed);
        assert_eq!(describe_findings(&areas)[0], first);
    }
}
