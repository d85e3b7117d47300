//! Formats queries as canonical text. The alternate form (`{:#}`) parses back to the same query: it does not round
//! byte sizes.

use crate::ast::*;
use crate::lexer::STAGES_WITHOUT_PARAMETERS;
use crate::quantity::{format_bytes, format_prometheus_duration};
use eval::aggregate::SeriesGrouping;
use eval::number::format_float;
use go_template::quote::quote;
use go_template::time_layout::format_go_duration;
use model::{MatchOp, Matcher};
use std::fmt::{Display, Formatter, Result};

impl Display for LogqlExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            LogqlExpr::Log(log) => log.fmt(f),
            LogqlExpr::Metric(metric) => metric.fmt(f),
        }
    }
}

fn format_matcher(m: &Matcher) -> String {
    format!("{}{}{}", m.name, m.op.symbol(), quote(&m.value))
}

impl Display for LogExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let matchers: Vec<String> = self.matchers.iter().map(format_matcher).collect();
        write!(f, "{{{}}}", matchers.join(", "))?;
        for (at, stage) in self.stages.iter().enumerate() {
            write!(f, " {}", self.separator_before(at))?;
            stage.fmt(f)?;
        }
        Ok(())
    }
}

impl LogExpr {
    /// Returns what must precede a stage. `| classify != "a"` is ambiguous, so a
    /// line filter that every line passes goes in between.
    pub(crate) fn separator_before(&self, stage: usize) -> &'static str {
        match &self.stages[..=stage] {
            [.., PipelineStage::Classify, PipelineStage::Line(filter)]
                if matches!(filter.op, LineOp::NotContains | LineOp::NotMatches) =>
            {
                r#"|= "" "#
            }
            _ => "",
        }
    }
}

/// Without parentheses, such a filter looks like a stage and a line filter.
fn negates_name_of_stage(filter: &LabelFilterExpr) -> bool {
    let name = match filter {
        LabelFilterExpr::Text(matcher) if matches!(matcher.op, MatchOp::NotEqual | MatchOp::NotRegex) => &*matcher.name,
        LabelFilterExpr::Ip { name, equal: false, .. } => name.as_str(),
        _ => return false,
    };
    STAGES_WITHOUT_PARAMETERS.iter().chain(&["classify"]).any(|stage| name.eq_ignore_ascii_case(stage))
}

fn format_extractions(list: &[LabelExtraction]) -> String {
    let list: Vec<String> = list.iter().map(|e| format!("{}={}", e.name, quote(&e.expression))).collect();
    if list.is_empty() { String::new() } else { format!(" {}", list.join(",")) }
}

fn format_selectors(list: &[LabelSelector]) -> String {
    let list: Vec<String> = list
        .iter()
        .map(|label| match label {
            LabelSelector::Name(name) => name.clone(),
            LabelSelector::Matching(m) => format_matcher(m),
        })
        .collect();
    list.join(",")
}

impl Display for PipelineStage {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            PipelineStage::Line(filter) => filter.fmt(f),
            PipelineStage::Json(list) => write!(f, "| json{}", format_extractions(list)),
            PipelineStage::Logfmt { strict, keep_empty, extractions: list } => {
                let strict = if *strict { " --strict" } else { "" };
                let keep = if *keep_empty { " --keep-empty" } else { "" };
                write!(f, "| logfmt{strict}{keep}{}", format_extractions(list))
            }
            PipelineStage::Regexp(text) => write!(f, "| regexp {}", quote(text)),
            PipelineStage::Pattern(text) => write!(f, "| pattern {}", quote(text)),
            PipelineStage::Unpack => f.write_str("| unpack"),
            PipelineStage::Label(filter) if negates_name_of_stage(filter) => write!(f, "| ({filter})"),
            PipelineStage::Label(filter) => {
                f.write_str("| ")?;
                filter.fmt(f)
            }
            PipelineStage::LineFormat(text) => write!(f, "| line_format {}", quote(text)),
            PipelineStage::LabelFormat(list) => {
                let list: Vec<String> = list
                    .iter()
                    .map(|format| match &format.value {
                        FormatValue::Rename(from) => format!("{}={from}", format.name),
                        FormatValue::Template(text) => format!("{}={}", format.name, quote(text)),
                    })
                    .collect();
                write!(f, "| label_format {}", list.join(","))
            }
            PipelineStage::Drop(list) => write!(f, "| drop {}", format_selectors(list)),
            PipelineStage::Keep(list) => write!(f, "| keep {}", format_selectors(list)),
            PipelineStage::Decolorize => f.write_str("| decolorize"),
            PipelineStage::Classify => f.write_str("| classify"),
            PipelineStage::ExtractFields => f.write_str("| extract_fields"),
            PipelineStage::Where(filter) => {
                let conditions: Vec<_> = filter.alternatives.iter().map(|text| quote(text)).collect();
                write!(f, "| where {}{}", if filter.is_excluded { "-" } else { "" }, conditions.join(" or "))
            }
            PipelineStage::Search(terms) => {
                f.write_str(if terms.iter().any(|term| term.is_whole) { "| search words" } else { "| search" })?;
                terms.iter().try_for_each(|term| write!(f, " {term}"))
            }
        }
    }
}

impl Display for SearchTerm {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let prefix = match (self.is_alternative, self.is_excluded) {
            (true, _) => "or ",
            (false, true) => "-",
            (false, false) => "",
        };
        write!(f, "{prefix}{}", quote(&self.text))
    }
}

impl Display for LineFilterExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let list: Vec<String> = self
            .alternatives
            .iter()
            .map(|alternative| match alternative {
                LineMatch::Text(text) => quote(text),
                LineMatch::Ip(text) => format!("ip({})", quote(text)),
            })
            .collect();
        write!(f, "{} {}", self.op.symbol(), list.join(" or "))
    }
}

impl Display for LabelFilterExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            LabelFilterExpr::And(left, right) | LabelFilterExpr::Or(left, right) => {
                f.write_str("( ")?;
                left.fmt(f)?;
                f.write_str(if matches!(self, LabelFilterExpr::And(..)) { " , " } else { " or " })?;
                right.fmt(f)?;
                f.write_str(" )")
            }
            LabelFilterExpr::Text(m) => f.write_str(&format_matcher(m)),
            LabelFilterExpr::Number { name, op, value } => write!(f, "{name}{}{}", op.symbol(), format_float(*value)),
            LabelFilterExpr::Duration { name, op, value } => {
                write!(f, "{name}{}{}", op.symbol(), format_go_duration(*value))
            }
            LabelFilterExpr::Bytes { name, op, value } if f.alternate() => write!(f, "{name}{}{value}B", op.symbol()),
            LabelFilterExpr::Bytes { name, op, value } => write!(f, "{name}{}{}", op.symbol(), format_bytes(*value)),
            LabelFilterExpr::Ip { name, equal, pattern } => {
                write!(f, "{name}{}ip({})", if *equal { "=" } else { "!=" }, quote(pattern))
            }
        }
    }
}

impl Display for UnwrapExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self.conversion {
            None => write!(f, "| unwrap {}", self.label)?,
            Some(UnwrapConversion::Bytes) => write!(f, "| unwrap bytes({})", self.label)?,
            Some(UnwrapConversion::Duration) => write!(f, "| unwrap duration({})", self.label)?,
            Some(UnwrapConversion::DurationSeconds) => write!(f, "| unwrap duration_seconds({})", self.label)?,
        }
        for filter in &self.filters {
            f.write_str(" | ")?;
            filter.fmt(f)?;
        }
        Ok(())
    }
}

/// Returns the clause with a space before it, or nothing. `comma` separates labels.
pub(crate) fn format_grouping(grouping: Option<&SeriesGrouping>, comma: &str) -> String {
    let Some(grouping) = grouping else { return String::new() };
    format!(" {} ({})", if grouping.without { "without" } else { "by" }, grouping.labels.join(comma))
}

impl Display for MetricExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            MetricExpr::Literal(value) => f.write_str(&format_float(*value)),
            MetricExpr::Vector(value) => write!(f, "vector({value:.6})"),
            MetricExpr::Range(range) => range.fmt(f),
            MetricExpr::Aggregation(aggregation) => aggregation.fmt(f),
            MetricExpr::Binary(binary) => {
                write!(f, "({} {} {})", binary.left, binary.format_operator(","), binary.right)
            }
            MetricExpr::LabelReplace(replace) => write!(
                f,
                "label_replace({},{},{},{},{})",
                replace.inner,
                quote(&replace.destination),
                quote(&replace.replacement),
                quote(&replace.source),
                quote(&replace.regex)
            ),
        }
    }
}

impl Display for RangeAggregation {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{}(", self.op.name())?;
        if let Some(param) = self.param {
            write!(f, "{},", format_float(param))?;
        }
        self.log.fmt(f)?;
        if let Some(unwrap) = &self.unwrap {
            f.write_str(" ")?;
            unwrap.fmt(f)?;
        }
        write!(f, "[{}]", format_prometheus_duration(self.range))?;
        if self.offset != 0 {
            write!(f, " offset {}", format_go_duration(self.offset))?;
        }
        write!(f, "){}", format_grouping(self.grouping.as_ref(), ","))
    }
}

impl VectorAggregation {
    /// Returns the operator with its grouping. `comma` separates labels.
    pub(crate) fn format_head(&self, comma: &str) -> String {
        let grouping = self.grouping.as_ref().filter(|grouping| grouping.without || !grouping.labels.is_empty());
        format!("{}{}", self.op.name(), format_grouping(grouping, comma))
    }
}

impl Display for VectorAggregation {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        f.write_str(&self.format_head(","))?;
        match self.param {
            Some(param) => write!(f, "({param},{})", self.inner),
            None => write!(f, "({})", self.inner),
        }
    }
}

impl BinaryExpr {
    /// Returns the operator with its modifiers. `comma` separates labels.
    pub(crate) fn format_operator(&self, comma: &str) -> String {
        let mut out = self.op.symbol().to_owned();
        if self.returns_bool {
            out += " bool";
        }
        if let Some(matching) = &self.matching {
            out += &format!(" {} ({}) ", if matching.on { "on" } else { "ignoring" }, matching.labels.join(comma));
            out.extend(matching.cardinality.group_keyword());
            if !matching.include.is_empty() {
                out += &format!(" ({})", matching.include.join(comma));
            }
        }
        out
    }
}
