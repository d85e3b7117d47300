//! What the author of a report chooses.

use crate::error::ReportError;
use crate::period::ReportPeriod;
use model::TenantId;
use serde::{Deserialize, Serialize};
use services::PairChoice;
use std::collections::BTreeSet;

/// Each takes several reads of figures, and a few requests to its shard leaders.
pub const MAX_TENANTS: usize = 500;
const MAX_INCLUDED_REPORTS: usize = 10;
/// That of a link has 48.
const MAX_SECRET_DIGITS: usize = 128;
const MAX_TITLE_CHARS: usize = 200;
const MAX_MESSAGE_CHARS: usize = 1000;
pub const MAX_NAME_CHARS: usize = 80;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReportDefinition {
    pub month: ReportPeriod,
    pub title: String,
    /// To the sponsor, as plain text.
    #[serde(default)]
    pub message: String,
    pub projects: Vec<ReportProject>,
    /// For entries that may have the same requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub choices: Vec<PairChoice>,
    /// Answers for all suspected pairs without a choice. One robot that visits many idle sites can cause thousands.
    #[serde(default, skip_serializing)]
    pub are_other_pairs_different: bool,
    /// Not stored, because a link is a secret of the other installation.
    #[serde(default, skip_serializing)]
    pub included_reports: Vec<IncludedReport>,
}

/// A closed report of another installation.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IncludedReport {
    /// A name in `web.installations`.
    pub installation: String,
    /// Only its last part is used, which is the secret.
    pub link: String,
}

impl IncludedReport {
    pub fn secret(&self) -> &str {
        let path = self.link.trim().split(['?', '#']).next().unwrap_or_default();
        path.rsplit('/').next().unwrap_or_default()
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReportProject {
    /// Readers see it instead of the tenants' names.
    pub name: String,
    pub tenants: BTreeSet<TenantId>,
}

impl ReportDefinition {
    /// Checks what a client has sent.
    pub fn checked(self) -> Result<ReportDefinition, ReportError> {
        self.check().map_err(ReportError::Invalid)?;
        Ok(self)
    }

    pub fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.projects.iter().flat_map(|project| &project.tenants)
    }

    /// Returns the report's only tenant, or `ouro` if it has several. A tenant's managers must be able to withdraw
    /// whatever anyone but the operator publishes about it.
    pub fn owner(&self) -> TenantId {
        match Vec::from_iter(self.tenants())[..] {
            [only] => only.clone(),
            _ => TenantId::ouro(),
        }
    }

    fn check(&self) -> Result<(), String> {
        check_line("a title", &self.title, MAX_TITLE_CHARS)?;
        let has_controls = self.message.chars().any(|one| one.is_control() && !one.is_ascii_whitespace());
        if has_controls || self.message.chars().count() > MAX_MESSAGE_CHARS {
            return Err(format!("a message has up to {MAX_MESSAGE_CHARS} printable characters"));
        }
        if !(1..=MAX_TENANTS).contains(&self.tenants().count()) {
            return Err(format!("a report has 1 to {MAX_TENANTS} tenants"));
        }

        let mut names = BTreeSet::new();
        for ReportProject { name, tenants } in &self.projects {
            check_line("the name of a project", name, MAX_NAME_CHARS)?;
            if tenants.is_empty() {
                return Err(format!("the project {name:?} has no tenant"));
            }
            if !names.insert(name.trim()) {
                return Err(format!("two projects are named {name:?}; list their tenants in one"));
            }
        }

        let mut seen = BTreeSet::new();
        for tenant in self.tenants() {
            if !seen.insert(tenant) {
                return Err(format!("the tenant {tenant} is in two projects, so it would count twice"));
            }
        }
        for choice in &self.choices {
            check_choice(choice, &seen)?;
        }

        let mut secrets = BTreeSet::new();
        for secret in self.included_reports.iter().map(IncludedReport::secret) {
            if !(1..=MAX_SECRET_DIGITS).contains(&secret.len()) || !secret.bytes().all(|byte| byte.is_ascii_hexdigit())
            {
                return Err("the link of an included report ends with /reports/ and its secret".into());
            }
            if !secrets.insert(secret) || secrets.len() > MAX_INCLUDED_REPORTS {
                return Err(format!("a report can include {MAX_INCLUDED_REPORTS} reports, and each only once"));
            }
        }
        Ok(())
    }
}

fn check_choice(choice: &PairChoice, tenants: &BTreeSet<&TenantId>) -> Result<(), String> {
    if choice.first.is_empty() || choice.second.is_empty() {
        return Err("each side of a choice needs an entry".into());
    }
    let mut seen = BTreeSet::new();
    for entry in choice.first.iter().chain(&choice.second) {
        if !tenants.contains(&entry.tenant) {
            return Err(format!("a choice names the tenant {}, which is in no project", entry.tenant));
        }
        if !seen.insert(entry) {
            return Err(format!("a choice names {:?} of {} twice", entry.name, entry.tenant));
        }
    }
    Ok(())
}

fn check_line(what: &str, text: &str, max_chars: usize) -> Result<(), String> {
    if text.trim().is_empty() || text.chars().count() > max_chars || text.chars().any(char::is_control) {
        return Err(format!("{what} has 1 to {max_chars} printable characters"));
    }
    Ok(())
}
