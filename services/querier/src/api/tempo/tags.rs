//! The names and values of attributes, for query editors.

use super::params::{DEFAULT_LOOKBACK_NS, MAX_RESULTS, parse_count, parse_seconds_range, range_or_recent};
use super::request::TempoRequest;
use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::execution::request_scope::parse_in_scope;
use axum::response::Response;
use model::TimeRange;
use spans::RowLevel;
use spans::api::tag_search::tempo_tag_field;
use spans::api::tempo::{
    TempoEmptyStats, TempoScopedTagNames, TempoTagNames, TempoTagScope, TempoTagValue, TempoTagValues,
    TempoTypedTagValues,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use stored_traces::{TagOptions, TagValue};
use traceql::{Intrinsic, SpanField, SpansetPipeline};

const DEFAULT_LIMIT: usize = 10_000;
const INTRINSIC_SCOPE: &str = "intrinsic";
const ATTRIBUTE_SCOPES: [(&str, RowLevel); 5] = [
    ("resource", RowLevel::Resource),
    ("span", RowLevel::Span),
    ("event", RowLevel::Event),
    ("link", RowLevel::Link),
    ("instrumentation", RowLevel::Scope),
];
const NO_STATS: Option<TempoEmptyStats> = Some(TempoEmptyStats {});

/// The spans whose tags are listed.
struct TagSelection {
    filter: Option<SpansetPipeline>,
    range: Option<TimeRange>,
    limit: usize,
}

impl TagSelection {
    /// Editors send the query as far as it is typed.
    fn parse(params: &RequestParams) -> Result<TagSelection, QueryError> {
        let parse_filter =
            |text: &str| parse_in_scope(text.len(), |regexes| Ok(traceql::parse_lenient_with_budget(text, regexes)));
        Ok(TagSelection {
            filter: params.get("q").map(parse_filter).transpose()?.filter(|filter| !filter.matches_all()),
            range: parse_seconds_range(params)?,
            limit: parse_count(params, "limit", 0..=MAX_RESULTS)?.filter(|limit| *limit > 0).unwrap_or(DEFAULT_LIMIT),
        })
    }

    fn options(&self, context: &QueryContext) -> Result<TagOptions<'_>, QueryError> {
        let range = range_or_recent(context, self.range, DEFAULT_LOOKBACK_NS)?;
        Ok(TagOptions { filter: self.filter.as_ref(), range, limit: self.limit })
    }

    /// Returns the names of attributes in one scope, or in all. Scopes without any are left out.
    fn attribute_names(&self, context: &QueryContext, scope: Option<&str>) -> Result<Vec<TempoTagScope>, QueryError> {
        let mut wanted = ATTRIBUTE_SCOPES.to_vec();
        wanted.retain(|(name, _)| scope.is_none_or(|scope| scope == *name));
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let mut names = stored_traces::tag_names(&context.traces, &self.options(context)?)?;
        let scopes = wanted.into_iter().filter_map(|(name, level)| {
            let tags = names.remove(&level).filter(|tags| !tags.is_empty())?;
            Some(TempoTagScope { name: name.to_owned(), tags: tags.into_iter().collect() })
        });
        Ok(scopes.collect())
    }

    fn values(&self, context: &QueryContext, field: &SpanField) -> Result<Vec<TagValue>, QueryError> {
        Ok(stored_traces::tag_values(&context.traces, field, &self.options(context)?)?)
    }
}

/// Returns `None` for all scopes.
fn parse_scope(params: &RequestParams) -> Result<Option<&'static str>, QueryError> {
    let Some(text) = params.get("scope").filter(|text| !matches!(*text, "all" | "none")) else { return Ok(None) };
    let mut known = ATTRIBUTE_SCOPES.into_iter().map(|(name, _)| name).chain([INTRINSIC_SCOPE, "trace"]);
    let expected = "invalid parameter \"scope\": expected resource, span, event, link, instrumentation or intrinsic";
    known.find(|name| *name == text).map(Some).ok_or_else(|| QueryError::bad_input(expected))
}

fn intrinsic_names() -> TempoTagScope {
    let mut tags: Vec<String> = Intrinsic::NAMES.iter().map(|(name, _)| (*name).to_owned()).collect();
    tags.sort();
    TempoTagScope { name: INTRINSIC_SCOPE.to_owned(), tags }
}

fn parse_tag_name(text: &str) -> Result<SpanField, QueryError> {
    traceql::parse_attribute_name(text).map_err(|error| {
        QueryError::bad_input(format!("invalid tag name: {error}; expected a name such as span.http.route or .region"))
    })
}

pub async fn names_v1(request: TempoRequest) -> Result<Response, QueryError> {
    let selection = TagSelection::parse(&request.params)?;
    let scope = parse_scope(&request.params)?;
    let format = request.format;
    let answer = request.run_query(Arc::new(move |context| {
        let mut scopes = selection.attribute_names(context, scope)?;
        scopes.extend((scope == Some(INTRINSIC_SCOPE)).then(intrinsic_names));
        let names: BTreeSet<String> = scopes.into_iter().flat_map(|scope| scope.tags).collect();
        let tag_names = names.into_iter().take(selection.limit).collect();
        format.reserve(context, TempoTagNames { tag_names, metrics: NO_STATS })
    }));
    request.respond(answer.await?)
}

pub async fn names_v2(request: TempoRequest) -> Result<Response, QueryError> {
    let selection = TagSelection::parse(&request.params)?;
    let scope = parse_scope(&request.params)?;
    let format = request.format;
    let answer = request.run_query(Arc::new(move |context| {
        let mut scopes = selection.attribute_names(context, scope)?;
        scopes.extend(scope.is_none_or(|scope| scope == INTRINSIC_SCOPE).then(intrinsic_names));
        format.reserve(context, TempoScopedTagNames { scopes, metrics: NO_STATS })
    }));
    request.respond(answer.await?)
}

pub async fn values_v1(request: TempoRequest) -> Result<Response, QueryError> {
    let selection = TagSelection::parse(&request.params)?;
    let field = parse_tag_name(&tempo_tag_field(&request.path_name))?;
    let format = request.format;
    let answer = request.run_query(Arc::new(move |context| {
        let texts: BTreeSet<String> = selection.values(context, &field)?.into_iter().map(|value| value.text).collect();
        format.reserve(context, TempoTagValues { tag_values: texts.into_iter().collect(), metrics: NO_STATS })
    }));
    request.respond(answer.await?)
}

pub async fn values_v2(request: TempoRequest) -> Result<Response, QueryError> {
    let selection = TagSelection::parse(&request.params)?;
    let field = parse_tag_name(&request.path_name)?;
    let format = request.format;
    let answer = request.run_query(Arc::new(move |context| {
        let typed = |value: TagValue| TempoTagValue { value_type: value.value_type.to_owned(), value: value.text };
        let tag_values = selection.values(context, &field)?.into_iter().map(typed).collect();
        format.reserve(context, TempoTypedTagValues { tag_values, metrics: NO_STATS })
    }));
    request.respond(answer.await?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tempo::params::test_params;

    #[test]
    fn scopes_are_checked() {
        for (query, want) in
            [("", Some(None)), ("scope=all", Some(None)), ("scope=link", Some(Some("link"))), ("scope=x", None)]
        {
            assert_eq!(parse_scope(&test_params(query)).ok(), want, "{query}");
        }
    }

    #[test]
    fn names_of_the_first_api_are_taken_literally() {
        for name in ["service.name", "span.a b", "a\"\\{"] {
            assert_eq!(parse_tag_name(&tempo_tag_field(name)), Ok(SpanField::attribute(None, name)));
        }
    }
}
