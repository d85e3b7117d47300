//! `GET /figures`: what the applications of some tenants served, and their availability.

use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use control::catalog::counts::IncompleteCause;
use counts::figures::{AVAILABILITY_EXPLANATION, DAY_MS, FigureQuery, FigureStep, PeriodFigures, TenantFigures};
use encoding::csv::csv_text;
use integrity::usage_reports::{format_day, parse_day};
use model::TenantId;
use model::clock::unix_millis;
use serde::{Deserialize, Serialize};

const DEFAULT_DAYS: i64 = 30;
const MAX_DAYS: i64 = 366;
const MAX_NAME_BYTES: usize = 2048;
/// Of all applications together.
const MAX_STEPS: usize = 100_000;
/// A step without its names, in memory and as text.
const STEP_BYTES: usize = 800;
const CSV_HEADER: &str = "start,end,tenant,application,requests,failed_requests,delivered_bytes,lines,line_bytes,\
    availability,coverage,incomplete\n";

#[derive(Deserialize)]
pub struct FigureParams {
    from: Option<String>,
    to: Option<String>,
    step: Option<FigureStep>,
    application: Option<String>,
    #[serde(default)]
    format: ResponseFormat,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ResponseFormat {
    #[default]
    Json,
    Csv,
}

#[derive(Serialize)]
struct FigureResponse {
    availability_explanation: &'static str,
    tenants: Vec<TenantWithFigures>,
}

/// Times are Unix seconds.
#[derive(Serialize)]
struct TenantWithFigures {
    tenant: TenantId,
    start: i64,
    end: i64,
    step: i64,
    counted_until: Option<i64>,
    incomplete: Vec<IncompleteTime>,
    applications: Vec<ApplicationWithFigures>,
}

#[derive(Serialize)]
struct IncompleteTime {
    start: i64,
    end: i64,
    cause: IncompleteCause,
}

#[derive(Serialize)]
struct ApplicationWithFigures {
    name: String,
    total: PeriodFigures,
    steps: Vec<PeriodFigures>,
}

pub async fn report_figures(request: WebRequest, Query(params): Query<FigureParams>) -> Result<Response, WebError> {
    let tenants = read_tenants(&request, &params.to_query(unix_millis() / DAY_MS)?).await?;
    match params.format {
        ResponseFormat::Json => {
            Ok(Json(FigureResponse { availability_explanation: AVAILABILITY_EXPLANATION, tenants }).into_response())
        }
        ResponseFormat::Csv => {
            let mut csv = CSV_HEADER.to_owned();
            for tenant in &tenants {
                tenant.write_csv(&mut csv);
            }
            let disposition = "attachment; filename=figures.csv";
            Ok(([(header::CONTENT_TYPE, "text/csv"), (header::CONTENT_DISPOSITION, disposition)], csv).into_response())
        }
    }
}

async fn read_tenants(request: &WebRequest, query: &FigureQuery) -> Result<Vec<TenantWithFigures>, WebError> {
    let mut tenants = Vec::new();
    let mut step_count = 0;
    for admitted in tenancy::admit_reads(request.backends.gate.store.limits(), &request.caller)? {
        let figures = request.backends.counts.read_figures(&admitted, query).await?;
        for (name, application) in &figures.applications {
            step_count += application.steps.len();
            if step_count > MAX_STEPS {
                return Err(WebError::Invalid(format!(
                    "the figures have more than {MAX_STEPS} steps; name an application, fewer days or a longer step"
                )));
            }
            // Each row of a CSV repeats the names.
            let row_bytes = STEP_BYTES + 2 * (name.len() + admitted.tenant().as_str().len());
            request.memory.charge(((application.steps.len() + 1) * row_bytes) as u64)?;
        }
        tenants.push(TenantWithFigures::new(admitted.tenant().clone(), figures));
    }
    Ok(tenants)
}

impl FigureParams {
    /// `today` counts the days since the Unix epoch.
    fn to_query(&self, today: i64) -> Result<FigureQuery, WebError> {
        let last = parse_day_or(self.to.as_deref(), today)?;
        let first = parse_day_or(self.from.as_deref(), last + 1 - DEFAULT_DAYS)?;
        if !(0..MAX_DAYS).contains(&(last - first)) {
            return Err(WebError::Invalid(format!("from and to must span 1 to {MAX_DAYS} days")));
        }

        let mut query = FigureQuery::new(first * DAY_MS, (last + 1) * DAY_MS, self.step.unwrap_or(FigureStep::Whole));
        if let Some(name) = &self.application {
            if !(1..=MAX_NAME_BYTES).contains(&name.len()) {
                return Err(WebError::Invalid(format!("the name of an application has 1 to {MAX_NAME_BYTES} bytes")));
            }
            query.applications = Some(vec![name.clone()]);
        }
        Ok(query)
    }
}

fn parse_day_or(text: Option<&str>, default: i64) -> Result<i64, WebError> {
    let Some(text) = text else { return Ok(default) };
    parse_day(text).ok_or_else(|| WebError::Invalid(format!("{text:?} is not a day such as 2026-03-01")))
}

impl TenantWithFigures {
    fn new(tenant: TenantId, figures: TenantFigures) -> TenantWithFigures {
        let mut incomplete = Vec::new();
        for range in figures.incomplete {
            let start = range.start_ms.max(figures.start_ms) / 1000;
            let end = range.end_ms.min(figures.end_ms) / 1000;
            incomplete.push(IncompleteTime { start, end, cause: range.cause });
        }

        let mut applications = Vec::new();
        for (name, application) in figures.applications {
            applications.push(ApplicationWithFigures { name, total: application.total, steps: application.steps });
        }
        TenantWithFigures {
            tenant,
            start: figures.start_ms / 1000,
            end: figures.end_ms / 1000,
            step: figures.step_ms / 1000,
            counted_until: figures.counted_until_ms.map(|time_ms| time_ms / 1000),
            incomplete,
            applications,
        }
    }

    fn write_csv(&self, csv: &mut String) {
        for application in &self.applications {
            let names = format!("{},{}", csv_text(self.tenant.as_str()), csv_text(&application.name));
            for (index, figures) in application.steps.iter().enumerate() {
                let start = self.start + index as i64 * self.step;
                let end = start + self.step;
                let is_incomplete = self.incomplete.iter().any(|time| time.start < end && start < time.end);
                let times = format!("{},{}", format_hour(start), format_hour(end));
                csv.push_str(&format!("{times},{names},{},{is_incomplete}\n", format_columns(figures)));
            }
        }
    }
}

fn format_hour(unix_seconds: i64) -> String {
    let hours = unix_seconds.div_euclid(3600);
    format!("{}T{:02}:00:00Z", format_day(hours.div_euclid(24)), hours.rem_euclid(24))
}

fn format_columns(figures: &PeriodFigures) -> String {
    let PeriodFigures { requests, lines, line_bytes, coverage, .. } = figures;
    let failed_requests = figures.known_failures().map(|count| count.to_string()).unwrap_or_default();
    let delivered = figures.delivered_bytes.map(|bytes| bytes.to_string()).unwrap_or_default();
    let availability = figures.availability.map(|share| share.to_string()).unwrap_or_default();
    format!("{requests},{failed_requests},{delivered},{lines},{line_bytes},{availability},{coverage:.4}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::counts::IncompleteRange;
    use counts::figures::ApplicationFigures;

    #[test]
    fn a_csv_leaves_unknown_values_empty_and_marks_incomplete_steps() {
        let served = PeriodFigures { requests: 4, availability: Some(0.75), coverage: 1.0, ..Default::default() };
        let application = ApplicationFigures { steps: vec![PeriodFigures::default(), served], ..Default::default() };
        let figures = TenantFigures {
            end_ms: 2 * DAY_MS,
            step_ms: DAY_MS,
            applications: [("=a,b".to_owned(), application)].into(),
            incomplete: vec![IncompleteRange { start_ms: i64::MIN, end_ms: DAY_MS, cause: IncompleteCause::Expired }],
            ..TenantFigures::default()
        };

        let mut csv = String::new();
        TenantWithFigures::new(TenantId::ouro(), figures).write_csv(&mut csv);
        let expected = [
            r#"1970-01-01T00:00:00Z,1970-01-02T00:00:00Z,ouro,"'=a,b",0,0,,0,0,,0.0000,true"#,
            r#"1970-01-02T00:00:00Z,1970-01-03T00:00:00Z,ouro,"'=a,b",4,0,,0,0,0.75,1.0000,false"#,
        ];
        assert_eq!(Vec::from_iter(csv.lines()), expected);
    }
}
