//! The stages by name, and what a run does after each.

mod alloy_container;
mod buffers;
mod colors;
mod container;
mod filter;
mod go_json;
mod jmespath;
mod json;
mod json_text;
mod keys;
mod labels;
mod logfmt;
mod luhn;
mod metadata;
mod multiline;
mod outcome;
mod pack;
mod rate_limit;
mod relabel;
mod replace;
mod template;
mod text;
mod timestamp;
mod truncate;

pub(crate) use buffers::StageBuffers;
pub(crate) use container::OUTPUT_LABEL;
pub(crate) use filter::LineSelector;
pub(crate) use outcome::{LinePart, PartRole, StageOutcome};
pub(crate) use replace::ReplaceStage;
pub(crate) use template::{EntryTemplate, hash_with_key};
pub(crate) use timestamp::LastTimes;

use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use std::time::Duration;

#[derive(Debug)]
pub(crate) enum StageAction {
    Cri(container::CriStage),
    Docker,
    AlloyCri,
    AlloyDocker,
    Json(json::JsonStage),
    Regex(text::RegexStage),
    Pattern(text::PatternStage),
    Logfmt(logfmt::LogfmtStage),
    Luhn(luhn::LuhnStage),
    Truncate(truncate::TruncateStage),
    Replace(ReplaceStage),
    Template(template::TemplateStage),
    Decolorize(StageDialect),
    Multiline(multiline::MultilineStage),
    Timestamp(timestamp::TimestampStage),
    Output { source: String },
    Labels(labels::LabelStage),
    Relabel(tenancy::RelabelRules),
    Metadata(metadata::MetadataStage),
    ResetExtracted,
    Pack(pack::PackStage),
    Match { selector: LineSelector, nested_stages: usize, dialect: StageDialect },
    DropMatching(LineSelector),
    Drop(filter::DropStage),
    Sampling { rate: f64 },
    Limit(rate_limit::LimitStage),
}

/// What stages keep between the lines of a run.
#[derive(Debug, Default)]
pub(crate) struct StageState {
    pub last_times: LastTimes,
    pub buffers: StageBuffers,
}

impl StageAction {
    /// Reads any stage but `match`. Returns `None` if it is invalid or has no effect.
    pub fn read(name: &str, config: &ConfigValue<'_>, dialect: StageDialect, key: &str) -> Option<StageAction> {
        Some(match name {
            "cri" if dialect.is_alloy() => StageAction::AlloyCri,
            "docker" if dialect.is_alloy() => StageAction::AlloyDocker,
            "cri" => StageAction::Cri(container::CriStage::read(config)),
            "docker" => StageAction::Docker,
            "json" => StageAction::Json(json::JsonStage::read(config, dialect)),
            "regex" => StageAction::Regex(text::RegexStage::read(config)?),
            "logfmt" => StageAction::Logfmt(logfmt::LogfmtStage::read(config, dialect)),
            "pattern" => StageAction::Pattern(text::PatternStage::read(config)?),
            "luhn" => StageAction::Luhn(luhn::LuhnStage::read(config)),
            "truncate" => StageAction::Truncate(truncate::TruncateStage::read(config)),
            "replace" => StageAction::Replace(ReplaceStage::read(config, dialect)?),
            "template" => StageAction::Template(template::TemplateStage::read(config, dialect)?),
            "decolorize" => StageAction::Decolorize(dialect),
            "multiline" => StageAction::Multiline(multiline::MultilineStage::read(config, dialect)?),
            "timestamp" => StageAction::Timestamp(timestamp::TimestampStage::read(config, dialect, key)?),
            "output" => StageAction::Output { source: config.get("source").required_text()?.to_owned() },
            "labels" => StageAction::Labels(labels::LabelStage::read_labels(config)),
            "static_labels" => StageAction::Labels(labels::LabelStage::read_static_labels(config)),
            "labeldrop" => StageAction::Labels(labels::LabelStage::Remove(config.texts())),
            "labelallow" => StageAction::Labels(labels::LabelStage::read_allowed(config, dialect)),
            "structured_metadata" => StageAction::Metadata(metadata::MetadataStage::read(config, dialect)),
            "structured_metadata_drop" => StageAction::Labels(labels::LabelStage::RemoveMetadata(config.texts())),
            "tenant" => StageAction::Labels(labels::LabelStage::read_tenant(config)?),
            "relabel" => StageAction::Relabel(config.relabel_rules()),
            "reset_extracted" => StageAction::ResetExtracted,
            "pack" => StageAction::Pack(pack::PackStage::read(config, dialect)),
            "drop" => StageAction::Drop(filter::DropStage::read(config, dialect)),
            "sampling" => StageAction::Sampling { rate: filter::read_sampling_rate(config)? },
            "limit" => StageAction::Limit(rate_limit::LimitStage::read(config, dialect)?),
            _ => {
                config.refuse(unsupported_text(name));
                return None;
            }
        })
    }

    /// `is_last` tells that no stage will read the extracted values.
    pub fn apply(&self, entry: &mut StageEntry, state: &mut StageState, is_last: bool) -> StageOutcome {
        let buffers = &mut state.buffers;
        let drop_if = |is_dropped| if is_dropped { StageOutcome::Drop } else { StageOutcome::Continue };
        match self {
            StageAction::Cri(stage) => return stage.apply(entry, is_last),
            StageAction::Docker => return container::unwrap_docker(entry, buffers),
            StageAction::AlloyCri => return alloy_container::unwrap_cri(entry, is_last),
            StageAction::AlloyDocker => alloy_container::unwrap_docker(entry, buffers),
            StageAction::Json(stage) => return stage.apply(entry, buffers),
            StageAction::Regex(stage) => stage.apply(entry, buffers),
            StageAction::Logfmt(stage) => stage.apply(entry, buffers),
            StageAction::Pattern(stage) => stage.apply(entry, buffers),
            StageAction::Luhn(stage) => stage.apply(entry, buffers),
            StageAction::Truncate(stage) => stage.apply(entry),
            StageAction::Replace(stage) => {
                stage.apply(entry, buffers);
            }
            StageAction::Template(stage) => stage.apply(entry),
            StageAction::Decolorize(dialect) => colors::decolorize(entry, buffers, *dialect),
            StageAction::Multiline(stage) => return stage.apply(entry),
            StageAction::Timestamp(stage) => stage.apply(entry, &mut state.last_times),
            StageAction::Output { source } => text::set_output(source, entry, buffers),
            StageAction::Labels(stage) => stage.apply(entry, buffers),
            StageAction::Relabel(rules) => return drop_if(!relabel::apply_rules(rules, entry)),
            StageAction::ResetExtracted => relabel::reset_extracted(entry),
            StageAction::Metadata(stage) => stage.apply(entry),
            StageAction::Pack(stage) => stage.apply(entry),
            StageAction::Match { selector, dialect, .. } if selector.matches(entry) => {
                if dialect.is_promtail_or_alloy() {
                    relabel::extract_labels(entry);
                }
            }
            StageAction::Match { nested_stages, .. } => return StageOutcome::Skip { stages: *nested_stages },
            StageAction::DropMatching(selector) => return drop_if(selector.matches(entry)),
            StageAction::Drop(stage) => return drop_if(stage.drops(entry, buffers)),
            StageAction::Sampling { rate } => return drop_if(rand::random::<f64>() >= *rate),
            StageAction::Limit(stage) => return drop_if(!stage.admits(entry)),
        }
        StageOutcome::Continue
    }

    /// How long a line that this stage has joined so far waits for its rest, once the input is idle.
    pub fn max_wait(&self) -> Duration {
        match self {
            StageAction::Multiline(stage) => stage.max_wait,
            _ => container::PARTIAL_LINE_WAIT,
        }
    }

    /// Whether the lines that this stage joins lose the line breaks at their ends.
    pub fn trims_newlines(&self) -> bool {
        matches!(self, StageAction::Multiline(stage) if stage.trims_newlines)
    }

    /// The name under which this stage extracts a line once it is joined.
    pub fn joined_field(&self) -> Option<&'static str> {
        match self {
            StageAction::Cri(_) => Some("content"),
            StageAction::Docker => Some("output"),
            _ => None,
        }
    }
}

fn unsupported_text(name: &str) -> &'static str {
    match name {
        "metrics" => {
            "this stage is not supported; store the lines, and make the metric with a LogQL recording rule such as \
             `sum(rate({job=\"app\"} |= \"error\" [1m]))`"
        }
        _ => "this stage is not supported; docs/reference/agent/stages.md lists those that are",
    }
}
