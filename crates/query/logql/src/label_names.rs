//! Finds where a query names a label. The text that a filter searches for is no name.

use crate::ast::{
    FormatValue, LabelFilterExpr, LabelFormat, LabelSelector, LogExpr, LogqlExpr, MetricExpr, PipelineStage,
    RangeAggregation,
};
use crate::row::EXTRACTED_SUFFIX;
use crate::term_search::DETECTED_LEVEL;
use crate::text_template::TextTemplate;
use eval::aggregate::SeriesGrouping;

impl LogqlExpr {
    /// Whether the query names `detected_level`. Its rows then get that label.
    pub fn names_level(&self) -> bool {
        let search = LabelSearch(DETECTED_LEVEL);
        match self {
            LogqlExpr::Log(log) => search.in_log(log),
            LogqlExpr::Metric(metric) => search.in_metric(metric),
        }
    }
}

pub(crate) fn stage_names_label(stage: &PipelineStage, name: &str) -> bool {
    LabelSearch(name).in_stage(stage)
}

/// Looks for a label, or for the name that a parser gives to a field which collides with it.
struct LabelSearch<'n>(&'n str);

impl LabelSearch<'_> {
    fn in_name(&self, name: &str) -> bool {
        name.strip_suffix(EXTRACTED_SUFFIX).unwrap_or(name) == self.0
    }

    fn in_names(&self, names: &[String]) -> bool {
        names.iter().any(|name| self.in_name(name))
    }

    fn in_grouping(&self, grouping: Option<&SeriesGrouping>) -> bool {
        grouping.is_some_and(|grouping| self.in_names(&grouping.labels))
    }

    fn in_metric(&self, metric: &MetricExpr) -> bool {
        match metric {
            MetricExpr::Literal(_) | MetricExpr::Vector(_) => false,
            MetricExpr::Range(range) => self.in_range(range),
            MetricExpr::Aggregation(outer) => self.in_grouping(outer.grouping.as_ref()) || self.in_metric(&outer.inner),
            MetricExpr::Binary(binary) => {
                let matching = binary.matching.as_ref();
                matching.is_some_and(|matching| self.in_names(&matching.labels) || self.in_names(&matching.include))
                    || self.in_metric(&binary.left)
                    || self.in_metric(&binary.right)
            }
            MetricExpr::LabelReplace(replace) => {
                self.in_name(&replace.source) || self.in_name(&replace.destination) || self.in_metric(&replace.inner)
            }
        }
    }

    fn in_range(&self, range: &RangeAggregation) -> bool {
        if let Some(unwrap) = &range.unwrap
            && (self.in_name(&unwrap.label) || unwrap.filters.iter().any(|filter| self.in_filter(filter)))
        {
            return true;
        }
        self.in_grouping(range.grouping.as_ref()) || self.in_log(&range.log)
    }

    fn in_log(&self, log: &LogExpr) -> bool {
        log.matchers.iter().any(|matcher| self.in_name(&matcher.name))
            || log.stages.iter().any(|stage| self.in_stage(stage))
    }

    fn in_stage(&self, stage: &PipelineStage) -> bool {
        match stage {
            PipelineStage::Label(filter) => self.in_filter(filter),
            PipelineStage::Json(extractions) | PipelineStage::Logfmt { extractions, .. } => {
                extractions.iter().any(|extraction| self.in_name(&extraction.name))
            }
            // Both write a capture as `<name>`.
            PipelineStage::Regexp(text) | PipelineStage::Pattern(text) => text.contains(&format!("<{}>", self.0)),
            PipelineStage::LineFormat(template) => self.in_template(template),
            PipelineStage::LabelFormat(formats) => formats.iter().any(|format| self.in_format(format)),
            PipelineStage::Drop(labels) | PipelineStage::Keep(labels) => labels.iter().any(|label| match label {
                LabelSelector::Name(name) => self.in_name(name),
                LabelSelector::Matching(matcher) => self.in_name(&matcher.name),
            }),
            PipelineStage::Line(_)
            | PipelineStage::Search(_)
            | PipelineStage::Where(_)
            | PipelineStage::Unpack
            | PipelineStage::ExtractFields
            | PipelineStage::Decolorize
            | PipelineStage::Classify => false,
        }
    }

    fn in_filter(&self, filter: &LabelFilterExpr) -> bool {
        match filter {
            LabelFilterExpr::And(left, right) | LabelFilterExpr::Or(left, right) => {
                self.in_filter(left) || self.in_filter(right)
            }
            LabelFilterExpr::Text(matcher) => self.in_name(&matcher.name),
            LabelFilterExpr::Number { name, .. }
            | LabelFilterExpr::Duration { name, .. }
            | LabelFilterExpr::Bytes { name, .. }
            | LabelFilterExpr::Ip { name, .. } => self.in_name(name),
        }
    }

    fn in_format(&self, format: &LabelFormat) -> bool {
        let in_value = match &format.value {
            FormatValue::Rename(from) => self.in_name(from),
            FormatValue::Template(template) => self.in_template(template),
        };
        in_value || self.in_name(&format.name)
    }

    /// A template that gets all labels can name one in a string, as in `index . "name"`.
    fn in_template(&self, text: &str) -> bool {
        if !text.contains(self.0) {
            return false;
        }
        let fields = TextTemplate::parse("", text).ok().and_then(|template| template.required_fields());
        fields.is_none_or(|fields| self.in_names(&fields))
    }
}

#[cfg(test)]
mod tests {
    fn names_level(query: &str) -> bool {
        let query = query.replace("LEVEL", "detected_level").replace("ALL", r#"{a="b"}"#);
        crate::parse(&query).expect("a query").names_level()
    }

    #[test]
    fn a_label_is_found_wherever_it_is_named() {
        for query in [
            r#"ALL | a="x" or LEVEL="error""#,
            r#"ALL | json | LEVEL_extracted > 1"#,
            r#"ALL | json LEVEL="x""#,
            r#"ALL | pattern "<LEVEL> <_>""#,
            r#"ALL | line_format "{{ .LEVEL }}""#,
            r#"ALL | line_format `{{ index . "LEVEL" }}`"#,
            r#"ALL | label_format x=LEVEL"#,
            r#"ALL | keep LEVEL"#,
            r#"max_over_time(ALL | unwrap x | LEVEL="info" [1m])"#,
            r#"max_over_time(ALL | unwrap x [1m]) by (LEVEL)"#,
            r#"sum by (LEVEL) (topk(3, rate(ALL[1m])))"#,
            r#"rate(ALL[1m]) / on (LEVEL) rate(ALL[2m])"#,
            r#"label_replace(rate(ALL[1m]), "x", "$1", "LEVEL", "(.*)")"#,
        ] {
            assert!(names_level(query), "{query}");
        }
    }

    #[test]
    fn a_text_names_no_label() {
        for query in [
            r#"{a="LEVEL"} |= "LEVEL" |~ "LEVEL" |> "<_>LEVEL" | search "LEVEL" | where "x=LEVEL""#,
            r#"ALL | json x="LEVEL" | x="LEVEL" | my_LEVEL="x""#,
            r#"ALL | regexp "LEVEL=(?P<x>.*)" | line_format "LEVEL {{ .x }}" | label_format y="LEVEL""#,
            r#"label_replace(rate(ALL[1m]), "x", "LEVEL", "y", "LEVEL")"#,
        ] {
            assert!(!names_level(query), "{query}");
        }
    }
}
