//! Decides the labels of a served series, in Prometheus's order: target labels, relabeling, limits, external labels.

use crate::scraper::config::ScrapeSettings;
use crate::scraper::error::ScrapeError;
use crate::scraper::target::ScrapeTarget;
use agent_core::context::TENANT_LABEL;
use exposition::{BUCKET_LABEL, LabelBuffer, MetricKind, QUANTILE_LABEL, ServedSample, write_bound};
use exposition::{is_legacy_label_name, is_legacy_metric_name};
use model::labels::METRIC_NAME;
use model::{Labels, TenantId};
use std::borrow::Cow;
use std::sync::Arc;

const CONFLICT_PREFIX: &str = "exported_";
const FAMILY_SUFFIXES: [&str; 3] = ["_bucket", "_sum", "_count"];
/// Of the name of a metric in an error.
const MAX_SHOWN_NAME_BYTES: usize = 100;

/// Sorted by name.
type LabelList<'a> = Vec<(Cow<'a, str>, &'a str)>;

pub struct SeriesLabeler {
    settings: Arc<ScrapeSettings>,
    tenant: Option<TenantId>,
    target_labels: Labels,
    external_labels: Labels,
    served: LabelBuffer,
}

impl SeriesLabeler {
    pub fn new(target: &ScrapeTarget, external_labels: Labels) -> SeriesLabeler {
        let settings = Arc::clone(&target.settings);
        SeriesLabeler {
            settings,
            tenant: target.tenant.clone(),
            target_labels: target.labels.clone(),
            external_labels,
            served: Default::default(),
        }
    }

    pub fn report_labels(&self, name: &str) -> Labels {
        self.add_external_labels(self.target_labels.with(METRIC_NAME, name))
    }

    /// Returns the labels without the external ones; `None` if the series is dropped.
    pub fn labels_of(&mut self, sample: &ServedSample<'_>) -> Result<Option<Labels>, ScrapeError> {
        sample.series.read_labels(&mut self.served)?;
        if !self.is_on_keep_list(sample.kind) || self.is_sent_by_agent() {
            return Ok(None);
        }
        let labels = self.normalize_bound(self.add_target_labels(), sample.kind);
        let Some(labels) = self.settings.metric_rules.relabel(&labels) else { return Ok(None) };
        self.check_names(&labels)?;
        self.check_limits(&labels)?;
        Ok(Some(labels))
    }

    pub fn add_external_labels(&self, labels: Labels) -> Labels {
        if self.external_labels.is_empty() {
            return labels;
        }
        let mut list: LabelList<'_> = labels.iter().map(|(name, value)| (name.into(), value)).collect();
        for (name, value) in &self.external_labels {
            insert_if_absent(&mut list, name, value);
        }
        build_labels(&list)
    }

    fn served_label(&self, wanted: &str) -> Option<&str> {
        self.served.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value)
    }

    fn is_sent_by_agent(&self) -> bool {
        let name = self.served_label(METRIC_NAME).unwrap_or_default();
        self.settings.sent_state.contains(self.tenant.as_ref(), name, self.served_label("namespace"))
    }

    fn is_on_keep_list(&self, kind: Option<MetricKind>) -> bool {
        let kept = &self.settings.keep_metrics;
        let name = self.served_label(METRIC_NAME).unwrap_or_default();
        let family = bound_label(kind).and(FAMILY_SUFFIXES.iter().find_map(|suffix| name.strip_suffix(suffix)));
        kept.is_empty() || kept.contains(name) || family.is_some_and(|family| kept.contains(family))
    }

    fn add_target_labels(&self) -> Labels {
        // Ouro ignores a label for the tenant, but a proxy on the way might not.
        let served = self.served.iter().filter(|(name, _)| *name != TENANT_LABEL);
        // An empty label is honored too: the Pushgateway serves `instance=""` for series that have no instance.
        let served = served.filter(|(_, value)| self.settings.honor_labels || !value.is_empty());
        let mut list: LabelList<'_> = served.map(|(name, value)| (name.into(), value)).collect();
        let mut conflicts = Vec::new();
        for (name, value) in &self.target_labels {
            match find(&list, name) {
                Err(at) => list.insert(at, (name.into(), value)),
                Ok(_) if self.settings.honor_labels => {}
                Ok(at) => conflicts.push((name, std::mem::replace(&mut list[at].1, value))),
            }
        }
        conflicts.sort_by_key(|(name, _)| name.len());
        for (name, value) in conflicts {
            let mut name = format!("{CONFLICT_PREFIX}{name}");
            while find(&list, &name).is_ok() {
                name.insert_str(0, CONFLICT_PREFIX);
            }
            insert_if_absent(&mut list, name, value);
        }
        build_labels(&list)
    }

    fn normalize_bound(&self, labels: Labels, kind: Option<MetricKind>) -> Labels {
        let Some(name) = bound_label(kind).filter(|_| self.settings.normalize_bounds) else { return labels };
        let Some(bound) = labels.get(name).and_then(|text| text.parse().ok()) else { return labels };
        let mut text = String::new();
        write_bound(&mut text, bound);
        labels.with(name, &text)
    }

    fn check_names(&self, labels: &Labels) -> Result<(), ScrapeError> {
        let metric = labels.get(METRIC_NAME).ok_or(ScrapeError::NoName)?;
        let is_legacy = || is_legacy_metric_name(metric) && labels.iter().all(|(name, _)| is_legacy_label_name(name));
        if self.settings.requires_legacy_names && !is_legacy() {
            return Err(ScrapeError::LegacyName(shown_name(labels)));
        }
        Ok(())
    }

    fn check_limits(&self, labels: &Labels) -> Result<(), ScrapeError> {
        let limits = &self.settings.limits;
        let check = |found, what, limit, key| match found > limit {
            true => Err(ScrapeError::Labels { metric: shown_name(labels), what, found, limit, key }),
            false => Ok(()),
        };
        for (name, value) in labels {
            check(name.len(), "bytes in a label's name", limits.label_name_length_limit, "label_name_length_limit")?;
            check(value.len(), "bytes in a label", limits.label_value_length_limit, "label_value_length_limit")?;
        }
        check(labels.len(), "labels", limits.label_limit, "label_limit")?;
        check(labels.packed().len(), "bytes of labels", limits.line_size_limit.as_usize(), "line_size_limit")
    }
}

fn bound_label(kind: Option<MetricKind>) -> Option<&'static str> {
    match kind? {
        MetricKind::Histogram | MetricKind::GaugeHistogram => Some(BUCKET_LABEL),
        MetricKind::Summary => Some(QUANTILE_LABEL),
        _ => None,
    }
}

fn find(list: &LabelList<'_>, name: &str) -> Result<usize, usize> {
    list.binary_search_by(|(other, _)| other.as_ref().cmp(name))
}

fn insert_if_absent<'a>(list: &mut LabelList<'a>, name: impl Into<Cow<'a, str>>, value: &'a str) {
    let name = name.into();
    if let Err(at) = find(list, &name) {
        list.insert(at, (name, value));
    }
}

fn build_labels(list: &LabelList<'_>) -> Labels {
    Labels::from_sorted(list.iter().map(|(name, value)| (name.as_ref(), *value))).unwrap_or_else(Labels::empty)
}

fn shown_name(labels: &Labels) -> String {
    let name = labels.metric_name();
    format!("{:?}", &name[..name.floor_char_boundary(MAX_SHOWN_NAME_BYTES)])
}
