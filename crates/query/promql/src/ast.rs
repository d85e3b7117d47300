//! The syntax tree of a query.

use crate::signature::FunctionSignature;
use eval::{aggregate, aggregate::SeriesGrouping, binary, binary::VectorMatching};
use model::Matcher;

/// A position in the query text: the byte offset, and the line and column, which start at 1. Columns count bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct QueryPosition {
    pub offset: usize,
    pub line: u32,
    pub column: u32,
}

/// An expression with its position in the query.
#[derive(Debug, Clone, PartialEq)]
pub struct PromqlExpr {
    pub kind: ExprKind,
    pub position: QueryPosition,
    /// The depth of the tree. The parser limits it, so that recursive functions cannot overflow the stack.
    pub depth: u32,
}

#[derive(Debug, Clone, PartialEq)]
pub enum ExprKind {
    Number(f64),
    /// The bytes of a string literal. Escapes can produce invalid UTF-8.
    String(Vec<u8>),
    Paren(Box<PromqlExpr>),
    Negate(Box<PromqlExpr>),
    /// A unary plus, which has no effect.
    Plus(Box<PromqlExpr>),
    Selector(Box<SeriesSelector>),
    /// A selector with a range.
    Range(Box<SeriesSelector>, DurationExpr),
    Subquery(Box<SubqueryExpr>),
    Call {
        function: &'static FunctionSignature,
        args: Vec<PromqlExpr>,
    },
    Aggregate {
        op: aggregate::AggregateOperator,
        grouping: SeriesGrouping,
        param: Option<Box<PromqlExpr>>,
        arg: Box<PromqlExpr>,
    },
    Binary {
        op: binary::BinaryOperator,
        left: Box<PromqlExpr>,
        right: Box<PromqlExpr>,
        return_bool: bool,
        matching: VectorMatching,
    },
}

/// Selects series, at a time relative to the step.
#[derive(Debug, Clone, PartialEq)]
pub struct SeriesSelector {
    /// All matchers, including that of the metric name.
    pub matchers: Vec<Matcher>,
    pub time_shift: TimeShift,
    pub range_edges: RangeEdges,
}

#[derive(Debug, Clone, PartialEq)]
pub struct SubqueryExpr {
    pub expr: PromqlExpr,
    pub range: DurationExpr,
    /// If absent, the engine's default step is used.
    pub step: Option<DurationExpr>,
    pub time_shift: TimeShift,
}

/// The `offset` and `@` modifiers.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TimeShift {
    pub offset: Option<DurationExpr>,
    pub at: Option<AtModifier>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum AtModifier {
    /// Unix milliseconds.
    Time(i64),
    Start,
    End,
}

/// How a range selector treats the edges of its window.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum RangeEdges {
    #[default]
    Plain,
    Anchored,
    Smoothed,
}

/// A duration, which can be an expression that depends on the step or the range of the query.
#[derive(Debug, Clone, PartialEq)]
pub struct DurationExpr {
    pub kind: DurationKind,
    pub position: QueryPosition,
}

#[derive(Debug, Clone, PartialEq)]
pub enum DurationKind {
    /// Seconds.
    Fixed(f64),
    /// `step()`: the step of the query.
    Step,
    /// `range()`: the time from the start to the end of the query.
    Range,
    Negate(Box<DurationExpr>),
    Binary(binary::BinaryOperator, Box<DurationExpr>, Box<DurationExpr>),
    Min(Box<DurationExpr>, Box<DurationExpr>),
    Max(Box<DurationExpr>, Box<DurationExpr>),
}

impl DurationExpr {
    /// Returns the seconds, for a query with the given step and range in seconds. The error is the part that
    /// needs one that is not given, or divides by zero.
    pub fn seconds(&self, step: Option<f64>, range: Option<f64>) -> Result<f64, &DurationExpr> {
        Ok(match &self.kind {
            DurationKind::Fixed(seconds) => *seconds,
            DurationKind::Step => step.ok_or(self)?,
            DurationKind::Range => range.ok_or(self)?,
            DurationKind::Negate(inner) => -inner.seconds(step, range)?,
            DurationKind::Binary(op, a, b) => {
                let a = a.seconds(step, range)?;
                let b = b.seconds(step, range)?;
                if b == 0.0 && matches!(op, binary::BinaryOperator::Div | binary::BinaryOperator::Mod) {
                    return Err(self);
                }
                op.apply_to_floats(a, b)
            }
            DurationKind::Min(a, b) => a.seconds(step, range)?.min(b.seconds(step, range)?),
            DurationKind::Max(a, b) => a.seconds(step, range)?.max(b.seconds(step, range)?),
        })
    }

    /// Whether the text begins with a minus.
    pub fn is_signed(&self) -> bool {
        match self.kind {
            DurationKind::Fixed(seconds) => seconds < 0.0,
            DurationKind::Negate(_) => true,
            _ => false,
        }
    }

    /// Returns the seconds if they do not depend on the query.
    pub fn constant_seconds(&self) -> Option<f64> {
        self.seconds(None, None).ok()
    }
}

/// The type of an expression.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueType {
    Scalar,
    String,
    Vector,
    Matrix,
}

impl ValueType {
    /// The name in the Prometheus documentation.
    pub fn name(self) -> &'static str {
        match self {
            ValueType::Scalar => "scalar",
            ValueType::String => "string",
            ValueType::Vector => "instant vector",
            ValueType::Matrix => "range vector",
        }
    }
}

impl PromqlExpr {
    pub fn value_type(&self) -> ValueType {
        match &self.kind {
            ExprKind::Number(_) => ValueType::Scalar,
            ExprKind::String(_) => ValueType::String,
            ExprKind::Paren(inner) | ExprKind::Negate(inner) | ExprKind::Plus(inner) => inner.value_type(),
            ExprKind::Selector(_) | ExprKind::Aggregate { .. } => ValueType::Vector,
            ExprKind::Range(..) | ExprKind::Subquery(_) => ValueType::Matrix,
            ExprKind::Call { function, .. } => function.returns,
            ExprKind::Binary { left, right, .. } => match (left.value_type(), right.value_type()) {
                (ValueType::Scalar, ValueType::Scalar) => ValueType::Scalar,
                _ => ValueType::Vector,
            },
        }
    }

    /// Returns the expression inside any parentheses.
    pub fn without_parens(&self) -> &PromqlExpr {
        match &self.kind {
            ExprKind::Paren(inner) => inner.without_parens(),
            _ => self,
        }
    }

    /// Returns the direct subexpressions.
    pub fn children(&self) -> Vec<&PromqlExpr> {
        match &self.kind {
            ExprKind::Number(_) | ExprKind::String(_) | ExprKind::Selector(_) | ExprKind::Range(..) => Vec::new(),
            ExprKind::Paren(inner) | ExprKind::Negate(inner) | ExprKind::Plus(inner) => vec![inner],
            ExprKind::Subquery(subquery) => vec![&subquery.expr],
            ExprKind::Call { args, .. } => args.iter().collect(),
            ExprKind::Aggregate { param, arg, .. } => param.iter().map(|p| &**p).chain([&**arg]).collect(),
            ExprKind::Binary { left, right, .. } => vec![left, right],
        }
    }

    /// Whether any expression in the tree passes `test`.
    pub fn any(&self, test: &mut dyn FnMut(&PromqlExpr) -> bool) -> bool {
        test(self) || self.children().into_iter().any(|child| child.any(test))
    }

    /// Returns the matchers of all selectors.
    pub fn selectors(&self) -> Vec<&[Matcher]> {
        match &self.kind {
            ExprKind::Selector(selector) | ExprKind::Range(selector, _) => vec![&selector.matchers],
            _ => self.children().into_iter().flat_map(PromqlExpr::selectors).collect(),
        }
    }
}
