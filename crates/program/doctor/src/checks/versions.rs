//! Checks that all members run one release, and that the cluster uses all its features.

use crate::facts::{InstallationFacts, MemberFacts, RingFacts};
use crate::findings::{FindingKind, FindingList, FindingSeverity};
use control::state::FeatureVersion;

const MIXED: FindingKind = FindingKind {
    name: "versions_mixed",
    severity: FindingSeverity::Warning,
    message: "members run different releases",
    advice: "Finish the upgrade: replace the remaining members one by one, each when the previous one is ready.",
    docs: "docs/runbook.md#ouroversionsmixed",
};
const HELD_BACK: FindingKind = FindingKind {
    name: "features_held_back",
    severity: FindingSeverity::Warning,
    message: "the feature version is lower than the newest release supports",
    advice: "Upgrade the older members, and start or replace those that are down. The version then rises by itself.",
    docs: "docs/operating/upgrade.md#feature-versions",
};
const UNKNOWN_FEATURES: FindingKind = FindingKind {
    name: "features_unknown",
    severity: FindingSeverity::Unchecked,
    message: "the feature version is unknown",
    advice: "Run the doctor again when an ingester answers.",
    docs: "docs/operating/upgrade.md#feature-versions",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    match &facts.ring {
        Some(ring) => check_ring(ring, findings),
        None => facts.reports().map(|(_, report)| format!("release {}", report.release)).collect(),
    }
}

pub fn check_ring(ring: &RingFacts, findings: &mut FindingList) -> String {
    let live = &ring.members.live;
    let first = live.first().map(release_of).unwrap_or_default();
    if live.iter().any(|member| release_of(member) != first) {
        live.iter().for_each(|member| findings.add(MIXED, &member.name, release_of(member)));
    }
    let current = ring.feature_version;
    match ring.knows_groups() {
        true => check_features(live, current, findings),
        false => findings.add(UNKNOWN_FEATURES, "ingesters", "none answers"),
    }
    format!("release {first}, feature version {current}")
}

fn check_features(live: &[MemberFacts], current: u32, findings: &mut FindingList) {
    let supported = |member: &MemberFacts| FeatureVersion::from_announcement(&member.version).0;
    let newest = live.iter().map(supported).max().unwrap_or(current);
    if current < newest {
        findings.add(HELD_BACK, "the cluster", format!("uses {current} of {newest}"));
    }
    for member in live.iter().filter(|member| supported(member) < newest) {
        findings.add(HELD_BACK, &member.name, format!("supports only {}", supported(member)));
    }
}

fn release_of(member: &MemberFacts) -> &str {
    member.version.split('+').next().unwrap_or_default()
}
