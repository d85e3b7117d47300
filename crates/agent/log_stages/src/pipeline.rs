//! Reads `pipeline_stages` into one flat list. The stages inside a `match` follow it, so a held line can continue at
//! any index. That index is saved, so the same configuration must give the same list in every release.

use crate::dialect::StageDialect;
use crate::label_cap::LabelValueCap;
use crate::source_offsets::SourceOffsets;
use crate::stages::{LineSelector, StageAction};
use agent_core::config::ConfigValue;
use agent_core::context::TENANT_LABEL;

#[derive(Debug)]
pub(crate) struct StagePipeline {
    pub job_name: String,
    /// Whether a stream without labels gets `job`. It needs none if its destinations add labels.
    pub has_fallback_label: bool,
    pub dialect: StageDialect,
    pub stages: Vec<NamedStage>,
    pub label_cap: LabelValueCap,
    pub offsets: SourceOffsets,
}

#[derive(Debug)]
pub(crate) struct NamedStage {
    /// Such as `json`.
    pub name: String,
    /// Such as `pipeline_stages[2].json`.
    pub key: String,
    pub action: StageAction,
}

impl StagePipeline {
    pub fn new(job_name: &str, dialect: StageDialect, label_cap: LabelValueCap) -> StagePipeline {
        StagePipeline {
            job_name: job_name.to_owned(),
            has_fallback_label: true,
            dialect,
            stages: Vec::new(),
            label_cap,
            offsets: SourceOffsets::default(),
        }
    }

    pub fn find_stage(&self, name: &str) -> Option<usize> {
        self.stages.iter().position(|stage| stage.name == name)
    }

    pub fn sets_times(&self) -> bool {
        let mut index = 0;
        while let Some(stage) = self.stages.get(index) {
            match stage.action {
                // These stages see only some lines.
                StageAction::Match { nested_stages, .. } => index += nested_stages,
                StageAction::Timestamp(_) => return true,
                _ => {}
            }
            index += 1;
        }
        self.find_stage("cri").or(self.find_stage("docker")).is_some()
    }

    /// Appends the stages of a list. Invalid ones are reported and left out.
    pub fn read_stages(&mut self, list: &ConfigValue<'_>, list_key: &str) {
        for (index, item) in list.items().iter().enumerate() {
            let entries = item.entries();
            let Some(((name, config), others)) = entries.split_first() else { continue };
            if !others.is_empty() {
                config.skip();
                for (_, other) in others {
                    other.refuse(format!("a stage has one key; indent this key below `{name}`, or start it with `-`"));
                }
                continue;
            }
            let key = format!("{list_key}[{index}].{name}");
            match *name {
                "match" => self.read_match(config, key),
                _ => {
                    if *name == "labelallow" && self.dialect.is_alloy() && self.find_stage("tenant").is_some() {
                        warn_of_lost_tenant(config);
                    }
                    let action = StageAction::read(name, config, self.dialect, &key);
                    self.push(name, key, action);
                }
            }
        }
    }

    fn read_match(&mut self, config: &ConfigValue<'_>, key: String) {
        config.get("pipeline_name").text();
        config.get("drop_counter_reason").text();
        let selector = LineSelector::read(&config.get("selector"));
        let nested = config.get("stages");
        let drops = config.get("action").convert(|action| match action {
            "keep" | "" => Ok(false),
            "drop" => Ok(true),
            _ => Err(format!("expected keep or drop, found {action:?}")),
        });
        if drops == Some(true) {
            if !nested.items().is_empty() {
                nested.refuse("`action: drop` takes no stages");
            }
            return self.push("match", key, selector.map(StageAction::DropMatching));
        }
        if nested.items().is_empty() {
            config.error("`stages` or `action: drop` is required");
        }
        let start = self.stages.len();
        self.read_stages(&nested, &format!("{key}.stages"));
        match selector {
            Some(selector) => {
                let action =
                    StageAction::Match { selector, nested_stages: self.stages.len() - start, dialect: self.dialect };
                self.stages.insert(start, NamedStage { name: "match".into(), key, action });
            }
            None => self.stages.truncate(start),
        }
    }

    fn push(&mut self, name: &str, key: String, action: Option<StageAction>) {
        self.stages.extend(action.map(|action| NamedStage { name: name.to_owned(), key, action }));
    }
}

fn warn_of_lost_tenant(allowed_labels: &ConfigValue<'_>) {
    if !allowed_labels.texts().iter().any(|name| name == TENANT_LABEL) {
        allowed_labels.warn(format!("as in Alloy, this removes the tenant of an earlier stage; list {TENANT_LABEL}"));
    }
}
