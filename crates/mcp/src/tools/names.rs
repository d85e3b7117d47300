//! The tool `names`.

use crate::answer::ToolAnswer;
use crate::call::{APPLICATIONS_PATH, NameList, ToolCall};
use crate::error::ToolError;
use crate::marking::mark_name;
use model::percent;
use serde::Deserialize;

const DEFAULT_LIMIT: usize = 60;
const MAX_FETCHED_ATTRIBUTES: usize = 10_000;

/// Either the attributes of spans, or the values of one.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct AttributeListing {
    scopes: Vec<AttributeScope>,
    tag_values: Vec<TypedValue>,
}

#[derive(Deserialize)]
struct AttributeScope {
    name: String,
    tags: Vec<String>,
}

#[derive(Deserialize)]
struct TypedValue {
    value: String,
}

pub async fn list_names(call: &ToolCall) -> Result<String, ToolError> {
    let kind = call.arguments.get("of").unwrap_or_default();
    let label = call.arguments.get("label");
    let (page, NameList { data: mut names, warnings }) = match (kind, label) {
        ("tenants", None) => ("", NameList { data: call.list_tenants().await?, warnings: Vec::new() }),
        ("applications", None) => ("", fetch_applications(call).await?),
        ("metrics", None) => ("metrics", fetch_labels(call, "prometheus", Some("__name__")).await?),
        ("metrics" | "metric_labels", _) => ("metrics", fetch_labels(call, "prometheus", label).await?),
        ("log_labels", _) => ("logs", fetch_labels(call, "loki", label).await?),
        ("span_attributes", _) => ("traces", fetch_attributes(call, label).await?),
        _ => return Err(ToolError::Invalid("`label` needs of=log_labels, metric_labels or span_attributes.".into())),
    };

    if let Some(part) = call.arguments.get("contains").map(str::to_lowercase) {
        names.retain(|name| name.to_lowercase().contains(&part));
    }
    names.sort();
    names.dedup();

    let mut answer = match label {
        _ if kind == "tenants" => {
            let mut answer = ToolAnswer::new("Tenants that you may read");
            answer.add_warnings(&call.api.header_warnings());
            answer
        }
        Some(label) => call.start_answer(&format!("Values of {}", mark_name(label)), &warnings),
        None => call.start_answer(&format!("Names of {kind}"), &warnings),
    };
    let limit = call.arguments.limit.unwrap_or(DEFAULT_LIMIT);
    answer.add_list(names.iter().map(|name| mark_name(name)), limit, "names. Set `contains`, or raise `limit`");
    if names.is_empty() {
        call.check_tenant(&answer).await?;
        answer.add_line("None. Try an earlier `from`, or leave out `contains` and `label`.");
    }

    let page_params = if kind == "tenants" { vec![("all", "1".to_owned())] } else { Vec::new() };
    Ok(answer.finish(&call.link(page, page_params)))
}

/// Those with lines or spans.
async fn fetch_applications(call: &ToolCall) -> Result<NameList, ToolError> {
    let mut names: NameList = call.api.get_json(APPLICATIONS_PATH, &call.range_params()).await?;
    let traced = fetch_attributes(call, Some("resource.service.name")).await?;
    names.data.extend(traced.data);
    names.warnings.extend(traced.warnings);
    Ok(names)
}

async fn fetch_labels(call: &ToolCall, api: &str, label: Option<&str>) -> Result<NameList, ToolError> {
    let path = match label {
        Some(label) => format!("/{api}/api/v1/label/{}/values", percent::encode(label)),
        None => format!("/{api}/api/v1/labels"),
    };
    call.api.get_json(&path, &call.range_params()).await
}

/// Attributes have their scope, as in TraceQL.
async fn fetch_attributes(call: &ToolCall, attribute: Option<&str>) -> Result<NameList, ToolError> {
    let path = match attribute {
        Some(attribute) => format!("/tempo/api/v2/search/tag/{}/values", percent::encode(attribute)),
        None => "/tempo/api/v2/search/tags".to_owned(),
    };
    let mut params = call.tempo_range_params();
    params.push(("limit", MAX_FETCHED_ATTRIBUTES.to_string()));
    let listing: AttributeListing = call.api.get_json(&path, &params).await?;

    let mut names: Vec<_> = listing.tag_values.into_iter().map(|typed| typed.value).collect();
    for scope in listing.scopes {
        for tag in scope.tags {
            names.push(if scope.name == "intrinsic" { tag } else { format!("{}.{tag}", scope.name) });
        }
    }

    let mut warnings = call.api.header_warnings();
    if names.len() >= MAX_FETCHED_ATTRIBUTES {
        warnings.push(format!("only the newest {MAX_FETCHED_ATTRIBUTES} names were read; a shorter range has others"));
    }
    Ok(NameList { data: names, warnings })
}
