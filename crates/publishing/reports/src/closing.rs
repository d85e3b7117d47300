//! Turns a checked definition into a draft, or into a closed report.

use crate::archive::{ClosedReport, ReportFiles};
use crate::collect::{DraftRemarks, FigureBasis, ReportBackends, collect_report};
use crate::content::{ProjectContent, ReportContent};
use crate::csv::render_csv;
use crate::definition::ReportDefinition;
use crate::error::ReportError;
use crate::page::render_page;
use model::clock::unix_millis;
use serde::Serialize;

#[derive(Serialize)]
pub struct ReportDraft {
    #[serde(flatten)]
    files: ReportFiles,
    #[serde(flatten)]
    remarks: DraftRemarks,
}

pub async fn draft_report(
    backends: &ReportBackends<'_>,
    definition: ReportDefinition,
) -> Result<ReportDraft, ReportError> {
    // Only the stored counts tell what prevents closing.
    let now_ms = unix_millis();
    let (mut content, mut remarks) =
        collect_report(backends, definition.clone(), now_ms, FigureBasis::StoredCounts).await?;
    if !remarks.uncounted.is_empty() {
        let uncounted = remarks.uncounted;
        (content, remarks) = collect_report(backends, definition, now_ms, FigureBasis::AllRows).await?;
        remarks.prepend_obstacles(uncounted);
    }
    Ok(ReportDraft { files: render_files(&content), remarks })
}

/// Returns the report for [`crate::add_report`]. Fails if its draft has obstacles.
pub async fn close_report(
    backends: &ReportBackends<'_>,
    definition: ReportDefinition,
) -> Result<ClosedReport, ReportError> {
    let (mut content, DraftRemarks { obstacles, .. }) =
        collect_report(backends, definition, unix_millis(), FigureBasis::StoredCounts).await?;
    if !obstacles.is_empty() {
        return Err(ReportError::Conflict(format!("The report cannot be closed yet. {}", obstacles.join(" "))));
    }

    content.is_closed = true;
    Ok(ClosedReport::new(&content, render_files(&content)))
}

/// Returns the page and the CSV file of a definition whose projects have no data. For fuzzing.
#[doc(hidden)]
pub fn render_empty_report(json: &[u8]) -> Option<(String, String)> {
    let definition: ReportDefinition = serde_json::from_slice(json).ok()?;
    let mut content = ReportContent::new(definition.checked().ok()?, Default::default(), 0);
    for project in &content.definition.projects {
        content.projects.push(ProjectContent { name: project.name.clone(), ..ProjectContent::default() });
    }
    let ReportFiles { html, csv } = render_files(&content);
    Some((html, csv))
}

pub fn render_files(content: &ReportContent) -> ReportFiles {
    ReportFiles { html: render_page(content), csv: render_csv(content) }
}
