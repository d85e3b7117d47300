//! Compiled label filters.

use crate::ast::{ComparisonOp, LabelFilterExpr};
use crate::ip::IpPattern;
use crate::quantity;
use crate::row::{PipelineRow, is_error};
use model::{Matcher, SearchCancellation};

/// The `__error__` of lines whose label value is not of the type that a filter compares.
pub(crate) const LABEL_FILTER_ERROR: &str = "LabelFilterErr";

/// A compiled label filter.
#[derive(Debug)]
pub(crate) enum CompiledLabelFilter {
    And(Box<CompiledLabelFilter>, Box<CompiledLabelFilter>),
    Or(Box<CompiledLabelFilter>, Box<CompiledLabelFilter>),
    Text(Matcher),
    Number(String, ComparisonOp, f64),
    Duration(String, ComparisonOp, i64),
    Bytes(String, ComparisonOp, u64),
    Ip(String, bool, IpPattern),
}

impl CompiledLabelFilter {
    pub(crate) fn new(
        filter: &LabelFilterExpr,
        cancellation: Option<&SearchCancellation>,
    ) -> Result<CompiledLabelFilter, String> {
        let pair = |left: &LabelFilterExpr, right: &LabelFilterExpr| {
            let [left, right] = [left, right].map(|side| CompiledLabelFilter::new(side, cancellation).map(Box::new));
            Ok::<_, String>((left?, right?))
        };
        Ok(match filter {
            LabelFilterExpr::And(left, right) => {
                let (left, right) = pair(left, right)?;
                CompiledLabelFilter::And(left, right)
            }
            LabelFilterExpr::Or(left, right) => {
                let (left, right) = pair(left, right)?;
                CompiledLabelFilter::Or(left, right)
            }
            LabelFilterExpr::Text(matcher) => CompiledLabelFilter::Text(matcher.with_cancellation(cancellation)),
            LabelFilterExpr::Number { name, op, value } => CompiledLabelFilter::Number(name.clone(), *op, *value),
            LabelFilterExpr::Duration { name, op, value } => CompiledLabelFilter::Duration(name.clone(), *op, *value),
            LabelFilterExpr::Bytes { name, op, value } => CompiledLabelFilter::Bytes(name.clone(), *op, *value),
            LabelFilterExpr::Ip { name, equal, pattern } => {
                CompiledLabelFilter::Ip(name.clone(), *equal, IpPattern::parse(pattern)?)
            }
        })
    }

    /// Returns whether the row passes.
    ///
    /// A value that is not a number, duration or size sets an error on the row and lets it pass: only filters on
    /// `__error__` remove it. The first error of a row is kept. As in Loki, `ip()` filters let rows with an earlier
    /// error pass. Neither holds for a row that `needs_match`.
    pub(crate) fn keeps(&self, row: &mut PipelineRow<'_>) -> bool {
        match self {
            CompiledLabelFilter::And(left, right) => left.keeps(row) && right.keeps(row),
            CompiledLabelFilter::Or(left, right) => left.keeps(row) || right.keeps(row),
            CompiledLabelFilter::Text(test) => test.matches(row.get(&test.name).unwrap_or("")),
            CompiledLabelFilter::Number(name, op, value) => {
                compare_value(row, name, *op, *value, quantity::parse_number)
            }
            CompiledLabelFilter::Duration(name, op, value) => {
                compare_value(row, name, *op, *value, quantity::parse_go_duration)
            }
            CompiledLabelFilter::Bytes(name, op, value) => compare_value(row, name, *op, *value, quantity::parse_bytes),
            CompiledLabelFilter::Ip(name, equal, pattern) => {
                (row.has_error() && !row.needs_match)
                    || row.get(name).is_some_and(|value| pattern.matches_text(value) == *equal)
            }
        }
    }

    /// Adds the names of all labels that the filter reads.
    pub(crate) fn collect_labels(&self, names: &mut Vec<String>) {
        match self {
            CompiledLabelFilter::And(left, right) | CompiledLabelFilter::Or(left, right) => {
                left.collect_labels(names);
                right.collect_labels(names);
            }
            CompiledLabelFilter::Text(test) => names.push(test.name.clone()),
            CompiledLabelFilter::Number(name, ..)
            | CompiledLabelFilter::Duration(name, ..)
            | CompiledLabelFilter::Bytes(name, ..)
            | CompiledLabelFilter::Ip(name, ..) => {
                names.push(name.clone());
            }
        }
    }
}

fn compare_value<T: PartialOrd>(
    row: &mut PipelineRow<'_>,
    name: &str,
    op: ComparisonOp,
    right: T,
    read: impl Fn(&str) -> Result<T, String>,
) -> bool {
    // Error labels are strings and have no numeric value.
    let Some(text) = row.get(name).filter(|_| !is_error(name)) else { return false };
    match read(text) {
        Ok(left) => op.holds(left, right),
        Err(why) => {
            if !row.has_error() {
                row.set_error(LABEL_FILTER_ERROR, why);
            }
            !row.needs_match
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ast::PipelineStage;
    use crate::{LogqlExpr, parse};

    #[test]
    fn rows_with_an_error_are_filtered_too() {
        for (filter, kept, kept_after_an_error) in [
            ("n > 1", true, true),
            ("n > 5", false, false),
            ("n > -5", true, true),
            ("n > 5s", true, true),
            ("absent > 1", false, false),
            ("absent > 1s", false, false),
            ("__error__ > 1", false, false),
            ("absent > 1KB", false, false),
            (r#"absent = ip("::1")"#, false, true),
            (r#"absent = "x""#, false, false),
        ] {
            let Ok(LogqlExpr::Log(log)) = parse(&format!("{{a=\"b\"}} | {filter}")) else { panic!("{filter}") };
            let [PipelineStage::Label(filter)] = log.stages.as_slice() else { panic!("{filter}") };
            let test = CompiledLabelFilter::new(filter, None).expect("a good filter");
            let mut row = PipelineRow::new(&[("n", "2")]);
            assert_eq!(test.keeps(&mut row), kept, "{filter:?}");
            row.set_error("JSONParserErr", String::new());
            assert_eq!(test.keeps(&mut row), kept_after_an_error, "{filter:?}, failed");
            assert_eq!(row.error(), "JSONParserErr", "{filter:?}");
        }
    }
}
