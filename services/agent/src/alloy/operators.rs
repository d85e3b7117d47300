//! Alloy's operators, for values that are known when the file is read.

use super::value::AlloyContent::{self, *};
use super::value::AlloyValue;

/// With their precedence. An operator comes before one that it begins with.
pub const BINARY_OPERATORS: [(&str, u8); 14] = [
    ("||", 1),
    ("&&", 2),
    ("==", 3),
    ("!=", 3),
    ("<=", 3),
    (">=", 3),
    ("<", 3),
    (">", 3),
    ("+", 4),
    ("-", 4),
    ("*", 5),
    ("/", 5),
    ("%", 5),
    ("^", 6),
];
/// Takes an item of a list, or a field of an object.
pub const INDEX: &str = "[]";

/// `None` if the operator does not take such operands.
pub fn apply_operator(operator: &str, operands: &[AlloyValue]) -> Option<AlloyContent> {
    let (first, rest) = operands.split_first()?;
    Some(match (operator, &first.content, rest.first().map(|second| &second.content)) {
        ("-", Number(number), None) => Number(-number),
        ("!", Bool(value), None) => Bool(!value),
        ("+", Text(left), Some(Text(right))) => Text(format!("{left}{right}")),
        ("&&", Bool(left), Some(Bool(right))) => Bool(*left && *right),
        ("||", Bool(left), Some(Bool(right))) => Bool(*left || *right),
        // After `concat`, a reference stands for any number of items.
        (INDEX, List(items), Some(Number(index))) if *index >= 0.0 && first.find_reference().is_none() => {
            items.get(*index as usize)?.content.clone()
        }
        (INDEX, Object(_), Some(Text(key))) => first.get(key).map_or(Null, |value| value.content.clone()),
        (_, Text(left), Some(Text(right))) => compare(operator, left, right)?,
        (_, Bool(left), Some(Bool(right))) => compare(operator, left, right)?,
        (_, Number(left), Some(Number(right))) => {
            compare(operator, left, right).or(calculate(operator, *left, *right))?
        }
        _ => return None,
    })
}

fn compare<T: PartialOrd>(operator: &str, left: T, right: T) -> Option<AlloyContent> {
    Some(Bool(match operator {
        "==" => left == right,
        "!=" => left != right,
        "<" => left < right,
        "<=" => left <= right,
        ">" => left > right,
        ">=" => left >= right,
        _ => return None,
    }))
}

fn calculate(operator: &str, left: f64, right: f64) -> Option<AlloyContent> {
    let result = match operator {
        "+" => left + right,
        "-" => left - right,
        "*" => left * right,
        // Alloy rounds the quotient of integers, and a value here does not know whether it is one.
        "/" if left % right == 0.0 => left / right,
        "%" => left % right,
        "^" if right >= 0.0 => left.powf(right),
        _ => return None,
    };
    result.is_finite().then_some(Number(result))
}
