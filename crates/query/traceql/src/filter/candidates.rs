//! Derives from a condition on whole traces one that can be tested on any fragment.

use super::condition::SpanCondition;
use super::value_test::FieldTest;
use crate::field::{Intrinsic, SpanField};
use crate::operators::RelationalOp;
use crate::value::{FieldValue, TraceqlValue};
use spans::{RowLevel, SERVICE_NAME, TraceId};

impl SpanCondition {
    /// Returns a condition for single fragments that some span of a trace meets if any meets this one.
    pub fn candidates(&self) -> SpanCondition {
        if !self.needs_whole_traces() {
            return self.clone();
        }
        match self {
            SpanCondition::All(parts) => {
                // The parts can have their candidates in different spans, so these cannot be intersected.
                let choices = parts.iter().map(SpanCondition::candidates).chain([self.bound(true)]);
                SpanCondition::most_selective(choices)
            }
            SpanCondition::Any(parts) => SpanCondition::any(parts.iter().map(SpanCondition::candidates)),
            SpanCondition::Test(field, test) => find_root(field, test).unwrap_or(SpanCondition::Constant(true)),
            _ => self.bound(true),
        }
    }

    /// Replaces what needs whole traces by constants. The result accepts at least the same spans if `is_upper`, and
    /// otherwise at most.
    pub fn bound(&self, is_upper: bool) -> SpanCondition {
        match self {
            SpanCondition::Not(inner) => inner.bound(!is_upper).negated(),
            SpanCondition::All(parts) => SpanCondition::all(parts.iter().map(|part| part.bound(is_upper))),
            SpanCondition::Any(parts) => SpanCondition::any(parts.iter().map(|part| part.bound(is_upper))),
            SpanCondition::IsEntry if is_upper => SpanCondition::IsEntry,
            _ if self.needs_whole_traces() => SpanCondition::Constant(is_upper),
            _ => self.clone(),
        }
    }

    /// Returns the condition for spans that are no entries.
    pub fn without_entries(&self) -> SpanCondition {
        match self {
            SpanCondition::Not(inner) => inner.without_entries().negated(),
            SpanCondition::All(parts) => SpanCondition::all(parts.iter().map(SpanCondition::without_entries)),
            SpanCondition::Any(parts) => SpanCondition::any(parts.iter().map(SpanCondition::without_entries)),
            SpanCondition::IsEntry => SpanCondition::Constant(false),
            _ => self.clone(),
        }
    }

    /// Returns the condition that probably accepts the fewest traces.
    pub fn most_selective(choices: impl IntoIterator<Item = SpanCondition>) -> SpanCondition {
        choices.into_iter().max_by_key(SpanCondition::selectivity).unwrap_or(SpanCondition::Constant(true))
    }

    fn selectivity(&self) -> usize {
        match self {
            SpanCondition::Constant(true) => 0,
            SpanCondition::Constant(false) => usize::MAX,
            SpanCondition::All(parts) => parts.iter().map(SpanCondition::selectivity).fold(0, usize::saturating_add),
            SpanCondition::Any(parts) => parts.iter().map(SpanCondition::selectivity).min().unwrap_or(0),
            SpanCondition::IsRoot | SpanCondition::IsEntry | SpanCondition::Not(_) => 1,
            SpanCondition::Test(SpanField::Intrinsic(Intrinsic::Kind), _) => 1,
            SpanCondition::Test(_, FieldTest::Compare(RelationalOp::NotEqual, _)) => 1,
            SpanCondition::Test(..) if self.required_trace_id().is_some() => 1000,
            SpanCondition::Test(SpanField::Attribute { scope: Some(RowLevel::Resource), .. }, _) => 3,
            SpanCondition::Test(_, FieldTest::Exists) | SpanCondition::Computed(_) => 3,
            SpanCondition::Test(_, FieldTest::OneOfTexts(_)) => 8,
            SpanCondition::Test(..) => 6,
        }
    }

    /// Returns the only trace whose spans can meet it.
    pub fn required_trace_id(&self) -> Option<TraceId> {
        match self {
            SpanCondition::All(parts) => parts.iter().find_map(SpanCondition::required_trace_id),
            SpanCondition::Test(
                SpanField::Intrinsic(Intrinsic::TraceId),
                FieldTest::Compare(RelationalOp::Equal, TraceqlValue::Text(id)),
            ) => TraceId::from_hex(id),
            _ => None,
        }
    }
}

/// Turns a test of the root's name or service into one of the span that names the trace.
fn find_root(field: &SpanField, test: &FieldTest) -> Option<SpanCondition> {
    let own_field = match field {
        SpanField::Intrinsic(Intrinsic::RootName) => SpanField::Intrinsic(Intrinsic::Name),
        SpanField::Intrinsic(Intrinsic::RootServiceName) => {
            SpanField::attribute(Some(RowLevel::Resource), SERVICE_NAME)
        }
        _ => return None,
    };
    let accepts_missing_name = test.matches(FieldValue::Text(""));
    (!accepts_missing_name).then(|| SpanCondition::Test(own_field, test.clone()))
}
