//! Closed reports and their links in the bucket.
//!
//! A report is written once, under an id that nobody else can choose, so no race or retry can replace it. It stays when
//! its tenants are deleted. Its only part is empty: it goes with the owner, and so tells the owner from a later tenant
//! of the same name. A link is a document of its own.

use super::content::ReportContent;
use super::definition::ReportDefinition;
use super::month::CalendarMonth;
use super::totals::MonthTotals;
use crate::api::dashboards::lease::with_lease;
use crate::api::error::WebError;
use crate::api::links::link_id;
use crate::api::settings::UsagePrices;
use crate::api::shared_documents::SharedDocuments;
use control::catalog::object_name::SHARED_FOLDER;
use control::credentials::SecretHash;
use model::TenantId;
use objects::ObjectStorage;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// For each owner.
const MAX_REPORTS: usize = 2000;
/// For each owner. A draft may read all reports of the month before.
pub const MAX_REPORTS_PER_MONTH: usize = 50;
const SERIAL_DIGITS: usize = 16;

#[derive(Clone)]
pub struct ReportArchive {
    store: ObjectStorage,
    reports: SharedDocuments,
    /// By the serial number of the report.
    links: SharedDocuments,
}

/// Has all that listings and quotas need, so that they read no report in vain.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ReportId {
    pub month: CalendarMonth,
    pub owner: u64,
    /// A hash of the title and the tenants.
    pub subject: u64,
    /// Random.
    pub serial: u64,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct ClosedReport {
    pub definition: ReportDefinition,
    pub closed_ms: i64,
    pub prices: UsagePrices,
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
    report: String,
    /// The serial number, and 128 random bits. It is not hashed, so that managers can copy the link again years later.
    /// Whoever can read it in the bucket can also read the report there.
    pub secret: String,
    /// Anyone could have made a link while `access.mode` was `open`, so it works only in that mode.
    was_access_open: bool,
}

impl ClosedReport {
    pub fn new(content: &ReportContent, files: ReportFiles) -> ClosedReport {
        ClosedReport {
            definition: content.definition.clone(),
            closed_ms: content.collected_ms,
            prices: content.prices.clone(),
            totals: content.projects.iter().map(|project| project.current.clone()).collect(),
            files,
        }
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
        let month = CalendarMonth::parse(month)?;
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

fn format_serial(serial: u64) -> String {
    format!("{serial:0SERIAL_DIGITS$x}")
}

impl ReportArchive {
    pub fn new(store: &ObjectStorage) -> ReportArchive {
        let reports = SharedDocuments::new(store, "reports");
        let links = SharedDocuments::new(store, "report-links");
        ReportArchive { store: store.clone(), reports, links }
    }

    /// The latest month comes first.
    pub async fn list(&self) -> Result<Vec<ReportId>, WebError> {
        Ok(self.reports.list().await?.keys().rev().filter_map(|id| ReportId::parse(id)).collect())
    }

    pub async fn read(&self, id: &ReportId) -> Result<Option<StoredReport>, WebError> {
        let Some(document) = self.reports.read_if_intact::<ClosedReport, ()>(&id.to_string()).await? else {
            return Ok(None);
        };
        Ok(Some(StoredReport { report: document.head.common, has_owner: !document.parts.is_empty() }))
    }

    /// Fails if the month has a report with the same title and tenants, or if the owner has too many.
    pub async fn add(&self, report: ClosedReport) -> Result<ReportId, WebError> {
        let id = ReportId::new(&report.definition);
        let archive = self.clone();
        self.take_turn(id, async move {
            let owner = report.definition.owner();
            check_room(archive.list().await?, id, &owner)?;
            archive.reports.write(&id.to_string(), None, report, &BTreeMap::from([(owner, ())])).await?;
            Ok(id)
        })
        .await
    }

    pub async fn delete(&self, id: ReportId) -> Result<(), WebError> {
        let archive = self.clone();
        self.take_turn(id, async move {
            archive.links.delete(&format_serial(id.serial)).await?;
            archive.reports.delete(&id.to_string()).await
        })
        .await
    }

    /// Returns the serial numbers of the reports that have a link.
    pub async fn list_links(&self) -> Result<BTreeSet<u64>, WebError> {
        Ok(self.links.list().await?.keys().filter_map(|name| parse_hex(name)).collect())
    }

    pub async fn read_link(&self, serial: u64) -> Result<Option<ReportLink>, WebError> {
        let document = self.links.read_if_intact::<ReportLink, ()>(&format_serial(serial)).await?;
        Ok(document.map(|document| document.head.common))
    }

    /// Returns the secret of the report's link. Makes a link unless it has a valid one.
    pub async fn share(&self, id: ReportId, is_access_open: bool) -> Result<String, WebError> {
        let archive = self.clone();
        self.take_turn(id, async move {
            let name = format_serial(id.serial);
            match archive.read_link(id.serial).await? {
                Some(link) if link.is_valid(is_access_open) => return Ok(link.secret),
                _ => archive.links.delete(&name).await?,
            }

            let secret = format!("{name}{:032x}", rand::random::<u128>());
            let link = ReportLink { report: id.to_string(), secret, was_access_open: is_access_open };
            Ok(archive.links.write::<_, ()>(&name, None, link, &BTreeMap::new()).await?.common.secret)
        })
        .await
    }

    pub async fn withdraw(&self, id: ReportId) -> Result<(), WebError> {
        self.links.delete(&format_serial(id.serial)).await
    }

    pub async fn open_link(&self, secret: &str, is_access_open: bool) -> Result<Option<ClosedReport>, WebError> {
        let Some(serial) = parse_serial(secret) else { return Ok(None) };
        let Some(link) = self.read_link(serial).await? else { return Ok(None) };
        // The time that it takes to compare hashes says nothing about the secret.
        if link_id(&link.secret) != link_id(secret) || !link.is_valid(is_access_open) {
            return Ok(None);
        }

        let Some(id) = ReportId::parse(&link.report) else { return Ok(None) };
        Ok(self.read(&id).await?.map(|stored| stored.report))
    }

    /// Runs one change of an owner's reports at a time, in a task that goes on if the client disconnects.
    async fn take_turn<T: Send + 'static>(
        &self,
        id: ReportId,
        change: impl Future<Output = Result<T, WebError>> + Send + 'static,
    ) -> Result<T, WebError> {
        let store = self.store.clone();
        let folder = format!("{SHARED_FOLDER}/report-claims/{:016x}", id.owner);
        match tokio::spawn(async move { with_lease(&store, &folder, change).await }).await {
            Ok(Err(WebError::Busy)) => Err(WebError::Late),
            Ok(result) => result,
            Err(_) => Err(WebError::Stopping),
        }
    }
}

pub fn check_room(mut others: Vec<ReportId>, id: ReportId, owner: &TenantId) -> Result<(), WebError> {
    others.retain(|other| other.owner == id.owner);
    let of_month = Vec::from_iter(others.iter().filter(|other| other.month == id.month));
    if of_month.iter().any(|other| other.subject == id.subject) {
        return Err(WebError::Conflict(format!(
            "{} is closed already for this title and these tenants. A correction needs another title.",
            id.month.title()
        )));
    }
    if others.len() >= MAX_REPORTS || of_month.len() >= MAX_REPORTS_PER_MONTH {
        return Err(WebError::Invalid(format!(
            "tenant {owner} can have {MAX_REPORTS} reports, and {MAX_REPORTS_PER_MONTH} for a month; delete some first"
        )));
    }
    Ok(())
}
