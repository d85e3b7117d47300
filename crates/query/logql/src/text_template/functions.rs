//! Template functions: numbers, comparisons and collections. Text and time functions have modules of their own.

use super::arguments::{BYTES_PER_STEP, CallResult, to_float, to_text};
use super::{decimal, text_functions, time_functions};
use crate::quantity;
use go_template::{FunctionSignature, TemplateValue, UNBOUNDED};
use model::{RegexBudget, SearchCancellation};
use std::borrow::Cow;

/// What functions use besides their arguments.
pub(super) struct CallContext<'a, 'c> {
    pub line: &'a str,
    pub time: i64,
    pub now: i64,
    pub regexes: &'c mut Option<RegexBudget>,
    pub cancellation: Option<&'c SearchCancellation>,
}

/// Loki's functions. `eq`, `ne`, `index` and `slice` replace Go's, which fail for values of an unexpected type or size.
pub(super) const FUNCTIONS: &[FunctionSignature] = &[
    ("__line__", 0, 0),
    ("__timestamp__", 0, 0),
    ("now", 0, 0),
    ("ToLower", 1, 1),
    ("ToUpper", 1, 1),
    ("Replace", 4, 4),
    ("Trim", 2, 2),
    ("TrimLeft", 2, 2),
    ("TrimRight", 2, 2),
    ("TrimPrefix", 2, 2),
    ("TrimSuffix", 2, 2),
    ("TrimSpace", 1, 1),
    ("regexReplaceAll", 3, 3),
    ("regexReplaceAllLiteral", 3, 3),
    ("count", 2, 2),
    ("urldecode", 1, 1),
    ("urlencode", 1, 1),
    ("bytes", 1, 1),
    ("duration", 1, 1),
    ("duration_seconds", 1, 1),
    ("unixEpochMillis", 1, 1),
    ("unixEpochNanos", 1, 1),
    ("toDateInZone", 3, 3),
    ("unixToTime", 1, 1),
    ("alignLeft", 2, 2),
    ("alignRight", 2, 2),
    ("b64enc", 1, 1),
    ("b64dec", 1, 1),
    ("lower", 1, 1),
    ("upper", 1, 1),
    ("title", 1, 1),
    ("trunc", 2, 2),
    ("substr", 3, 3),
    ("contains", 2, 2),
    ("hasPrefix", 2, 2),
    ("hasSuffix", 2, 2),
    ("indent", 2, 2),
    ("nindent", 2, 2),
    ("replace", 3, 3),
    ("repeat", 2, 2),
    ("trim", 1, 1),
    ("trimAll", 2, 2),
    ("trimSuffix", 2, 2),
    ("trimPrefix", 2, 2),
    ("int", 1, 1),
    ("float64", 1, 1),
    ("add", 0, UNBOUNDED),
    ("sub", 2, 2),
    ("mul", 1, UNBOUNDED),
    ("div", 2, 2),
    ("mod", 2, 2),
    ("addf", 0, UNBOUNDED),
    ("subf", 1, UNBOUNDED),
    ("mulf", 1, UNBOUNDED),
    ("divf", 1, UNBOUNDED),
    ("max", 1, UNBOUNDED),
    ("min", 1, UNBOUNDED),
    ("maxf", 1, UNBOUNDED),
    ("minf", 1, UNBOUNDED),
    ("ceil", 1, 1),
    ("floor", 1, 1),
    ("round", 2, 3),
    ("fromJson", 1, 1),
    ("date", 2, 2),
    ("toDate", 2, 2),
    ("unixEpoch", 1, 1),
    ("default", 1, 2),
    ("index", 1, UNBOUNDED),
    ("slice", 1, 4),
    ("eq", 1, UNBOUNDED),
    ("ne", 2, 2),
    ("quote", 1, UNBOUNDED),
    ("squote", 1, UNBOUNDED),
    ("trimall", 2, 2),
];

/// Calls one of [`FUNCTIONS`]. The error has only the reason.
pub(super) fn call_function<'a>(
    name: &str,
    args: &[TemplateValue<'a>],
    context: CallContext<'a, '_>,
) -> Result<TemplateValue<'a>, String> {
    match name {
        "__line__" => Ok(TemplateValue::Text(Cow::Borrowed(context.line))),
        "__timestamp__" => Ok(TemplateValue::Time(context.time)),
        "now" => Ok(TemplateValue::Time(context.now)),
        "default" => Ok(args.get(1).filter(|v| v.is_true()).unwrap_or(&args[0]).clone()),
        "eq" => Ok(TemplateValue::Bool(args[1..].iter().any(|other| are_equal(&args[0], other)))),
        "ne" => Ok(TemplateValue::Bool(!are_equal(&args[0], &args[1]))),
        "index" => {
            Ok(args[1..].iter().fold(args[0].clone(), |value, key| index(&value, key).unwrap_or(TemplateValue::Nil)))
        }
        // As in Loki, invalid JSON is no error and returns nothing.
        "fromJson" => Ok(serde_json::from_str(&to_text(&args[0])).map_or(TemplateValue::Nil, from_json)),
        _ => call_number_function(name, args)
            .or_else(|| time_functions::call_time_function(name, args, context.now))
            .or_else(|| text_functions::call_regex_function(name, args, context.regexes, context.cancellation))
            .unwrap_or_else(|| text_functions::call_text_function(name, args)),
    }
}

fn call_number_function(name: &str, args: &[TemplateValue<'_>]) -> Option<CallResult> {
    let ints = || args.iter().map(TemplateValue::to_int);
    let floats = || args.iter().map(to_float);
    let chain = |next: fn(f64, f64) -> f64| Some(Ok(TemplateValue::Float(floats().reduce(next).unwrap_or(0.0))));
    let exact =
        |op: char| Some(Ok(TemplateValue::Float(floats().reduce(|a, b| decimal::calculate(op, a, b)).unwrap_or(0.0))));
    let int = |value: Option<i64>| Some(Ok(TemplateValue::Int(value.unwrap_or(0))));
    match name {
        "int" => int(Some(args[0].to_int())),
        "float64" => Some(Ok(TemplateValue::Float(to_float(&args[0])))),
        "add" => int(ints().reduce(i64::wrapping_add)),
        "sub" => int(ints().reduce(i64::wrapping_sub)),
        "mul" => int(ints().reduce(i64::wrapping_mul)),
        "div" | "mod" => {
            let left = args[0].to_int();
            let right = args[1].to_int();
            if right == 0 {
                return Some(Err("runtime error: integer divide by zero".into()));
            }
            int(Some(if name == "div" { left.wrapping_div(right) } else { left.wrapping_rem(right) }))
        }
        "max" => int(ints().max()),
        "min" => int(ints().min()),
        "addf" => exact('+'),
        "subf" => exact('-'),
        "mulf" => exact('*'),
        "divf" => exact('/'),
        "maxf" => chain(f64::max),
        "minf" => chain(f64::min),
        "ceil" => Some(Ok(TemplateValue::Float(to_float(&args[0]).ceil()))),
        "floor" => Some(Ok(TemplateValue::Float(to_float(&args[0]).floor()))),
        "round" => {
            let on = args.get(2).map_or(0.5, to_float);
            let power = 10f64.powi(i32::try_from(args[1].to_int().clamp(-300, 300)).unwrap_or(0));
            let digit = power * to_float(&args[0]);
            let rounded = if digit.fract() >= on { digit.ceil() } else { digit.floor() };
            Some(Ok(TemplateValue::Float(rounded / power)))
        }
        "bytes" => Some(quantity::parse_bytes(&to_text(&args[0])).map(|size| TemplateValue::Float(size as f64))),
        "duration" | "duration_seconds" => {
            Some(quantity::parse_go_duration(&to_text(&args[0])).map(|ns| TemplateValue::Float(ns as f64 / 1e9)))
        }
        _ => None,
    }
}

fn are_equal<'a>(left: &TemplateValue<'a>, right: &TemplateValue<'a>) -> bool {
    match (left, right) {
        (TemplateValue::Nil, TemplateValue::Text(text)) | (TemplateValue::Text(text), TemplateValue::Nil) => {
            text.is_empty()
        }
        _ => left == right || left.to_time().is_some_and(|time| Some(time) == right.to_time()),
    }
}

fn index<'a>(value: &TemplateValue<'a>, key: &TemplateValue<'_>) -> Option<TemplateValue<'a>> {
    match value {
        TemplateValue::List(list) => list.get(usize::try_from(key.to_int()).ok()?).cloned(),
        _ => value.field(&to_text(key)),
    }
}

fn from_json(json: serde_json::Value) -> TemplateValue<'static> {
    match json {
        serde_json::Value::Null => TemplateValue::Nil,
        serde_json::Value::Bool(value) => TemplateValue::Bool(value),
        serde_json::Value::Number(value) => TemplateValue::Float(value.as_f64().unwrap_or(0.0)),
        serde_json::Value::String(text) => TemplateValue::text(text),
        serde_json::Value::Array(list) => TemplateValue::List(list.into_iter().map(from_json).collect()),
        serde_json::Value::Object(map) => {
            let entries: Vec<_> = map.into_iter().map(|(key, value)| (key, from_json(value))).collect();
            let weights =
                entries.iter().map(|(key, value)| 2 + key.len() / BYTES_PER_STEP + value.weight(BYTES_PER_STEP));
            let weight = weights.sum();
            TemplateValue::map(entries, weight)
        }
    }
}
