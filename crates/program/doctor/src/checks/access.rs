//! Checks that no port is open to the network, and that members have current credentials.

use crate::facts::InstallationFacts;
use crate::findings::{FindingKind, FindingList, FindingSeverity};
use printing::describe_seconds;

const MAX_COPY_AGE_SECONDS: f64 = 60.0;

const OPEN: FindingKind = FindingKind {
    name: "open_access",
    severity: FindingSeverity::Warning,
    message: "whoever reaches these ports over the network can read, write and delete every tenant",
    advice: "Set access.mode to tokens, or listen on 127.0.0.1. If a proxy authenticates all clients, pass `--ignore \
             open_access`.",
    docs: "docs/operating/access.md#from-open-to-tokens",
};
const STALE: FindingKind = FindingKind {
    name: "credentials_stale",
    severity: FindingSeverity::Warning,
    message: "members cannot update their tokens: they accept revoked ones, and refuse new ones",
    advice: "The control group needs a leader: start the lost ingesters.",
    docs: "docs/runbook.md#ourocredentialsstale",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    for (name, _) in facts.reports().filter(|(_, report)| report.is_open_to_network) {
        findings.add(OPEN, name, "");
    }
    for (name, age) in facts.metric("ouro_access_copy_age_seconds").filter(|(_, age)| *age > MAX_COPY_AGE_SECONDS) {
        findings.add(STALE, name, format!("for {}", describe_seconds(age as u64)));
    }
    match facts.metric("ouro_access_open").any(|(_, is_open)| is_open > 0.0) {
        true => "needs no token, but is not open to the network".to_owned(),
        false => "needs a token or a sign-in".to_owned(),
    }
}
