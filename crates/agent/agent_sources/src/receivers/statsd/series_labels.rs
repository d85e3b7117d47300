//! Gives a line the labels of its series.

use super::line::{LineError, StatsdLine};
use crate::receivers::senders::{KnownSender, SenderAddress};
use model::labels::METRIC_NAME;
use model::{Labels, LabelsBuilder};
use std::borrow::Cow;
use tenancy::RelabelRules;

/// With the agent's labels, a series stays within the server's default of 40.
const MAX_TAGS: usize = 30;
const MAX_SERIES_BYTES: usize = 2048;
/// These keep the series of different senders and agents apart, so no tag may set them.
const OWN_LABELS: [&str; 5] = ["instance", "job", "namespace", "pod", "sender"];
/// Tags that Datadog's clients address to its agent.
const INTERNAL_TAG_PREFIX: &str = "dd.internal.";

type SeriesLabelPairs<'l> = Vec<(Cow<'l, str>, Cow<'l, str>)>;

#[derive(Debug, Clone)]
pub struct LineLabeler {
    /// `job` and `instance`.
    pub agent_labels: Labels,
    pub external_labels: Labels,
    pub rules: RelabelRules,
}

impl LineLabeler {
    /// The labels of all series of a sender. The processes of the agent's own host share their series.
    pub fn sender_labels(&self, address: SenderAddress, sender: &KnownSender) -> Labels {
        let mut labels = LabelsBuilder::from(&self.agent_labels);
        match (&sender.pod, address) {
            (Some(pod), _) => labels.set("namespace", &pod.metadata.namespace).set("pod", &pod.metadata.name),
            (None, SenderAddress::Ip(ip)) if !ip.is_loopback() => labels.set("sender", ip.to_string()),
            (None, _) => &mut labels,
        };
        labels.build()
    }

    /// Returns `None` if the rules drop the line.
    pub fn series_labels(&self, line: &StatsdLine<'_>, sender_labels: &Labels) -> Result<Option<Labels>, LineError> {
        let mut pairs = read_pairs(line)?;
        let relabeled;
        if !self.rules.is_empty() {
            relabeled = self.rules.relabel(&build_labels(pairs));
            let Some(labels) = relabeled.as_ref().filter(|it| !it.metric_name().is_empty()) else { return Ok(None) };
            pairs = labels.iter().map(|(name, value)| (name.into(), value.into())).collect();
        }
        for (name, _) in pairs.iter_mut().filter(|(name, _)| OWN_LABELS.contains(&&**name)) {
            *name = format!("exported_{name}").into();
        }
        let added = sender_labels.iter().chain(&self.external_labels);
        pairs.extend(added.map(|(name, value)| (name.into(), value.into())));
        Ok(Some(build_labels(pairs)))
    }
}

/// The name and the tags, the last tag first.
fn read_pairs<'l>(line: &StatsdLine<'l>) -> Result<SeriesLabelPairs<'l>, LineError> {
    let tags = line.tags.iter().rev().filter(|(name, _)| !name.starts_with(INTERNAL_TAG_PREFIX));
    if tags.clone().count() > MAX_TAGS {
        return Err(LineError::TooLarge { what: "tags", limit: MAX_TAGS });
    }
    let tag_bytes: usize = tags.clone().map(|(name, value)| name.len() + value.len()).sum();
    if line.name[0].len() + line.name[1].len() + tag_bytes > MAX_SERIES_BYTES {
        return Err(LineError::TooLarge { what: "bytes in its name and tags", limit: MAX_SERIES_BYTES });
    }
    let mut pairs = SeriesLabelPairs::with_capacity(line.tags.len() + 8);
    let name = match line.name {
        [name, ""] => escape_name(name),
        parts => escape_name(&parts.concat()).into_owned().into(),
    };
    pairs.push((METRIC_NAME.into(), name));
    for (name, value) in tags {
        let name = escape_name(name);
        let name = if name.starts_with("__") { format!("exported_{name}").into() } else { name };
        pairs.push((name, (*value).into()));
    }
    Ok(pairs)
}

/// Replaces all but letters and digits by underscores, and puts one before a leading digit.
fn escape_name(name: &str) -> Cow<'_, str> {
    let has_leading_digit = name.starts_with(|first: char| first.is_ascii_digit());
    if !has_leading_digit && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
        return name.into();
    }
    let mut escaped = String::with_capacity(name.len() + 1);
    escaped.extend(has_leading_digit.then_some('_'));
    escaped.extend(name.chars().map(|character| if character.is_ascii_alphanumeric() { character } else { '_' }));
    escaped.into()
}

/// Of pairs with the same name, the first wins.
fn build_labels(mut pairs: SeriesLabelPairs<'_>) -> Labels {
    pairs.sort_by(|(one, _), (other, _)| one.cmp(other));
    pairs.dedup_by(|(name, _), (kept, _)| name == kept);
    Labels::from_sorted(pairs.iter().map(|(name, value)| (&**name, &**value))).unwrap_or_else(Labels::empty)
}
