//! Writes queries so that they parse to the same syntax.

use crate::expr::FieldExpr;
use crate::filter::SpanFilter;
use crate::operators::BindingStrength;
use crate::pipeline::{AggregateExpr, RelationOutput, SpansetExpr, SpansetOp, SpansetPipeline, SpansetStage};
use crate::query::{MetricsExpr, MetricsFunction, SpanAggregation, TraceqlBody, TraceqlQuery};
use crate::value::{CommaSeparated, TraceqlValue};
use std::fmt::{Display, Formatter, Result};

/// An expression that may need parentheses as an operand.
trait OperandSyntax: Display {
    fn strength(&self) -> BindingStrength;
}

/// Is displayed in parentheses if it binds less tightly than its place requires.
struct PrintedOperand<'e, E>(&'e E, BindingStrength);

impl<E: OperandSyntax> Display for PrintedOperand<'_, E> {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let PrintedOperand(expr, required) = self;
        if expr.strength() < *required { write!(f, "({expr})") } else { write!(f, "{expr}") }
    }
}

/// Writes two operands, each with the strength that it requires, and the operator between them.
fn write_binary<E: OperandSyntax>(
    f: &mut Formatter<'_>,
    operands: [&E; 2],
    op: impl Display,
    required: [BindingStrength; 2],
) -> Result {
    write!(f, "{} {op} {}", PrintedOperand(operands[0], required[0]), PrintedOperand(operands[1], required[1]))
}

fn write_separated(f: &mut Formatter<'_>, items: impl Iterator<Item = impl Display>, separator: &str) -> Result {
    for (position, item) in items.enumerate() {
        write!(f, "{}{item}", if position == 0 { "" } else { separator })?;
    }
    Ok(())
}

fn literal_strength(value: &TraceqlValue) -> BindingStrength {
    let has_sign = value.as_scalar().as_f64().is_some_and(f64::is_sign_negative);
    if has_sign { BindingStrength::Sign } else { BindingStrength::Operand }
}

impl OperandSyntax for FieldExpr {
    fn strength(&self) -> BindingStrength {
        match self {
            FieldExpr::Literal(value) => literal_strength(value),
            FieldExpr::Field(_) => BindingStrength::Operand,
            FieldExpr::Not(_) => BindingStrength::Not,
            FieldExpr::Negate(_) => BindingStrength::Sign,
            FieldExpr::And(_) | FieldExpr::Or(_) => BindingStrength::Logical,
            FieldExpr::Comparison { .. } | FieldExpr::Regex { .. } => BindingStrength::Comparison,
            FieldExpr::Arithmetic { op, .. } => op.strength(),
        }
    }
}

impl Display for FieldExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        use BindingStrength::{Comparison, Not, Sign, Sum};
        let as_condition = |operand| PrintedOperand(operand, Comparison);
        match self {
            FieldExpr::Literal(value) => write!(f, "{value}"),
            FieldExpr::Field(field) => write!(f, "{field}"),
            FieldExpr::Not(operand) => write!(f, "!{}", PrintedOperand(&**operand, Not)),
            FieldExpr::Negate(operand) => write!(f, "-{}", PrintedOperand(&**operand, Sign)),
            FieldExpr::And(operands) => write_separated(f, operands.iter().map(as_condition), " && "),
            FieldExpr::Or(operands) => write_separated(f, operands.iter().map(as_condition), " || "),
            FieldExpr::Comparison { op, left, right } => write_binary(f, [&**left, right], op.symbol(), [Sum, Sum]),
            FieldExpr::Regex { operand, matcher } => {
                let pattern = go_template::quote::quote(&matcher.value);
                write!(f, "{} {} {pattern}", PrintedOperand(&**operand, Sum), matcher.op.symbol())
            }
            FieldExpr::Arithmetic { op, left, right } => {
                write_binary(f, [&**left, right], op.symbol(), [op.left_strength(), op.right_strength()])
            }
        }
    }
}

impl Display for SpanFilter {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        if *self.expr() == FieldExpr::TRUE { f.write_str("{}") } else { write!(f, "{{ {} }}", self.expr()) }
    }
}

impl OperandSyntax for AggregateExpr {
    fn strength(&self) -> BindingStrength {
        match self {
            AggregateExpr::Literal(value) => literal_strength(value),
            AggregateExpr::Count | AggregateExpr::Function(..) => BindingStrength::Operand,
            AggregateExpr::Arithmetic { op, .. } => op.strength(),
        }
    }
}

impl Display for AggregateExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            AggregateExpr::Literal(value) => write!(f, "{value}"),
            AggregateExpr::Count => f.write_str("count()"),
            AggregateExpr::Function(function, operand) => write!(f, "{}({operand})", function.name()),
            AggregateExpr::Arithmetic { op, left, right } => {
                write_binary(f, [&**left, right], op.symbol(), [op.left_strength(), op.right_strength()])
            }
        }
    }
}

impl Display for SpansetOp {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            SpansetOp::And => f.write_str("&&"),
            SpansetOp::Or => f.write_str("||"),
            SpansetOp::Structural(relation, RelationOutput::Related) => f.write_str(relation.symbol()),
            SpansetOp::Structural(relation, RelationOutput::Unrelated) => write!(f, "!{}", relation.symbol()),
            SpansetOp::Structural(relation, RelationOutput::BothSides) => write!(f, "&{}", relation.symbol()),
        }
    }
}

impl OperandSyntax for SpansetExpr {
    fn strength(&self) -> BindingStrength {
        match self {
            SpansetExpr::Filter(_) | SpansetExpr::Pipeline(_) => BindingStrength::Operand,
            SpansetExpr::Operation { op: SpansetOp::Structural(..), .. } => BindingStrength::Comparison,
            SpansetExpr::Operation { .. } => BindingStrength::Logical,
        }
    }
}

impl Display for SpansetExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        use BindingStrength::{Comparison, Logical, Operand};
        match self {
            SpansetExpr::Filter(filter) => write!(f, "{filter}"),
            SpansetExpr::Pipeline(stages) => {
                f.write_str("(")?;
                write_separated(f, stages.iter(), " | ")?;
                f.write_str(")")
            }
            SpansetExpr::Operation { op, left, right } => {
                let required = if self.strength() == Logical { [Logical, Comparison] } else { [Comparison, Operand] };
                write_binary(f, [&**left, right], op, required)
            }
        }
    }
}

impl Display for SpansetStage {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            SpansetStage::Spansets(expr) => write!(f, "{expr}"),
            SpansetStage::AggregateFilter { op, left, right } => write!(f, "{left} {} {right}", op.symbol()),
            SpansetStage::By(expr) => write!(f, "by({expr})"),
            SpansetStage::Coalesce => f.write_str("coalesce()"),
            SpansetStage::Select(fields) => write!(f, "select({})", CommaSeparated(fields)),
        }
    }
}

impl Display for SpansetPipeline {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write_separated(f, self.stages().iter(), " | ")
    }
}

impl Display for MetricsFunction {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{}(", self.name())?;
        self.operand().iter().try_for_each(|field| write!(f, "{field}"))?;
        match self {
            MetricsFunction::QuantileOverTime { quantiles, .. } => write!(f, ", {}", CommaSeparated(quantiles))?,
            MetricsFunction::Compare { selection, top, window } => {
                write!(f, "{selection}, {top}")?;
                window.iter().try_for_each(|(start, end)| write!(f, ", {start}, {end}"))?;
            }
            _ => {}
        }
        f.write_str(")")
    }
}

impl Display for SpanAggregation {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{} | {}", self.pipeline, self.function)?;
        if self.by.is_empty() { Ok(()) } else { write!(f, " by ({})", CommaSeparated(&self.by)) }
    }
}

impl OperandSyntax for MetricsExpr {
    fn strength(&self) -> BindingStrength {
        match self {
            MetricsExpr::Number(_) => BindingStrength::Operand,
            MetricsExpr::Arithmetic { op, .. } => op.strength(),
            _ => BindingStrength::Logical,
        }
    }
}

impl Display for MetricsExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            MetricsExpr::Aggregation(aggregation) => write!(f, "{aggregation}"),
            MetricsExpr::Number(number) => write!(f, "{number:?}"),
            MetricsExpr::Arithmetic { op, left, right } => {
                write_binary(f, [&**left, right], op.symbol(), [op.left_strength(), op.right_strength()])
            }
            MetricsExpr::TopK { input, count } => write!(f, "{input} | topk({count})"),
            MetricsExpr::BottomK { input, count } => write!(f, "{input} | bottomk({count})"),
            MetricsExpr::Threshold { input, op, value } => write!(f, "{input} {} {value:?}", op.symbol()),
        }
    }
}

impl Display for TraceqlQuery {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match &self.body {
            TraceqlBody::Search(pipeline) => write!(f, "{pipeline}")?,
            TraceqlBody::Metrics(expr) => write!(f, "{expr}")?,
        }
        let hints: Vec<String> = self.hints.iter().map(|(name, value)| format!("{name}={value}")).collect();
        if hints.is_empty() { Ok(()) } else { write!(f, " with({})", CommaSeparated(&hints)) }
    }
}
