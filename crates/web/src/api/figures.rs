//! `GET /figures`: what the services and applications of some tenants served, and their availability.

use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use counts::figures::{FigureListing, FigureQuery, FigureStep, parse_days};
use integrity::usage_reports::today;
use serde::{Deserialize, Serialize};
use services::ServiceResources;

const CSV_HEADERS: [(header::HeaderName, &str); 2] =
    [(header::CONTENT_TYPE, "text/csv"), (header::CONTENT_DISPOSITION, "attachment; filename=figures.csv")];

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
struct FigureReport {
    #[serde(flatten)]
    listing: FigureListing,
    resources: Vec<ServiceResources>,
}

pub async fn report_figures(request: WebRequest, Query(params): Query<FigureParams>) -> Result<Response, WebError> {
    let days = parse_days(params.from.as_deref(), params.to.as_deref(), today())?;
    let query = FigureQuery::for_days(days, params.step.unwrap_or(FigureStep::Whole), params.application)?;
    let admitted = tenancy::admit_reads(request.backends.gate.store.limits(), &request.caller)?;

    let services = &request.backends.services;
    let listing = services.list_figures(&admitted, &query, &request.memory).await?;
    Ok(match params.format {
        ResponseFormat::Json => {
            let resources = services.list_resources(&admitted, &query, &request.memory).await?;
            Json(FigureReport { listing, resources }).into_response()
        }
        ResponseFormat::Csv => (CSV_HEADERS, listing.format_csv()).into_response(),
    })
}
