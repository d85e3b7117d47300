//! The tool `health`.

use crate::answer::{ToolAnswer, format_seconds};
use crate::call::ToolCall;
use crate::error::ToolError;
use crate::marking::{mark_name, mark_text};
use client::health_listing::{HealthListing, ListedApplication, UnknownTenant};
use insights::ApplicationHealth;

const DEFAULT_LIMIT: usize = 15;
/// The next call also covers this time before the trouble, for comparison.
const LEAD_SECONDS: i64 = 900;

pub async fn report_health(call: &ToolCall) -> Result<String, ToolError> {
    let (path, page_params) = match call.api.tenant() {
        Some(_) => ("/api/v1/ouro/health", Vec::new()),
        None => ("/api/v1/ouro/health/all", vec![("all", "1".to_owned())]),
    };
    let time = call.arguments.range_seconds().end;
    let listing: HealthListing = call.api.get_json(path, &vec![("time", time.to_string())]).await?;

    let mut answer = ToolAnswer::new(&format!("Health at {}, worst first", format_seconds(time)));
    let mut warnings = Vec::new();
    for UnknownTenant { tenant, error } in &listing.unknown_tenants {
        warnings.push(format!("the health of tenant {tenant} is unknown: {error}"));
    }
    answer.add_warnings(&warnings);

    let applications = &listing.applications;
    let shown =
        answer.add_rows(applications.iter().map(format_application), call.arguments.limit.unwrap_or(DEFAULT_LIMIT));
    let troubled = applications[shown..].iter().filter(|one| one.status.health != ApplicationHealth::Ok).count();
    let rest = format!("applications, of which {troubled} are not ok. Set `tenant`, or raise `limit`");
    answer.add_left_out(applications.len() - shown, &rest);

    if let Some(worst) = applications.first() {
        answer.add_line(&suggest_next_call(call, worst));
    } else {
        call.check_tenant(&answer).await?;
        answer.add_line("No applications were found. Try an earlier `to`, or `names` of=metrics.");
    }
    Ok(answer.finish(&call.link("", page_params)))
}

fn format_application(ListedApplication { tenant, status }: &ListedApplication) -> String {
    let mut row = format!("{}: {} in tenant {}", status.health.name(), mark_name(&status.name), mark_name(tenant));
    if status.health == ApplicationHealth::Ok {
        return row;
    }

    let details = status.details.clone().unwrap_or_default();
    if let Some(since) = details.since {
        row += &format!(" since {}", format_seconds(since));
    }
    row += &format!(": {}", mark_text(details.reason.as_ref().unwrap_or(&status.badge)));
    if let Some(cause) = &details.cause {
        row += &format!(", cause {}", mark_text(cause));
    }
    row
}

fn suggest_next_call(call: &ToolCall, ListedApplication { tenant, status }: &ListedApplication) -> String {
    let tool = match status.health {
        ApplicationHealth::Ok => return "Next: `errors` or `changes` with an earlier `from`, for past trouble.".into(),
        ApplicationHealth::Failing | ApplicationHealth::Errors => "errors",
        ApplicationHealth::Silent | ApplicationHealth::Slow => "changes",
    };
    let mut next = format!("Next: `{tool}` tenant={} application={}", mark_name(tenant), mark_name(&status.name));

    let range = call.arguments.range_seconds();
    if let Some(since) = status.details.as_ref().and_then(|details| details.since)
        && since < range.start + LEAD_SECONDS
    {
        next += &format!(" from={}", format_seconds(since - LEAD_SECONDS));
    }
    if call.arguments.get("to").is_some() {
        next += &format!(" to={}", format_seconds(range.end));
    }
    next + "\nFor a slow application, use `trace` without an id."
}
