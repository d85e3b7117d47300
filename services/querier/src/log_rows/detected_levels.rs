//! Detects the levels of the lines that a log query returns, which are fewer than those that it reads.

use logql::StreamEntries;
use logql::ast::{LogqlExpr, PipelineStage};
use tenancy::DiscoverySettings;
use wire::discover::{DETECTED_LEVEL, LevelDetector, level_in_line};
use wire::levels::{LogLevel, UNKNOWN_LEVEL};

/// What a parser calls a field `detected_level` if the row has its level already.
const EXTRACTED_LEVEL: &str = "detected_level_extracted";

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
                | PipelineStage::ExtractFields
        );
        is_parser
            || matches!(
                stage,
                PipelineStage::Line(_) | PipelineStage::Label(_) | PipelineStage::Search(_) | PipelineStage::Where(_)
            )
    };
    matches!(expr, LogqlExpr::Log(log) if log.stages.iter().all(leaves_all)) && !expr.names_level()
}

/// Adds levels to the structured metadata of entries whose lines are unchanged ([`can_add_after_query`]).
pub fn add_to_entries(stream: &mut StreamEntries, discover: &DiscoverySettings) {
    if !discover.levels {
        return;
    }
    for entry in &mut stream.entries {
        let mut detector = LevelDetector::new(&discover.level_fields);
        // The parsed labels are among those of the stream, in the same order.
        let mut parsed = entry.parsed.iter().peekable();
        for (name, value) in &stream.labels {
            if parsed.next_if(|(other, _)| *other == name).is_none() {
                detector.add_field(name, value);
            }
        }

        let level = if detector.is_decided() {
            detector.detect(&entry.line)
        } else {
            Some(level_in_line(&entry.line, &discover.level_fields).map_or(UNKNOWN_LEVEL, LogLevel::name))
        };
        let Some(level) = level else { continue };
        entry.structured_metadata = entry.structured_metadata.with(DETECTED_LEVEL, level);
        if let Some(field) = entry.parsed.get(DETECTED_LEVEL) {
            entry.parsed = entry.parsed.without(|name| name == DETECTED_LEVEL).with(EXTRACTED_LEVEL, field);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use eval::source::{LogDirection, PageIter, PageSource, SourceError};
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

    impl PageSource for SinglePage {
        fn pages(&self, _: &logs::LineSelection) -> Result<PageIter<'_>, SourceError> {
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
            for stream in &mut after {
                add_to_entries(stream, &DiscoverySettings::default());
            }
            let levels = |found: &[StreamEntries]| {
                let entries = found.iter().flat_map(|stream| &stream.entries);
                let labels = |entry: &logql::LogEntry| (entry.structured_metadata.clone(), entry.parsed.clone());
                entries.map(|entry| (entry.time_ns, labels(entry))).collect::<std::collections::BTreeMap<_, _>>()
            };
            assert_eq!(levels(&after), levels(&before), "{query}");
        }
        for query in [r#"{a="b"} | line_format "x""#, r#"{a="b"} | drop level"#, r#"{a="b"} | detected_level="x""#] {
            assert!(!can_add_after_query(&logql::parse(query).expect("a query")), "{query}");
        }
    }
}
