//! The grammar of spanset pipelines.

use super::lexer::LexemeKind;
use super::metrics_expr::is_metrics_function;
use super::parser::{SyntaxProblem, SyntaxResult, TraceqlParser};
use super::types::{StaticType, TypedFieldExpr};
use crate::operators::BindingStrength;
use crate::pipeline::{
    AggregateExpr, RelationOutput, SpanRelation, SpansetAggregate, SpansetExpr, SpansetOp, SpansetStage,
};

const EXPECTED_STAGE: &str = "`{`, by(), select(), or an aggregate such as count()";
const EXPECTED_AGGREGATE: &str = "a number, or an aggregate such as count()";

impl TraceqlParser<'_> {
    /// Reads stages, up to a metrics function if there is one.
    pub(super) fn stages(&mut self) -> SyntaxResult<Vec<SpansetStage>> {
        if self.peek().text == "coalesce" {
            return Err(self.expected(EXPECTED_STAGE));
        }
        let mut stages = vec![self.stage()?];
        while self.peek().text == "|" && !is_metrics_function(&self.remaining()[1]) {
            self.advance();
            match self.stage() {
                Ok(stage) => stages.push(stage),
                Err(_) if self.is_lenient => self.skip_to_end(),
                Err(problem) => return Err(problem),
            }
        }
        Ok(stages)
    }

    fn stage(&mut self) -> SyntaxResult<SpansetStage> {
        self.count_operation()?;
        if self.eat("by") {
            return Ok(SpansetStage::By(self.span_argument("by")?.expr));
        }
        if self.eat("select") {
            return Ok(SpansetStage::Select(self.list(TraceqlParser::field)?));
        }
        if self.eat("coalesce") {
            return self.no_arguments().map(|()| SpansetStage::Coalesce);
        }
        match self.peek().text {
            "{" => self.spanset_expr().map(SpansetStage::Spansets),
            "(" => self.stage_in_parentheses(),
            "topk" | "bottomk" => {
                Err(SyntaxProblem::at(self.offset(), "topk() and bottomk() follow a metrics function such as rate()"))
            }
            _ => self.aggregate_filter(),
        }
    }

    /// `(count() + 1) > 2` and `(count() > 2) && {}` begin alike, so both are tried. The first fails without recursion into
    /// stages, which keeps the time proportional to the length and the nesting.
    fn stage_in_parentheses(&mut self) -> SyntaxResult<SpansetStage> {
        let position = self.position;
        let operations = self.operations;
        let first_problem = match self.aggregate_filter() {
            Ok(stage) => return Ok(stage),
            Err(problem) => problem,
        };
        self.position = position;
        self.operations = operations;
        let spansets = self.spanset_expr().map(SpansetStage::Spansets);
        spansets.map_err(|problem| if first_problem.offset > problem.offset { first_problem } else { problem })
    }

    pub(super) fn no_arguments(&mut self) -> SyntaxResult<()> {
        self.expect("(")?;
        self.expect(")")
    }

    /// Reads an expression in parentheses that depends on the span.
    fn span_argument(&mut self, function: &str) -> SyntaxResult<TypedFieldExpr> {
        self.expect("(")?;
        let offset = self.offset();
        let argument = self.field_expr()?;
        self.close(")")?;
        if !argument.expr.has_fields() {
            return Err(SyntaxProblem::at(offset, format!("{function}() needs an attribute or an intrinsic")));
        }
        Ok(argument)
    }

    fn spanset_expr(&mut self) -> SyntaxResult<SpansetExpr> {
        let mut left = self.structural_expr()?;
        while let Some(symbol) = ["&&", "||"].into_iter().find(|symbol| self.eat(symbol)) {
            let op = if symbol == "&&" { SpansetOp::And } else { SpansetOp::Or };
            left = self.spanset_operation(op, left, TraceqlParser::structural_expr)?;
        }
        Ok(left)
    }

    fn structural_expr(&mut self) -> SyntaxResult<SpansetExpr> {
        let mut left = self.spanset_operand()?;
        while let Some(op) = structural_op(self.peek().text) {
            self.advance();
            left = self.spanset_operation(op, left, TraceqlParser::spanset_operand)?;
        }
        Ok(left)
    }

    /// Reads the right operand. Lenient parsing leaves out an operator that has none yet.
    fn spanset_operation(
        &mut self,
        op: SpansetOp,
        left: SpansetExpr,
        read_right: fn(&mut Self) -> SyntaxResult<SpansetExpr>,
    ) -> SyntaxResult<SpansetExpr> {
        if self.is_lenient && self.peek().kind == LexemeKind::End {
            return Ok(left);
        }
        self.count_operation()?;
        Ok(SpansetExpr::Operation { op, left: left.into(), right: read_right(self)?.into() })
    }

    fn spanset_operand(&mut self) -> SyntaxResult<SpansetExpr> {
        if !self.eat("(") {
            return Ok(SpansetExpr::Filter(self.span_filter()?.into()));
        }
        let mut stages = self.nested(TraceqlParser::stages)?;
        self.close(")")?;
        match stages.pop() {
            Some(SpansetStage::Spansets(only)) if stages.is_empty() => Ok(only),
            last => {
                stages.extend(last);
                Ok(SpansetExpr::Pipeline(stages))
            }
        }
    }

    fn aggregate_filter(&mut self) -> SyntaxResult<SpansetStage> {
        let offset = self.offset();
        let left = self.aggregate_expr(BindingStrength::Sum, EXPECTED_STAGE)?;
        let op = self.eat_relational_op().ok_or_else(|| self.expected("a comparison such as `> 1`"))?;
        let right = self.aggregate_expr(BindingStrength::Sum, EXPECTED_AGGREGATE)?;
        if !has_aggregate(&left) && !has_aggregate(&right) {
            return Err(SyntaxProblem::at(offset, "the comparison needs an aggregate such as count()"));
        }
        Ok(SpansetStage::AggregateFilter { op, left, right })
    }

    /// `what` is for the error if it does not even begin like one.
    fn aggregate_expr(&mut self, weakest: BindingStrength, what: &str) -> SyntaxResult<AggregateExpr> {
        self.nested(|parser| {
            let mut left = parser.aggregate_operand(what)?;
            while let Some(op) = parser.eat_arithmetic_op(weakest) {
                parser.count_operation()?;
                let right = parser.aggregate_expr(op.right_strength(), EXPECTED_AGGREGATE)?;
                left = AggregateExpr::Arithmetic { op, left: left.into(), right: right.into() };
            }
            Ok(left)
        })
    }

    fn aggregate_operand(&mut self, what: &str) -> SyntaxResult<AggregateExpr> {
        let offset = self.offset();
        if self.eat("(") {
            let inner = self.aggregate_expr(BindingStrength::Sum, what)?;
            return self.expect(")").map(|()| inner);
        }
        if self.eat("count") {
            return self.no_arguments().map(|()| AggregateExpr::Count);
        }
        if let Some(function) = SpansetAggregate::ALL.into_iter().find(|function| self.eat(function.name())) {
            let argument = self.span_argument(function.name())?;
            argument.require(StaticType::Number, function.name()).map_err(|why| SyntaxProblem::at(offset, why))?;
            return Ok(AggregateExpr::Function(function, argument.expr.into()));
        }
        match &self.peek().kind {
            LexemeKind::Literal(value) if value.as_scalar().as_f64().is_none() => Err(self.expected(what)),
            _ => self.signed_literal(what).map(AggregateExpr::Literal),
        }
    }
}

fn has_aggregate(expr: &AggregateExpr) -> bool {
    match expr {
        AggregateExpr::Literal(_) => false,
        AggregateExpr::Count | AggregateExpr::Function(..) => true,
        AggregateExpr::Arithmetic { left, right, .. } => has_aggregate(left) || has_aggregate(right),
    }
}

fn structural_op(symbol: &str) -> Option<SpansetOp> {
    let (output, rest) = match symbol.split_at_checked(1) {
        Some(("!", rest)) => (RelationOutput::Unrelated, rest),
        Some(("&", rest)) => (RelationOutput::BothSides, rest),
        _ => (RelationOutput::Related, symbol),
    };
    let relation = SpanRelation::ALL.into_iter().find(|relation| relation.symbol() == rest)?;
    Some(SpansetOp::Structural(relation, output))
}
