//! The routes of what tenants and their applications sent and stored.

use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use integrity::usage_reports::{format_day, today};
use model::TenantId;
use querier::UsageTenants;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;
use tenancy::{AccessGrants, TenantRight};
use usage::{HostingPrices, UsageByTenant, UsageError, UsageViewer};
use usage::{read_applications, read_current_rows, read_unflushed, select_days};

#[derive(Deserialize)]
pub struct UsageParams {
    from: Option<String>,
    to: Option<String>,
    format: Option<String>,
    partial_response: Option<bool>,
}

#[derive(Deserialize)]
pub struct UsageTenantParams {
    tenant: Option<TenantId>,
}

#[derive(Serialize)]
struct UsageReport<'a> {
    #[serde(flatten)]
    report: UsageByTenant<'a>,
    hosting_prices: HostingPrices,
    warnings: Vec<String>,
}

pub async fn report_usage(
    request: WebRequest,
    Query(params): Query<UsageParams>,
    Query(only): Query<UsageTenantParams>,
) -> Result<Response, WebError> {
    let backends = &request.backends;
    let prices = &backends.settings.prices;
    let grants = request.grants()?;
    let days = params.days()?;

    let file_name = name_file(only.tenant.as_ref(), &days);
    let shown = select_tenants(&grants, only.tenant);
    let is_shown = |tenant: &TenantId| shown.contains(tenant);
    let unflushed = read_unflushed(&backends.querier, &days, params.partial_response, &shown).await?;
    let rows = read_current_rows(&unflushed, &backends.store, prices, days, UsageViewer::of(&grants), is_shown).await?;
    let report = UsageByTenant::new(rows, prices, backends.gate.store.limits());
    if params.is_csv() {
        return Ok(csv_response(report.format_csv(), &file_name, &unflushed.warnings));
    }
    let hosting_prices = backends.settings.hosting_prices;
    Ok(Json(UsageReport { report, hosting_prices, warnings: unflushed.warnings }).into_response())
}

pub async fn report_applications(request: WebRequest, Query(params): Query<UsageParams>) -> Result<Response, WebError> {
    let backends = &request.backends;
    let admitted = request.admit_one_read("applications")?;
    let days = params.days()?;

    let file_name = name_file(Some(admitted.tenant()), &days);
    let prices = &backends.settings.prices;
    let accepts_partial = params.partial_response;
    let report = read_applications(&backends.counts, &admitted, prices, days, accepts_partial, &request.memory).await?;
    if params.is_csv() {
        return Ok(csv_response(report.format_csv(), &file_name, &report.warnings));
    }
    Ok(Json(report).into_response())
}

/// Returns the tenants that the caller may read, or `only` if it is one of them.
fn select_tenants(grants: &AccessGrants, only: Option<TenantId>) -> UsageTenants {
    if only.is_none() && grants.allows_everywhere(TenantRight::Read) {
        return UsageTenants::All;
    }
    let named = only.map_or_else(|| grants.tenants.keys().cloned().collect(), |tenant| vec![tenant]);
    UsageTenants::Listed(named.into_iter().filter(|tenant| grants.allows(tenant, TenantRight::Read)).collect())
}

/// The name of a tenant has no character that a quoted header value would have to escape.
fn name_file(tenant: Option<&TenantId>, days: &RangeInclusive<i64>) -> String {
    let tenant = tenant.map(|tenant| format!("{tenant}-")).unwrap_or_default();
    format!("usage-{tenant}{}-{}.csv", format_day(*days.start()), format_day(*days.end()))
}

fn csv_response(csv: String, file_name: &str, warnings: &[String]) -> Response {
    let disposition = format!("attachment; filename=\"{file_name}\"");
    let headers = [(header::CONTENT_TYPE, "text/csv"), (header::CONTENT_DISPOSITION, disposition.as_str())];
    querier::add_warning_header((headers, csv).into_response(), warnings)
}

impl UsageParams {
    fn is_csv(&self) -> bool {
        self.format.as_deref() == Some("csv")
    }

    fn days(&self) -> Result<RangeInclusive<i64>, UsageError> {
        select_days(self.from.as_deref(), self.to.as_deref(), today())
    }
}
