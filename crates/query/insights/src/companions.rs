//! Finds the errors that a program writes together with an exception, so that one crash is one row.

use crate::long_tail::PatternSums;
use crate::report::{CountedPattern, InsightInput};
use line_reading::{PatternKind, WILDCARD};
use std::cmp::Reverse;

/// The lines of a crash are written within this time.
const CRASH_SPAN_NS: u64 = 2_000_000_000;
/// Bounds the comparisons: only the most frequent exceptions get companions.
const MAX_EXCEPTIONS: usize = 200;
const MAX_COMPANIONS: usize = 10;
/// Leaves most of a request's reads to explanations.
const MAX_TRACE_READS: usize = 5;

pub struct ErrorRow<'t> {
    pub error: CountedPattern<'t>,
    pub companions: Vec<CountedPattern<'t>>,
}

/// Keeps the order of `errors`. Requests stay rows of their own, because they name the route.
pub fn join_companions<'t>(input: &InsightInput<'_>, errors: &[CountedPattern<'t>]) -> Vec<ErrorRow<'t>> {
    let mut rows: Vec<_> = errors.iter().map(|&error| Some(ErrorRow { error, companions: Vec::new() })).collect();
    let exceptions = (0..errors.len()).filter(|at| errors[*at].pattern.is_exception());
    let mut exceptions: Vec<_> = exceptions.take(MAX_EXCEPTIONS).collect();
    // The last exception of a chain is the one that nothing has handled.
    exceptions.sort_by_key(|at| Reverse(errors[*at].tally.example.0));

    let mut reads = 0..MAX_TRACE_READS;
    for at in exceptions {
        let Some(ErrorRow { error, .. }) = rows[at].take() else { continue };
        let mut belongs = |other: &mut ErrorRow<'_>| match other.error.pattern.kind {
            _ if !other.companions.is_empty() || !occur_together(error, other.error) => false,
            // Once may be chance.
            PatternKind::Message if error.tally.lines() > 1 => true,
            PatternKind::Message | PatternKind::Exception => {
                reads.next().is_some() && is_in_trace(input, error, &other.error.pattern.title)
            }
            _ => false,
        };
        let joined = rows.iter_mut().filter_map(|row| row.take_if(&mut belongs));
        let companions = joined.take(MAX_COMPANIONS).map(|row| row.error).collect();
        rows[at] = Some(ErrorRow { error, companions });
    }
    rows.into_iter().flatten().collect()
}

/// Whether two patterns begin together, end together in one stream, and have equally many lines.
fn occur_together(one: CountedPattern<'_>, other: CountedPattern<'_>) -> bool {
    one.tally.first_ns.abs_diff(other.tally.first_ns) <= CRASH_SPAN_NS
        && one.tally.example.0.abs_diff(other.tally.example.0) <= CRASH_SPAN_NS
        && one.tally.example.1 == other.tally.example.1
        && one.tally.lines() == other.tally.lines()
}

fn is_in_trace(input: &InsightInput<'_>, exception: CountedPattern<'_>, title: &str) -> bool {
    let (time_ns, stream) = exception.tally.example;
    let Some(trace) = (input.read_event)(stream, time_ns, &exception.pattern.full_title()) else { return false };
    // The same text with another frame must be there a second time.
    let own_lines = usize::from(title == exception.pattern.title);
    title.split(WILDCARD).all(|words| trace.matches(words).nth(own_lines).is_some())
}
