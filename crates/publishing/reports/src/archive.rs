//! Closed reports and their links, as documents of the installation.
//!
//! A report is written once, under an id that nobody else can choose, so no race or retry can replace it. It stays when
//! its tenants are deleted. Its only part is empty: it goes with the owner, and so tells the owner from a later tenant
//! of the same name. A link is a document of its own.

use crate::content::ReportContent;
use crate::definition::ReportDefinition;
use crate::error::ReportError;
use crate::period::ReportPeriod;
use crate::totals::MonthTotals;
use control::credentials::SecretHash;
use documents::{DocumentEntry, DocumentKind, DocumentOwner, DocumentView, SavedDocument, SavedDocuments};
use links::decode_if_intact;
use model::TenantId;
use serde::{Deserialize, Serialize};
use services::PairChoice;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use tenancy::{AccessGrants, TenantRight};
use usage::{HostingPrices, UsagePrices};

/// For each owner.
const MAX_REPORTS: usize = 2000;
/// For each owner. A draft may read all reports of the month before.
pub const MAX_REPORTS_PER_MONTH: usize = 50;
const MAX_LISTED_REPORTS: usize = 50;
const SERIAL_DIGITS: usize = 16;

/// All reports at one moment.
pub struct ReportArchive(DocumentView);

/// Has all that listings and quotas need, so that they read no report in vain.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ReportId {
    pub month: ReportPeriod,
    pub owner: u64,
    /// A hash of the title and the tenants.
    pub subject: u64,
    /// Random.
    pub serial: u64,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct ClosedReport {
    /// Without its choices, because release 0.4.0 cannot decode a definition with further fields.
    pub definition: ReportDefinition,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    choices: Vec<PairChoice>,
    pub closed_ms: i64,
    pub prices: UsagePrices,
    #[serde(default)]
    pub hosting_prices: HostingPrices,
    /// One for each project of the definition.
    pub totals: Vec<MonthTotals>,
    pub files: ReportFiles,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct ReportFiles {
    pub html: String,
    pub csv: String,
}

pub struct StoredReport {
    pub report: ClosedReport,
    /// False once the owner has been removed.
    pub has_owner: bool,
}

#[derive(Serialize, Deserialize)]
pub struct ReportLink {
    pub report: String,
    /// The serial number, and 128 random bits. It is not hashed, so that managers can copy the link again years later.
    /// Whoever can read it in the bucket can also read the report there.
    pub secret: String,
    /// Anyone could have made a link while `access.mode` was `open`, so it works only in that mode.
    pub was_access_open: bool,
}

impl ClosedReport {
    pub fn new(content: &ReportContent, files: ReportFiles) -> ClosedReport {
        ClosedReport {
            definition: ReportDefinition { choices: Vec::new(), ..content.definition.clone() },
            choices: content.definition.choices.clone(),
            closed_ms: content.collected_ms,
            prices: content.prices.clone(),
            hosting_prices: content.hosting_prices,
            totals: content
                .projects
                .iter()
                .take(content.definition.projects.len())
                .map(|own| own.current.clone())
                .collect(),
            files,
        }
    }

    /// Returns the definition with its choices.
    pub fn into_definition(self) -> ReportDefinition {
        ReportDefinition { choices: self.choices, ..self.definition }
    }
}

impl ReportLink {
    pub fn is_valid(&self, is_access_open: bool) -> bool {
        is_access_open || !self.was_access_open
    }
}

impl ReportId {
    pub fn new(definition: &ReportDefinition) -> ReportId {
        let mut subject = definition.title.trim().to_owned();
        for tenant in BTreeSet::from_iter(definition.tenants()) {
            subject.push('\n');
            subject.push_str(tenant.as_str());
        }
        let owner = owner_hash(&definition.owner());
        ReportId { month: definition.month, owner, subject: short_hash(&subject), serial: rand::random() }
    }

    pub fn parse(text: &str) -> Option<ReportId> {
        let [serial, subject, owner, month] = Vec::from_iter(text.rsplitn(4, '-'))[..] else { return None };
        let month = ReportPeriod::parse(month)?;
        Some(ReportId { month, owner: parse_hex(owner)?, subject: parse_hex(subject)?, serial: parse_hex(serial)? })
    }
}

impl fmt::Display for ReportId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{:016x}-{:016x}-{:016x}", self.month, self.owner, self.subject, self.serial)
    }
}

pub fn owner_hash(owner: &TenantId) -> u64 {
    short_hash(owner.as_str())
}

/// The start of a SHA-256, so that nobody can choose a name that takes another owner's quota.
fn short_hash(text: &str) -> u64 {
    String::from(SecretHash::of(text)).get(..16).and_then(parse_hex).unwrap_or_default()
}

fn parse_hex(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

/// Returns the serial number with which the secret of a link begins.
pub fn parse_serial(secret: &str) -> Option<u64> {
    parse_hex(secret.get(..SERIAL_DIGITS)?)
}

/// Returns the id of the link of a report.
pub fn format_serial(serial: u64) -> String {
    format!("{serial:0SERIAL_DIGITS$x}")
}

impl ReportArchive {
    pub async fn open(documents: &SavedDocuments) -> Result<ReportArchive, ReportError> {
        Ok(ReportArchive(documents.current().await?))
    }

    /// The period that ends last comes first. Includes damaged reports.
    pub fn list(&self) -> Vec<ReportId> {
        parse_ids(&self.0.list(&DocumentOwner::installation(), DocumentKind::Report))
    }

    /// Returns a page of the reports whose owner `grants` manage, and the `before` of the next page.
    pub async fn list_page(
        &self,
        grants: &AccessGrants,
        before: Option<&str>,
    ) -> Result<(Vec<ReportId>, Option<String>), ReportError> {
        let mut ids = self.list();
        if !grants.allows_everywhere(TenantRight::Manage) {
            let managed = grants.tenants.keys().filter(|tenant| grants.allows(tenant, TenantRight::Manage));
            let owners = BTreeSet::from_iter(managed.map(owner_hash));
            ids.retain(|id| owners.contains(&id.owner));
        }
        if let Some(before) = before {
            ids.retain(|id| id.to_string().as_str() < before);
        }

        let next = (ids.len() > MAX_LISTED_REPORTS).then(|| ids[MAX_LISTED_REPORTS - 1].to_string());
        ids.truncate(MAX_LISTED_REPORTS);
        Ok((ids, next))
    }

    /// `None` also for a damaged report.
    pub async fn read(&self, id: &ReportId) -> Result<Option<StoredReport>, ReportError> {
        let name = id.to_string();
        let read = self.0.read(&DocumentOwner::installation(), DocumentKind::Report, &name).await;
        let Some((report, document)) = decode_if_intact(&name, read)? else { return Ok(None) };
        Ok(Some(StoredReport { report, has_owner: document.parts.is_some_and(|parts| !parts.texts.is_empty()) }))
    }

    /// `None` unless the report has a valid link.
    pub async fn read_secret(&self, id: &ReportId, is_access_open: bool) -> Result<Option<String>, ReportError> {
        let name = format_serial(id.serial);
        let read = self.0.read(&DocumentOwner::installation(), DocumentKind::ReportLink, &name).await;
        let Some((link, _)) = decode_if_intact::<ReportLink>(&name, read)? else { return Ok(None) };
        Ok(link.is_valid(is_access_open).then_some(link.secret))
    }
}

/// Fails if the month has a report with the same title and tenants, or if the owner has too many.
pub async fn add_report(documents: &SavedDocuments, report: &ClosedReport) -> Result<ReportId, ReportError> {
    let id = ReportId::new(&report.definition);
    let owner = report.definition.owner();
    let document = SavedDocument::encode(report)?.with_parts(&BTreeMap::from([(owner.clone(), ())]))?;

    let mut edit = documents.edit(&DocumentOwner::installation()).await?;
    loop {
        let others = parse_ids(&edit.list(DocumentKind::Report));
        // A commit that was sent twice is refused the second time.
        if others.contains(&id) {
            return Ok(id);
        }
        check_room(others, id, &owner)?;

        edit.put(DocumentKind::Report, &id.to_string(), document.clone());
        if edit.commit().await? {
            return Ok(id);
        }
    }
}

/// Deletes a report with its link, without reading either.
pub async fn delete_report(documents: &SavedDocuments, id: ReportId) -> Result<(), ReportError> {
    let mut edit = documents.edit(&DocumentOwner::installation()).await?;
    loop {
        edit.delete(DocumentKind::Report, &id.to_string());
        edit.delete(DocumentKind::ReportLink, &format_serial(id.serial));
        if edit.commit().await? {
            return Ok(());
        }
    }
}

fn parse_ids(entries: &[DocumentEntry]) -> Vec<ReportId> {
    let mut ids = Vec::from_iter(entries.iter().rev().filter_map(|entry| ReportId::parse(&entry.id)));
    ids.sort_by_key(|id| std::cmp::Reverse((id.month.end_ms(), id.month.day_count())));
    ids
}

pub fn check_room(mut others: Vec<ReportId>, id: ReportId, owner: &TenantId) -> Result<(), ReportError> {
    others.retain(|other| other.owner == id.owner);
    let of_month = Vec::from_iter(others.iter().filter(|other| other.month == id.month));
    if of_month.iter().any(|other| other.subject == id.subject) {
        return Err(ReportError::Conflict(format!(
            "{} is closed already for this title and these tenants. A correction needs another title.",
            id.month.title()
        )));
    }
    if others.len() >= MAX_REPORTS || of_month.len() >= MAX_REPORTS_PER_MONTH {
        return Err(ReportError::Invalid(format!(
            "tenant {owner} can have {MAX_REPORTS} reports, and {MAX_REPORTS_PER_MONTH} for a month; delete some first"
        )));
    }
    Ok(())
}
