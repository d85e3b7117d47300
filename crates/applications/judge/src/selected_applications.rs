//! Finds out whether a selector, such as that of a namespace, selects applications as a whole. Their records then apply,
//! which spares judging ten days of lines again.

use insights::{HABIT_SECONDS, application_of, selects_whole_applications};
use model::{MatchOp, Matcher, TimeRange};
use querier::{QueryContext, QueryError};
use std::collections::BTreeSet;
use wire::discover::SERVICE_NAME;

const SECOND_NS: i64 = 1_000_000_000;

/// Returns the applications with matching lines in the history of the Unix second `now`, or `None` if one of them has
/// other lines too, or if the selector also matches applications without lines.
pub fn find_whole_applications(
    context: &QueryContext,
    matchers: &[Matcher],
    now: i64,
) -> Result<Option<BTreeSet<String>>, QueryError> {
    if matchers.iter().all(|matcher| matcher.name == SERVICE_NAME || matcher.matches_absent()) {
        return Ok(None);
    }

    let history = TimeRange::new((now - HABIT_SECONDS) * SECOND_NS, (now + 1) * SECOND_NS);
    let mut names = BTreeSet::new();
    for stream in context.list_streams(matchers, history)? {
        let Some((SERVICE_NAME, name)) = application_of(&stream) else { return Ok(None) };
        names.insert(name.to_owned());
    }

    let pattern = Vec::from_iter(names.iter().map(|name| regex::escape(name))).join("|");
    let Ok(of_names) = Matcher::new(SERVICE_NAME, MatchOp::Regex, pattern) else { return Ok(None) };
    let is_whole =
        !names.is_empty() && selects_whole_applications(matchers, context.list_streams(&[of_names], history)?.iter());
    Ok(if is_whole { Some(names) } else { None })
}
