//! Counts the lines of each stream on one day.
//!
//! Equal counts end the check. Loki can refuse a count, or count a resent line twice, so otherwise the lines decide.

use super::{RowCounts, find_unequal_count, format_selector};
use crate::compare::answer::ComparedAnswer;
use crate::compare::lines::{LineComparison, compare_lines};
use crate::compare::systems::{ComparedSystems, fetch, fetch_strings};
use crate::export::logs::MILLISECOND_NS;
use crate::export::logs::split_filters::split_by_label;
use crate::http::ApiClient;
use logql::ast::LogExpr;
use model::{Matcher, RuleLanguage};
use std::ops::Range;

/// Loki's default for `max_query_series` is 500. It may have streams that Ouro lacks.
const MAX_STREAMS_PER_COUNT: usize = 400;

/// A selector, with Ouro's counts of its streams.
struct StreamGroup {
    matchers: Vec<Matcher>,
    counts: RowCounts,
}

struct DayCounter<'a> {
    systems: &'a ComparedSystems,
    /// Unix milliseconds.
    day: &'a Range<i64>,
    /// Grouping by these keeps structured metadata and shards from splitting a count.
    label_names: Vec<String>,
}

pub async fn compare_line_counts(
    systems: &ComparedSystems,
    matchers: &[Matcher],
    day: &Range<i64>,
) -> anyhow::Result<Option<String>> {
    let mut counter = DayCounter { systems, day, label_names: Vec::new() };
    counter.label_names = counter.fetch_label_names(matchers).await?;
    let Ok(counts) = counter.count_lines(&systems.ouro, matchers).await else {
        return counter.find_unequal_line(matchers.to_vec()).await;
    };

    for group in divide_streams(StreamGroup { matchers: matchers.to_vec(), counts }) {
        if let Some(difference) = counter.compare_group(group).await? {
            return Ok(Some(difference));
        }
    }
    Ok(None)
}

impl DayCounter<'_> {
    /// Ouro's names suffice: a stream that it lacks changes some count under any grouping.
    async fn fetch_label_names(&self, matchers: &[Matcher]) -> anyhow::Result<Vec<String>> {
        let Range { start, end } = self.to_nanos();
        let params = [("query", format_selector(matchers)), ("start", start.to_string()), ("end", end.to_string())];
        let mut names = fetch_strings(&self.systems.ouro, "/loki/api/v1/labels", &params).await?;
        for matcher in matchers {
            if !names.contains(&matcher.name) {
                names.push(matcher.name.clone());
            }
        }

        let ignored = self.systems.ignored_labels("");
        names.retain(|name| !ignored.contains(name));
        Ok(names)
    }

    async fn compare_group(&self, group: StreamGroup) -> anyhow::Result<Option<String>> {
        let (old_client, _) = self.systems.old_system(RuleLanguage::LogQl)?;
        if let Ok(old) = self.count_lines(old_client, &group.matchers).await {
            let Some((stream, difference)) = find_unequal_count(&old, &group.counts, self.day, "lines") else {
                return Ok(None);
            };

            let mut matchers = group.matchers.clone();
            matchers.extend(stream.iter().map(|(name, value)| Matcher::equal(name, value)));
            if !matches!(self.find_unequal_line(matchers).await, Ok(None)) {
                return Ok(Some(difference));
            }
        }
        self.find_unequal_line(group.matchers).await
    }

    /// Asks an instant query, because Loki moves the points of a range query to multiples of the step.
    async fn count_lines(&self, client: &ApiClient, matchers: &[Matcher]) -> anyhow::Result<RowCounts> {
        let names = self.label_names.join(",");
        let width = self.day.end - self.day.start;
        let query = format!("sum by ({names}) (count_over_time({}[{width}ms]))", format_selector(matchers));
        // A window includes its end, and not its start.
        let time = self.to_nanos().end - 1;

        let params = [("query", query), ("time", time.to_string()), ("partial_response", "false".into())];
        let body = fetch(client, "/loki/api/v1/query", &params).await?;
        let answer = ComparedAnswer::parse(&body, &self.systems.ignored_labels(""))?.require_whole()?;
        Ok(answer.into_counts()?.into_values().next_back().unwrap_or_default())
    }

    async fn find_unequal_line(&self, matchers: Vec<Matcher>) -> anyhow::Result<Option<String>> {
        let query = LogExpr { matchers, stages: Vec::new() };
        match compare_lines(self.systems, &query, &self.to_nanos(), None).await? {
            LineComparison::Different(difference) => Ok(Some(difference)),
            _ => Ok(None),
        }
    }

    fn to_nanos(&self) -> Range<i64> {
        self.day.start * MILLISECOND_NS..self.day.end * MILLISECOND_NS
    }
}

/// Returns groups that Loki can count. Every stream of the selector is in exactly one, even if Ouro lacks it.
fn divide_streams(all: StreamGroup) -> Vec<StreamGroup> {
    let mut groups = Vec::new();
    let mut pending = vec![all];
    while let Some(group) = pending.pop() {
        if group.counts.len() > MAX_STREAMS_PER_COUNT
            && let Some(halves) = split_by_label(&Vec::from_iter(group.counts.keys().cloned()))
        {
            for matcher in halves {
                let mut counts = group.counts.clone();
                counts.retain(|stream, _| matcher.matches(stream.value(&matcher.name)));
                pending.push(StreamGroup { matchers: [&group.matchers[..], &[matcher]].concat(), counts });
            }
        } else {
            groups.push(group);
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Labels;

    #[test]
    fn each_stream_is_in_one_small_group() {
        let stream = |n: usize| Labels::from_pairs([("app", ["", "a.b", "c"][n % 3].into()), ("pod", n.to_string())]);
        let counts = (0..1500).map(|n| (stream(n), 1)).collect();
        let groups = divide_streams(StreamGroup { matchers: Vec::new(), counts });
        assert!(groups.len() < 9 && groups.iter().all(|group| group.counts.len() <= MAX_STREAMS_PER_COUNT));

        for n in 0..1600 {
            let found = Vec::from_iter(groups.iter().filter(|group| Matcher::all_match(&group.matchers, &stream(n))));
            assert_eq!(found.len(), 1);
            assert_eq!(found[0].counts.contains_key(&stream(n)), n < 1500);
        }
    }
}
