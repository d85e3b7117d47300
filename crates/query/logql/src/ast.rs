//! The syntax tree of a LogQL query.

use eval::aggregate::SeriesGrouping;
use eval::binary::{BinaryOperator, VectorMatching};
use model::Matcher;

/// A parsed query. `Display` gives its canonical text.
#[derive(Debug, Clone, PartialEq)]
pub enum LogqlExpr {
    /// Returns log lines.
    Log(LogExpr),
    /// Returns numbers.
    Metric(MetricExpr),
}

impl MetricExpr {
    /// The leftmost range aggregation.
    pub fn first_range(&self) -> Option<&RangeAggregation> {
        match self {
            MetricExpr::Literal(_) | MetricExpr::Vector(_) => None,
            MetricExpr::Range(range) => Some(range),
            MetricExpr::Aggregation(aggregation) => aggregation.inner.first_range(),
            MetricExpr::Binary(binary) => binary.left.first_range().or_else(|| binary.right.first_range()),
            MetricExpr::LabelReplace(replace) => replace.inner.first_range(),
        }
    }
}

impl LogqlExpr {
    pub fn first_selector(&self) -> Option<&[Matcher]> {
        match self {
            LogqlExpr::Log(log) => Some(&log.matchers),
            LogqlExpr::Metric(metric) => Some(&metric.first_range()?.log.matchers),
        }
    }

    /// Returns whether the query returns numbers.
    pub fn is_metric(&self) -> bool {
        matches!(self, LogqlExpr::Metric(_))
    }
}

/// Whether a matcher requires its label. Every selector needs such a matcher.
pub(crate) fn selects_streams(matcher: &Matcher) -> bool {
    !matcher.matches_absent()
}

/// A stream selector and the pipeline stages after it.
#[derive(Debug, Clone, PartialEq)]
pub struct LogExpr {
    pub matchers: Vec<Matcher>,
    pub stages: Vec<PipelineStage>,
}

#[derive(Debug, Clone, PartialEq)]
pub enum PipelineStage {
    Line(LineFilterExpr),
    Json(Vec<LabelExtraction>),
    Logfmt {
        strict: bool,
        keep_empty: bool,
        extractions: Vec<LabelExtraction>,
    },
    Regexp(String),
    Pattern(String),
    Unpack,
    Label(LabelFilterExpr),
    LineFormat(String),
    LabelFormat(Vec<LabelFormat>),
    Drop(Vec<LabelSelector>),
    Keep(Vec<LabelSelector>),
    Decolorize,
    /// Adds the level, the pattern and the fields of a request. Not in Loki.
    Classify,
    /// Adds the fields of a line in any format. Not in Loki.
    ExtractFields,
    /// Keeps the rows that have all terms, and none of the excluded ones. Not in Loki.
    Search(Vec<SearchTerm>),
    /// Compares a field wherever a row has it. Not in Loki.
    Where(FieldFilterExpr),
}

/// The conditions of `where`: `"status>=500" or "level=error"`. A `-` before them excludes their rows.
#[derive(Debug, Clone, PartialEq)]
pub struct FieldFilterExpr {
    pub alternatives: Vec<String>,
    pub is_excluded: bool,
}

/// A term of `search`: `"text"`, or `-"text"` to exclude it.
#[derive(Debug, Clone, PartialEq)]
pub struct SearchTerm {
    pub text: String,
    pub is_excluded: bool,
    /// Set for all terms of `search words`. They match only where they are not a part of a longer word or number.
    pub is_whole: bool,
    /// Set after `or`. A row needs only one term of such a chain, which is excluded as a whole or not at all.
    pub is_alternative: bool,
}

impl SearchTerm {
    /// Returns a term that a row must have, anywhere.
    pub(crate) fn required(text: &str) -> SearchTerm {
        SearchTerm { text: text.to_owned(), is_excluded: false, is_whole: false, is_alternative: false }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineOp {
    Contains,
    NotContains,
    Matches,
    NotMatches,
    Pattern,
    NotPattern,
}

impl LineOp {
    pub fn symbol(self) -> &'static str {
        match self {
            LineOp::Contains => "|=",
            LineOp::NotContains => "!=",
            LineOp::Matches => "|~",
            LineOp::NotMatches => "!~",
            LineOp::Pattern => "|>",
            LineOp::NotPattern => "!>",
        }
    }

    pub fn is_negative(self) -> bool {
        matches!(self, LineOp::NotContains | LineOp::NotMatches | LineOp::NotPattern)
    }
}

/// A line filter such as `|= "a" or ip("b")`. A line passes if one alternative matches it; with a negative operator,
/// if none does.
#[derive(Debug, Clone, PartialEq)]
pub struct LineFilterExpr {
    pub op: LineOp,
    pub alternatives: Vec<LineMatch>,
}

#[derive(Debug, Clone, PartialEq)]
pub enum LineMatch {
    Text(String),
    Ip(String),
}

/// A label to extract: `name="expression"`. A bare name is also the expression.
#[derive(Debug, Clone, PartialEq)]
pub struct LabelExtraction {
    pub name: String,
    pub expression: String,
}

#[derive(Debug, Clone, PartialEq)]
pub struct LabelFormat {
    pub name: String,
    pub value: FormatValue,
}

#[derive(Debug, Clone, PartialEq)]
pub enum FormatValue {
    Rename(String),
    Template(String),
}

/// A label of `drop` or `keep`: any value of it, or only values that a matcher accepts.
#[derive(Debug, Clone, PartialEq)]
pub enum LabelSelector {
    Name(String),
    Matching(Matcher),
}

#[derive(Debug, Clone, PartialEq)]
pub enum LabelFilterExpr {
    And(Box<LabelFilterExpr>, Box<LabelFilterExpr>),
    Or(Box<LabelFilterExpr>, Box<LabelFilterExpr>),
    Text(Matcher),
    Number {
        name: String,
        op: ComparisonOp,
        value: f64,
    },
    /// Nanoseconds.
    Duration {
        name: String,
        op: ComparisonOp,
        value: i64,
    },
    Bytes {
        name: String,
        op: ComparisonOp,
        value: u64,
    },
    Ip {
        name: String,
        equal: bool,
        pattern: String,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ComparisonOp {
    Equal,
    NotEqual,
    Greater,
    GreaterEqual,
    Less,
    LessEqual,
}

impl ComparisonOp {
    pub fn symbol(self) -> &'static str {
        match self {
            ComparisonOp::Equal => "==",
            ComparisonOp::NotEqual => "!=",
            ComparisonOp::Greater => ">",
            ComparisonOp::GreaterEqual => ">=",
            ComparisonOp::Less => "<",
            ComparisonOp::LessEqual => "<=",
        }
    }

    pub fn holds<T: PartialOrd>(self, left: T, right: T) -> bool {
        match self {
            ComparisonOp::Equal => left == right,
            ComparisonOp::NotEqual => left != right,
            ComparisonOp::Greater => left > right,
            ComparisonOp::GreaterEqual => left >= right,
            ComparisonOp::Less => left < right,
            ComparisonOp::LessEqual => left <= right,
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub enum MetricExpr {
    Literal(f64),
    Vector(f64),
    Range(Box<RangeAggregation>),
    Aggregation(Box<VectorAggregation>),
    Binary(Box<BinaryExpr>),
    LabelReplace(Box<LabelReplace>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RangeOp {
    Rate,
    RateCounter,
    Count,
    Bytes,
    BytesRate,
    Sum,
    Avg,
    Max,
    Min,
    Stdvar,
    Stddev,
    Quantile,
    First,
    Last,
    Absent,
}

impl RangeOp {
    pub const ALL: [RangeOp; 15] = [
        RangeOp::Rate,
        RangeOp::RateCounter,
        RangeOp::Count,
        RangeOp::Bytes,
        RangeOp::BytesRate,
        RangeOp::Sum,
        RangeOp::Avg,
        RangeOp::Max,
        RangeOp::Min,
        RangeOp::Stdvar,
        RangeOp::Stddev,
        RangeOp::Quantile,
        RangeOp::First,
        RangeOp::Last,
        RangeOp::Absent,
    ];

    pub fn name(self) -> &'static str {
        match self {
            RangeOp::Rate => "rate",
            RangeOp::RateCounter => "rate_counter",
            RangeOp::Count => "count_over_time",
            RangeOp::Bytes => "bytes_over_time",
            RangeOp::BytesRate => "bytes_rate",
            RangeOp::Sum => "sum_over_time",
            RangeOp::Avg => "avg_over_time",
            RangeOp::Max => "max_over_time",
            RangeOp::Min => "min_over_time",
            RangeOp::Stdvar => "stdvar_over_time",
            RangeOp::Stddev => "stddev_over_time",
            RangeOp::Quantile => "quantile_over_time",
            RangeOp::First => "first_over_time",
            RangeOp::Last => "last_over_time",
            RangeOp::Absent => "absent_over_time",
        }
    }

    pub fn needs_unwrap(self) -> bool {
        self.takes_grouping() || matches!(self, RangeOp::Sum | RangeOp::RateCounter)
    }

    pub fn takes_unwrap(self) -> bool {
        !matches!(self, RangeOp::Count | RangeOp::Bytes | RangeOp::BytesRate)
    }

    pub fn takes_grouping(self) -> bool {
        use RangeOp::*;
        matches!(self, Avg | Max | Min | Stdvar | Stddev | Quantile | First | Last)
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct RangeAggregation {
    pub op: RangeOp,
    /// The quantile of `quantile_over_time`.
    pub param: Option<f64>,
    pub log: LogExpr,
    pub unwrap: Option<UnwrapExpr>,
    /// Nanoseconds.
    pub range: i64,
    /// Nanoseconds.
    pub offset: i64,
    pub grouping: Option<SeriesGrouping>,
}

/// Uses the value of a label as the sample of a line.
#[derive(Debug, Clone, PartialEq)]
pub struct UnwrapExpr {
    pub label: String,
    pub conversion: Option<UnwrapConversion>,
    /// Filters after `unwrap`.
    pub filters: Vec<LabelFilterExpr>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnwrapConversion {
    Bytes,
    Duration,
    DurationSeconds,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VectorOp {
    Sum,
    Avg,
    Max,
    Min,
    Count,
    Stddev,
    Stdvar,
    Topk,
    Bottomk,
    ApproxTopk,
    Sort,
    SortDesc,
}

impl VectorOp {
    pub const ALL: [VectorOp; 12] = [
        VectorOp::Sum,
        VectorOp::Avg,
        VectorOp::Max,
        VectorOp::Min,
        VectorOp::Count,
        VectorOp::Stddev,
        VectorOp::Stdvar,
        VectorOp::Bottomk,
        VectorOp::Topk,
        VectorOp::ApproxTopk,
        VectorOp::Sort,
        VectorOp::SortDesc,
    ];

    pub fn name(self) -> &'static str {
        match self {
            VectorOp::Sum => "sum",
            VectorOp::Avg => "avg",
            VectorOp::Max => "max",
            VectorOp::Min => "min",
            VectorOp::Count => "count",
            VectorOp::Stddev => "stddev",
            VectorOp::Stdvar => "stdvar",
            VectorOp::Topk => "topk",
            VectorOp::Bottomk => "bottomk",
            VectorOp::ApproxTopk => "approx_topk",
            VectorOp::Sort => "sort",
            VectorOp::SortDesc => "sort_desc",
        }
    }

    pub fn needs_param(self) -> bool {
        matches!(self, VectorOp::Topk | VectorOp::Bottomk | VectorOp::ApproxTopk)
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct VectorAggregation {
    pub op: VectorOp,
    /// The `k` of `topk`, `bottomk` and `approx_topk`.
    pub param: Option<u64>,
    pub grouping: Option<SeriesGrouping>,
    pub inner: MetricExpr,
}

/// Applies an operator to two numbers. A comparison returns 1 or 0. Unlike in PromQL, division by zero returns NaN.
pub(crate) fn apply_to_numbers(op: BinaryOperator, left: f64, right: f64) -> f64 {
    match op {
        BinaryOperator::Div | BinaryOperator::Mod if right == 0.0 => f64::NAN,
        _ => op.apply_to_floats(left, right),
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct BinaryExpr {
    pub op: BinaryOperator,
    /// Whether a comparison returns 1 or 0 instead of dropping series.
    pub returns_bool: bool,
    pub matching: Option<VectorMatching>,
    pub left: MetricExpr,
    pub right: MetricExpr,
}

#[derive(Debug, Clone, PartialEq)]
pub struct LabelReplace {
    pub inner: MetricExpr,
    pub destination: String,
    pub replacement: String,
    pub source: String,
    pub regex: String,
}
