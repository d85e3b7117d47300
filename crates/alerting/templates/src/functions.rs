//! Template functions: Go's (`builtins`), Alertmanager's, and those of Prometheus's template reference,
//! <https://prometheus.io/docs/prometheus/latest/configuration/template_reference/>.

use crate::expand::{BoundedText, ExpandError, TemplateContext, TemplateExpansion, bounded_text};
use crate::value::{ArgsMap, TemplateValue};
use crate::{MAX_LINES, builtins, humanize, times};
use model::{GoRegex, RegexReplacement};
use std::sync::Arc;
use std::time::Duration;

/// Compiling a regular expression counts as one step for this many bytes.
const REGEX_BYTES_PER_STEP: usize = 2;
/// For the product of the sizes of an automaton and of the text that it searches.
const SEARCH_COST_PER_STEP: usize = 32 << 10;
/// Nested results of `args`.
const ARGS_DEPTH: usize = 8;

/// A name with the minimum and maximum number of arguments.
type FunctionArity = (&'static str, usize, usize);

const SHARED_FUNCTIONS: &[FunctionArity] = &[
    ("humanizeDuration", 1, 1),
    ("match", 2, 2),
    ("reReplaceAll", 3, 3),
    ("safeHtml", 1, 1),
    ("title", 1, 1),
    ("toLower", 1, 1),
    ("toUpper", 1, 1),
];
const RULE_FUNCTIONS: &[FunctionArity] = &[
    ("args", 0, usize::MAX),
    ("externalURL", 0, 0),
    ("first", 1, 1),
    ("graphLink", 1, 1),
    ("humanize", 1, 1),
    ("humanize1024", 1, 1),
    ("humanizePercentage", 1, 1),
    ("humanizeTimestamp", 1, 1),
    ("label", 2, 2),
    ("lines", 1, 2),
    ("now", 0, 0),
    ("parseDuration", 1, 1),
    ("pathPrefix", 0, 0),
    ("query", 1, 1),
    ("sortByLabel", 2, 2),
    ("stripDomain", 1, 1),
    ("stripPort", 1, 1),
    ("strvalue", 1, 1),
    ("tableLink", 1, 1),
    ("toDuration", 1, 1),
    ("toTime", 1, 1),
    ("urlQueryEscape", 1, 1),
    ("value", 1, 1),
];
const NOTIFICATION_FUNCTIONS: &[FunctionArity] =
    &[("date", 2, 2), ("join", 2, 2), ("stringSlice", 0, usize::MAX), ("trimSpace", 1, 1)];

fn arity(dialect: &[FunctionArity], name: &str) -> Option<(usize, usize)> {
    let known = dialect.iter().chain(SHARED_FUNCTIONS).chain(&builtins::BUILTINS).find(|(known, ..)| *known == name);
    known.map(|(_, least, most)| (*least, *most))
}

pub(crate) fn is_rule_function(name: &str) -> bool {
    arity(RULE_FUNCTIONS, name).is_some()
}

pub(crate) fn is_notification_function(name: &str) -> bool {
    arity(NOTIFICATION_FUNCTIONS, name).is_some()
}

pub(crate) fn call(
    expansion: &mut TemplateExpansion<'_>,
    name: &str,
    args: &[TemplateValue],
) -> Result<TemplateValue, ExpandError> {
    expansion.count_steps(1 + args.iter().map(TemplateValue::weight).sum::<usize>())?;
    let (least, most) =
        arity(RULE_FUNCTIONS, name).or_else(|| arity(NOTIFICATION_FUNCTIONS, name)).unwrap_or((0, usize::MAX));
    if !(least..=most).contains(&args.len()) {
        let want = if least == most { least.to_string() } else { format!("at least {least}") };
        return Err(format!("wrong number of args for {name}: want {want} got {}", args.len()).into());
    }
    let result = match builtins::call(name, args) {
        Some(result) => result,
        None => call_dialect_function(expansion, name, args),
    };
    result.map_err(|failure| match failure {
        ExpandError::Failed(why) => ExpandError::Failed(format!("error calling {name}: {why}")),
        query => query,
    })
}

fn call_dialect_function(
    expansion: &mut TemplateExpansion<'_>,
    name: &str,
    args: &[TemplateValue],
) -> Result<TemplateValue, ExpandError> {
    Ok(match name {
        "query" => query(expansion, string(&args[0])?)?,
        "lines" | "now" | "externalURL" | "pathPrefix" => read_context(expansion.context, name, args)?,
        "stringSlice" => {
            TemplateValue::List(args.iter().map(|arg| string(arg).map(TemplateValue::text)).collect::<Result<_, _>>()?)
        }
        "join" => join(&string(&args[0])?, list(&args[1])?)?,
        "date" => times::method(&args[1], "Format", &args[..1]).ok_or("the last argument must be a time")??,
        "first" => list(&args[0])?.first().cloned().ok_or("first() called on vector with no elements")?,
        "value" => sample(&args[0])?.1,
        "strvalue" => label("__value__", &args[0])?,
        "label" => label(&string(&args[0])?, &args[1])?,
        "sortByLabel" => {
            let name = string(&args[0])?;
            let mut keyed = Vec::new();
            for sample in list(&args[1])? {
                keyed.push((label(&name, sample)?.to_string(), sample.clone()));
            }
            keyed.sort_by(|a, b| a.0.cmp(&b.0));
            TemplateValue::List(keyed.into_iter().map(|(_, sample)| sample).collect())
        }
        "args" => {
            let depth = |arg: &TemplateValue| if let TemplateValue::Args(args) = arg { args.depth + 1 } else { 0 };
            let depth = args.iter().map(depth).max().unwrap_or(0);
            if depth > ARGS_DEPTH {
                return Err(format!("they nest deeper than {ARGS_DEPTH}").into());
            }
            let values = args.iter().enumerate().map(|(n, arg)| (format!("arg{n}"), arg.clone())).collect();
            TemplateValue::Args(Arc::new(ArgsMap { values, depth }))
        }
        "match" => {
            let subject = string(&args[1])?;
            TemplateValue::Bool(regex(expansion, &string(&args[0])?, &subject)?.is_match(&subject))
        }
        "reReplaceAll" => {
            let replacement = string(&args[1])?;
            let subject = string(&args[2])?;
            let regex = regex(expansion, &string(&args[0])?, &subject)?;
            // Every match can grow to the length of the replacement, and every `$0` can repeat the subject.
            for _ in regex.match_ranges(&subject) {
                expansion.count_steps(1 + replacement.len() / 16)?;
            }
            expansion.count_steps(replacement.matches('$').count() * subject.len() / 16)?;
            let replaced = regex.replace_all(&subject, RegexReplacement::Template(&replacement), usize::MAX);
            TemplateValue::text(bounded_text(replaced.map_err(|error| error.to_string())?)?)
        }
        "parseDuration" => {
            let written = string(&args[0])?;
            TemplateValue::Float(parse_duration(&written).map_err(ExpandError::Failed)?.as_secs_f64())
        }
        _ if name.starts_with("humanize") || matches!(name, "toTime" | "toDuration") => humanize::call(name, &args[0])?,
        _ => TemplateValue::text(text_function(name, &string(&args[0])?)),
    })
}

fn read_context(
    context: TemplateContext<'_>,
    name: &str,
    args: &[TemplateValue],
) -> Result<TemplateValue, ExpandError> {
    let TemplateContext::Rule(data, _) = context else { return Err("only rules have this function".into()) };
    Ok(match name {
        "lines" => {
            let count = string(&args[0])?.parse().ok().filter(|count| (1..=MAX_LINES).contains(count));
            let count = count.ok_or_else(|| format!("the number of lines must be 1 to {MAX_LINES}"))?;
            let query = args.get(1).map(string).transpose()?.unwrap_or_default();
            let lines = data.lines.get(&query).ok_or(ExpandError::MissingLines(query))?;
            TemplateValue::text(lines[lines.len().saturating_sub(count)..].join("\n"))
        }
        "now" => TemplateValue::Float(data.time as f64 / 1000.0),
        "externalURL" => TemplateValue::text(data.external_url),
        _ => TemplateValue::text(path_of(data.external_url)),
    })
}

fn query(expansion: &mut TemplateExpansion<'_>, query: String) -> Result<TemplateValue, ExpandError> {
    let TemplateContext::Rule(_, answers) = expansion.context else {
        return Err("only rules have this function".into());
    };
    let Some(found) = answers.get(&query) else { return Err(ExpandError::MissingAnswer(query)) };
    let samples = found.iter().map(|(labels, value)| TemplateValue::sample(labels, *value));
    Ok(expansion.query_results.entry(query).or_insert_with(|| TemplateValue::List(samples.collect())).clone())
}

fn join(separator: &str, items: &[TemplateValue]) -> Result<TemplateValue, ExpandError> {
    let mut out = BoundedText::default();
    for (n, item) in items.iter().enumerate() {
        out.add(format_args!("{}{item}", if n > 0 { separator } else { "" }))?;
    }
    Ok(TemplateValue::text(out.into_string()))
}

/// Functions from text to text.
fn text_function(name: &str, text: &str) -> String {
    match name {
        "trimSpace" => text.trim().to_owned(),
        "title" => title(text),
        "toUpper" => text.to_uppercase(),
        "toLower" => text.to_lowercase(),
        "graphLink" => format!("/graph?g0.expr={}&g0.tab=0", builtins::query_escape(text)),
        "tableLink" => format!("/graph?g0.expr={}&g0.tab=1", builtins::query_escape(text)),
        "urlQueryEscape" => builtins::query_escape(text),
        "stripPort" => split_port(text).map_or(text, |(host, _)| host).to_owned(),
        "stripDomain" => strip_domain(text),
        // `safeHtml` takes effect when the result is printed.
        _ => text.to_owned(),
    }
}

/// Converts scalars to text. Go accepts strings only.
fn string(value: &TemplateValue) -> Result<String, ExpandError> {
    match value {
        TemplateValue::Nil
        | TemplateValue::Labels(_)
        | TemplateValue::Args(_)
        | TemplateValue::Record(_)
        | TemplateValue::List(_) => Err(format!("wrong type for value; expected string; got {}", value.kind()).into()),
        value => bounded_text(value),
    }
}

fn list(value: &TemplateValue) -> Result<&[TemplateValue], ExpandError> {
    match value {
        TemplateValue::List(list) => Ok(list),
        other => Err(format!("wrong type for value; expected []sample; got {}", other.kind()).into()),
    }
}

/// Labels and value of a series.
fn sample(value: &TemplateValue) -> Result<(TemplateValue, TemplateValue), ExpandError> {
    match value {
        TemplateValue::Record(fields) if fields.len() == 2 => Ok((fields[0].1.clone(), fields[1].1.clone())),
        other => Err(format!("wrong type for value; expected sample; got {}", other.kind()).into()),
    }
}

fn label(name: &str, series: &TemplateValue) -> Result<TemplateValue, ExpandError> {
    match sample(series)?.0 {
        TemplateValue::Labels(labels) => Ok(TemplateValue::text(labels.get(name).map_or("", String::as_str))),
        _ => Ok(TemplateValue::text("")),
    }
}

/// Compiles an expression, and counts the steps of one search in `subject`.
fn regex(expansion: &mut TemplateExpansion<'_>, pattern: &str, subject: &str) -> Result<GoRegex, ExpandError> {
    let before = expansion.regexes.used();
    let regex = expansion.regexes.compile(pattern).map_err(|error| error.to_string())?;
    expansion.count_steps((expansion.regexes.used().0 - before.0) as usize / REGEX_BYTES_PER_STEP)?;
    expansion.count_steps(regex.automaton_bytes() * subject.len() / SEARCH_COST_PER_STEP)?;
    Ok(regex)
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
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    if let Some(seconds) = promql::lexer::parse_duration_seconds(text) {
        return Ok(Duration::from_millis((seconds * 1000.0).round() as u64));
    }
    let error = || format!("not a valid duration string: {text:?}; write 30s, 5m, 1h30m, 1d or 1y");
    // Longer durations overflow time arithmetic.
    let duration = settings::duration::parse(text).map_err(|_| error())?;
    (duration < Duration::from_secs(1000 * 366 * 86_400)).then_some(duration).ok_or_else(error)
}
