//! The links of closed reports. They belong to the installation, and their visitors cause no query.

use crate::archive::{ClosedReport, ReportId, ReportLink, format_serial, parse_serial};
use crate::error::ReportError;
use documents::{DocumentKind, DocumentOwner, SavedDocument, SavedDocuments};
use links::{VisitedDocuments, decode_if_intact, link_id};
use std::sync::Arc;

pub struct SharedReports {
    links: VisitedDocuments<ReportLink>,
    reports: VisitedDocuments<ClosedReport>,
}

/// Returns the secret of the report's link. Makes a link unless it has a valid one.
pub async fn share_report(
    documents: &SavedDocuments,
    id: ReportId,
    is_access_open: bool,
) -> Result<String, ReportError> {
    let name = format_serial(id.serial);
    let secret = format!("{name}{:032x}", rand::random::<u128>());
    let link = ReportLink { report: id.to_string(), secret, was_access_open: is_access_open };

    let mut edit = documents.edit(&DocumentOwner::installation()).await?;
    loop {
        // Nobody could withdraw the link of a report that was deleted meanwhile.
        edit.read(DocumentKind::Report, &link.report).await?.ok_or(ReportError::UnknownReport)?;
        let read = edit.read(DocumentKind::ReportLink, &name).await;
        if let Some((existing, _)) = decode_if_intact::<ReportLink>(&name, read)?
            && existing.is_valid(is_access_open)
        {
            return Ok(existing.secret);
        }

        edit.put(DocumentKind::ReportLink, &name, SavedDocument::encode(&link)?);
        if edit.commit().await? {
            return Ok(link.secret);
        }
    }
}

pub async fn withdraw_link(documents: &SavedDocuments, id: ReportId) -> Result<(), ReportError> {
    Ok(documents.set(&DocumentOwner::installation(), DocumentKind::ReportLink, &format_serial(id.serial), None).await?)
}

impl SharedReports {
    pub fn new(documents: &SavedDocuments) -> SharedReports {
        SharedReports {
            links: VisitedDocuments::new(documents.clone(), DocumentKind::ReportLink),
            reports: VisitedDocuments::new(documents.clone(), DocumentKind::Report),
        }
    }

    pub async fn open_link(&self, secret: &str, is_access_open: bool) -> Result<Arc<ClosedReport>, ReportError> {
        let name = format_serial(parse_serial(secret).ok_or(ReportError::UnknownLink)?);
        // The time that it takes to compare hashes says nothing about the secret.
        let has_secret = |link: &ReportLink| link_id(&link.secret) == link_id(secret);
        let link = self.links.find(DocumentOwner::installation(), &name, has_secret).await?;
        let link = link.filter(|link| link.is_valid(is_access_open)).ok_or(ReportError::UnknownLink)?;

        self.reports.find(DocumentOwner::installation(), &link.report, |_| true).await?.ok_or(ReportError::UnknownLink)
    }
}
