//! Tells how Loki splits and chooses series from other differences, by LogQL queries that avoid both.

use super::answer::IgnoredLabels;
use logql::LogqlExpr;
use logql::ast::{LabelSelector, MetricExpr, PipelineStage, RangeAggregation, VectorOp};
use model::Matcher;
use wire::discover::DETECTED_LEVEL;

const SPLIT_SERIES: &str = "equal data, but Loki splits series by detected_level or by shard, so a panel can differ";
const TIED_SERIES: &str = "equal data, but each system chooses other series among those with equal values";

pub struct SplitProbe {
    pub reason: &'static str,
    /// Each has the text for the old system and that for Ouro. All must agree.
    pub queries: Vec<[String; 2]>,
}

pub fn split_probes_for(query: &str, ignored: &IgnoredLabels) -> Vec<SplitProbe> {
    let Ok(LogqlExpr::Metric(expr)) = logql::parse(query) else { return Vec::new() };

    // This drops nothing, but Ouro gives every line a level once a query names the label.
    let split = with_drop_stage(&expr, &[LabelSelector::Matching(Matcher::equal(DETECTED_LEVEL, ""))]);
    let mut probes = vec![SplitProbe { reason: SPLIT_SERIES, queries: vec![[query.to_owned(), format!("{split:#}")]] }];

    let merged = with_drop_stage(&expr, &Vec::from_iter(ignored.names().iter().cloned().map(LabelSelector::Name)));
    probes.push(SplitProbe { reason: SPLIT_SERIES, queries: vec![for_both(format!("{merged:#}"))] });

    if let MetricExpr::Aggregation(outer) = &merged
        && matches!(outer.op, VectorOp::Topk | VectorOp::Bottomk)
    {
        let queries = vec![for_both(format!("{:#}", outer.inner)), for_both(format!("sum({merged:#})"))];
        probes.push(SplitProbe { reason: TIED_SERIES, queries });
    }
    probes
}

pub fn find_ranges(expr: &mut MetricExpr) -> Vec<&mut RangeAggregation> {
    match expr {
        MetricExpr::Literal(_) | MetricExpr::Vector(_) => Vec::new(),
        MetricExpr::Range(range) => vec![range],
        MetricExpr::Aggregation(outer) => find_ranges(&mut outer.inner),
        MetricExpr::LabelReplace(replace) => find_ranges(&mut replace.inner),
        MetricExpr::Binary(binary) => {
            let mut ranges = find_ranges(&mut binary.left);
            ranges.extend(find_ranges(&mut binary.right));
            ranges
        }
    }
}

fn with_drop_stage(expr: &MetricExpr, labels: &[LabelSelector]) -> MetricExpr {
    let mut expr = expr.clone();
    for range in find_ranges(&mut expr) {
        range.log.stages.push(PipelineStage::Drop(labels.to_vec()));
    }
    expr
}

fn for_both(query: String) -> [String; 2] {
    [query.clone(), query]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_range_is_split_or_merged() {
        let query = r#"topk(1, rate({a="1"}[1m]) / max_over_time({b="2"} | logfmt | unwrap n [1m]))"#;
        let probes = split_probes_for(query, &IgnoredLabels::new(query, &[]));
        assert_eq!(probes.len(), 3);
        assert_eq!(probes[0].queries[0][0], query);
        for [_, own] in probes.iter().flat_map(|probe| &probe.queries) {
            assert!(logql::parse(own).unwrap().names_level());
            assert_eq!(own.matches("drop detected_level").count(), 2, "{own}");
        }
    }
}
