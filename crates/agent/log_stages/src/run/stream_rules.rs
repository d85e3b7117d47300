//! Makes a stream that the server accepts with its default limits. What cannot be a label becomes structured metadata,
//! so that no line is lost for its labels.

use crate::entry::StageEntry;
use crate::field_map::{FieldMap, FieldOrigin};
use crate::pipeline::StagePipeline;
use agent_core::context::{LogStream, TENANT_LABEL};
use model::tenant::OURO_TENANT;
use model::{Labels, TenantId};
use std::collections::BTreeMap;
use std::time::Instant;
use wire::loki::is_label_name;

/// `limits.max_label_names` is 40. The rest is for the agent's external labels and the server's `service_name`.
const MAX_LABELS: usize = 32;
/// The defaults of `limits.max_label_name_length` and `limits.max_label_value_length`.
const MAX_NAME_BYTES: usize = 1024;
const MAX_VALUE_BYTES: usize = 4096;
/// `limits.max_metadata_size` is 64 KiB. The rest is for what the writer and the server add.
const MAX_METADATA_BYTES: usize = 60 << 10;
/// These stay labels when there are too many. A pod with many labels of its own must not displace them.
const IDENTIFYING_LABELS: [&str; 10] =
    ["job", "namespace", "pod", "container", "stream", "filename", "app", "service_name", "instance", "host"];
/// The metadata with a tenant that a line has asked for in vain.
const REFUSED_TENANT: &str = "refused_tenant";

#[derive(Debug)]
pub(super) struct FinalStream {
    pub stream: LogStream,
    /// What could not be a label or the tenant.
    pub metadata: FieldMap,
    pub depends_on_cap: bool,
}

pub(super) fn build_stream(pipeline: &StagePipeline, entry: &StageEntry, now: Instant) -> FinalStream {
    let mut metadata = FieldMap::default();
    let tenant = choose_tenant(pipeline, entry, now).unwrap_or_else(|name| {
        metadata.set(REFUSED_TENANT, name);
        entry.source.tenant.clone()
    });
    let mut labels: BTreeMap<&str, &str> = entry.source.labels.iter().collect();
    for change in entry.label_changes.iter().filter(|change| !change.name.starts_with("__")) {
        let is_admitted = || {
            change.value.len() <= MAX_VALUE_BYTES
                && pipeline.label_cap.admit(tenant.as_ref(), change.name, change.value, now)
        };
        if change.value.is_empty() {
            labels.remove(change.name);
        } else if change.origin == FieldOrigin::Trusted || is_admitted() {
            labels.insert(change.name, change.value);
        } else {
            metadata.set(change.name, change.value);
        }
    }
    remove_invalid_labels(&mut labels, entry, &mut metadata);
    if labels.is_empty() && pipeline.has_fallback_label {
        labels.insert("job", &pipeline.job_name);
    }
    let labels = Labels::from_sorted(labels).unwrap_or_else(Labels::empty);
    let depends_on_cap = entry.label_changes.iter().any(|change| change.origin == FieldOrigin::Line);
    FinalStream { stream: LogStream { tenant, labels }, metadata, depends_on_cap }
}

/// The error is the name that was refused. Each tenant costs a queue, so lines can choose only as many as a label can
/// have values.
fn choose_tenant<'e>(
    pipeline: &StagePipeline,
    entry: &'e StageEntry,
    now: Instant,
) -> Result<Option<TenantId>, &'e str> {
    let Some(choice) = entry.label_changes.get(TENANT_LABEL) else { return Ok(entry.source.tenant.clone()) };
    let name = choice.value;
    if name.is_empty() {
        // In Alloy the tenant is a label like any other.
        return Ok(if pipeline.dialect.is_alloy() { None } else { entry.source.tenant.clone() });
    }

    let tenant = TenantId::new(name).map_err(|_| name)?;
    let is_admitted =
        || name != OURO_TENANT && pipeline.label_cap.admit(entry.source.tenant.as_ref(), TENANT_LABEL, name, now);
    if choice.origin == FieldOrigin::Trusted || is_admitted() { Ok(Some(tenant)) } else { Err(name) }
}

fn remove_invalid_labels(labels: &mut BTreeMap<&str, &str>, entry: &StageEntry, metadata: &mut FieldMap) {
    labels.retain(|name, _| !name.starts_with("__"));
    let is_invalid = |name: &&str, value: &mut &str| {
        !is_label_name(name) || name.len() > MAX_NAME_BYTES || value.len() > MAX_VALUE_BYTES
    };
    for (name, value) in labels.extract_if(.., is_invalid) {
        metadata.push(name, value, FieldOrigin::Line);
    }
    if labels.len() > MAX_LABELS {
        let mut by_importance: Vec<_> = labels.iter().map(|(name, value)| (*name, *value)).collect();
        by_importance
            .sort_by_key(|(name, _)| (!IDENTIFYING_LABELS.contains(name), entry.label_changes.get(name).is_none()));
        for (name, value) in by_importance.split_off(MAX_LABELS) {
            labels.remove(name);
            metadata.push(name, value, FieldOrigin::Line);
        }
    }
}

/// If the metadata is too large, cuts its longest values.
pub(super) fn fit_metadata(metadata: &mut Vec<(&str, &str)>) {
    let size = |(name, value): &(&str, &str)| name.len() + value.len();
    if metadata.iter().map(size).sum::<usize>() <= MAX_METADATA_BYTES {
        return;
    }
    metadata.sort_by_key(size);
    let mut free_bytes = MAX_METADATA_BYTES;
    let mut pairs_left = metadata.len();
    metadata.retain_mut(|(name, value)| {
        let share = free_bytes / pairs_left;
        pairs_left -= 1;
        *value = &value[..value.floor_char_boundary(share.saturating_sub(name.len()))];
        if !value.is_empty() {
            free_bytes -= name.len() + value.len();
        }
        !value.is_empty()
    });
}
