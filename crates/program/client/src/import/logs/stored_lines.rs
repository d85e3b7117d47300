//! Asks Ouro which lines it has, with the queries that its users send.

use super::redacted_copies::{RedactedCopies, times_of_copies};
use crate::connection::ConnectionArgs;
use crate::export::logs::split_filters::escape_text;
use crate::export::logs::{AcceptedLosses, ExportedLine, LinePager, LineSink, count_lines};
use crate::export::progress::ExportProgress;
use crate::http::{ApiClient, RequestError};
use crate::import::args::ImportArgs;
use crate::import::target::UploadTarget;
use crate::source_lines::ReturnedLine;
use anyhow::Context;
use futures::future::LocalBoxFuture;
use log_stages::shift_range_nanos;
use logql::ast::LogExpr;
use model::{Labels, MatchOp, Matcher, TimeRange};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use wire::discover::SERVICE_NAME;

/// With longer alternatives, a selector takes all values of its label.
const MAX_PATTERN_BYTES: usize = 2000;

pub struct StoredLineFinder {
    client: ApiClient,
    pager: LinePager,
    pub has_met_variants: bool,
    /// Whether Ouro has a line as it was before its redaction.
    pub has_met_originals: bool,
}

impl StoredLineFinder {
    pub async fn connect(target: &UploadTarget<'_>) -> anyhow::Result<StoredLineFinder> {
        let tenant = Some(target.tenant.to_string());
        let client = ApiClient::new(&ConnectionArgs { tenant, ..target.args.server.clone() })?;
        // An import brings lost lines back, but waits for a shard that has no leader.
        let losses = if target.status.has_lost_rows { AcceptedLosses::All } else { AcceptedLosses::Gaps };
        let pager = LinePager::new(&client, losses, &mut ExportProgress::without_bar()).await?;
        Ok(StoredLineFinder { client, pager, has_met_variants: false, has_met_originals: false })
    }

    /// Counts the lines of a query of the source, under the labels that the import gives them.
    pub async fn count(&self, query: &LogExpr, args: &ImportArgs, range: TimeRange) -> Result<u64, RequestError> {
        let mut query = query.clone();
        query.matchers.retain(|matcher| !args.drop_label.contains(&matcher.name));
        query.matchers.extend(args.label.iter().map(|(name, value)| Matcher::equal(name, value)));
        count_lines(&self.client, &query, range).await
    }

    /// The lines must differ from each other, and be all that the source has in `range`.
    pub async fn find_missing<'l>(
        &mut self,
        lines: &'l [ReturnedLine],
        range: TimeRange,
    ) -> anyhow::Result<Vec<&'l ReturnedLine>> {
        let mut times = TimeRange::EMPTY;
        for line in lines {
            times = times.union(times_of_copies(line));
        }
        // Later lines can be the copies of lines that are not among these.
        times.max = times.max.min(range.max + shift_range_nanos(range.max));

        let mut checklist = LineChecklist::new(lines);
        let mut retries = ExportProgress::without_bar();
        for query in choose_queries(lines)? {
            let read = self.pager.read(&query, &(times.min..times.max + 1), &mut checklist, &mut retries).await;
            read.context("cannot ask Ouro which lines it has")?;
        }

        let variant_count = checklist.variants.len();
        let missing = checklist.take_missing();
        self.has_met_variants |= checklist.variants.len() < variant_count;
        self.has_met_originals |= checklist.redacted.has_met_originals;
        Ok(missing)
    }
}

/// Returns selectors that cover the lines. `--match` may not, because the labels can be others in Ouro.
fn choose_queries(lines: &[ReturnedLine]) -> anyhow::Result<Vec<LogExpr>> {
    let streams: HashSet<&Labels> = lines.iter().map(|line| &line.stream).collect();
    let mut values_by_name: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for stream in streams {
        let label = stream.iter().find(|(name, _)| *name == SERVICE_NAME).or(stream.iter().next());
        let (name, value) = label.context("a stream has no labels; check --drop-label")?;
        values_by_name.entry(name).or_default().insert(value);
    }

    let mut queries = Vec::new();
    for (name, values) in values_by_name {
        let alternatives = Vec::from_iter(values.into_iter().map(escape_text)).join("|");
        let pattern = if alternatives.len() <= MAX_PATTERN_BYTES { &alternatives } else { "(?s).+" };
        queries.push(LogExpr { matchers: vec![Matcher::new(name, MatchOp::Regex, pattern)?], stages: Vec::new() });
    }
    Ok(queries)
}

/// Checks off the wanted lines as Ouro returns them.
struct LineChecklist<'l> {
    wanted: &'l [ReturnedLine],
    /// By the id of each wanted line that is not redacted.
    is_found: HashMap<u128, bool>,
    /// For wanted lines that differ only in their level, the levels that Ouro has.
    twin_levels: HashMap<u128, Vec<String>>,
    /// Of the wanted lines. Most imports meet no other line, and need not compute them.
    text_ids: Option<HashSet<u64>>,
    /// Stored lines that have the time and text of a wanted one, but other fields. By text id and id.
    variants: BTreeMap<(u64, u128), ReturnedLine>,
    redacted: RedactedCopies<'l>,
    line_count: u64,
}

impl<'l> LineChecklist<'l> {
    fn new(wanted: &'l [ReturnedLine]) -> LineChecklist<'l> {
        let mut is_found = HashMap::with_capacity(wanted.len());
        let mut twin_levels = HashMap::new();
        for id in wanted.iter().filter(|line| line.original.is_none()).map(ReturnedLine::id) {
            if is_found.insert(id, false).is_some() {
                twin_levels.insert(id, Vec::new());
            }
        }
        LineChecklist {
            wanted,
            is_found,
            twin_levels,
            text_ids: None,
            variants: BTreeMap::new(),
            redacted: RedactedCopies::new(wanted),
            line_count: 0,
        }
    }

    fn check_off(&mut self, stored: ReturnedLine) {
        self.line_count += 1;
        let id = stored.id();
        if let Some(is_found) = self.is_found.get_mut(&id) {
            *is_found = true;
            if let Some(levels) = self.twin_levels.get_mut(&id) {
                levels.push(stored.level);
            }
            return;
        }

        self.redacted.add_stored(&stored);
        let text_ids = self.text_ids.get_or_insert_with(|| self.wanted.iter().map(ReturnedLine::text_id).collect());
        let text_id = stored.text_id();
        if text_ids.contains(&text_id) {
            self.variants.insert((text_id, id), stored);
        }
    }

    fn take_missing(&mut self) -> Vec<&'l ReturnedLine> {
        let missing_redacted = self.redacted.take_missing_ids();
        let mut missing = Vec::from_iter(self.wanted);
        missing.retain(|line| match line.original {
            Some(_) => missing_redacted.contains(&line.id()),
            None => !self.has_found(line) && !self.take_variant(line),
        });
        missing
    }

    fn has_found(&self, line: &ReturnedLine) -> bool {
        let id = line.id();
        match self.twin_levels.get(&id) {
            Some(levels) if line.has_known_level() => {
                levels.iter().any(|level| level.is_empty() || *level == line.level)
            }
            _ => self.is_found[&id],
        }
    }

    /// A stored line stands for only one wanted line.
    fn take_variant(&mut self, line: &ReturnedLine) -> bool {
        if self.variants.is_empty() {
            return false;
        }
        let text_id = line.text_id();
        let candidates = (text_id, 0)..=(text_id, u128::MAX);
        self.variants.extract_if(candidates, |_, stored| stored.is_variant_of(line)).next().is_some()
    }
}

impl LineSink for LineChecklist<'_> {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>> {
        for line in ReturnedLine::from_page(&lines) {
            self.check_off(line);
        }
        Box::pin(std::future::ready(Ok(())))
    }

    fn line_count(&self) -> u64 {
        self.line_count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_missing_unless_ouro_has_its_record() {
        for (wanted, stored, missing) in [
            (&["app=a|detected_level=info|x"][..], &["app=a|detected_level=unknown|x"][..], 0),
            (&["app=a pod=1||x"], &["app=a|pod=1|x"], 0),
            (&["app=a|user=7 address=b|x"], &["app=a|user=7|x"], 0),
            (&[r#"app=a|a_b=1e+21 _c=1|{"a":1,"z":2}"#], &[r#"app=a|a__b=1e21 key_c=1|{"z":2,"a":1}"#], 0),
            (&["app=a||x\u{fffd}\u{fffd}"], &["app=a||x\u{fffd}"], 0),
            (&["app=a|observed_timestamp=5 host=a|x"], &["app=a|observed_timestamp=5 host=b|x"], 0),
            (&["app=a|observed_timestamp=5|x"], &["app=a|observed_timestamp=6|x"], 1),
            (&["app=a||x"], &["app=a||y"], 1),
            (&["app=a|detected_level=info|x", "app=a|detected_level=error|x"], &["app=a|detected_level=info|x"], 1),
            (&["app=a pod=1||x"], &["app=a||x", "app=a pod=2||x", "app=a pod=1 zone=eu||x"], 1),
            (&["app=a|user=7|x"], &["app=a|user=8|x", "app=a|order=7|x"], 1),
            (&["app=a|user=7|x", "app=a||x"], &["app=a||x", "app=a|detected_level=info|x"], 1),
            (&["app=a|user=7|x", "app=a|user=8|x"], &["app=a||x", "app=a||x"], 1),
        ] {
            let lines = Vec::from_iter(wanted.iter().copied().map(ReturnedLine::parse));
            let mut checklist = LineChecklist::new(&lines);
            for line in stored {
                checklist.check_off(ReturnedLine::parse(line));
            }
            assert_eq!(checklist.take_missing().len(), missing, "{wanted:?} in {stored:?}");
        }
    }
}
