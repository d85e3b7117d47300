//! One relabeling rule: its settings, their validation, and its effect.

use md5::{Digest, Md5};
use model::{GoRegex, RegexCaptures};
use serde::{Deserialize, Deserializer, Serialize};
use std::borrow::Cow;

/// The name and value of a label.
pub type LabelPair<'a> = (Cow<'a, str>, Cow<'a, str>);

const DEFAULT_REGEX: &str = "(.*)";
const DEFAULT_REPLACEMENT: &str = "$1";

/// A rule of `limits.relabel`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RelabelSettings {
    /// `limits.relabel[].source_labels`: the labels whose values are joined to form the source value.
    pub source_labels: Vec<String>,
    /// `limits.relabel[].separator`: the text between the joined values.
    #[serde(deserialize_with = "scalar_text")]
    pub separator: String,
    /// `limits.relabel[].target_label`: the label that is set. For `replace` it may reference groups of the expression,
    /// such as `$1`.
    pub target_label: String,
    /// `limits.relabel[].regex`: an anchored expression that is matched against the source value, or against label
    /// names.
    #[serde(deserialize_with = "scalar_text")]
    pub regex: String,
    /// `limits.relabel[].modulus`: the modulus for `hashmod`.
    pub modulus: u64,
    /// `limits.relabel[].replacement`: the new value or name; may reference groups of the expression.
    #[serde(deserialize_with = "scalar_text")]
    pub replacement: String,
    /// `limits.relabel[].action`: the action of the rule.
    pub action: RelabelAction,
}

/// The action of a relabeling rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RelabelAction {
    /// Sets the target label to the replacement if the expression matches.
    #[default]
    Replace,
    /// Drops series that do not match.
    Keep,
    /// Drops series that match.
    Drop,
    /// Drops series whose target label differs from the source value.
    KeepEqual,
    /// Drops series whose target label equals the source value.
    DropEqual,
    /// Sets the target label to a hash of the source value, modulo `modulus`.
    HashMod,
    /// Copies labels with matching names to the names that the replacement gives.
    LabelMap,
    /// Removes labels with matching names.
    LabelDrop,
    /// Removes labels whose names do not match.
    LabelKeep,
    /// Sets the target label to the source value in lower case.
    Lowercase,
    /// Sets the target label to the source value in upper case.
    Uppercase,
}

impl Default for RelabelSettings {
    fn default() -> RelabelSettings {
        RelabelSettings {
            source_labels: Vec::new(),
            separator: ";".into(),
            target_label: String::new(),
            regex: DEFAULT_REGEX.into(),
            modulus: 0,
            replacement: DEFAULT_REPLACEMENT.into(),
            action: RelabelAction::Replace,
        }
    }
}

/// Reads `regex: true` and `replacement: 9100` as texts, as Prometheus does.
fn scalar_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    match serde_json::Value::deserialize(deserializer)? {
        serde_json::Value::String(text) => Ok(text),
        serde_json::Value::Null => Ok(String::new()),
        scalar @ (serde_json::Value::Bool(_) | serde_json::Value::Number(_)) => Ok(scalar.to_string()),
        _ => Err(serde::de::Error::custom("expected a text, found a list or section")),
    }
}

/// A rule with its compiled expression.
#[derive(Debug)]
pub struct RelabelRule {
    settings: RelabelSettings,
    regex: GoRegex,
}

impl RelabelSettings {
    /// Validates the combination of fields; the errors use Prometheus's terms.
    fn check(&self) -> Result<(), String> {
        use RelabelAction::{DropEqual, HashMod, KeepEqual, LabelDrop, LabelKeep, Lowercase, Replace, Uppercase};
        let RelabelSettings { action, .. } = self;
        let defaults = RelabelSettings::default();
        let name = serde_json::to_value(action).ok();
        let name = name.as_ref().and_then(|name| name.as_str()).unwrap_or_default();
        if *action == HashMod && self.modulus == 0 {
            return Err("hashmod needs a modulus that is not 0".into());
        }
        let sets = matches!(action, Replace | HashMod | Lowercase | Uppercase | KeepEqual | DropEqual);
        if sets && self.target_label.is_empty() {
            return Err(format!("{name} needs a target_label"));
        }
        if matches!(action, Lowercase | Uppercase | KeepEqual | DropEqual) && self.replacement != defaults.replacement {
            return Err(format!("{name} takes no replacement"));
        }
        if *action == RelabelAction::LabelMap && self.replacement.is_empty() {
            return Err("labelmap needs a replacement".into());
        }
        let plain = RelabelSettings {
            source_labels: self.source_labels.clone(),
            target_label: self.target_label.clone(),
            action: *action,
            ..defaults.clone()
        };
        if matches!(action, KeepEqual | DropEqual) && *self != plain {
            return Err(format!("{name} takes source_labels and target_label, and nothing else"));
        }
        let names = RelabelSettings { regex: self.regex.clone(), action: *action, ..defaults };
        match matches!(action, LabelDrop | LabelKeep) && *self != names {
            true => Err(format!("{name} takes a regex, and nothing else")),
            false => Ok(()),
        }
    }
}

impl RelabelRule {
    pub(crate) fn compile(written: &RelabelSettings) -> Result<RelabelRule, String> {
        written.check()?;
        let regex = GoRegex::anchored(&written.regex);
        let regex = regex.map_err(|error| format!("the regex {:?} cannot be used: {error}", written.regex))?;
        Ok(RelabelRule { settings: written.clone(), regex })
    }

    /// Applies the rule to labels sorted by name. Returns false if the series is dropped.
    pub fn apply(&self, labels: &mut Vec<LabelPair<'_>>) -> bool {
        let RelabelSettings { target_label: target, action, .. } = &self.settings;
        match action {
            RelabelAction::Keep => return self.regex.is_match(&self.source_value(labels)),
            RelabelAction::Drop => return !self.regex.is_match(&self.source_value(labels)),
            RelabelAction::KeepEqual => return label_value(labels, target) == self.source_value(labels),
            RelabelAction::DropEqual => return label_value(labels, target) != self.source_value(labels),
            RelabelAction::Replace => self.replace(labels),
            RelabelAction::HashMod => {
                let hash = Md5::digest(self.source_value(labels).as_bytes());
                // Prometheus uses the last eight bytes.
                let hash = hash[8..].iter().fold(0u64, |hash, byte| hash << 8 | u64::from(*byte));
                set_label(labels, target, (hash % self.settings.modulus.max(1)).to_string());
            }
            RelabelAction::LabelMap => {
                let map = |(name, value): &LabelPair<'_>| {
                    let groups = self.regex.captures(name)?;
                    Some((expand(&groups, &self.settings.replacement), value.clone().into_owned()))
                };
                let mapped: Vec<(String, String)> = labels.iter().filter_map(map).collect();
                mapped.into_iter().for_each(|(name, value)| set_label(labels, &name, value));
            }
            RelabelAction::LabelDrop => labels.retain(|(name, _)| !self.regex.is_match(name)),
            RelabelAction::LabelKeep => labels.retain(|(name, _)| self.regex.is_match(name)),
            RelabelAction::Lowercase => {
                let value = map_letters(&self.source_value(labels), |c| single_letter(c, c.to_lowercase()));
                set_label(labels, target, value);
            }
            RelabelAction::Uppercase => {
                let value = map_letters(&self.source_value(labels), |c| single_letter(c, c.to_uppercase()));
                set_label(labels, target, value);
            }
        }
        true
    }

    fn replace(&self, labels: &mut Vec<LabelPair<'_>>) {
        let source = self.source_value(labels).into_owned();
        let Some(groups) = self.regex.captures(&source) else { return };
        let target = expand(&groups, &self.settings.target_label);
        if !target.is_empty() {
            set_label(labels, &target, expand(&groups, &self.settings.replacement));
        }
    }

    /// The values of the source labels, joined with the separator.
    fn source_value<'l>(&self, labels: &'l [LabelPair<'_>]) -> Cow<'l, str> {
        match self.settings.source_labels.as_slice() {
            [one] => Cow::from(label_value(labels, one)),
            several => {
                let values: Vec<&str> = several.iter().map(|name| label_value(labels, name)).collect();
                Cow::from(values.join(&self.settings.separator))
            }
        }
    }
}

/// Templates are the operator's, and the limits on labels apply to the result.
fn expand(groups: &RegexCaptures<'_>, template: &str) -> String {
    groups.expand(template, usize::MAX).unwrap_or_default()
}

/// The value of a label; empty if it is absent.
fn label_value<'l>(labels: &'l [LabelPair<'_>], name: &str) -> &'l str {
    labels.binary_search_by(|(other, _)| other.as_ref().cmp(name)).map_or("", |at| labels[at].1.as_ref())
}

/// Sets a label; an empty value removes it.
fn set_label(labels: &mut Vec<LabelPair<'_>>, name: &str, value: String) {
    match labels.binary_search_by(|(other, _)| other.as_ref().cmp(name)) {
        Ok(at) if value.is_empty() => drop(labels.remove(at)),
        Ok(at) => labels[at].1 = Cow::from(value),
        Err(_) if value.is_empty() || name.is_empty() => {}
        Err(at) => labels.insert(at, (Cow::from(name.to_owned()), Cow::from(value))),
    }
}

fn map_letters(text: &str, case: impl Fn(char) -> char) -> String {
    text.chars().map(case).collect()
}

/// Maps single letters only, as Go does: a letter whose other case has several characters stays unchanged.
fn single_letter(letter: char, mut cased: impl ExactSizeIterator<Item = char>) -> char {
    match cased.len() {
        1 => cased.next().unwrap_or(letter),
        _ => letter,
    }
}
