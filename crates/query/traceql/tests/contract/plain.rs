//! A plain evaluator: it looks at one span, or one pair of spans, at a time, and finds parents by their ids.

use ouro_traceql::TraceqlValue::{self, Array, Bool, Double, Duration, Int, Nil, Text};
use ouro_traceql::{
    AggregateExpr, ArithmeticOp, FieldExpr, Intrinsic, RelationOutput, RelationalOp, SpanField, SpanRelation,
    SpansetAggregate, SpansetExpr, SpansetOp, SpansetStage,
};
use spans::fixture::{PlainAttributes, PlainSpan, PlainValue};
use spans::{RowLevel, SERVICE_NAME, SpanKind};
use std::collections::{BTreeMap, BTreeSet};

/// The ids of the spans of a spanset.
pub type PlainSpanset = BTreeSet<u64>;

/// Its spans have the ids 1, 2 and so on.
pub struct PlainTrace<'s>(pub &'s [PlainSpan]);

impl PlainTrace<'_> {
    pub fn run(&self, stages: &[SpansetStage], input: PlainSpanset) -> Vec<PlainSpanset> {
        stages.iter().fold(vec![input], |spansets, stage| {
            let results = match stage {
                SpansetStage::Coalesce => vec![spansets.into_iter().flatten().collect()],
                _ => spansets.into_iter().flat_map(|spanset| self.run_stage(stage, spanset)).collect(),
            };
            results.into_iter().filter(|spanset: &PlainSpanset| !spanset.is_empty()).collect()
        })
    }

    fn run_stage(&self, stage: &SpansetStage, input: PlainSpanset) -> Vec<PlainSpanset> {
        match stage {
            SpansetStage::Spansets(expr) => self.spansets(expr, input),
            SpansetStage::AggregateFilter { op, left, right } => {
                let holds = compare(*op, &self.aggregate(left, &input), &self.aggregate(right, &input));
                if holds { vec![input] } else { Vec::new() }
            }
            SpansetStage::By(expr) => {
                let mut groups: BTreeMap<TraceqlValue, PlainSpanset> = BTreeMap::new();
                for id in input {
                    groups.entry(self.value(expr, id)).or_default().insert(id);
                }
                groups.into_values().collect()
            }
            SpansetStage::Coalesce | SpansetStage::Select(_) => vec![input],
        }
    }

    fn spansets(&self, expr: &SpansetExpr, input: PlainSpanset) -> Vec<PlainSpanset> {
        match expr {
            SpansetExpr::Filter(filter) => {
                vec![input.into_iter().filter(|id| self.truth(filter.expr(), *id) == Some(true)).collect()]
            }
            SpansetExpr::Pipeline(stages) => self.run(stages, input),
            SpansetExpr::Operation { op, left, right } => {
                let [left, right] =
                    [left, right].map(|side| self.spansets(side, input.clone()).into_iter().flatten().collect());
                vec![self.operate(*op, &left, &right)]
            }
        }
    }

    fn operate(&self, op: SpansetOp, left: &PlainSpanset, right: &PlainSpanset) -> PlainSpanset {
        let SpansetOp::Structural(relation, output) = op else {
            let fails = op == SpansetOp::And && (left.is_empty() || right.is_empty());
            return if fails { PlainSpanset::new() } else { left | right };
        };
        let pairs = left.iter().flat_map(|a| right.iter().map(move |b| (*a, *b)));
        let (related_left, related_right): (PlainSpanset, PlainSpanset) =
            pairs.filter(|(a, b)| self.is_related(relation, *a, *b)).unzip();
        match output {
            RelationOutput::Related => related_right,
            RelationOutput::Unrelated => right - &related_right,
            RelationOutput::BothSides => &related_left | &related_right,
        }
    }

    fn is_related(&self, relation: SpanRelation, left: u64, right: u64) -> bool {
        match relation {
            SpanRelation::Descendant => self.ancestors(right).any(|id| id == left),
            SpanRelation::Ancestor => self.ancestors(left).any(|id| id == right),
            SpanRelation::Child => self.span(right).parent == left,
            SpanRelation::Parent => self.span(left).parent == right,
            SpanRelation::Sibling => left != right && self.span(left).parent == self.span(right).parent,
        }
    }

    fn span(&self, id: u64) -> &PlainSpan {
        &self.0[id as usize - 1]
    }

    fn find_span(&self, id: u64) -> Option<&PlainSpan> {
        self.0.iter().find(|span| span.id == id)
    }

    /// The last is zero or the id of a missing span.
    fn ancestors(&self, id: u64) -> impl Iterator<Item = u64> {
        std::iter::successors(Some(self.span(id).parent), |id| self.find_span(*id).map(|span| span.parent))
    }

    /// Returns the ids in the order in which a walk enters and leaves the spans below one.
    fn walk(&self, parent: u64) -> Vec<u64> {
        let children = self.0.iter().filter(|span| span.parent == parent);
        children.flat_map(|child| [vec![child.id], self.walk(child.id), vec![child.id]].concat()).collect()
    }

    fn aggregate(&self, expr: &AggregateExpr, spanset: &PlainSpanset) -> TraceqlValue {
        let (function, operand) = match expr {
            AggregateExpr::Literal(value) => return value.clone(),
            AggregateExpr::Count => return Int(spanset.len() as i64),
            AggregateExpr::Function(function, operand) => (function, operand),
            AggregateExpr::Arithmetic { op, left, right } => {
                return calculate(*op, &self.aggregate(left, spanset), &self.aggregate(right, spanset));
            }
        };
        let values: Vec<_> =
            spanset.iter().map(|id| self.value(operand, *id)).filter(|one| number(one).is_some()).collect();
        let numbers = values.iter().filter_map(number);
        let result = match function {
            SpansetAggregate::Min => numbers.reduce(f64::min),
            SpansetAggregate::Max => numbers.reduce(f64::max),
            SpansetAggregate::Sum => numbers.reduce(|a, b| a + b),
            SpansetAggregate::Avg => numbers.reduce(|a, b| a + b).map(|sum| sum / values.len() as f64),
        };
        result.map_or(Nil, |result| if let Duration(_) = values[0] { Duration(result as i64) } else { Double(result) })
    }

    fn value(&self, expr: &FieldExpr, id: u64) -> TraceqlValue {
        let is_true = |operand| self.truth(operand, id) == Some(true);
        let is_nil = |operand: &FieldExpr| *operand == FieldExpr::Literal(Nil);
        match expr {
            FieldExpr::Literal(value) => value.clone(),
            FieldExpr::Field(field) => self.field_values(field, id).into_iter().next().unwrap_or(Nil),
            FieldExpr::Not(operand) => self.truth(operand, id).map_or(Nil, |flag| Bool(!flag)),
            FieldExpr::Negate(operand) => calculate(ArithmeticOp::Subtract, &Int(0), &self.value(operand, id)),
            FieldExpr::And(operands) => Bool(operands.iter().all(is_true)),
            FieldExpr::Or(operands) => Bool(operands.iter().any(is_true)),
            FieldExpr::Comparison { op, left, right } if is_nil(right) && !is_nil(left) => {
                Bool((self.value(left, id) == Nil) == (*op == RelationalOp::Equal))
            }
            FieldExpr::Comparison { op, left, right } => {
                let right = self.values(right, id);
                Bool(self.values(left, id).iter().any(|left| right.iter().any(|right| compare(*op, left, right))))
            }
            FieldExpr::Regex { operand, matcher } => Bool(self.values(operand, id).iter().any(|value| {
                let test = |one: &TraceqlValue| if let Text(text) = one { Some(matcher.matches(text)) } else { None };
                test_array(value, matcher.op == model::MatchOp::NotRegex, test)
            })),
            FieldExpr::Arithmetic { op, left, right } => calculate(*op, &self.value(left, id), &self.value(right, id)),
        }
    }

    fn truth(&self, expr: &FieldExpr, id: u64) -> Option<bool> {
        let values = self.values(expr, id);
        [true, false].into_iter().find(|flag| values.contains(&Bool(*flag)))
    }

    fn values(&self, expr: &FieldExpr, id: u64) -> Vec<TraceqlValue> {
        if let FieldExpr::Field(field) = expr { self.field_values(field, id) } else { vec![self.value(expr, id)] }
    }

    fn field_values(&self, field: &SpanField, id: u64) -> Vec<TraceqlValue> {
        let span = self.span(id);
        let (scope, name) = match field {
            SpanField::Parent(field) => {
                return self.find_span(span.parent).map_or(Vec::new(), |parent| self.field_values(field, parent.id));
            }
            SpanField::Intrinsic(Intrinsic::EventName) => {
                return span.events.iter().map(|one| Text(one.1.clone())).collect();
            }
            SpanField::Intrinsic(Intrinsic::EventTimeSinceStart) => {
                return span.events.iter().map(|one| Duration(one.0)).collect();
            }
            SpanField::Intrinsic(intrinsic) => return vec![self.intrinsic(*intrinsic, span)],
            SpanField::Attribute { scope, name } => (scope, name),
        };
        let levels = [
            (RowLevel::Span, vec![&span.attributes]),
            (RowLevel::Resource, vec![&span.resource]),
            (RowLevel::Event, span.events.iter().map(|event| &event.2).collect()),
            (RowLevel::Link, span.links.iter().map(|link| &link.2).collect()),
        ];
        let levels = levels.into_iter().filter(|(level, _)| scope.is_none_or(|scope| scope == *level));
        let mut values = levels.map(|(_, maps)| maps.iter().filter_map(|map| look_up(map, name)).collect::<Vec<_>>());
        values.find(|values| !values.is_empty()).unwrap_or_default()
    }

    fn intrinsic(&self, intrinsic: Intrinsic, span: &PlainSpan) -> TraceqlValue {
        // Generated spans have one missing parent.
        let walk = [self.walk(0), self.walk(99)].concat();
        let root = self.span(walk[0]);
        let is_entry = root.parent != 0 && span.parent == 99 && span.kind == SpanKind::Server;
        let is_alone = root.parent == 0 && span.parent == 99 && self.walk(span.id).is_empty();
        let bound = |position: Option<usize>| Int(position.filter(|_| !is_alone).map_or(0, |at| at as i64 + 1));
        match intrinsic {
            Intrinsic::Name => Text(span.name.clone()),
            Intrinsic::ScopeName => Text(span.scope_name.clone()),
            Intrinsic::Duration => Duration(span.duration),
            Intrinsic::Kind => TraceqlValue::Kind(span.kind),
            Intrinsic::Status => TraceqlValue::Status(span.status),
            Intrinsic::ChildCount => Int(self.0.iter().filter(|child| child.parent == span.id).count() as i64),
            Intrinsic::NestedSetLeft => bound(walk.iter().position(|id| *id == span.id)),
            Intrinsic::NestedSetRight => bound(walk.iter().rposition(|id| *id == span.id)),
            Intrinsic::NestedSetParent if span.parent == 0 || is_entry => Int(-1),
            Intrinsic::NestedSetParent => bound(walk.iter().position(|id| *id == span.parent)),
            Intrinsic::TraceDuration => {
                Duration(self.0.iter().map(|span| span.start + span.duration).fold(0, i64::max) - self.0[0].start)
            }
            Intrinsic::RootName => Text(root.name.clone()),
            Intrinsic::RootServiceName => look_up(&root.resource, SERVICE_NAME).unwrap_or(Text(String::new())),
            other => panic!("no generated query has {other:?}"),
        }
    }
}

fn look_up(attributes: &PlainAttributes, name: &str) -> Option<TraceqlValue> {
    attributes.iter().find(|(key, _)| key == name).map(|(_, value)| convert(value))
}

fn convert(value: &PlainValue) -> TraceqlValue {
    match value {
        PlainValue::Text(text) => Text(text.clone()),
        PlainValue::Int(int) => Int(*int),
        PlainValue::Double(double) => Double(*double),
        PlainValue::Bool(flag) => Bool(*flag),
        PlainValue::Array(elements) => Array(elements.iter().map(convert).collect()),
    }
}

fn number(value: &TraceqlValue) -> Option<f64> {
    match value {
        Int(int) | Duration(int) => Some(*int as f64),
        Double(double) => Some(*double),
        _ => None,
    }
}

fn calculate(op: ArithmeticOp, left: &TraceqlValue, right: &TraceqlValue) -> TraceqlValue {
    let Some(result) = number(left).zip(number(right)).map(|(left, right)| op.apply(left, right)) else { return Nil };
    match (left, right) {
        (Int(_), Int(_)) => {
            if result.is_finite() {
                Int(result as i64)
            } else {
                Nil
            }
        }
        _ => Double(result),
    }
}

fn compare(op: RelationalOp, left: &TraceqlValue, right: &TraceqlValue) -> bool {
    let is_negated = op == RelationalOp::NotEqual;
    let compare_scalars = |left: &TraceqlValue, right: &TraceqlValue| match (left, right) {
        (Text(left), Text(right)) => Some(op.holds(left, right)),
        (Bool(_), Bool(_)) | (TraceqlValue::Kind(_) | TraceqlValue::Status(_), _) => {
            (is_negated || op == RelationalOp::Equal).then(|| op.holds(left, right))
        }
        _ => Some(op.holds(number(left)?, number(right)?)),
    };
    match (left, right) {
        (Nil, _) | (_, Nil) | (Array(_), Array(_)) => false,
        (_, Array(_)) => test_array(right, is_negated, |right| compare_scalars(left, right)),
        _ => test_array(left, is_negated, |left| compare_scalars(left, right)),
    }
}

fn test_array(value: &TraceqlValue, is_negated: bool, test: impl Fn(&TraceqlValue) -> Option<bool>) -> bool {
    let elements = if let Array(elements) = value { &elements[..] } else { std::slice::from_ref(value) };
    let has = |verdict| elements.iter().any(|element| test(element) == Some(verdict));
    if is_negated { !has(false) && (has(true) || elements.is_empty()) } else { has(true) }
}
