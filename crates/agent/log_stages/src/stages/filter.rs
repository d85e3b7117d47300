//! The conditions of the stages `match`, `drop` and `sampling`.

use super::buffers::StageBuffers;
use super::keys::{read_required, read_source};
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use logql::ast::PipelineStage;
use logql::{CompiledLineFilter, LogqlExpr};
use model::clock::unix_nanos;
use model::{GoRegex, Matcher};
use std::time::Duration;

/// Starts a selector with a matcher that satisfies LogQL's rule against selectors which match all streams.
const PLACEHOLDER_MATCHER: &str = "{placeholder=\"x\",";

/// A stream selector with line filters.
#[derive(Debug)]
pub(crate) struct LineSelector {
    matchers: Vec<Matcher>,
    filters: Vec<CompiledLineFilter>,
}

impl LineSelector {
    pub fn read(value: &ConfigValue<'_>) -> Option<LineSelector> {
        read_required(value, LineSelector::parse)
    }

    fn parse(text: &str) -> Result<LineSelector, String> {
        // A query may not select by `{app!="x"}` alone, but a stage may.
        let (parsed, placeholders) = match logql::parse(text) {
            Ok(parsed) => (parsed, 0),
            Err(error) => {
                (logql::parse(&text.replacen('{', PLACEHOLDER_MATCHER, 1)).map_err(|_| error.to_string())?, 1)
            }
        };
        let unsupported = "only a stream selector and line filters are supported, as in {app=\"api\"} |= \"error\"";
        let LogqlExpr::Log(log) = parsed else { return Err(unsupported.into()) };
        let compile = |stage: &PipelineStage| match stage {
            PipelineStage::Line(filter) => CompiledLineFilter::new(filter).map_err(|error| error.text),
            _ => Err(unsupported.into()),
        };
        let filters = log.stages.iter().map(compile).collect::<Result<_, _>>()?;
        Ok(LineSelector { matchers: log.matchers.into_iter().skip(placeholders).collect(), filters })
    }

    pub fn matches(&self, entry: &StageEntry) -> bool {
        self.matchers.iter().all(|matcher| matcher.matches(entry.label(&matcher.name)))
            && self.filters.iter().all(|filter| filter.keeps(&entry.line))
    }
}

/// Drops a line if all its conditions hold.
#[derive(Debug)]
pub(crate) struct DropStage {
    sources: Vec<String>,
    separator: String,
    expression: Option<GoRegex>,
    value: Option<String>,
    older_than: Option<Duration>,
    longer_than: Option<usize>,
    dialect: StageDialect,
}

impl DropStage {
    pub fn read(config: &ConfigValue<'_>, dialect: StageDialect) -> DropStage {
        config.get("drop_counter_reason").text();
        let source = config.get("source");
        let mut stage = DropStage {
            sources: if source.is_list() { source.texts() } else { Vec::from_iter(read_source(config)) },
            separator: config.get("separator").text().unwrap_or(";").to_owned(),
            expression: config.get("expression").convert(GoRegex::new),
            value: config.get("value").text().map(str::to_owned),
            older_than: config.get("older_than").duration(),
            longer_than: config.get("longer_than").size().map(|size| size.as_usize()),
            dialect,
        };

        let is_set = |key| config.get(key).is_set();
        let has_limit = is_set("older_than") || is_set("longer_than");
        if dialect.is_alloy() && has_limit {
            stage.ignore_zero_limits(config);
        }
        if stage.value.is_some() && (stage.sources.is_empty() || is_set("expression")) {
            config.get("value").error("this needs `source`, and cannot be used with `expression`");
        } else if stage.sources.is_empty() && !is_set("expression") && !has_limit {
            config.error("one of `source`, `expression`, `older_than` and `longer_than` is required");
        }
        stage
    }

    fn ignore_zero_limits(&mut self, config: &ConfigValue<'_>) {
        let older_than = self.older_than.filter(|age| !age.is_zero());
        let longer_than = self.longer_than.filter(|bytes| *bytes > 0);
        if older_than.is_none() && longer_than.is_none() && self.sources.is_empty() && self.expression.is_none() {
            return config.warn("with only a limit of 0, this drops nearly all lines; Alloy refuses it");
        }
        self.older_than = older_than;
        self.longer_than = longer_than;
    }

    pub fn drops(&self, entry: &StageEntry, buffers: &mut StageBuffers) -> bool {
        let is_older = |age: Duration| i128::from(unix_nanos()) - i128::from(entry.time) > age.as_nanos() as i128;
        let matches = |text: &str| {
            self.value.as_ref().is_none_or(|value| value == text)
                && self.expression.as_ref().is_none_or(|regex| regex.is_match(text))
        };
        self.longer_than.is_none_or(|bytes| entry.line.len() > bytes)
            && self.older_than.is_none_or(is_older)
            && self.join_sources(entry, &mut buffers.input).is_some_and(matches)
    }

    /// Whether enough of the sources were extracted to test them.
    fn has_sources(&self, entry: &StageEntry) -> bool {
        let mut names = self.sources.iter();
        if !self.dialect.is_promtail_or_alloy() {
            return names.any(|name| entry.extracted_value(name).is_some());
        }

        // A member that `json` has not found exists, but has no text.
        if self.value.is_none() && self.expression.is_none() {
            return names.all(|name| entry.extracted_value(name).is_some() || entry.extracted.is_null(name));
        }
        !names.any(|name| entry.extracted.is_null(name))
    }

    /// Returns the text to test; `None` if the line is kept for lack of sources.
    fn join_sources<'t>(&self, entry: &'t StageEntry, joined: &'t mut String) -> Option<&'t str> {
        if self.sources.is_empty() {
            return Some(&entry.line);
        }
        if !self.has_sources(entry) {
            return None;
        }

        let mut values = self.sources.iter().filter_map(|name| entry.extracted_value(name));
        values.next().unwrap_or_default().clone_into(joined);
        values.for_each(|value| joined.extend([self.separator.as_str(), value]));
        Some(joined)
    }
}

/// Returns the share of lines that are kept.
pub(super) fn read_sampling_rate(config: &ConfigValue<'_>) -> Option<f64> {
    config.get("drop_counter_reason").text();
    let parse = |text: &str| text.parse().ok().filter(|rate| (0.0..=1.0).contains(rate));
    read_required(&config.get("rate"), |text| parse(text).ok_or("expected a number from 0 to 1"))
}
