//! The functions of Prometheus's template reference,
//! <https://prometheus.io/docs/prometheus/latest/configuration/template_reference/>.

use crate::templates::arguments::{list, string};
use crate::templates::humanize;
use crate::templates::inputs::{AlertData, ExpandError, MAX_LINES, QueryAnswers};
use crate::templates::regex_functions::RegexFunctions;
use crate::templates::step_counter::StepCounter;
use go_template::{FunctionSignature, TemplateValue, UNBOUNDED, ValueError};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

/// Nested results of `args`.
const ARGS_DEPTH: usize = 8;

pub(super) const RULE_FUNCTIONS: &[FunctionSignature] = &[
    ("args", 0, UNBOUNDED),
    ("eventText", 0, 1),
    ("eventTitle", 0, 1),
    ("externalURL", 0, 0),
    ("first", 1, 1),
    ("graphLink", 1, 1),
    ("humanize", 1, 1),
    ("humanize1024", 1, 1),
    ("humanizeDuration", 1, 1),
    ("humanizePercentage", 1, 1),
    ("humanizeTimestamp", 1, 1),
    ("label", 2, 2),
    ("lines", 1, 2),
    ("now", 0, 0),
    ("parseDuration", 1, 1),
    ("pathPrefix", 0, 0),
    ("query", 1, 1),
    ("safeHtml", 1, 1),
    ("sortByLabel", 2, 2),
    ("stripDomain", 1, 1),
    ("stripPort", 1, 1),
    ("strvalue", 1, 1),
    ("tableLink", 1, 1),
    ("title", 1, 1),
    ("toDuration", 1, 1),
    ("toLower", 1, 1),
    ("toTime", 1, 1),
    ("toUpper", 1, 1),
    ("urlQueryEscape", 1, 1),
    ("value", 1, 1),
];

/// What the functions of one run share.
pub(super) struct FunctionState<'a> {
    data: &'a AlertData<'a>,
    answers: &'a QueryAnswers,
    pub steps: StepCounter,
    regexes: RegexFunctions,
    /// The results of `query`, so that repeated calls share one copy.
    query_results: HashMap<String, TemplateValue<'a>>,
}

impl<'a> FunctionState<'a> {
    pub fn new(data: &'a AlertData<'a>, answers: &'a QueryAnswers) -> FunctionState<'a> {
        FunctionState {
            data,
            answers,
            steps: StepCounter::start(),
            regexes: RegexFunctions::default(),
            query_results: HashMap::new(),
        }
    }
}

pub(super) fn call<'a>(
    state: &mut FunctionState<'a>,
    name: &str,
    args: &[TemplateValue<'a>],
) -> Result<TemplateValue<'a>, ExpandError> {
    Ok(match name {
        "query" => query(state, string(&args[0])?)?,
        "lines" | "eventText" | "eventTitle" | "now" | "externalURL" | "pathPrefix" => {
            read_context(state.data, name, args)?
        }
        "first" => list(&args[0], "[]sample")?.first().cloned().ok_or("first() called on vector with no elements")?,
        "value" => sample(&args[0])?.1,
        "strvalue" => label("__value__", &args[0])?,
        "label" => label(&string(&args[0])?, &args[1])?,
        "sortByLabel" => {
            let name = string(&args[0])?;
            let mut keyed = Vec::new();
            for sample in list(&args[1], "[]sample")? {
                keyed.push((label(&name, sample)?.to_string(), sample.clone()));
            }
            keyed.sort_by(|a, b| a.0.cmp(&b.0));
            TemplateValue::List(keyed.into_iter().map(|(_, sample)| sample).collect())
        }
        "args" => {
            if args.iter().any(|arg| arg.map_depth() > ARGS_DEPTH) {
                return Err(format!("they nest deeper than {ARGS_DEPTH}").into());
            }
            let entries = args.iter().enumerate().map(|(n, arg)| (format!("arg{n}"), arg.clone()));
            TemplateValue::map(entries.collect(), args.len())
        }
        "match" | "reReplaceAll" => state.regexes.call(name, args, &mut state.steps)?,
        "parseDuration" => {
            let written = string(&args[0])?;
            TemplateValue::Float(parse_duration(&written)?.as_secs_f64())
        }
        _ if name.starts_with("humanize") || matches!(name, "toTime" | "toDuration") => humanize::call(name, &args[0])?,
        _ => TemplateValue::text(text_function(name, &string(&args[0])?)),
    })
}

fn read_context(
    data: &AlertData<'_>,
    name: &str,
    args: &[TemplateValue<'_>],
) -> Result<TemplateValue<'static>, ExpandError> {
    Ok(match name {
        "lines" => {
            let count = string(&args[0])?.parse().ok().filter(|count| (1..=MAX_LINES).contains(count));
            let count = count.ok_or_else(|| format!("the number of lines must be 1 to {MAX_LINES}"))?;
            let query = args.get(1).map(string).transpose()?.unwrap_or_default();
            let lines = data.lines.get(&query).ok_or(ExpandError::MissingLines(query))?;
            TemplateValue::text(lines[lines.len().saturating_sub(count)..].join("\n"))
        }
        "eventText" | "eventTitle" => {
            let query = args.first().map(string).transpose()?.unwrap_or_default();
            let event = data.events.get(&query).ok_or(ExpandError::MissingEvent(query))?;
            TemplateValue::text(if name == "eventText" { event.text.as_str() } else { event.title.as_str() })
        }
        "now" => TemplateValue::Float(data.time as f64 / 1000.0),
        "externalURL" => TemplateValue::text(data.external_url),
        _ => TemplateValue::text(path_of(data.external_url)),
    })
}

fn query<'a>(state: &mut FunctionState<'a>, query: String) -> Result<TemplateValue<'a>, ExpandError> {
    let Some(found) = state.answers.get(&query) else { return Err(ExpandError::MissingAnswer(query)) };
    let samples = found.iter().map(|(labels, value)| new_sample(labels, *value));
    Ok(state.query_results.entry(query).or_insert_with(|| TemplateValue::List(samples.collect())).clone())
}

/// A series of a query result.
fn new_sample(labels: &BTreeMap<String, String>, value: f64) -> TemplateValue<'static> {
    TemplateValue::Record(Arc::new([("Labels", TemplateValue::labels(labels)), ("Value", TemplateValue::Float(value))]))
}

/// Functions from text to text.
fn text_function(name: &str, text: &str) -> String {
    match name {
        "title" => title(text),
        "toUpper" => text.to_uppercase(),
        "toLower" => text.to_lowercase(),
        "graphLink" => format!("/graph?g0.expr={}&g0.tab=0", model::percent::encode_query(text)),
        "tableLink" => format!("/graph?g0.expr={}&g0.tab=1", model::percent::encode_query(text)),
        "urlQueryEscape" => model::percent::encode_query(text),
        "stripPort" => split_port(text).map_or(text, |(host, _)| host).to_owned(),
        "stripDomain" => strip_domain(text),
        // `safeHtml` has no effect in plain text.
        _ => text.to_owned(),
    }
}

/// Labels and value of a series.
fn sample<'a>(value: &TemplateValue<'a>) -> Result<(TemplateValue<'a>, TemplateValue<'a>), ExpandError> {
    match value {
        TemplateValue::Record(fields) if fields.len() == 2 => Ok((fields[0].1.clone(), fields[1].1.clone())),
        other => Err(other.wrong_type("sample").into()),
    }
}

fn label(name: &str, series: &TemplateValue<'_>) -> Result<TemplateValue<'static>, ExpandError> {
    match sample(series)?.0 {
        TemplateValue::Labels(labels) => Ok(TemplateValue::text(labels.get(name).map_or("", String::as_str))),
        _ => Ok(TemplateValue::text("")),
    }
}

/// Go's `strings.Title`: capitalises every word, also after an apostrophe.
fn title(text: &str) -> String {
    let mut after = false;
    let upper = |c: char| {
        let begins = !std::mem::replace(&mut after, c.is_alphanumeric() || c == '_');
        if begins { c.to_uppercase().collect::<String>() } else { c.to_string() }
    };
    text.chars().map(upper).collect()
}

fn path_of(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.find('/').map_or("", |at| rest[at..].trim_end_matches('/'))
}

fn split_port(text: &str) -> Option<(&str, &str)> {
    let (host, port) = text.rsplit_once(':')?;
    match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(host) => Some((host, port)),
        None => (!host.contains(':')).then_some((host, port)),
    }
}

fn strip_domain(text: &str) -> String {
    let (host, port) = split_port(text).unwrap_or((text, ""));
    if host.parse::<std::net::IpAddr>().is_ok() {
        return text.to_owned();
    }
    let host = host.split('.').next().unwrap_or(host);
    if port.is_empty() { host.to_owned() } else { format!("{host}:{port}") }
}

/// Parses a duration in Prometheus's format (`1y2w3d4h5m6s7ms`) or in that of Ouro's settings (`1.5h`).
pub fn parse_duration(text: &str) -> Result<Duration, ValueError> {
    settings::duration::parse(text)
        .map_err(|_| format!("not a valid duration string: {text:?}; write 30s, 5m, 1h30m, 1d or 1y").into())
}
