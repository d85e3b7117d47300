//! Determines which labels a range aggregation needs. Parsers stop once they have found these.

use crate::agreement::obvious::ERROR;
use crate::cached_regex;
use eval::aggregate::SeriesGrouping;
use ouro_logql::ast::{FormatValue, LabelFilterExpr, PipelineStage, RangeAggregation, RangeOp};

/// Returns `None` if any label may be needed.
pub fn needed_labels(range: &RangeAggregation, grouping: Option<&SeriesGrouping>) -> Option<Vec<String>> {
    let by = match grouping {
        _ if range.op == RangeOp::Absent => Vec::new(),
        Some(grouping) if !grouping.without => grouping.labels.clone(),
        _ => return None,
    };
    let mut names = Vec::new();
    if let Some(unwrap) = &range.unwrap {
        unwrap.filters.iter().for_each(|filter| collect_filter_labels(filter, &mut names));
        // Filters on errors after `unwrap` may miss failed lines.
        names.retain(|name| name != ERROR);
        names.push(unwrap.label.clone());
    }
    names.extend(by);
    let reads_nothing = |stage: &&PipelineStage| {
        matches!(stage, PipelineStage::Drop(_) | PipelineStage::Keep(_) | PipelineStage::Decolorize)
    };
    let mut stages: Vec<&PipelineStage> = range.log.stages.iter().collect();
    // Counting lines does not need their final text.
    while !matches!(range.op, RangeOp::Bytes | RangeOp::BytesRate)
        && let Some(last) = stages.iter().rposition(|stage| !reads_nothing(stage))
        && matches!(stages[last], PipelineStage::LineFormat(_))
    {
        stages.remove(last);
    }
    for stage in stages {
        match stage {
            PipelineStage::Label(filter) => collect_filter_labels(filter, &mut names),
            PipelineStage::LineFormat(template) => names.extend(template_labels(template)?),
            PipelineStage::LabelFormat(formats) => {
                for format in formats {
                    match &format.value {
                        FormatValue::Rename(from) => names.push(from.clone()),
                        FormatValue::Template(template) => names.extend(template_labels(template)?),
                    }
                }
            }
            _ => {}
        }
    }
    let without_suffix = |name: &String| name.strip_suffix("_extracted").map(str::to_owned);
    names.extend(names.iter().filter_map(without_suffix).collect::<Vec<_>>());
    Some(names)
}

fn collect_filter_labels(filter: &LabelFilterExpr, names: &mut Vec<String>) {
    match filter {
        LabelFilterExpr::And(left, right) | LabelFilterExpr::Or(left, right) => {
            collect_filter_labels(left, names);
            collect_filter_labels(right, names);
        }
        LabelFilterExpr::Text(matcher) => names.push(matcher.name.clone()),
        LabelFilterExpr::Number { name, .. }
        | LabelFilterExpr::Duration { name, .. }
        | LabelFilterExpr::Bytes { name, .. }
        | LabelFilterExpr::Ip { name, .. } => names.push(name.clone()),
    }
}

/// The dot may have any value within a block.
fn template_labels(template: &str) -> Option<Vec<String>> {
    let field = cached_regex(r"[ {]\.([a-z_]+)");
    let names = field.captures_iter(template).map(|found| found[1].to_owned());
    (!template.contains("with")).then(|| names.collect())
}
