//! Tells the series in which rulers store their verdicts from others with the same names.

use model::Labels;
use model::health_series::HEALTH_METRICS;

/// Distributors and imports set this label on each series that has the name of a verdict and is not one.
pub const PUSHED_LABEL: &str = "ouro_pushed";

pub fn is_verdict(labels: &Labels) -> bool {
    HEALTH_METRICS.contains(&labels.metric_name()) && labels.value(PUSHED_LABEL).is_empty()
}

/// Returns the labels under which a series from elsewhere is stored.
pub fn label_foreign_series(labels: Labels) -> Labels {
    if is_verdict(&labels) { labels.with(PUSHED_LABEL, "true") } else { labels }
}
