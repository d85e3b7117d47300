//! Checks the types of a parsed query.

use crate::{
    ast::{ExprKind, PromqlExpr, SeriesSelector, ValueType},
    error::ParseError,
    signature::FunctionSignature,
};
use eval::{aggregate, binary};

type CheckResult = Result<(), ParseError>;

/// Checks an expression and all its subexpressions.
pub fn check_types(expr: &PromqlExpr) -> CheckResult {
    match &expr.kind {
        ExprKind::Number(_) | ExprKind::String(_) => Ok(()),
        ExprKind::Paren(inner) => check_types(inner),
        ExprKind::Negate(inner) | ExprKind::Plus(inner) => {
            check_types(inner)?;
            match inner.value_type() {
                ValueType::Scalar | ValueType::Vector => Ok(()),
                other => fail(
                    expr,
                    format!(
                        "unary expression only allowed on expressions of type scalar or instant vector, got {:?}",
                        other.name()
                    ),
                ),
            }
        }
        ExprKind::Selector(selector) | ExprKind::Range(selector, _) => check_selector(expr, selector),
        ExprKind::Subquery(subquery) => {
            check_types(&subquery.expr)?;
            match subquery.expr.value_type() {
                ValueType::Vector => Ok(()),
                other => {
                    fail(expr, format!("subquery is only allowed on instant vector, got {} instead", other.name()))
                }
            }
        }
        ExprKind::Call { function, args } => check_call(expr, function, args),
        ExprKind::Aggregate { op, param, arg, .. } => {
            expect_type(arg, ValueType::Vector, "aggregation expression")?;
            match param {
                Some(param) if *op == aggregate::AggregateOperator::CountValues => {
                    expect_type(param, ValueType::String, "aggregation parameter")
                }
                Some(param) => expect_type(param, ValueType::Scalar, "aggregation parameter"),
                None => Ok(()),
            }
        }
        ExprKind::Binary { op, left, right, return_bool, matching } => {
            check_types(left)?;
            check_types(right)?;
            let a = left.value_type();
            let b = right.value_type();
            let vectors = a == ValueType::Vector && b == ValueType::Vector;
            if *return_bool && !op.is_comparison() {
                return fail(expr, "bool modifier can only be used on comparison operators");
            }
            if op.is_comparison() && !return_bool && a == ValueType::Scalar && b == ValueType::Scalar {
                return fail(expr, "comparisons between scalars must use BOOL modifier");
            }
            for side in [left, right] {
                if !matches!(side.value_type(), ValueType::Scalar | ValueType::Vector) {
                    return fail(side, "binary expression must contain only scalar and instant vector types");
                }
            }
            if op.is_set_operator() && !vectors {
                return fail(expr, format!("set operator {:?} not allowed in binary scalar expression", op.symbol()));
            }
            let matches = matching.on || !matching.labels.is_empty() || !matching.include.is_empty();
            if !vectors && matches {
                return fail(expr, "vector matching only allowed between instant vectors");
            }
            if !vectors && (matching.fill_left.is_some() || matching.fill_right.is_some()) {
                return fail(expr, "filling in missing series only allowed between instant vectors");
            }
            if matches!(op, binary::BinaryOperator::TrimUpper | binary::BinaryOperator::TrimLower)
                && a == ValueType::Scalar
                && b == ValueType::Scalar
            {
                return fail(expr, format!("operator {:?} not allowed for Scalar operations", op.symbol()));
            }
            Ok(())
        }
    }
}

fn fail(expr: &PromqlExpr, text: impl Into<String>) -> CheckResult {
    Err(ParseError { position: expr.position, text: text.into() })
}

fn expect_type(expr: &PromqlExpr, want: ValueType, context: &str) -> CheckResult {
    check_types(expr)?;
    let got = expr.value_type();
    if got == want {
        return Ok(());
    }
    fail(expr, format!("expected type {} in {context}, got {}", want.name(), got.name()))
}

fn check_selector(expr: &PromqlExpr, selector: &SeriesSelector) -> CheckResult {
    if selector.matchers.iter().all(|m| m.matches_absent()) {
        return fail(expr, "vector selector must contain at least one non-empty matcher");
    }
    Ok(())
}

fn check_call(expr: &PromqlExpr, function: &FunctionSignature, args: &[PromqlExpr]) -> CheckResult {
    let name = function.name;
    let count = args.len();
    let min = function.min_args();
    let max = function.max_args();
    if count < min || count > max {
        let want = match (min == max, count < min) {
            (true, _) => format!("{min}"),
            (_, true) => format!("at least {min}"),
            _ => format!("at most {max}"),
        };
        return fail(expr, format!("expected {want} argument(s) in call to {name:?}, got {count}"));
    }
    for (at, arg) in args.iter().enumerate() {
        if name == "info" && at == 1 {
            // The argument is a list of label matchers, which may all match the empty value.
            match &arg.kind {
                ExprKind::Selector(_) => continue,
                _ => return fail(arg, format!("expected label selectors only in call to {name:?}")),
            }
        }
        if let Some(want) = function.arg(at) {
            expect_type(arg, want, &format!("call to function {name:?}"))?;
        }
    }
    Ok(())
}
