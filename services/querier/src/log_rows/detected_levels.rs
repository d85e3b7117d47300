//! Detects the log levels of lines without one when a query uses them, so that pushes need not be decoded for that.

use eval::source::PageIter;
use logql::StreamEntries;
use logql::ast::{LogqlExpr, PipelineStage};
use std::sync::Arc;
use tenancy::{DiscoverySettings, TenantLimits};
use wire::discover::{DETECTED_LEVEL, LevelDetector};

/// Whether a query may use levels, judged by its text.
pub fn query_uses_levels(expr: &LogqlExpr) -> bool {
    expr.to_string().contains(DETECTED_LEVEL)
}

/// Whether a query returns lines and labels unchanged, so that levels can be detected in its result.
pub fn can_add_after_query(expr: &LogqlExpr) -> bool {
    let leaves_all = |stage: &PipelineStage| {
        let is_parser = matches!(
            stage,
            PipelineStage::Json(_)
                | PipelineStage::Logfmt { .. }
                | PipelineStage::Regexp(_)
                | PipelineStage::Pattern(_)
                | PipelineStage::Classify
        );
        is_parser
            || matches!(
                stage,
                PipelineStage::Line(_) | PipelineStage::Label(_) | PipelineStage::Search(_) | PipelineStage::Where(_)
            )
    };
    matches!(expr, LogqlExpr::Log(log) if log.stages.iter().all(leaves_all)) && !query_uses_levels(expr)
}

/// Adds a level to each row, if the tenant's limits enable that.
pub fn add_to_pages<'a>(pages: PageIter<'a>, limits: Arc<TenantLimits>) -> PageIter<'a> {
    if !limits.discover.levels {
        return pages;
    }
    Box::new(pages.map(move |page| {
        page.map(|mut page| {
            logs::add_detected_levels(&mut page, &limits.discover.level_fields);
            page
        })
    }))
}

/// Adds levels to the structured metadata of entries whose lines are unchanged ([`can_add_after_query`]).
pub fn add_to_entries(found: &mut [StreamEntries], discover: &DiscoverySettings) {
    if !discover.levels {
        return;
    }
    for stream in found {
        let labels = stream.labels.clone();
        for entry in &mut stream.entries {
            let mut level = LevelDetector::new(&discover.level_fields);
            // The parsed labels are among those of the stream, in the same order.
            let mut parsed = entry.parsed.iter().peekable();
            let own = labels.iter().filter(|(name, _)| parsed.next_if(|(other, _)| other == name).is_none());
            own.for_each(|(name, value)| level.add_field(name, value));
            if entry.parsed.get(DETECTED_LEVEL).is_none()
                && let Some(level) = level.detect(&entry.line)
            {
                entry.structured_metadata = entry.structured_metadata.with(DETECTED_LEVEL, level);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use eval::source::LogDirection;
    use model::{Labels, LogPage};

    fn test_page() -> LogPage {
        let mut page = LogPage::new(Labels::from_pairs([("app", "a")]));
        page.push(1, "level=error x", Labels::empty());
        page.push(2, "nothing", Labels::from_pairs([("trace", "t")]));
        page.push(3, "an error", Labels::from_pairs([("detected_level", "info")]));
        page.push(4, r#"{"level":"warn","detected_level":"x"}"#, Labels::empty());
        page
    }

    /// Returns one page for every selection.
    struct SinglePage(LogPage);

    impl eval::source::LogSource for SinglePage {
        fn select(&self, _: &eval::source::LogSelection) -> Result<PageIter<'_>, eval::source::SourceError> {
            Ok(Box::new(std::iter::once(Ok(self.0.clone()))))
        }
    }

    #[test]
    fn rows_without_a_level_get_one() {
        let mut page = test_page();
        logs::add_detected_levels(&mut page, &DiscoverySettings::default().level_fields);
        let all: Vec<String> = page.metadata.iter().map(Labels::to_string).collect();
        let want = [
            r#"{detected_level="error"}"#,
            r#"{detected_level="unknown", trace="t"}"#,
            r#"{detected_level="info"}"#,
            r#"{detected_level="warn"}"#,
        ];
        assert_eq!(all, want);
    }

    #[test]
    fn levels_added_to_results_equal_those_added_to_rows() {
        for query in [
            r#"{app="a"}"#,
            r#"{app="a"} |= "r""#,
            r#"{app="a"} | logfmt"#,
            r#"{app="a"} | json | level="warn""#,
            r#"{app="a"} | search -"unknown" | classify | line_level="info""#,
        ] {
            let expr = logql::parse(query).expect("a query");
            assert!(can_add_after_query(&expr), "{query}");
            let ask = |page: LogPage| {
                let options = logql::LogqlOptions::default();
                logql::select_entries(&SinglePage(page), &expr, 0, 10, 10, LogDirection::Forward, &options)
                    .expect("entries")
            };
            let mut levelled = test_page();
            logs::add_detected_levels(&mut levelled, &DiscoverySettings::default().level_fields);
            let mut after = ask(test_page());
            let before = ask(levelled);
            add_to_entries(&mut after, &DiscoverySettings::default());
            let levels = |found: &[StreamEntries]| {
                let entries = found.iter().flat_map(|stream| &stream.entries);
                let level = |entry: &logql::LogEntry| entry.structured_metadata.get(DETECTED_LEVEL).map(str::to_owned);
                entries.map(|entry| (entry.time_ns, level(entry))).collect::<std::collections::BTreeMap<_, _>>()
            };
            // If a line has a field of that name, the query's own value is returned.
            let mut want = levels(&before);
            want.iter_mut()
                .filter(|(time, _)| **time == 4 && query.contains("json"))
                .for_each(|(_, level)| *level = None);
            assert_eq!(levels(&after), want, "{query}");
        }
        for query in [r#"{a="b"} | line_format "x""#, r#"{a="b"} | drop level"#, r#"{a="b"} | detected_level="x""#] {
            assert!(!can_add_after_query(&logql::parse(query).expect("a query")), "{query}");
        }
    }
}
