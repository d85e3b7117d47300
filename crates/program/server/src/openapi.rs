//! Serves the description of the HTTP API. `proto/openapi/README.md` explains its files and their `x-` keys.

use anyhow::{Context, bail, ensure};
use axum::Router;
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use http_server::{GET, RouteTable};
use serde_json::{Map, Value, json};
use settings::yaml::{self, YamlLimits};
use std::sync::LazyLock;

macro_rules! embed {
    ($($name:literal,)*) => {
        &[$(($name, include_str!(concat!("../../../../proto/openapi/", $name)))),*]
    };
}

/// The names and texts of the files.
const PARTS: &[(&str, &str)] = embed! {
    "shared.yaml",
    "push.yaml",
    "otlp.yaml",
    "sentry.yaml",
    "loki.yaml",
    "loki-metadata.yaml",
    "prometheus.yaml",
    "prometheus-metadata.yaml",
    "promql-syntax.yaml",
    "tempo.yaml",
    "tempo-components.yaml",
    "jaeger.yaml",
    "jaeger-components.yaml",
    "rules.yaml",
    "alertmanager.yaml",
    "assistants.yaml",
    "deletion.yaml",
    "operations.yaml",
    "storage.yaml",
    "web-cluster.yaml",
    "web-doctor.yaml",
    "web-access.yaml",
    "web-reports.yaml",
    "web-projects.yaml",
    "web-sign-in.yaml",
    "web-health.yaml",
    "web-figures.yaml",
    "web-services.yaml",
    "web-changes.yaml",
    "web-dashboards.yaml",
    "web-links.yaml",
    "web-status-pages.yaml",
    "web-usage.yaml",
    "web-notifications.yaml",
    "web-subscriptions.yaml",
    "web-interface.yaml",
};

static DOCUMENT: LazyLock<anyhow::Result<String>> = LazyLock::new(|| Ok(build_document(PARTS)?.to_string()));

pub fn router() -> Router {
    RouteTable::new(()).route("/openapi.json", GET, serve_document).into_router()
}

async fn serve_document() -> Response {
    // The first request parses the files.
    match tokio::task::spawn_blocking(|| &*DOCUMENT).await {
        Ok(Ok(text)) => ([(header::CONTENT_TYPE, "application/json")], text.as_str()).into_response(),
        Ok(Err(error)) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}\n")).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

fn build_document(parts: &[(&str, &str)]) -> anyhow::Result<Value> {
    let mut document = json!({"info": {"version": env!("CARGO_PKG_VERSION")}});
    for (name, text) in parts {
        add_part(&mut document, text).with_context(|| format!("proto/openapi/{name}"))?;
    }

    let paths = remove_key(&mut document, "paths");
    let mut expanded = Map::new();
    for (path, item) in paths.as_object().into_iter().flatten() {
        expanded.extend(expand_path(path, item.clone(), &document).with_context(|| path.clone())?);
    }
    remove_key(&mut document, "x-traits");
    document["paths"] = expanded.into();
    Ok(document)
}

fn add_part(document: &mut Value, text: &str) -> anyhow::Result<()> {
    let part = yaml::parse(text, YamlLimits::FILE)?;
    part.check_keys()?;
    merge(document, serde_json::to_value(part.to_value())?)
}

/// Joins maps and lists. Any other value must be defined only once.
fn merge(target: &mut Value, addition: Value) -> anyhow::Result<()> {
    match (target, addition) {
        (Value::Object(target), Value::Object(addition)) => {
            for (key, value) in addition {
                merge(target.entry(key.clone()).or_insert(Value::Null), value).context(key)?;
            }
        }
        (Value::Array(target), Value::Array(addition)) => target.extend(addition),
        (target, addition) if target.is_null() => *target = addition,
        _ => bail!("is defined twice"),
    }
    Ok(())
}

/// Returns the path and its aliases, each with its operations in standard OpenAPI.
fn expand_path(path: &str, mut item: Value, document: &Value) -> anyhow::Result<Vec<(String, Value)>> {
    let aliases = remove_key(&mut item, "x-aliases");
    for operation in operations(&mut item) {
        apply_traits(operation, document)?;
    }
    if remove_key(&mut item, "x-post-form") == true {
        item["post"] = form_operation(item["get"].clone(), document)?;
    }

    let mut paths = vec![(path.to_owned(), item.clone())];
    for (index, alias) in strings(&aliases).enumerate() {
        let mut copy = item.clone();
        for operation in operations(&mut copy) {
            extend_id(operation, &format!("Alias{}", index + 1));
            operation["description"] = format!("An alias of `{path}`.").into();
        }
        paths.push((alias.to_owned(), copy));
    }
    Ok(paths)
}

fn apply_traits(operation: &mut Value, document: &Value) -> anyhow::Result<()> {
    let names = remove_key(operation, "x-traits");
    for name in strings(&names) {
        let mut addition = document["x-traits"][name].clone();
        ensure!(addition.is_object(), "the trait {name} is not defined");

        if let Some(Value::Object(responses)) = addition.get_mut("responses") {
            responses.retain(|status, _| operation["responses"].get(status).is_none());
        }
        merge(operation, addition)?;
    }
    Ok(())
}

/// Moves the query parameters of an operation into a form in its body.
fn form_operation(mut operation: Value, document: &Value) -> anyhow::Result<Value> {
    let mut form = json!({"schema": {"type": "object"}});
    let mut other_parameters = Vec::new();
    for written in operation["parameters"].as_array().into_iter().flatten() {
        let parameter = resolve(written, document)?;
        if parameter["in"] != "query" {
            other_parameters.push(written.clone());
            continue;
        }

        let name = parameter["name"].as_str().context("a parameter has no name")?;
        form["schema"]["properties"][name] = parameter["schema"].clone();
        if let Some(description) = parameter.get("description") {
            form["schema"]["properties"][name]["description"] = description.clone();
        }
        if let Some(example) = parameter.get("example") {
            form["example"][name] = example.clone();
        }
        if parameter["required"] == true {
            merge(&mut form["schema"]["required"], json!([name]))?;
        }
    }

    let is_required = form["schema"].get("required").is_some();
    let content = json!({"application/x-www-form-urlencoded": form});
    operation["requestBody"] = json!({"required": is_required, "content": content});
    operation["parameters"] = other_parameters.into();
    extend_id(&mut operation, "ByForm");
    Ok(operation)
}

/// Returns the target of a `$ref`, or any other value itself.
fn resolve<'v>(value: &'v Value, document: &'v Value) -> anyhow::Result<&'v Value> {
    let Some(reference) = value["$ref"].as_str() else { return Ok(value) };
    document.pointer(reference.trim_start_matches('#')).with_context(|| format!("{reference} is not defined"))
}

fn operations(item: &mut Value) -> impl Iterator<Item = &mut Value> {
    item.as_object_mut().into_iter().flat_map(Map::values_mut).filter(|value| value.get("operationId").is_some())
}

/// The ids of operations must be unique.
fn extend_id(operation: &mut Value, suffix: &str) {
    if let Some(Value::String(id)) = operation.get_mut("operationId") {
        id.push_str(suffix);
    }
}

fn remove_key(value: &mut Value, key: &str) -> Value {
    value.as_object_mut().and_then(|map| map.remove(key)).unwrap_or_default()
}

fn strings(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARED: &str = "
        x-traits:
          read: {parameters: [{name: tenant, in: header}], responses: {'400': shared, '403': shared}}
        components:
          parameters:
            Query: {name: q, in: query, required: true, schema: {type: string}, example: up}";

    #[test]
    fn traits_forms_and_aliases_become_standard_operations() {
        let part = "
            paths:
              /query:
                x-aliases: [/old]
                x-post-form: true
                get:
                  operationId: query
                  x-traits: [read]
                  parameters: [{$ref: '#/components/parameters/Query'}]
                  responses: {'400': own}";
        let document = build_document(&[("shared", SHARED), ("part", part)]).expect("a document");

        let schema = json!({"type": "object", "properties": {"q": {"type": "string"}}, "required": ["q"]});
        let content = json!({"application/x-www-form-urlencoded": {"schema": schema, "example": {"q": "up"}}});
        let expected = json!({
            "operationId": "queryByFormAlias1",
            "description": "An alias of `/query`.",
            "parameters": [{"name": "tenant", "in": "header"}],
            "requestBody": {"required": true, "content": content},
            "responses": {"400": "own", "403": "shared"},
        });
        assert_eq!(document["paths"]["/old"]["post"], expected);
        assert!(!document.to_string().contains("\"x-"), "{document}");
    }

    #[test]
    fn a_mistake_is_named_with_its_place() {
        for (part, expected) in [
            ("components: {parameters: {Query: {name: q}}}", "part: components: parameters: Query: name: is defined"),
            ("paths: {/a: {get: {operationId: a, x-traits: [reed]}}}", "/a: the trait reed is not defined"),
            ("paths: {/a: {x-post-form: true, get: {parameters: [{$ref: '#/b'}]}}}", "/a: #/b is not defined"),
        ] {
            let error = build_document(&[("shared", SHARED), ("part", part)]).expect_err(part);
            assert!(format!("{error:#}").contains(expected), "{error:#}");
        }
    }

    #[test]
    fn all_references_have_a_target() {
        let document = build_document(PARTS).expect("a document");
        let mut pending = vec![&document];
        while let Some(value) = pending.pop() {
            resolve(value, &document).expect("a target");
            pending.extend(value.as_array().into_iter().flatten());
            pending.extend(value.as_object().into_iter().flat_map(Map::values));
        }
    }
}
