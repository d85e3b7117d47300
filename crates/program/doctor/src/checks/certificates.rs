//! Checks when the certificates of members, their authority and the HTTP ports end.

use crate::facts::{CertificateUse, InstallationFacts};
use crate::findings::{FindingKind, FindingList, FindingSeverity};
use printing::describe_seconds;

const WARNING_SECONDS: i64 = 14 * 86_400;
const PROBLEM_SECONDS: i64 = 2 * 86_400;

const MEMBER_ENDS: FindingKind = FindingKind {
    name: "certificate_ends",
    severity: FindingSeverity::Warning,
    message: "certificates of members end; other members then refuse them",
    advice: "Write a new certificate to the same files (tls.certificate, tls.key), as with `ouro certs issue`. With \
             cert-manager, see `kubectl describe certificate`. No restart is needed.",
    docs: "docs/runbook.md#ourocertificateends",
};
const AUTHORITY_ENDS: FindingKind = FindingKind {
    name: "authority_ends",
    severity: FindingSeverity::Warning,
    message: "the authority of the members' certificates ends",
    advice: "Add a new authority to tls.ca of all members. Then issue their certificates again, and remove the old \
             authority.",
    docs: "docs/runbook.md#ourocertificateends",
};
const HTTPS_ENDS: FindingKind = FindingKind {
    name: "https_certificate_ends",
    severity: FindingSeverity::Warning,
    message: "HTTPS certificates end; agents and browsers then refuse them",
    advice: "Write a new certificate to the same files (http.tls.certificate, http.tls.key). No restart is needed.",
    docs: "docs/operating/http.md#tls",
};
const UNUSABLE: FindingKind = FindingKind {
    name: "certificate_unusable",
    severity: FindingSeverity::Warning,
    message: "certificate files cannot be used; the previous ones stay loaded, and a restart would fail",
    advice: "Issue the certificate again, and write it with its key to the same files.",
    docs: "docs/runbook.md#ourocertificaterefused",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    for (name, report) in facts.reports() {
        report.certificate_errors.iter().for_each(|error| findings.add(UNUSABLE, name, error));
        for certificate in &report.certificates {
            let kind = match certificate.used_for {
                CertificateUse::Member => MEMBER_ENDS,
                CertificateUse::Authority => AUTHORITY_ENDS,
                CertificateUse::Https => HTTPS_ENDS,
            };
            check_end(kind, name, certificate.remaining_seconds, findings);
        }
    }
    let all = facts.reports().flat_map(|(_, report)| &report.certificates);
    match all.map(|certificate| certificate.remaining_seconds).min() {
        Some(seconds) => format!("the first ends in {}", describe_seconds(seconds.unsigned_abs())),
        None => "none is in use".to_owned(),
    }
}

fn check_end(kind: FindingKind, name: &str, remaining_seconds: i64, findings: &mut FindingList) {
    let urgent = FindingKind { severity: FindingSeverity::Problem, ..kind };
    let time = describe_seconds(remaining_seconds.unsigned_abs());
    match remaining_seconds {
        ..0 => findings.add(urgent, name, format!("ended {time} ago")),
        0..PROBLEM_SECONDS => findings.add(urgent, name, format!("ends in {time}")),
        PROBLEM_SECONDS..WARNING_SECONDS => findings.add(kind, name, format!("ends in {time}")),
        _ => {}
    }
}
