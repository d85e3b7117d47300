//! Comparisons and arithmetic of values.

use crate::value::FieldValue;
use eval::budget::EvalBudget;
use model::Matcher;
use spans::{SpanId, TraceId};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RelationalOp {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArithmeticOp {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
    Power,
}

/// How tightly the operators of expressions bind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum BindingStrength {
    Logical,
    Comparison,
    Sum,
    Not,
    Product,
    Sign,
    Power,
    Operand,
}

impl RelationalOp {
    pub const ALL: [RelationalOp; 6] =
        [Self::Equal, Self::NotEqual, Self::Less, Self::LessOrEqual, Self::Greater, Self::GreaterOrEqual];

    pub fn symbol(self) -> &'static str {
        ["=", "!=", "<", "<=", ">", ">="][self as usize]
    }

    #[inline]
    pub fn holds<T: PartialOrd>(self, left: T, right: T) -> bool {
        match self {
            Self::Equal => left == right,
            Self::NotEqual => left != right,
            Self::Less => left < right,
            Self::LessOrEqual => left <= right,
            Self::Greater => left > right,
            Self::GreaterOrEqual => left >= right,
        }
    }

    pub(crate) fn is_equality(self) -> bool {
        matches!(self, Self::Equal | Self::NotEqual)
    }

    /// Returns the operator for swapped operands.
    pub(crate) fn mirrored(self) -> RelationalOp {
        match self {
            Self::Equal | Self::NotEqual => self,
            Self::Less => Self::Greater,
            Self::LessOrEqual => Self::GreaterOrEqual,
            Self::Greater => Self::Less,
            Self::GreaterOrEqual => Self::LessOrEqual,
        }
    }

    /// Compares as the language does. Nil, and values of types that do not fit, fail every comparison, also `!=`.
    pub(crate) fn compare(self, left: FieldValue<'_>, right: FieldValue<'_>) -> bool {
        let is_negated = self == Self::NotEqual;
        match (left, right) {
            (FieldValue::Nil, _) | (_, FieldValue::Nil) => false,
            (FieldValue::Composite(_), FieldValue::Composite(_)) => false,
            (_, FieldValue::Composite(_)) => test_elements(right, is_negated, |one| self.compare_scalars(left, one)),
            _ => test_elements(left, is_negated, |one| self.compare_scalars(one, right)),
        }
    }

    /// Returns `None` if the types do not fit.
    fn compare_scalars(self, left: FieldValue<'_>, right: FieldValue<'_>) -> Option<bool> {
        use FieldValue::{Bool, Duration, Int, Kind, Status, Text};
        match (left, right) {
            (Int(left) | Duration(left), Int(right) | Duration(right)) => Some(self.holds(left, right)),
            (Text(left), Text(right)) => Some(self.holds(left, right)),
            (Bool(_), Bool(_)) | (Status(_), Status(_)) | (Kind(_), Kind(_)) => {
                self.is_equality().then(|| self.holds(left == right, true))
            }
            (FieldValue::TraceId(id), Text(text)) | (Text(text), FieldValue::TraceId(id)) if self.is_equality() => {
                Some(self.holds(Some(id), TraceId::from_hex(text)))
            }
            (FieldValue::SpanId(id), Text(text)) | (Text(text), FieldValue::SpanId(id)) if self.is_equality() => {
                Some(self.holds(Some(id), parse_span_id(text)))
            }
            _ => match (left.as_f64(), right.as_f64()) {
                (Some(left), Some(right)) => Some(self.holds(left, right)),
                _ => Some(self.holds(left.as_text()?, right.as_text()?)),
            },
        }
    }
}

/// The empty text is the parent id of a root.
pub(crate) fn parse_span_id(text: &str) -> Option<SpanId> {
    if text.is_empty() { Some(SpanId(0)) } else { SpanId::from_hex(text) }
}

/// Applies `=~` or `!~`. Both fail for what is no text. The result is arbitrary once `budget` is cancelled.
pub(crate) fn match_regex(matcher: &Matcher, value: FieldValue<'_>, budget: Option<&EvalBudget<'_>>) -> bool {
    let is_cancelled = || budget.is_some_and(EvalBudget::is_cancelled);
    test_elements(value, matcher.op == model::MatchOp::NotRegex, |one| {
        Some(matcher.matches_until(&one.as_text()?, &is_cancelled))
    })
}

/// Applies a test that returns `None` for a wrong type. An array passes if any element does. For a negated test, all
/// elements of the right type must pass, and the array must have one or be empty.
pub(crate) fn test_elements<'a>(
    value: FieldValue<'a>,
    is_negated: bool,
    test: impl Fn(FieldValue<'a>) -> Option<bool>,
) -> bool {
    let Some(elements) = value.elements() else { return test(value) == Some(true) };
    let mut elements = elements.peekable();
    let is_empty = elements.peek().is_none();
    let mut verdicts = elements.filter_map(test).peekable();
    if is_negated {
        (is_empty || verdicts.peek().is_some()) && verdicts.all(|passes| passes)
    } else {
        verdicts.any(|passes| passes)
    }
}

impl ArithmeticOp {
    pub const ALL: [ArithmeticOp; 6] =
        [Self::Add, Self::Subtract, Self::Multiply, Self::Divide, Self::Remainder, Self::Power];

    pub fn symbol(self) -> &'static str {
        ["+", "-", "*", "/", "%", "^"][self as usize]
    }

    pub fn apply(self, left: f64, right: f64) -> f64 {
        match self {
            Self::Add => left + right,
            Self::Subtract => left - right,
            Self::Multiply => left * right,
            Self::Divide => left / right,
            Self::Remainder => left % right,
            Self::Power => left.powf(right),
        }
    }

    pub(crate) fn strength(self) -> BindingStrength {
        match self {
            Self::Add | Self::Subtract => BindingStrength::Sum,
            Self::Multiply | Self::Divide | Self::Remainder => BindingStrength::Product,
            Self::Power => BindingStrength::Power,
        }
    }

    /// The weakest operator that the left operand can have without parentheses. Only `^` groups from the right.
    pub(crate) fn left_strength(self) -> BindingStrength {
        if self == Self::Power { BindingStrength::Operand } else { self.strength() }
    }

    /// The same for the right operand.
    pub(crate) fn right_strength(self) -> BindingStrength {
        if self.strength() == BindingStrength::Sum { BindingStrength::Not } else { BindingStrength::Sign }
    }

    /// Two integers give an integer if the result is one, and nil when divided by zero. Other numbers give a double.
    /// Anything else gives nil.
    pub(crate) fn calculate(self, left: FieldValue<'_>, right: FieldValue<'_>) -> FieldValue<'static> {
        if let (FieldValue::Int(left), FieldValue::Int(right)) = (left, right) {
            if right == 0 && matches!(self, Self::Divide | Self::Remainder) {
                return FieldValue::Nil;
            }
            if let Some(result) = self.apply_to_integers(left, right) {
                return FieldValue::Int(result);
            }
        }
        let numbers = left.as_f64().zip(right.as_f64());
        numbers.map_or(FieldValue::Nil, |(left, right)| FieldValue::Double(self.apply(left, right)))
    }

    fn apply_to_integers(self, left: i64, right: i64) -> Option<i64> {
        match self {
            Self::Add => left.checked_add(right),
            Self::Subtract => left.checked_sub(right),
            Self::Multiply => left.checked_mul(right),
            Self::Divide => left.checked_div(right),
            Self::Remainder => left.checked_rem(right),
            Self::Power => left.checked_pow(right.try_into().ok()?),
        }
    }
}

/// Changes the sign of a number. Anything else gives nil.
pub(crate) fn negate(value: FieldValue<'_>) -> FieldValue<'static> {
    match value {
        FieldValue::Int(int) if int != i64::MIN => FieldValue::Int(-int),
        FieldValue::Duration(ns) if ns != i64::MIN => FieldValue::Duration(-ns),
        _ => value.as_f64().map_or(FieldValue::Nil, |number| FieldValue::Double(-number)),
    }
}
