//! The projects of a closed report that another installation has published by a link.

use crate::archive::ClosedReport;
use crate::content::{ProjectContent, ReportContent};
use crate::definition::{MAX_NAME_CHARS, MAX_TENANTS};
use crate::error::ReportError;
use crate::period::ReportPeriod;
use crate::totals::MonthTotals;
use links::{InstallationError, OtherInstallations};
use page_html::format::format_time;
use serde::{Deserialize, Serialize};

/// What the link of a report serves as JSON. It names no tenant, and leaves out the projects that the report includes.
#[derive(Serialize, Deserialize)]
pub struct PublishedTotals {
    month: ReportPeriod,
    currency: String,
    projects: Vec<PublishedProject>,
}

#[derive(Serialize, Deserialize)]
struct PublishedProject {
    name: String,
    totals: MonthTotals,
}

impl PublishedTotals {
    pub fn of_report(report: &ClosedReport) -> PublishedTotals {
        let own = report.definition.projects.iter().zip(&report.totals);
        PublishedTotals {
            month: report.definition.month,
            currency: report.prices.currency.clone(),
            projects: own
                .map(|(project, totals)| PublishedProject { name: project.name.clone(), totals: totals.clone() })
                .collect(),
        }
    }
}

/// Returns the obstacles to closing the report. An installation that cannot be read is a project without figures.
pub async fn add_included(
    content: &mut ReportContent,
    installations: &OtherInstallations,
) -> Result<Vec<String>, ReportError> {
    let mut obstacles = Vec::new();
    for included in content.definition.included_reports.clone() {
        let name = &included.installation;
        installations.check_name(name).map_err(|error| ReportError::Invalid(error.to_string()))?;
        let path = format!("/reports/{}?format=json", included.secret());
        let why = match installations.fetch_json::<PublishedTotals>(name, &path).await {
            Ok(Some(published)) if published.month == content.definition.month => {
                add_projects(content, name, published);
                continue;
            }
            Ok(Some(published)) => format!("it is that of {}", published.month.title()),
            Ok(None) | Err(InstallationError::Refused(_, 404)) => "its link was withdrawn, or is incomplete".to_owned(),
            Err(error) => error.to_string(),
        };
        obstacles.push(format!("The report of {name} cannot be included: {why}."));
        let note = format!(
            "Its figures are unknown, because they could not be read on {}.",
            format_time(content.collected_ms / 1000)
        );
        content.projects.push(ProjectContent { name: name.clone(), notes: vec![note], ..ProjectContent::default() });
    }
    Ok(obstacles)
}

fn add_projects(content: &mut ReportContent, installation: &str, published: PublishedTotals) {
    for PublishedProject { name, mut totals } in published.projects.into_iter().take(MAX_TENANTS) {
        let mut name = String::from_iter(name.chars().filter(|one| !one.is_control()).take(MAX_NAME_CHARS));
        if content.projects.iter().any(|other| other.name == name) {
            name = format!("{name} ({installation})");
        }
        let mut notes =
            vec![format!("From the closed report of {installation}, at its prices. The chart leaves it out.")];
        if published.currency != content.prices.currency && (totals.cost.is_some() || totals.market_value.is_some()) {
            totals.cost = None;
            totals.market_value = None;
            notes.push("Its cost and market value are in another currency, and are left out.".into());
        }
        if !totals.is_traffic_whole || !totals.is_usage_whole {
            notes.push("It was not fully counted; that report has the details.".into());
        }
        content.projects.push(ProjectContent { name, current: totals, notes, ..ProjectContent::default() });
    }
}
