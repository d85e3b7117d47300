//! Turns an OTLP exporter and its `otelcol.auth` component into the endpoint for one signal.

use crate::alloy::conversion::AlloyComponent;
use crate::alloy::jobs::JobBuilder;
use crate::alloy::report::{AlloyResult, fail};
use crate::alloy::schema::ComponentRole::*;
use crate::alloy::value::{AlloyContent, AlloyValue};

pub fn build_endpoint(exporter: &AlloyComponent, signal: &str, builder: &JobBuilder<'_>) -> AlloyResult<AlloyValue> {
    let settings = &exporter.settings;
    let mut endpoint = AlloyValue::object(settings.line).with("name", &*format!("{} {signal}", exporter.id));
    for key in ["headers", "proxy_url"] {
        if let Some(value) = settings.get(key) {
            endpoint.set(key, value.clone());
        }
    }

    let mut tls = settings.get("tls").cloned().unwrap_or(AlloyValue::object(settings.line));
    let is_insecure = tls.take("insecure").is_some_and(|value| matches!(value.content, AlloyContent::Bool(true)));
    if !tls.is_zero() {
        endpoint.set("tls_config", tls);
    }

    if let Some(url) = settings.get(&format!("{signal}_endpoint")) {
        endpoint.set("url", url.clone());
    } else if let Some(address) = settings.get("endpoint") {
        let mut base = address.as_text().unwrap_or_default().trim_end_matches('/').to_owned();
        if exporter.role == (OtlpExporter { is_grpc: true }) {
            base = http_address(&base, is_insecure);
            let shown = settings::redact_url(&base);
            let text = format!("the agent sends OTLP over HTTP, not gRPC; without --address, {shown} must take that");
            builder.environment.report.warn(address.line, text);
        }
        endpoint.set("url", AlloyValue::new(address.line, &*format!("{base}/v1/{signal}")));
    }

    if let Some(link) = settings.get("auth") {
        let (auth, export) = builder.graph.resolve(link)?;
        builder.graph.charge(auth.settings.memory_bytes(), link.line)?;
        match (auth.role, export) {
            (Refused, _) => {}
            (OtlpCredentials("headers"), "handler") => add_headers(&mut endpoint, auth.settings.items_of("headers"))?,
            (OtlpCredentials(key), "handler") => endpoint.set(key, auth.settings.clone()),
            _ => return fail(link.line, format!("{}.{export} has no credentials", auth.id)),
        }
    }
    Ok(endpoint)
}

/// OTLP's default port for HTTP is beside that for gRPC. Ouro takes both on one port.
fn http_address(grpc_address: &str, is_insecure: bool) -> String {
    let (scheme, host) = grpc_address.split_once("://").unwrap_or(("", grpc_address));
    let scheme = if is_insecure && scheme != "https" { "http" } else { "https" };
    let host = host.trim_start_matches('/');
    match host.strip_suffix(":4317") {
        Some(name) => format!("{scheme}://{name}:4318"),
        None => format!("{scheme}://{host}"),
    }
}

fn add_headers(endpoint: &mut AlloyValue, blocks: &[AlloyValue]) -> AlloyResult<()> {
    const MAX_HEADERS: usize = 100;
    if let Some(block) = blocks.get(MAX_HEADERS) {
        return fail(block.line, format!("there are more than {MAX_HEADERS} headers"));
    }

    let mut headers = endpoint.take("headers").unwrap_or(AlloyValue::object(endpoint.line));
    for block in blocks {
        match (block.text_of("action").unwrap_or("upsert"), block.text_of("key"), block.get("value")) {
            ("insert", Some(key), _) if headers.get(key).is_some() => {}
            ("insert" | "upsert", Some(key), Some(value)) => headers.set(key, value.clone()),
            _ => return fail(block.line, "a header needs a key, a value, and the action insert or upsert"),
        }
    }
    endpoint.set("headers", headers);
    Ok(())
}
