//! Template functions: numbers, comparisons and collections. Text and time functions have modules of their own.

use super::value::FunctionValue;
use super::{decimal, text_functions, time_functions};
use crate::quantity;
use model::RegexBudget;

/// What functions use besides their arguments.
pub(super) struct CallContext<'c> {
    pub line: &'c str,
    pub time: i64,
    pub now: i64,
    /// The regular expressions that the template has used for this line.
    pub regexes: &'c mut RegexBudget,
}

const UNBOUNDED: usize = usize::MAX;

/// Name, and minimum and maximum number of arguments.
const FUNCTIONS: [(&str, usize, usize); 89] = [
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
    ("printf", 1, UNBOUNDED),
    ("print", 0, UNBOUNDED),
    ("println", 0, UNBOUNDED),
    ("len", 1, 1),
    ("index", 1, UNBOUNDED),
    ("slice", 1, 4),
    ("not", 1, 1),
    ("and", 1, UNBOUNDED),
    ("or", 1, UNBOUNDED),
    ("eq", 1, UNBOUNDED),
    ("ne", 2, 2),
    ("lt", 2, 2),
    ("le", 2, 2),
    ("gt", 2, 2),
    ("ge", 2, 2),
    ("html", 1, UNBOUNDED),
    ("js", 1, UNBOUNDED),
    ("urlquery", 1, UNBOUNDED),
    ("call", 1, UNBOUNDED),
    ("quote", 1, UNBOUNDED),
    ("squote", 1, UNBOUNDED),
    ("trimall", 2, 2),
];

/// Returns the static name of a function if it exists.
pub(super) fn find_function(name: &str) -> Option<&'static str> {
    FUNCTIONS.iter().find(|(known, _, _)| *known == name).map(|(known, _, _)| *known)
}

/// Calls a function. The error has only the reason; the caller adds the position.
pub(super) fn call_function(
    name: &str,
    args: &[FunctionValue],
    context: CallContext<'_>,
) -> Result<FunctionValue, String> {
    if let Some((_, least, most)) = FUNCTIONS.iter().find(|(known, _, _)| *known == name) {
        let got = args.len();
        if least == most && got != *least {
            return Err(format!("wrong number of args for {name}: want {least} got {got}"));
        }
        if got < *least || got > *most {
            return Err(format!("wrong number of args for {name}: want at least {least} got {got}"));
        }
    }
    match name {
        "__line__" => Ok(FunctionValue::text(context.line)),
        "__timestamp__" => Ok(FunctionValue::Time(context.time)),
        "now" => Ok(FunctionValue::Time(context.now)),
        "default" => Ok(args.get(1).filter(|v| v.is_true()).unwrap_or(&args[0]).clone()),
        "not" => Ok(FunctionValue::Bool(!args[0].is_true())),
        "eq" => Ok(FunctionValue::Bool(args[1..].iter().any(|other| are_equal(&args[0], other)))),
        "ne" => Ok(FunctionValue::Bool(!are_equal(&args[0], &args[1]))),
        "lt" | "le" | "gt" | "ge" => compare_values(name, &args[0], &args[1]),
        "len" => value_length(&args[0]),
        "index" => Ok(args[1..].iter().fold(args[0].clone(), |value, key| match (&value, key) {
            (FunctionValue::List(list), key) => usize::try_from(key.to_int())
                .ok()
                .and_then(|at| list.get(at).cloned())
                .unwrap_or(FunctionValue::Missing),
            (value, key) => value.field(&key.to_text()),
        })),
        "call" => Err("call of non-function".into()),
        // As in Loki, invalid JSON is no error and returns nothing.
        "fromJson" => {
            Ok(serde_json::from_str(&args[0].to_text()).map_or(FunctionValue::Missing, FunctionValue::from_json))
        }
        _ => match call_number_function(name, args)
            .or_else(|| time_functions::call_time_function(name, args, context.now))
            .or_else(|| text_functions::call_regex_function(name, args, context.regexes))
        {
            Some(result) => result,
            None => text_functions::call_text_function(name, args),
        },
    }
}

fn call_number_function(name: &str, args: &[FunctionValue]) -> Option<Result<FunctionValue, String>> {
    let ints = || args.iter().map(FunctionValue::to_int);
    let floats = || args.iter().map(FunctionValue::to_float);
    let chain = |next: fn(f64, f64) -> f64| Some(Ok(FunctionValue::Float(floats().reduce(next).unwrap_or(0.0))));
    let exact =
        |op: char| Some(Ok(FunctionValue::Float(floats().reduce(|a, b| decimal::calculate(op, a, b)).unwrap_or(0.0))));
    let int = |value: Option<i64>| Some(Ok(FunctionValue::Int(value.unwrap_or(0))));
    match name {
        "int" => int(Some(args[0].to_int())),
        "float64" => Some(Ok(FunctionValue::Float(args[0].to_float()))),
        "add" => int(ints().reduce(i64::wrapping_add)),
        "sub" => int(ints().reduce(i64::wrapping_sub)),
        "mul" => int(ints().reduce(i64::wrapping_mul)),
        "div" | "mod" => {
            let left = args[0].to_int();
            let right = args[1].to_int();
            if right == 0 {
                return Some(Err(format!("error calling {name}: runtime error: integer divide by zero")));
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
        "ceil" => Some(Ok(FunctionValue::Float(args[0].to_float().ceil()))),
        "floor" => Some(Ok(FunctionValue::Float(args[0].to_float().floor()))),
        "round" => {
            let on = args.get(2).map_or(0.5, FunctionValue::to_float);
            let power = 10f64.powi(i32::try_from(args[1].to_int().clamp(-300, 300)).unwrap_or(0));
            let digit = power * args[0].to_float();
            let rounded = if digit.fract() >= on { digit.ceil() } else { digit.floor() };
            Some(Ok(FunctionValue::Float(rounded / power)))
        }
        "bytes" => Some(
            quantity::parse_bytes(&args[0].to_text())
                .map(|size| FunctionValue::Float(size as f64))
                .map_err(|e| format!("error calling bytes: {e}")),
        ),
        "duration" | "duration_seconds" => {
            let parsed = quantity::parse_go_duration(&args[0].to_text());
            Some(
                parsed
                    .map(|ns| FunctionValue::Float(ns as f64 / 1e9))
                    .map_err(|e| format!("error calling {name}: {e}")),
            )
        }
        _ => None,
    }
}

fn value_length(value: &FunctionValue) -> Result<FunctionValue, String> {
    let length = match value {
        FunctionValue::Text(text) => text.len(),
        FunctionValue::List(list) => list.len(),
        FunctionValue::Map(map) => map.len(),
        other => return Err(format!("error calling len: len of type {}", other.type_name())),
    };
    Ok(FunctionValue::Int(i64::try_from(length).unwrap_or(i64::MAX)))
}

fn are_equal(left: &FunctionValue, right: &FunctionValue) -> bool {
    match (left, right) {
        (FunctionValue::Missing, FunctionValue::Text(text)) | (FunctionValue::Text(text), FunctionValue::Missing) => {
            text.is_empty()
        }
        _ => left == right || left.to_time().is_some_and(|time| Some(time) == right.to_time()),
    }
}

fn compare_values(name: &str, left: &FunctionValue, right: &FunctionValue) -> Result<FunctionValue, String> {
    use std::cmp::Ordering;
    let order = match (left, right) {
        (FunctionValue::Text(a), FunctionValue::Text(b)) => a.cmp(b),
        (FunctionValue::Int(a) | FunctionValue::Duration(a), FunctionValue::Int(b) | FunctionValue::Duration(b)) => {
            a.cmp(b)
        }
        (FunctionValue::Float(a), FunctionValue::Float(b)) => a.partial_cmp(b).unwrap_or(Ordering::Greater),
        _ => return Err(format!("error calling {name}: incompatible types for comparison")),
    };
    Ok(FunctionValue::Bool(match name {
        "lt" => order.is_lt(),
        "le" => order.is_le(),
        "gt" => order.is_gt(),
        _ => order.is_ge(),
    }))
}
