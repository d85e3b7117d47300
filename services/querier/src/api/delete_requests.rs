//! Delete requests: Loki's API for logs, Prometheus' admin API for series, and one like Loki's for spans. All of them also
//! list and cancel requests here.

use crate::api::api_request::{ApiRequest, endpoint};
use crate::api::dialect::{ApiDialect, LOKI_API, PROMETHEUS_API};
use crate::api::loki_json;
use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use crate::querier::Querier;
use axum::Router;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use control::deletes::{DeleteCommand, DeleteProgress, DeleteReply, DeleteRequest};
use eval::json;
use http_server::{DELETE, GET, POST, PUT, RouteTable};
use model::{Reason, Signal, TenantId};
use tenancy::RequestCaller;

/// The maximum number of selectors in one call.
const MAX_SELECTORS: usize = 20;

/// Tempo has no API for this. A trace is deleted by its id alone, so the start is optional.
const SPAN_API: ApiDialect = ApiDialect { signal: Signal::Traces, requires_start: false, ..LOKI_API };

pub fn routes(querier: Querier) -> Router {
    let list = |api: &'static ApiDialect| endpoint(move |request| list_requests(request, api));
    let create = |api: &'static ApiDialect| endpoint(move |request| create_requests(request, api));
    let cancel = |api: &'static ApiDialect| endpoint(move |request| cancel_request(request, api));

    RouteTable::new(querier)
        .route("/loki/api/v1/delete", GET, list(&LOKI_API))
        .route("/loki/api/v1/delete", POST.or(PUT), create(&LOKI_API))
        .route("/loki/api/v1/delete", DELETE, cancel(&LOKI_API))
        .route("/prometheus/api/v1/admin/tsdb/delete_series", GET, list(&PROMETHEUS_API))
        .route("/prometheus/api/v1/admin/tsdb/delete_series", POST.or(PUT), create(&PROMETHEUS_API))
        .route("/prometheus/api/v1/admin/tsdb/delete_series", DELETE, cancel(&PROMETHEUS_API))
        .route("/tempo/api/delete", GET, list(&SPAN_API))
        .route("/tempo/api/delete", POST.or(PUT), create(&SPAN_API))
        .route("/tempo/api/delete", DELETE, cancel(&SPAN_API))
        .into_router()
}

fn empty_response(api: &ApiDialect, result: Result<(), QueryError>) -> Response {
    match result {
        Ok(()) => StatusCode::NO_CONTENT.into_response(),
        Err(error) => (api.failure)(&error),
    }
}

/// Returns the tenant if it may delete rows.
fn admit_deletion(querier: &Querier, caller: &RequestCaller) -> Result<TenantId, QueryError> {
    let only = tenancy::admit_manage(&querier.state.limits, caller)?;
    match only.limits().deletion {
        true => Ok(only.tenant().clone()),
        false => {
            let text = format!("tenant {} may not delete rows (limits.deletion is false)", only.tenant());
            Err(QueryError::new(Reason::Forbidden, text))
        }
    }
}

/// A replica cannot read a command that names a signal which it does not know. A signal has shards once all know it.
fn check_signal_is_known(querier: &Querier, signal: Signal) -> Result<(), QueryError> {
    if signal.is_initial() || querier.backends().heads.has_shards(signal) {
        return Ok(());
    }
    let text = format!(
        "the cluster has no shards of {signal} yet; it gets them once all members are upgraded, unless \
         shards.{signal} is 0"
    );
    Err(QueryError::new(Reason::Unavailable, text))
}

async fn create_requests(ApiRequest { querier, caller, params, .. }: ApiRequest, api: &ApiDialect) -> Response {
    let signal = api.signal;
    let result = async {
        let tenant = admit_deletion(&querier, &caller)?;
        check_signal_is_known(&querier, signal)?;
        check_parameters(&params, api)?;
        // A clock that is ahead would extend the request to rows that have not arrived yet.
        let now = querier.backends().heads.agreed_time_ms().await;
        let (start, end) = parse_range(&params, api, now)?;
        let selectors = parse_selectors(&params, api)?;
        for query in selectors {
            // Before the commit, so that a client cannot avoid the line by disconnecting.
            telemetry::audit(
                "deletion requested",
                caller.name(),
                format_args!("{signal} of {tenant} from {start} to {end}: {query}"),
            );
            let command = DeleteCommand::Request { tenant: tenant.clone(), signal, query, start, end, created: now };
            check_reply(querier.backends().commit_delete(&command, &caller).await?)?;
        }
        Ok(())
    };
    empty_response(api, result.await)
}

/// A misspelt or empty `start` or `end` would count as absent, and so extend the deletion. Loki's `max_interval` only
/// divides its work.
fn check_parameters(params: &RequestParams, api: &ApiDialect) -> Result<(), QueryError> {
    for (name, value) in params.iter() {
        let text = match name {
            "start" | "end" if value.is_empty() => format!("{name} is empty"),
            "start" | "end" | "max_interval" => continue,
            _ if name == api.selector_param => continue,
            _ => {
                format!("unknown parameter \"{name:.80}\"; a delete request has {}, start and end", api.selector_param)
            }
        };
        return Err(QueryError::bad_input(text));
    }
    Ok(())
}

/// Returns the selectors after checking that each can be parsed.
fn parse_selectors(params: &RequestParams, api: &ApiDialect) -> Result<Vec<String>, QueryError> {
    let name = api.selector_param;
    let all: Vec<String> = params.get_all(name).filter(|text| !text.is_empty()).map(str::to_owned).collect();
    match all.len() {
        0 => return Err(QueryError::bad_input(format!("{name} is not set"))),
        count if count > MAX_SELECTORS => {
            let text = format!("the request has {count} selectors, the limit is {MAX_SELECTORS}");
            return Err(QueryError::bad_input(text));
        }
        _ => {}
    }

    for text in &all {
        delete_filter::check_new_selector(api.signal, text)?;
    }
    Ok(all)
}

/// Returns start and end in the signal's time unit, both inclusive.
fn parse_range(params: &RequestParams, api: &ApiDialect, now: i64) -> Result<(i64, i64), QueryError> {
    let now = now.saturating_mul(api.signal.units_per_milli());
    let start = params.get_parsed("start", api.parse_time)?;
    if start.is_none() && api.requires_start {
        return Err(QueryError::bad_input("start time not set"));
    }
    let start = start.unwrap_or(i64::MIN);
    let end = params.get_parsed("end", api.parse_time)?.unwrap_or(now);
    if end > now {
        return Err(QueryError::bad_input("deletes in the future are not allowed"));
    }
    if start > end {
        return Err(QueryError::bad_input("start time can't be greater than end time"));
    }
    Ok((start, end))
}

async fn cancel_request(ApiRequest { querier, caller, params, .. }: ApiRequest, api: &ApiDialect) -> Response {
    let signal = api.signal;
    let result = async {
        let tenant = admit_deletion(&querier, &caller)?;
        check_signal_is_known(&querier, signal)?;
        let id = params.get("request_id").ok_or_else(|| QueryError::bad_input("request_id is not set"))?;
        let request = DeleteRequest::parse_id(id).ok_or_else(unknown_request)?;
        let force = params.get("force") == Some("true");
        telemetry::audit(
            "cancellation of a deletion requested",
            caller.name(),
            format_args!("{signal} of {tenant}: {id}"),
        );
        let command = DeleteCommand::Cancel { tenant, signal, request, force };
        check_reply(querier.backends().commit_delete(&command, &caller).await?)
    };
    empty_response(api, result.await)
}

fn unknown_request() -> QueryError {
    QueryError::new(Reason::NotFound, "could not find delete request with given id")
}

fn check_reply(reply: DeleteReply) -> Result<(), QueryError> {
    match reply {
        DeleteReply::Accepted { .. } | DeleteReply::Done => Ok(()),
        DeleteReply::Unknown => Err(unknown_request()),
        DeleteReply::Begun => Err(QueryError::bad_input(
            "some of these rows have already been deleted; use force=true to cancel the request for the others",
        )),
        DeleteReply::Processed => {
            Err(QueryError::bad_input("deletion of request which is already processed is not allowed"))
        }
        DeleteReply::Full { open, limit } => {
            let text = format!("the tenant has {open} unprocessed delete requests, the limit is {limit}");
            Err(QueryError::new(Reason::OverLimit, text))
        }
        DeleteReply::Refused { why } => Err(QueryError::new(Reason::Unprocessable, why)),
    }
}

async fn list_requests(ApiRequest { querier, caller, .. }: ApiRequest, api: &ApiDialect) -> Response {
    let signal = api.signal;
    let result = async {
        let tenant = admit_deletion(&querier, &caller)?;
        let catalog = querier.backends().catalog.confirmed().await?;
        let mut out = String::new();
        let own = catalog.deletes().tenant_requests(&tenant).iter().filter(|request| request.signal == signal);
        json::write_list(&mut out, own, |out, request| write_request(out, request));
        Ok(out)
    };
    match result.await {
        Ok(out) => loki_json::json_response(out),
        Err(error) => (api.failure)(&error),
    }
}

/// Writes a request. Times are Unix seconds.
fn write_request(out: &mut String, request: &DeleteRequest) {
    out.push_str(&format!("{{\"request_id\":\"{}\",\"start_time\":", request.id()));
    let millis = |time: i64| time.div_euclid(request.signal.units_per_milli());
    json::write_seconds(out, millis(request.start));
    out.push_str(",\"end_time\":");
    json::write_seconds(out, millis(request.end));
    out.push_str(",\"query\":");
    json::write_string(out, &request.query);
    let status = match request.progress {
        DeleteProgress::Received | DeleteProgress::Begun => "received",
        DeleteProgress::Processed(_) => "processed",
    };
    out.push_str(&format!(",\"status\":\"{status}\",\"created_at\":"));
    json::write_seconds(out, request.created);
    out.push('}');
}
