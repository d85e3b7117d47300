//! Builds expressions on spans, and checks their types and their height.

use crate::expr::FieldExpr;
use crate::field::{Intrinsic, SpanField};
use crate::operators::{ArithmeticOp, RelationalOp, negate};
use crate::value::TraceqlValue;
use model::{MatchOp, Matcher, RegexBudget};
use spans::{RowLevel, SERVICE_NAME};

/// Bounds all recursion over an expression. A list of `&&` or of `||` is one level, however long it is.
const MAX_HEIGHT: usize = 64;

/// The error is a message without a position.
pub(super) type CheckedExpr = Result<TypedFieldExpr, String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StaticType {
    /// That of attributes, which fits wherever any type does.
    Unknown,
    Nil,
    Bool,
    Number,
    Text,
    Status,
    Kind,
}

pub(super) struct TypedFieldExpr {
    pub expr: FieldExpr,
    value_type: StaticType,
    height: usize,
}

impl StaticType {
    fn of_field(field: &SpanField) -> StaticType {
        use Intrinsic::*;
        match field {
            SpanField::Attribute { .. } => StaticType::Unknown,
            SpanField::Parent(field) => StaticType::of_field(field),
            SpanField::Intrinsic(intrinsic) => match intrinsic {
                Kind => StaticType::Kind,
                Status => StaticType::Status,
                Duration | TraceDuration | EventTimeSinceStart => StaticType::Number,
                ChildCount | NestedSetLeft | NestedSetRight | NestedSetParent => StaticType::Number,
                Name | StatusMessage | RootName | RootServiceName | EventName => StaticType::Text,
                SpanId | ParentId | TraceId | LinkTraceId | LinkSpanId | ScopeName | ScopeVersion => StaticType::Text,
            },
        }
    }

    fn of_value(value: &TraceqlValue) -> StaticType {
        match value {
            TraceqlValue::Nil => StaticType::Nil,
            TraceqlValue::Bool(_) => StaticType::Bool,
            TraceqlValue::Int(_) | TraceqlValue::Double(_) | TraceqlValue::Duration(_) => StaticType::Number,
            TraceqlValue::Text(_) => StaticType::Text,
            TraceqlValue::Status(_) => StaticType::Status,
            TraceqlValue::Kind(_) => StaticType::Kind,
            TraceqlValue::Array(_) => StaticType::Unknown,
        }
    }

    fn description(self) -> &'static str {
        ["an attribute", "nil", "a boolean", "a number", "a string", "a status", "a kind"][self as usize]
    }

    fn is_ordered(self) -> bool {
        matches!(self, StaticType::Unknown | StaticType::Number | StaticType::Text)
    }
}

impl TypedFieldExpr {
    pub fn literal(value: TraceqlValue) -> TypedFieldExpr {
        TypedFieldExpr { value_type: StaticType::of_value(&value), expr: FieldExpr::Literal(value), height: 0 }
    }

    pub fn field(field: SpanField) -> TypedFieldExpr {
        TypedFieldExpr { value_type: StaticType::of_field(&field), expr: FieldExpr::Field(field), height: 0 }
    }

    /// `user` names what needs the type, for the error.
    pub(crate) fn require(&self, wanted: StaticType, user: &str) -> Result<(), String> {
        if self.value_type == wanted || self.value_type == StaticType::Unknown {
            return Ok(());
        }
        Err(format!("`{user}` needs {}, not {}", wanted.description(), self.value_type.description()))
    }

    pub fn inverted(self) -> CheckedExpr {
        self.require(StaticType::Bool, "!")?;
        above(self.height, FieldExpr::Not(self.expr.into()), StaticType::Bool)
    }

    pub fn negated(self) -> CheckedExpr {
        self.require(StaticType::Number, "-")?;
        match self.expr {
            FieldExpr::Literal(number) => Ok(TypedFieldExpr::literal(negate(number.as_scalar()).to_value())),
            operand => above(self.height, FieldExpr::Negate(operand.into()), self.value_type),
        }
    }

    /// Joins two conditions with `&&` or `||`.
    pub fn join(self, is_and: bool, right: TypedFieldExpr) -> CheckedExpr {
        let (mut operands, height) = match (self.expr, is_and) {
            (FieldExpr::And(operands), true) | (FieldExpr::Or(operands), false) => (operands, self.height - 1),
            (other, _) => (vec![other], self.height),
        };
        operands.push(right.expr);
        let expr = if is_and { FieldExpr::And(operands) } else { FieldExpr::Or(operands) };
        above(height.max(right.height), expr, StaticType::Bool)
    }

    pub fn calculate(self, op: ArithmeticOp, right: TypedFieldExpr) -> CheckedExpr {
        self.require(StaticType::Number, op.symbol())?;
        right.require(StaticType::Number, op.symbol())?;
        let value_type = if self.value_type == StaticType::Unknown { right.value_type } else { self.value_type };
        let expr = FieldExpr::Arithmetic { op, left: self.expr.into(), right: right.expr.into() };
        above(self.height.max(right.height), expr, value_type)
    }

    pub fn compare(self, op: RelationalOp, right: TypedFieldExpr) -> CheckedExpr {
        let types = [self.value_type, right.value_type];
        if types[0] != types[1] && !types.contains(&StaticType::Unknown) && !types.contains(&StaticType::Nil) {
            return Err(format!("cannot compare {} with {}", types[0].description(), types[1].description()));
        }
        if let Some(unordered) = types.iter().find(|one| !op.is_equality() && !one.is_ordered()) {
            return Err(format!("`{}` needs numbers or strings, not {}", op.symbol(), unordered.description()));
        }
        let expr = FieldExpr::Comparison { op, left: self.expr.into(), right: right.expr.into() };
        if let Some((FieldExpr::Field(field), false)) = expr.as_existence_test()
            && is_never_nil(field)
        {
            return Err(format!("{field} cannot be tested with `= nil`"));
        }
        above(self.height.max(right.height), expr, StaticType::Bool)
    }

    pub fn match_regex(self, op: MatchOp, pattern: TypedFieldExpr, regexes: &mut RegexBudget) -> CheckedExpr {
        self.require(StaticType::Text, op.symbol())?;
        let FieldExpr::Literal(TraceqlValue::Text(pattern)) = pattern.expr else {
            return Err(format!("`{}` needs a regular expression in quotes on its right", op.symbol()));
        };
        let matcher =
            Matcher::with_budget(String::new(), op, pattern, regexes).map_err(|error| error.why.to_string())?;
        above(self.height, FieldExpr::Regex { operand: self.expr.into(), matcher }, StaticType::Bool)
    }
}

/// Returns an expression whose highest operand has `operand_height`.
fn above(operand_height: usize, expr: FieldExpr, value_type: StaticType) -> CheckedExpr {
    if operand_height >= MAX_HEIGHT {
        return Err(format!("the expression has too many levels of operators; the limit is {MAX_HEIGHT}"));
    }
    Ok(TypedFieldExpr { expr, value_type, height: operand_height + 1 })
}

/// As in Tempo, which refuses to look for the absence of intrinsics and of the service's name.
fn is_never_nil(field: &SpanField) -> bool {
    match field {
        SpanField::Intrinsic(_) => true,
        SpanField::Attribute { scope, name } => *scope == Some(RowLevel::Resource) && name == SERVICE_NAME,
        SpanField::Parent(_) => false,
    }
}
