//! The grammar of metrics queries.

use super::lexer::{LexemeKind, TraceqlLexeme};
use super::parser::{SyntaxProblem, SyntaxResult, TraceqlParser};
use crate::operators::{ArithmeticOp, BindingStrength, negate};
use crate::pipeline::SpansetPipeline;
use crate::query::{MetricsExpr, MetricsFunction, SpanAggregation};
use crate::value::TraceqlValue;

const DEFAULT_COMPARED_VALUES: usize = 10;
const MAX_COMPARED_VALUES: usize = 1000;

enum MetricsOperand {
    /// It stays an integer as long as it can, since `3 / 2` is 1.
    Constant(TraceqlValue),
    Series(MetricsExpr),
}

pub(super) fn is_metrics_function(token: &TraceqlLexeme<'_>) -> bool {
    MetricsFunction::NAMES.contains(&token.text)
}

impl TraceqlParser<'_> {
    pub(super) fn has_metrics_function(&self) -> bool {
        self.remaining().windows(2).any(|pair| is_metrics_function(&pair[0]) && pair[1].text == "(")
    }

    pub(super) fn metrics_query(&mut self) -> SyntaxResult<MetricsExpr> {
        match self.metrics_expr()? {
            MetricsOperand::Series(series) => Ok(series),
            MetricsOperand::Constant(_) => Err(self.expected("`+`, `-`, `*` or `/`")),
        }
    }

    fn metrics_expr(&mut self) -> SyntaxResult<MetricsOperand> {
        let operand = if self.is_at_aggregation() {
            MetricsOperand::Series(MetricsExpr::Aggregation(self.aggregation()?.into()))
        } else {
            self.metrics_arithmetic(BindingStrength::Sum)?
        };
        let MetricsOperand::Series(mut series) = operand else { return Ok(operand) };
        loop {
            let offset = self.offset();
            series = if self.eat("|") {
                self.top_or_bottom(operand_series(series, offset)?)?
            } else if let Some(op) = self.eat_relational_op() {
                MetricsExpr::Threshold { input: operand_series(series, offset)?, op, value: self.threshold()? }
            } else {
                return Ok(MetricsOperand::Series(series));
            };
            self.count_operation()?;
        }
    }

    /// Whether a metrics function comes before the end of the current parentheses, outside of further ones.
    fn is_at_aggregation(&self) -> bool {
        let mut depth = 0;
        for token in self.remaining() {
            match token.text {
                "(" => depth += 1,
                ")" if depth == 0 => break,
                ")" => depth -= 1,
                _ if depth == 0 && is_metrics_function(token) => return true,
                _ => {}
            }
        }
        false
    }

    fn aggregation(&mut self) -> SyntaxResult<SpanAggregation> {
        let pipeline = SpansetPipeline::new(self.stages()?);
        self.expect("|")?;
        let function = self.metrics_function()?;
        let can_group = !matches!(function, MetricsFunction::Compare { .. });
        let by = if can_group && self.eat("by") { self.list(TraceqlParser::field)? } else { Vec::new() };
        if ArithmeticOp::ALL.iter().any(|op| op.symbol() == self.peek().text) {
            let message = "arithmetic needs each metrics query in parentheses, as in ({} | rate()) * 60";
            return Err(SyntaxProblem::at(self.offset(), message));
        }
        Ok(SpanAggregation { pipeline, function, by })
    }

    fn metrics_function(&mut self) -> SyntaxResult<MetricsFunction> {
        let name = self.word("a metrics function")?;
        self.expect("(")?;
        let function = match name {
            "rate" => MetricsFunction::Rate,
            "count_over_time" => MetricsFunction::CountOverTime,
            "min_over_time" => MetricsFunction::MinOverTime(self.field()?),
            "max_over_time" => MetricsFunction::MaxOverTime(self.field()?),
            "sum_over_time" => MetricsFunction::SumOverTime(self.field()?),
            "avg_over_time" => MetricsFunction::AvgOverTime(self.field()?),
            "histogram_over_time" => MetricsFunction::HistogramOverTime(self.field()?),
            "quantile_over_time" => {
                let field = self.field()?;
                self.expect(",")?;
                return Ok(MetricsFunction::QuantileOverTime { field, quantiles: self.rest_of_list(Self::quantile)? });
            }
            _ => self.compare_arguments()?,
        };
        self.expect(")").map(|()| function)
    }

    fn quantile(&mut self) -> SyntaxResult<f64> {
        let quantile = match self.peek().kind {
            LexemeKind::Literal(TraceqlValue::Int(int @ 0..=1)) => int as f64,
            LexemeKind::Literal(TraceqlValue::Double(double @ 0.0..=1.0)) => double,
            _ => return Err(self.expected("a quantile from 0 to 1")),
        };
        self.advance();
        Ok(quantile)
    }

    fn compare_arguments(&mut self) -> SyntaxResult<MetricsFunction> {
        let selection = self.span_filter()?;
        let mut top = DEFAULT_COMPARED_VALUES;
        let mut window = None;
        if self.eat(",") {
            let what = format!("a number of values from 1 to {MAX_COMPARED_VALUES}");
            top = self.integer(|count| (1..=MAX_COMPARED_VALUES as i64).contains(&count), &what)? as usize;
        }
        if self.eat(",") {
            let start = self.integer(|start| start >= 0, "a start in Unix nanoseconds")?;
            self.expect(",")?;
            // Two zeros stand for no window.
            let is_end = |end| if start == 0 { end == 0 } else { end > start };
            let end = self.integer(is_end, "an end in Unix nanoseconds, after a start that is not 0")?;
            window = (start != 0).then_some((start, end));
        }
        Ok(MetricsFunction::Compare { selection, top, window })
    }

    fn integer(&mut self, is_valid: impl Fn(i64) -> bool, what: &str) -> SyntaxResult<i64> {
        match self.peek().kind {
            LexemeKind::Literal(TraceqlValue::Int(int)) if is_valid(int) => {
                self.advance();
                Ok(int)
            }
            _ => Err(self.expected(what)),
        }
    }

    fn top_or_bottom(&mut self, input: Box<MetricsExpr>) -> SyntaxResult<MetricsExpr> {
        let is_top = self.eat("topk");
        if !is_top && !self.eat("bottomk") {
            return Err(self.expected("topk() or bottomk()"));
        }
        self.expect("(")?;
        let count = self.integer(|count| count > 0, "a number of series above 0")? as usize;
        self.expect(")")?;
        Ok(if is_top { MetricsExpr::TopK { input, count } } else { MetricsExpr::BottomK { input, count } })
    }

    fn threshold(&mut self) -> SyntaxResult<f64> {
        let offset = self.offset();
        match self.metrics_arithmetic(BindingStrength::Sum)? {
            MetricsOperand::Constant(TraceqlValue::Duration(ns)) => Ok(ns as f64 / 1e9),
            MetricsOperand::Constant(number) => finite_number(&number, offset),
            MetricsOperand::Series(_) => Err(SyntaxProblem::at(offset, "series can only be compared with a number")),
        }
    }

    fn metrics_arithmetic(&mut self, weakest: BindingStrength) -> SyntaxResult<MetricsOperand> {
        self.nested(|parser| {
            let mut left = parser.metrics_operand()?;
            loop {
                let offset = parser.offset();
                let Some(op) = parser.eat_arithmetic_op(weakest) else { return Ok(left) };
                parser.count_operation()?;
                left = combine_operands(op, left, parser.metrics_arithmetic(op.right_strength())?, offset)?;
            }
        })
    }

    fn metrics_operand(&mut self) -> SyntaxResult<MetricsOperand> {
        let offset = self.offset();
        if self.eat("(") {
            let inner = self.metrics_expr()?;
            return self.close(")").map(|()| inner);
        }
        if self.eat("-") {
            return match self.metrics_arithmetic(BindingStrength::Sign)? {
                MetricsOperand::Constant(number) => Ok(MetricsOperand::Constant(negate(number.as_scalar()).to_value())),
                MetricsOperand::Series(_) => Err(SyntaxProblem::at(offset, "series have no sign; multiply them by -1")),
            };
        }
        let number = match &self.peek().kind {
            LexemeKind::Literal(value) if value.as_scalar().as_f64().is_some() => value.clone(),
            _ => return Err(self.expected("a number, or a metrics query in parentheses")),
        };
        self.advance();
        Ok(MetricsOperand::Constant(number))
    }
}

fn combine_operands(
    op: ArithmeticOp,
    left: MetricsOperand,
    right: MetricsOperand,
    offset: usize,
) -> SyntaxResult<MetricsOperand> {
    if matches!(op, ArithmeticOp::Remainder | ArithmeticOp::Power) {
        return Err(SyntaxProblem::at(offset, "the arithmetic of metrics has only `+`, `-`, `*` and `/`"));
    }
    if [&left, &right].iter().any(|side| matches!(side, MetricsOperand::Constant(TraceqlValue::Duration(_)))) {
        return Err(SyntaxProblem::at(
            offset,
            "the arithmetic of metrics takes no durations; write seconds as a number",
        ));
    }
    if let (MetricsOperand::Constant(left), MetricsOperand::Constant(right)) = (&left, &right) {
        return Ok(MetricsOperand::Constant(op.calculate(left.as_scalar(), right.as_scalar()).to_value()));
    }
    let into_expr = |operand| match operand {
        MetricsOperand::Constant(number) => Ok(Box::new(MetricsExpr::Number(finite_number(&number, offset)?))),
        MetricsOperand::Series(series) => operand_series(series, offset),
    };
    Ok(MetricsOperand::Series(MetricsExpr::Arithmetic { op, left: into_expr(left)?, right: into_expr(right)? }))
}

fn finite_number(constant: &TraceqlValue, offset: usize) -> SyntaxResult<f64> {
    let number = constant.as_scalar().as_f64().filter(|number| number.is_finite());
    number.ok_or_else(|| SyntaxProblem::at(offset, "a constant is divided by zero or is too large"))
}

/// Checks that series can be the input of an operator.
fn operand_series(series: MetricsExpr, offset: usize) -> SyntaxResult<Box<MetricsExpr>> {
    match &series {
        MetricsExpr::Aggregation(aggregation) if matches!(aggregation.function, MetricsFunction::Compare { .. }) => {
            Err(SyntaxProblem::at(offset, "the result of compare() cannot be processed further"))
        }
        _ => Ok(series.into()),
    }
}
