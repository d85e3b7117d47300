//! The stages by name, and what a run does after each.

mod buffers;
mod container;
mod filter;
mod jmespath;
mod json;
mod json_text;
mod keys;
mod labels;
mod multiline;
mod outcome;
mod pack;
mod rate_limit;
mod relabel;
mod replace;
mod template;
mod text;
mod timestamp;

pub(crate) use buffers::StageBuffers;
pub(crate) use container::OUTPUT_LABEL;
pub(crate) use filter::LineSelector;
pub(crate) use outcome::{LinePart, PartRole, StageOutcome};
pub(crate) use replace::ReplaceStage;
pub(crate) use template::{EntryTemplate, hash_with_key};
pub(crate) use timestamp::LastTimes;

use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use std::time::Duration;

#[derive(Debug)]
pub(crate) enum StageAction {
    Cri(container::CriStage),
    Docker,
    Json(json::JsonStage),
    Regex(text::RegexStage),
    Logfmt(text::LogfmtStage),
    Replace(ReplaceStage),
    Template(template::TemplateStage),
    Decolorize,
    Multiline(multiline::MultilineStage),
    Timestamp(timestamp::TimestampStage),
    Output { source: String },
    Labels(labels::LabelStage),
    Relabel(tenancy::RelabelRules),
    ResetExtracted,
    Pack(pack::PackStage),
    Match { selector: LineSelector, nested_stages: usize },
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
    pub fn read(name: &str, config: &ConfigValue<'_>) -> Option<StageAction> {
        Some(match name {
            "cri" => StageAction::Cri(container::CriStage::read(config)),
            "docker" => StageAction::Docker,
            "json" => StageAction::Json(json::JsonStage::read(config)),
            "regex" => StageAction::Regex(text::RegexStage::read(config)?),
            "logfmt" => StageAction::Logfmt(text::LogfmtStage::read(config)),
            "replace" => StageAction::Replace(ReplaceStage::read(config)?),
            "template" => StageAction::Template(template::TemplateStage::read(config)?),
            "decolorize" => StageAction::Decolorize,
            "multiline" => StageAction::Multiline(multiline::MultilineStage::read(config)?),
            "timestamp" => StageAction::Timestamp(timestamp::TimestampStage::read(config)?),
            "output" => StageAction::Output { source: config.get("source").required_text()?.to_owned() },
            "labels" => StageAction::Labels(labels::LabelStage::read_labels(config)),
            "static_labels" => StageAction::Labels(labels::LabelStage::read_static_labels(config)),
            "labeldrop" => StageAction::Labels(labels::LabelStage::Remove(config.texts())),
            "labelallow" => StageAction::Labels(labels::LabelStage::read_allowed(config)),
            "structured_metadata" => StageAction::Labels(labels::LabelStage::read_metadata(config)),
            "tenant" => StageAction::Labels(labels::LabelStage::read_tenant(config)?),
            "relabel" => StageAction::Relabel(config.relabel_rules()),
            "reset_extracted" => StageAction::ResetExtracted,
            "pack" => StageAction::Pack(pack::PackStage::read(config)),
            "drop" => StageAction::Drop(filter::DropStage::read(config)),
            "sampling" => StageAction::Sampling { rate: filter::read_sampling_rate(config)? },
            "limit" => StageAction::Limit(rate_limit::LimitStage::read(config)?),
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
            StageAction::Json(stage) => return stage.apply(entry, buffers),
            StageAction::Regex(stage) => stage.apply(entry, buffers),
            StageAction::Logfmt(stage) => stage.apply(entry, buffers),
            StageAction::Replace(stage) => {
                stage.apply(entry, buffers);
            }
            StageAction::Template(stage) => stage.apply(entry),
            StageAction::Decolorize => text::decolorize(entry, buffers),
            StageAction::Multiline(stage) => return stage.apply(entry),
            StageAction::Timestamp(stage) => stage.apply(entry, &mut state.last_times),
            StageAction::Output { source } => text::set_output(source, entry, buffers),
            StageAction::Labels(stage) => stage.apply(entry, buffers),
            StageAction::Relabel(rules) => return drop_if(!relabel::apply_rules(rules, entry)),
            StageAction::ResetExtracted => relabel::reset_extracted(entry),
            StageAction::Pack(stage) => stage.apply(entry),
            StageAction::Match { selector, .. } if selector.matches(entry) => {}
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
