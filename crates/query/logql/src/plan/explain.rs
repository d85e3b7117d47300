//! Describes the plans of a query for its user.

use super::{LogPlan, PlanOutput};
use crate::ast::{LogExpr, LogqlExpr, MetricExpr, PipelineStage};
use crate::error::LogqlError;
use crate::metric::{RangeSampler, as_pushed_sum};
use eval::aggregate::SeriesGrouping;
use serde::Serialize;

/// How the rows of one stream selector are read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PlanDescription {
    pub selector: String,
    /// The texts that are looked up in the index.
    pub index: Option<String>,
    /// In the order in which they run.
    pub stages: Vec<String>,
    /// Stages that cannot change the answer.
    pub dropped: Vec<String>,
    /// The only labels that are read from columns; `None` for all.
    pub labels: Option<Vec<String>>,
}

/// Returns a description for each stream selector of a query, from left to right.
///
/// # Errors
/// A stage cannot be compiled.
pub fn explain(expr: &LogqlExpr) -> Result<Vec<PlanDescription>, LogqlError> {
    match expr {
        LogqlExpr::Log(log) => Ok(vec![describe(log, &LogPlan::new(&log.stages, PlanOutput::WHOLE_ROWS, None)?)]),
        LogqlExpr::Metric(metric) => explain_metric(metric, None),
    }
}

fn explain_metric(metric: &MetricExpr, pushed: Option<&SeriesGrouping>) -> Result<Vec<PlanDescription>, LogqlError> {
    Ok(match metric {
        MetricExpr::Literal(_) | MetricExpr::Vector(_) => Vec::new(),
        MetricExpr::Range(range) => {
            vec![describe(&range.log, &RangeSampler::new(range, pushed, &Default::default())?.plan)]
        }
        MetricExpr::Aggregation(outer) => {
            explain_metric(&outer.inner, as_pushed_sum(outer).map(|(_, by)| by).as_ref())?
        }
        MetricExpr::Binary(binary) => {
            [explain_metric(&binary.left, None)?, explain_metric(&binary.right, None)?].concat()
        }
        MetricExpr::LabelReplace(replace) => explain_metric(&replace.inner, None)?,
    })
}

fn describe(log: &LogExpr, plan: &LogPlan) -> PlanDescription {
    let show = |stages: &[PipelineStage]| stages.iter().map(|stage| stage.to_string().trim().to_owned()).collect();
    PlanDescription {
        selector: LogExpr { matchers: log.matchers.clone(), stages: Vec::new() }.to_string(),
        index: plan.condition.as_ref().map(ToString::to_string),
        stages: show(&plan.stages),
        dropped: show(&plan.dropped),
        labels: plan.pipeline.wanted_labels().map(<[_]>::to_vec),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(query: &str) -> PlanDescription {
        explain(&crate::parse(query).expect("parses")).expect("compiles").remove(0)
    }

    /// Each case has the labels by which lines are counted, the written stages, and those that run.
    #[track_caller]
    fn check_stages(cases: &[(&str, &str, &str)]) {
        for (by, stages, expected) in cases {
            let query = format!(r#"sum by ({by}) (count_over_time({{job="a"}} {stages} [1m]))"#);
            assert_eq!(plan(&query).stages.join(" "), *expected, "{query}");
        }
    }

    #[test]
    fn filters_that_pass_every_line_are_dropped() {
        check_stages(&[("a", r#"|= "" |~ "(?i).*" | json"#, "| json"), ("a", r#"!= """#, r#"!= """#)]);
    }

    #[test]
    fn a_line_that_nothing_reads_is_not_rewritten() {
        check_stages(&[
            ("a", r#"| json | decolorize | line_format "x" | drop b"#, "| json | drop b"),
            ("a", "| decolorize | json", "| decolorize | json"),
        ]);
        assert_eq!(plan(r#"bytes_rate({job="a"} | decolorize [1m])"#).stages, ["| decolorize"]);
    }

    #[test]
    fn lines_are_classified_only_for_their_labels() {
        check_stages(&[("a", "| classify", ""), ("line_level", "| classify", "| classify")]);
    }

    #[test]
    fn parsers_are_dropped_if_no_label_is_used() {
        check_stages(&[
            ("", r#"| json |~ "^$" | logfmt"#, r#"|~ "^$""#),
            ("", r#"| json | b="c""#, r#"| json | b="c""#),
        ]);
    }

    #[test]
    fn parsers_read_only_the_labels_that_are_used() {
        let mut labels = plan(r#"sum by (a) (rate({job="a"} | json | b > 1 [1m]))"#).labels.expect("they are known");
        labels.sort();
        assert_eq!(labels, ["a", "b"]);
        assert_eq!(plan(r#"rate({job="a"} | json [1m])"#).labels, None);
    }

    #[test]
    fn line_filters_come_first_and_the_cheapest_before_the_others() {
        check_stages(&[
            ("a", r#"| json |~ "x+" != "y" |= "z""#, r#"|= "z" != "y" |~ "x+" | json"#),
            ("a", r#"| json | line_format "x" | logfmt |= "z""#, r#"| json | line_format "x" |= "z" | logfmt"#),
        ]);
    }

    #[test]
    fn errors_are_dropped_only_after_a_stage_that_can_fail() {
        check_stages(&[("a", "| drop __error__", ""), ("a", "| json | drop __error__", "| json | drop __error__")]);
    }

    #[test]
    fn only_texts_of_stored_rows_are_looked_up() {
        for (stages, expected) in [
            (r#"|= "x" or "y" != "z" | search "a<_>b" -"c""#, r#"("x" or "y") and ("a" and "b")"#),
            (r#"|~ "(?i)disk (full|gone)?""#, r#""disk ""#),
            (r#"| json | label_format b=a | b="x" or c=~"y|z" | d!="w""#, r#""x" or ("y" or "z")"#),
            (r#"| HAS | has="true" or trace_id="y""#, r#""x" or "y""#),
            (r#"| HAS | has="false""#, ""),
            (r#"| HAS | json | has="true""#, ""),
            (r#"| label_format a="x" | label_format b=a | b="x""#, ""),
            (r#"| line_format "x" |= "x""#, ""),
            (r#"| a="x" or b="""#, ""),
            (r#"| classify | line_level="error" | detected_level="info" | __tenant_id__="x""#, ""),
        ] {
            let stages = stages.replace("HAS", r#"label_format has=`{{ contains "x" __line__ }}`"#);
            assert_eq!(plan(&format!(r#"{{job="a"}} {stages}"#)).index.unwrap_or_default(), expected, "{stages}");
        }
    }
}
