//! A tenant's saved searches: queries of the Logs page, each with a title and its columns.

use crate::api::documents::{DocumentDescriptions, ListedDocument, check_title, decode};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::body::Bytes;
use axum::extract::Path;
use axum::http::StatusCode;
use control::catalog::object_name::SEARCH_FOLDER;
use serde::Deserialize;
use serde_json::{Value, json};

/// A listing has all searches whole.
const MAX_SEARCH_BYTES: usize = 16 << 10;

#[derive(Deserialize)]
struct SavedSearch {
    title: String,
    query: String,
    #[serde(default)]
    columns: Vec<String>,
}

pub async fn list_searches(request: WebRequest) -> Result<Json<DocumentDescriptions>, WebError> {
    let searches = request.readable_documents(SEARCH_FOLDER)?;
    searches.describe_by_title(&request.memory, |search| Some(describe_search(search))).await.map(Json)
}

fn describe_search(search: ListedDocument<SavedSearch>) -> Value {
    let SavedSearch { title, query, columns } = search.content;
    json!({ "id": search.id, "title": title, "query": query, "columns": columns, "updated": search.updated })
}

pub async fn save_search(request: WebRequest, Path(id): Path<String>, json: Bytes) -> Result<StatusCode, WebError> {
    let searches = request.editable_documents(SEARCH_FOLDER)?;
    if json.len() > MAX_SEARCH_BYTES {
        return Err(WebError::Invalid(format!("the search has {} bytes; the limit is {MAX_SEARCH_BYTES}", json.len())));
    }
    check_title(&decode::<SavedSearch>(&json)?.title)?;
    searches.write(&id, json, &request.backends.write_locks).await?;
    telemetry::audit("search saved", request.caller.name(), format_args!("{id} of {}", searches.tenant));
    Ok(StatusCode::NO_CONTENT)
}

pub async fn delete_search(request: WebRequest, Path(id): Path<String>) -> Result<StatusCode, WebError> {
    let searches = request.editable_documents(SEARCH_FOLDER)?;
    searches.delete(&id).await?;
    telemetry::audit("search deleted", request.caller.name(), format_args!("{id} of {}", searches.tenant));
    Ok(StatusCode::NO_CONTENT)
}
