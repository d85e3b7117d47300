//! Makes traces and queries from a seed. They share few names and values, so that queries often match.

use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use spans::fixture::{PlainAttributes, PlainSpan, PlainValue};
use spans::{SpanKind, SpanStatus};

const TEXTS: [&str; 4] = ["ant", "bee", "cat", ""];
const ATTRIBUTES: [&str; 10] =
    [".x", ".y", "span.x", "span.y", "resource.x", "event.x", "link.y", ".service.name", "parent.x", ".missing"];
const NUMBER_FIELDS: [&str; 8] = [
    "duration",
    "traceDuration",
    "span:childCount",
    "nestedSetLeft",
    "nestedSetRight",
    "nestedSetParent",
    "nestedSetParent",
    "event:timeSinceStart",
];
const TEXT_FIELDS: [&str; 6] =
    ["name", "rootName", "rootServiceName", "event:name", "instrumentation:name", "parent.name"];
const NUMBERS: [&str; 8] = ["-1", "0", "1", "2", "2.0", "-0.5", "3ns", "(5 / 2)"];
const COMPARISONS: [&str; 8] = ["=", "=", "!=", "!=", "<", "<=", ">", ">="];
const SPANSET_OPERATORS: [&str; 21] = [
    "&&", "&&", "&&", "||", "||", "||", ">", ">>", "<", "<<", "~", "!>", "!>>", "!<", "!<<", "!~", "&>", "&>>", "&<",
    "&<<", "&~",
];

pub struct TraceqlGenerator(TestRng);

impl TraceqlGenerator {
    pub fn new(seed: u8) -> TraceqlGenerator {
        TraceqlGenerator(TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]))
    }

    pub fn below(&mut self, bound: usize) -> usize {
        self.0.next_u32() as usize % bound
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// The spans of a trace start in the order of their ids. Some traces have several roots, or lack spans.
    pub fn trace(&mut self, trace: u128) -> Vec<PlainSpan> {
        (1..=1 + self.below(14) as u64).map(|id| self.span(trace, id)).collect()
    }

    fn span(&mut self, trace: u128, id: u64) -> PlainSpan {
        let parent = if self.below(10) == 0 { 99 } else { self.below(id as usize) as u64 };
        let parent = if parent == 0 && trace.is_multiple_of(3) { 99 } else { parent };
        let span = PlainSpan {
            kind: self.pick(&SpanKind::ALL[1..4]),
            status: self.pick(&SpanStatus::ALL),
            scope_name: self.pick(&TEXTS).into(),
            resource: self.attributes(),
            attributes: self.attributes(),
            events: (0..self.below(3)).map(|at| (at as i64, self.pick(&TEXTS).into(), self.attributes())).collect(),
            links: (0..self.below(3)).map(|_| (1, 1, self.attributes())).collect(),
            ..PlainSpan::new(trace, id, parent, self.pick(&TEXTS)).at(id as i64, self.below(4) as i64)
        };
        if self.below(5) == 0 { span } else { span.in_service(self.pick(&TEXTS)) }
    }

    fn attributes(&mut self) -> PlainAttributes {
        let attribute = |key: &str| (self.below(2) == 0).then(|| (key.to_owned(), self.value(5)));
        ["x", "y"].into_iter().filter_map(attribute).collect()
    }

    fn value(&mut self, types: usize) -> PlainValue {
        match self.below(types) {
            0 => PlainValue::Text(self.pick(&TEXTS).into()),
            1 => PlainValue::Int(self.pick(&[-1, 0, 1, 2])),
            2 => PlainValue::Double(self.pick(&[0.5, 1.0, 2.0])),
            3 => PlainValue::Bool(self.pick(&[true, false])),
            _ => PlainValue::Array((0..self.below(3)).map(|_| self.value(4)).collect()),
        }
    }

    pub fn pipeline(&mut self, depth: usize) -> String {
        let first = self.spansets(depth);
        (0..self.below(3)).fold(first, |pipeline, _| format!("{pipeline} | {}", self.stage(depth)))
    }

    fn stage(&mut self, depth: usize) -> String {
        let comparison = format!("{} {}", self.pick(&COMPARISONS), self.pick(&NUMBERS));
        match self.below(6) {
            0 => format!("count() {comparison}"),
            1 => format!("{}({}) {comparison}", self.pick(&["min", "max", "sum", "avg"]), self.number_field()),
            2 => format!("by({})", self.pick(&["kind", "name", ".x", "event.x", "duration > 1"])),
            3 => "coalesce()".into(),
            _ => self.spansets(depth.saturating_sub(1)),
        }
    }

    fn spansets(&mut self, depth: usize) -> String {
        match self.below(if depth == 0 { 4 } else { 8 }) {
            0 => "{}".into(),
            1..4 => format!("{{ {} }}", self.condition(2)),
            4 => format!("({})", self.pipeline(depth - 1)),
            _ => {
                format!("({} {} {})", self.spansets(depth - 1), self.pick(&SPANSET_OPERATORS), self.spansets(depth - 1))
            }
        }
    }

    pub fn condition(&mut self, depth: usize) -> String {
        let op = self.pick(&COMPARISONS);
        let equality = self.pick(&["=", "!="]);
        let attribute = self.pick(&ATTRIBUTES);
        let text_field = if self.below(2) == 0 { attribute } else { self.pick(&TEXT_FIELDS) };
        match self.below(if depth == 0 { 12 } else { 20 }) {
            0 => format!("{} {op} {}", self.number_field(), self.pick(&NUMBERS)),
            1 => format!("{} {op} {}", self.pick(&NUMBERS), self.number_field()),
            2 => format!("{text_field} {op} `{}`", self.pick(&TEXTS)),
            3 => format!("{text_field} = `{}` || `{}` = {text_field}", self.pick(&TEXTS), self.pick(&["bee", "dog"])),
            4 => format!("{text_field} {} `{}`", self.pick(&["=~", "!~"]), self.pick(&["a.*", "bee|dog", ".*", "dog"])),
            5 => format!("{attribute} {equality} {}", self.pick(&["nil", "nil", "true"])),
            6 => format!("{}{attribute}", self.pick(&["", "!", "!!"])),
            7 => format!("kind {equality} server"),
            8 => format!("status {equality} error"),
            9 => format!("{attribute} {op} {}", self.pick(&ATTRIBUTES)),
            10 => {
                format!("{} {} {} {op} 1", self.number_field(), self.pick(&["+", "-", "*", "/"]), self.number_field())
            }
            11 => self.pick(&["true", "1 > 2", "nil = nil"]).into(),
            12 | 13 => format!("!({})", self.condition(depth - 1)),
            14 => format!("({}) {equality} ({})", self.condition(depth - 1), self.condition(depth - 1)),
            _ => format!("{} {} ({})", self.condition(depth - 1), self.pick(&["&&", "||"]), self.condition(depth - 1)),
        }
    }

    fn number_field(&mut self) -> &'static str {
        if self.below(2) == 0 { self.pick(&ATTRIBUTES) } else { self.pick(&NUMBER_FIELDS) }
    }
}
