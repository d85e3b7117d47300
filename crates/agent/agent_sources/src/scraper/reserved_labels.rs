//! The labels through which relabeling reads and changes the request to a target.

use super::config::ScrapeSettings;
use model::{Labels, LabelsBuilder};
use std::collections::BTreeMap;

pub const SCHEME_LABEL: &str = "__scheme__";
pub const PATH_LABEL: &str = "__metrics_path__";
pub const INTERVAL_LABEL: &str = "__scrape_interval__";
pub const TIMEOUT_LABEL: &str = "__scrape_timeout__";
const PARAM_PREFIX: &str = "__param_";

type ScrapeParams = BTreeMap<String, Vec<String>>;

/// An empty scheme or path stands for the default.
pub fn add_defaults(
    labels: &mut LabelsBuilder,
    scheme: &str,
    path: &str,
    params: &ScrapeParams,
    settings: &ScrapeSettings,
) {
    labels.set(SCHEME_LABEL, if scheme.is_empty() { "http" } else { scheme });
    labels.set(PATH_LABEL, if path.is_empty() { "/metrics" } else { path });
    labels.set(INTERVAL_LABEL, settings::duration::format(settings.interval));
    labels.set(TIMEOUT_LABEL, settings::duration::format(settings.timeout));
    for (name, values) in params {
        labels.set(format!("{PARAM_PREFIX}{name}"), values.first().map_or("", String::as_str));
    }
}

/// As in Prometheus, a label replaces the first value of its parameter.
pub fn merge_params(mut params: ScrapeParams, labels: &Labels) -> ScrapeParams {
    for (label, value) in labels {
        if let Some(name) = label.strip_prefix(PARAM_PREFIX) {
            let values = params.entry(name.to_owned()).or_default();
            values.splice(..values.len().min(1), [value.to_owned()]);
        }
    }
    params
}
