//! Finds the queries of a Grafana dashboard, and fills in its variables as Grafana does when it opens the dashboard.

mod variants;

pub use variants::DashboardVariants;

use super::systems::{ComparedRange, ComparedSystems, SCRAPE_SECONDS};
use crate::language::{QueryLanguage, choose_language};
use anyhow::{Context, ensure};
use model::RuleLanguage;
use regex::Regex;
use serde_json::Value;
use std::collections::{BTreeMap, HashSet};
use std::sync::LazyLock;

const MAX_QUERY_BYTES: usize = 256 << 10;
const ALL: &str = "$__all";

/// `$name`, `${name:format}` or `[[name:format]]`.
static REFERENCE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\$(\w+)|\$\{(\w+(?::\w+)?)\}|\[\[(\w+(?::\w+)?)\]\]").expect("valid"));

pub struct DashboardVariables {
    /// The selection of each variable, or why it has none.
    selections: BTreeMap<String, Result<VariableSelection, String>>,
    /// The options that a reader could choose instead, for each variable with a list.
    unselected: BTreeMap<String, Vec<String>>,
    /// Whether the options of some variable could not be listed.
    has_unknown_options: bool,
}

enum VariableSelection {
    /// Is inserted as it is.
    Text(String),
    /// Become a regular expression, unless a format says otherwise.
    Choices(Vec<String>),
}

/// Returns each object with a query, and the panel around it.
pub fn find_targets<'j>(json: &'j Value, panel: &'j Value) -> Vec<(&'j Value, &'j Value)> {
    let panel = if json["title"].is_string() { json } else { panel };
    match json {
        _ if !text_of(&json["expr"]).trim().is_empty() => vec![(panel, json)],
        Value::Array(items) => items.iter().flat_map(|item| find_targets(item, panel)).collect(),
        Value::Object(fields) => fields.values().flat_map(|field| find_targets(field, panel)).collect(),
        _ => Vec::new(),
    }
}

/// The type or name of the data source decides, or else the query.
pub fn language_of(data_source: &Value, query: &str) -> RuleLanguage {
    let name = text_of(data_source.get("type").unwrap_or(data_source)).to_lowercase();
    match choose_language(query, name.contains("loki"), name.contains("prometheus")) {
        QueryLanguage::Metrics => RuleLanguage::PromQl,
        QueryLanguage::Logs | QueryLanguage::LogMetrics => RuleLanguage::LogQl,
    }
}

impl DashboardVariables {
    /// `choice` is the name of a variable, and the option that a reader picks for it.
    async fn select(
        dashboard: &Value,
        given: &[(String, String)],
        choice: Option<(&str, &str)>,
        systems: &ComparedSystems,
    ) -> DashboardVariables {
        let mut variables = DashboardVariables::new(systems.range, given);
        for variable in dashboard["templating"]["list"].as_array().into_iter().flatten() {
            let name = text_of(&variable["name"]);
            if !variables.selections.contains_key(name) && variable["type"] != "datasource" {
                let saved = match choice {
                    Some((chosen, option)) if chosen == name => &Value::from(option),
                    _ => &variable["current"]["value"],
                };
                let selection = variables.select_one(variable, saved, systems).await;
                variables.selections.insert(name.to_owned(), selection.map_err(|error| format!("{error:#}")));
            }
        }
        variables
    }

    /// The names and values of the dashboard's own variables.
    fn describe(&self) -> impl Iterator<Item = (&String, String)> {
        let own = self.selections.iter().filter(|(name, _)| !name.starts_with("__"));
        own.filter_map(|(name, selection)| Some((name, selection.as_ref().ok()?.format("pipe")?)))
    }

    /// Unknown names stay, since `$1` may be a group of `label_replace`.
    pub(crate) fn interpolate(&self, query: &str) -> Result<String, String> {
        let mut text = String::new();
        let mut copied = 0;
        for captures in REFERENCE.captures_iter(query) {
            let (_, [reference]) = captures.extract();
            let (name, format) = reference.split_once(':').unwrap_or((reference, ""));
            let Some(selection) = self.selections.get(name) else { continue };
            let Some(whole) = captures.get(0) else { continue };
            let selection =
                selection.as_ref().map_err(|why| format!("${name} needs --var {name}=VALUE: {why:.300}"))?;

            text += &query[copied..whole.start()];
            text +=
                &selection.format(format).ok_or_else(|| format!("the format of ${{{reference}}} is not supported"))?;
            copied = whole.end();
            if text.len() > MAX_QUERY_BYTES {
                return Err(format!("${name} makes the query too long; choose fewer values with --var"));
            }
        }
        Ok(text + &query[copied..])
    }

    fn new(ComparedRange { start, end, step }: ComparedRange, given: &[(String, String)]) -> DashboardVariables {
        let mut texts = vec![("__from".to_owned(), format!("{start}000")), ("__to".to_owned(), format!("{end}000"))];
        let rate_interval = (step + SCRAPE_SECONDS).max(4 * SCRAPE_SECONDS);
        for (name, seconds) in
            [("interval", step), ("auto", step), ("rate_interval", rate_interval), ("range", end - start)]
        {
            let forms = [("", "s"), ("_s", ""), ("_ms", "000")];
            texts.extend(forms.map(|(suffix, unit)| (format!("__{name}{suffix}"), format!("{seconds}{unit}"))));
        }
        texts.extend_from_slice(given);
        let selections = texts.into_iter().map(|(name, text)| (name, Ok(VariableSelection::Text(text))));
        DashboardVariables { selections: selections.collect(), unselected: BTreeMap::new(), has_unknown_options: false }
    }

    /// The saved selection counts while it is among the options. Else it is "All" or the first option.
    async fn select_one(
        &mut self,
        variable: &Value,
        saved: &Value,
        systems: &ComparedSystems,
    ) -> anyhow::Result<VariableSelection> {
        let saved = saved.as_array().map_or(std::slice::from_ref(saved), Vec::as_slice);
        let mut selected = Vec::from_iter(saved.iter().filter_map(Value::as_str).map(str::to_owned));
        if selected.first().is_some_and(|value| value.starts_with("$__auto")) {
            return Ok(VariableSelection::Text(format!("{}s", systems.range.step)));
        }

        let options = self.list_options(variable, systems).await;
        let is_offered = |value: &String| options.as_ref().map_or(!value.is_empty(), |options| options.contains(value));
        selected.retain(|value| value != ALL && is_offered(value));
        self.has_unknown_options |= options.is_err() && variable["type"] == "query";
        let mut unselected = options.as_ref().cloned().unwrap_or_default();
        let has_all = variable["includeAll"] == true;
        if selected.is_empty() {
            if has_all && !text_of(&variable["allValue"]).is_empty() {
                let all = self.interpolate(text_of(&variable["allValue"])).map_err(anyhow::Error::msg)?;
                return Ok(VariableSelection::Text(all));
            }
            selected = options?;
            ensure!(!selected.is_empty(), "the old system has no value for it");
            selected.truncate(if has_all { usize::MAX } else { 1 });
        }

        if variable["type"] == "query" || variable["type"] == "custom" {
            let selected: HashSet<&String> = selected.iter().collect();
            unselected.retain(|option| !selected.contains(option));
            self.unselected.insert(text_of(&variable["name"]).to_owned(), unselected);
        }

        let is_pattern = has_all || variable["multi"] == true;
        Ok(if is_pattern { VariableSelection::Choices(selected) } else { VariableSelection::Text(selected.remove(0)) })
    }

    async fn list_options(&self, variable: &Value, systems: &ComparedSystems) -> anyhow::Result<Vec<String>> {
        let query = &variable["query"];
        let text = match query.get("query").unwrap_or(query) {
            Value::String(text) => text.clone(),
            of_loki => format!(
                "label_values({},{})",
                text_of(&of_loki["stream"]),
                of_loki["label"].as_str().context("it has no query")?
            ),
        };
        let text = self.interpolate(&text).map_err(anyhow::Error::msg)?;
        match text_of(&variable["type"]) {
            "query" => {}
            "custom" | "interval" => {
                let value = |option: &str| option.rsplit(" : ").next().unwrap_or(option).trim().to_owned();
                return Ok(text.split(',').map(value).collect());
            }
            _ => return Ok(vec![text]),
        }

        let arguments = text.trim().strip_prefix("label_values(").and_then(|rest| rest.strip_suffix(')'));
        let arguments = arguments.context("only label_values() is evaluated")?;
        let (selector, label) = arguments.rsplit_once(',').unwrap_or(("", arguments));
        let language = language_of(&variable["datasource"], selector);
        let values = systems.label_values(label.trim(), selector.trim(), language, systems.range).await?;
        filter_options(values, &self.interpolate(text_of(&variable["regex"])).map_err(anyhow::Error::msg)?)
    }
}

impl VariableSelection {
    fn format(&self, format: &str) -> Option<String> {
        match (self, format) {
            (VariableSelection::Text(text), "" | "regex" | "pipe" | "csv" | "raw" | "text" | "value") => {
                Some(text.clone())
            }
            (VariableSelection::Choices(values), "pipe") => Some(values.join("|")),
            (VariableSelection::Choices(values), "csv" | "raw") => Some(values.join(",")),
            (VariableSelection::Choices(values), "" | "regex") => {
                let pattern = Vec::from_iter(values.iter().map(|value| escape_pattern(value))).join("|");
                Some(if values.len() == 1 { pattern } else { format!("({pattern})") })
            }
            _ => None,
        }
    }
}

/// Escapes for a regular expression within double quotes. A hyphen stays, since dashboards also use one value with `=`.
fn escape_pattern(value: &str) -> String {
    let mut escaped = String::new();
    model::quoting::push_escaped(&mut escaped, &regex::escape(value).replace(r"\-", "-"));
    escaped
}

/// Keeps the values that match, or their first group. A pattern without slashes must match a whole value.
fn filter_options(values: Vec<String>, pattern: &str) -> anyhow::Result<Vec<String>> {
    let regex = match pattern.strip_prefix('/').and_then(|rest| rest.rsplit_once('/')) {
        None if pattern.is_empty() => return Ok(values),
        None => Regex::new(&format!("^{pattern}$"))?,
        Some((inner, _flags)) => Regex::new(inner)?,
    };
    let extract =
        |value: &String| Some(regex.captures(value)?.get(1).map_or(&**value, |group| group.as_str()).to_owned());
    Ok(values.iter().filter_map(extract).collect())
}

fn text_of(json: &Value) -> &str {
    json.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_written_as_in_grafana() {
        let mut variables =
            DashboardVariables::new(ComparedRange { start: 0, end: 600, step: 60 }, &[("a".into(), "x".into())]);
        variables.selections.insert("hosts".into(), Ok(VariableSelection::Choices(vec!["a.b".into(), "c-d".into()])));
        variables.selections.insert("unset".into(), Err(String::new()));
        for (query, expected) in [
            ("$a ${a}b [[a]] $ab $1 é$", Some("x xb x $ab $1 é$")),
            ("$__rate_interval $__interval_ms ${__range_s}", Some("75s 60000 600")),
            ("$hosts ${hosts:pipe}", Some(r"(a\\.b|c-d) a.b|c-d")),
            ("$unset", None),
            ("${hosts:lucene}", None),
        ] {
            assert_eq!(variables.interpolate(query).ok().as_deref(), expected);
        }
    }
}
