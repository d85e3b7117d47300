//! Recognises label filters that only rows with a certain id can pass, so that the other rows need not be read.
//!
//! Grafana's link from a trace to its logs has no line filter:
//!
//! ```text
//! {…} | label_format found=`{{ contains "ID" __line__ }}` | found="true" or trace_id="ID"
//! ```

use crate::ast::{FormatValue, LabelFilterExpr, LabelFormat, PipelineStage};
use crate::line_filter::rows_containing;
use crate::term_search::DETECTED_LEVEL;
use memchr::memmem::Finder;
use model::{Labels, LogPage, MatchOp};

/// The length of a span id.
const MIN_ID_BYTES: usize = 16;

/// An id that all passing rows have in their line, or as the value of a stream label or of structured metadata.
#[derive(Debug)]
pub(crate) struct IdSearch {
    id: String,
    finder: Finder<'static>,
}

/// A label that says whether the line contains an id.
#[derive(Clone, Copy)]
struct ContainsLabel<'s> {
    name: &'s str,
    id: &'s str,
}

impl IdSearch {
    /// Looks only at the stages before the first one that can change the line or other labels.
    pub(crate) fn find(stages: &[PipelineStage]) -> Option<IdSearch> {
        let mut contains_label = None;
        for stage in stages {
            match stage {
                PipelineStage::Line(_) | PipelineStage::Search(_) => {}
                PipelineStage::LabelFormat(formats) if contains_label.is_none() => {
                    contains_label = Some(ContainsLabel::parse(formats)?);
                }
                PipelineStage::Label(filter) => {
                    if let Some(id) = required_id(filter, contains_label) {
                        return Some(IdSearch { id: id.to_owned(), finder: Finder::new(id).into_owned() });
                    }
                }
                _ => return None,
            }
        }
        None
    }

    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    /// Returns the rows that have the id. `None` if all may.
    pub(crate) fn candidate_rows(&self, page: &LogPage) -> Option<Vec<usize>> {
        let has_id = |labels: &Labels| labels.iter().any(|(_, value)| value == self.id);
        if has_id(&page.labels) {
            return None;
        }
        let mut rows = rows_containing(&self.finder, page.text.as_bytes(), &page.ends)?;
        if !page.metadata.is_empty() {
            rows.extend((0..page.len()).filter(|row| page.metadata(*row).is_some_and(has_id)));
            rows.sort_unstable();
            rows.dedup();
        }
        Some(rows)
    }
}

impl ContainsLabel<'_> {
    fn parse(formats: &[LabelFormat]) -> Option<ContainsLabel<'_>> {
        let [LabelFormat { name, value: FormatValue::Template(template) }] = formats else { return None };
        let action = template.strip_prefix("{{")?.strip_suffix("}}")?;
        let words: Vec<&str> = action.split_ascii_whitespace().take(6).collect();
        let (["contains", quoted, "__line__"] | ["__line__", "|", "contains", quoted]) = words[..] else { return None };
        let id = quoted.strip_prefix('"')?.strip_suffix('"')?;
        (is_id(id) && is_stored_label(name)).then_some(ContainsLabel { name, id })
    }
}

fn required_id<'s>(filter: &'s LabelFilterExpr, contains_label: Option<ContainsLabel<'s>>) -> Option<&'s str> {
    match filter {
        LabelFilterExpr::And(left, right) => {
            required_id(left, contains_label).or_else(|| required_id(right, contains_label))
        }
        LabelFilterExpr::Or(left, right) => {
            required_id(left, contains_label).filter(|id| required_id(right, contains_label) == Some(id))
        }
        LabelFilterExpr::Text(matcher) if matcher.op == MatchOp::Equal => match contains_label {
            Some(label) if label.name == matcher.name => (matcher.value == "true").then_some(label.id),
            _ => (is_id(&matcher.value) && is_stored_label(&matcher.name)).then_some(matcher.value.as_str()),
        },
        _ => None,
    }
}

/// No format escapes these characters, so a stored text has the id as it is.
fn is_id(text: &str) -> bool {
    text.len() >= MIN_ID_BYTES && text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
}

/// Queriers and stages add the other labels after a row is read.
fn is_stored_label(name: &str) -> bool {
    !name.starts_with("__") && name != DETECTED_LEVEL
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LogqlExpr, parse};

    const ID: &str = "2f3e0cee77ae5dc9c17ade3689eb2e54";

    fn find(stages: &str) -> Option<IdSearch> {
        let stages = stages.replace("FORMAT", r#"label_format has=`{{ contains "ID" __line__ }}`"#).replace("ID", ID);
        let Ok(LogqlExpr::Log(log)) = parse(&format!("{{a=\"b\"}} {stages}")) else { panic!("{stages}") };
        IdSearch::find(&log.stages)
    }

    #[test]
    fn only_filters_that_require_the_id_are_searches() {
        for (stages, is_search) in [
            (r#"| FORMAT | has="true" OR trace_id="ID""#, true),
            (r#"!= "x" | b="c" | FORMAT | trace_id="ID" or has="true" | json"#, true),
            (r#"| label_format has=`{{__line__ | contains "ID"}}` | has="true""#, true),
            (r#"| trace_id="ID""#, true),
            (r#"| b="c" and trace_id="ID""#, true),
            (r#"| FORMAT"#, false),
            (r#"| FORMAT | has="false" or trace_id="ID""#, false),
            (r#"| FORMAT | has="true" or trace_id="0ID""#, false),
            (r#"| FORMAT | has="true" or b="c""#, false),
            (r#"| FORMAT | has!="true""#, false),
            (r#"| FORMAT | label_format has="true" | has="true""#, false),
            (r#"| line_format "ID" | FORMAT | has="true""#, false),
            (r#"| label_format has=`{{ contains "ID" .b }}` | has="true""#, false),
            (r#"| json | trace_id="ID""#, false),
            (r#"| __tenant_id__="ID""#, false),
            (r#"| trace_id="abc""#, false),
        ] {
            assert_eq!(find(stages).map(|search| search.id), is_search.then(|| ID.to_owned()), "{stages}");
        }
    }

    #[test]
    fn the_id_is_found_in_lines_metadata_and_stream_labels() {
        let search = find(r#"| trace_id="ID""#).expect("a search");
        let with_id = Labels::from_pairs([("trace_id", ID)]);
        let mut page = LogPage::new(Labels::empty());
        page.push(0, "other", Labels::empty());
        page.push(1, "in metadata", with_id.clone());
        page.push(2, &format!("in the line {ID}"), Labels::empty());
        assert_eq!(search.candidate_rows(&page), Some(vec![1, 2]));
        assert_eq!(search.candidate_rows(&LogPage { labels: with_id, ..page }), None);
    }
}
