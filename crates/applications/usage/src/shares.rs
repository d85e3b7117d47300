//! What the applications of each tenant have sent on one day, and how that divides the tenant's usage.
//!
//! The figures are only weights, since they count lines by their timestamps.
//! The tenant's totals come from the catalog, so the parts always add up to them.

use control::catalog::usage::TenantUsage;
use counts::figures::TenantFigures;
use integrity::usage_reports::format_day;
use model::TenantId;
use objects::{ObjectStorage, ObjectStorageError};
use serde::Deserialize;
use std::collections::BTreeMap;

pub const DAY_SECONDS: i64 = 86_400;
/// For one tenant and day. The smallest applications lose their names.
const MAX_APPLICATIONS: usize = 100;
/// The name of what belongs to no listed application.
pub const UNNAMED: &str = "";

/// The object `usage/applications/DAY.json`, in which earlier releases have stored their estimates.
#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct DayShares {
    pub tenants: BTreeMap<TenantId, TenantShares>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct TenantShares {
    /// The part of the day for which series were counted.
    pub series_known_seconds: i64,
    pub applications: BTreeMap<String, ApplicationWeights>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct ApplicationWeights {
    pub lines: u64,
    pub bytes: u64,
    /// The series of each interval times its length.
    pub series_seconds: u64,
}

fn object_name(day: i64) -> String {
    format!("usage/applications/{}.json", format_day(day))
}

impl DayShares {
    /// A day without a readable object is empty.
    pub async fn load(store: &ObjectStorage, day: i64) -> Result<DayShares, ObjectStorageError> {
        let json = store.get_if_exists(&object_name(day)).await?;
        Ok(json.and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default())
    }
}

impl ApplicationWeights {
    pub fn add(&mut self, other: ApplicationWeights) {
        self.lines = self.lines.saturating_add(other.lines);
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.series_seconds = self.series_seconds.saturating_add(other.series_seconds);
    }
}

impl TenantShares {
    /// `step` is the position of a day in the figures.
    pub fn from_figures(figures: &TenantFigures, step: usize, elapsed_seconds: i64) -> TenantShares {
        let mut counted = BTreeMap::new();
        for (name, application) in &figures.applications {
            if let Some(day) = application.steps.get(step).filter(|day| day.lines > 0 || day.series_hours > 0) {
                let series_seconds = day.series_hours.saturating_mul(3600);
                counted.insert(
                    name.clone(),
                    ApplicationWeights { lines: day.lines, bytes: day.line_bytes, series_seconds },
                );
            }
        }

        let mut series_known_seconds = elapsed_seconds;
        let unknown_seconds = (figures.series_since_ms - figures.start_ms) / 1000 - step as i64 * DAY_SECONDS;
        if (0..elapsed_seconds).contains(&unknown_seconds) {
            series_known_seconds -= unknown_seconds;
        }

        let mut shares = TenantShares { series_known_seconds, ..TenantShares::default() };
        shares.add(counted);
        shares
    }

    /// Takes lines or series from an earlier release's estimate, if that has seen more of them.
    pub fn completed_by(self, estimated: TenantShares) -> TenantShares {
        let [own, other] = [self.total(), estimated.total()];
        let of_lines = if other.lines > own.lines { &estimated } else { &self };
        let of_series = if other.series_seconds > own.series_seconds { &estimated } else { &self };

        let mut weights = BTreeMap::new();
        for (name, own) in &of_lines.applications {
            weights.insert(name.clone(), ApplicationWeights { series_seconds: 0, ..*own });
        }
        for (name, own) in &of_series.applications {
            weights.entry(name.clone()).or_default().series_seconds = own.series_seconds;
        }

        let mut shares =
            TenantShares { series_known_seconds: of_series.series_known_seconds, ..TenantShares::default() };
        shares.add(weights);
        shares
    }

    fn add(&mut self, measured: BTreeMap<String, ApplicationWeights>) {
        for (name, weights) in measured {
            self.applications.entry(name).or_default().add(weights);
        }
        let total = self.total();
        let size = |own: &ApplicationWeights| {
            ratio(own.bytes, total.bytes).max(ratio(own.series_seconds, total.series_seconds))
        };
        let named = self.applications.iter().filter(|(name, _)| *name != UNNAMED);
        let mut sizes: Vec<(f64, String)> = named.map(|(name, own)| (size(own), name.clone())).collect();
        sizes.sort_by(|a, b| b.0.total_cmp(&a.0));
        for (_, name) in sizes.into_iter().skip(MAX_APPLICATIONS) {
            let weights = self.applications.remove(&name).unwrap_or_default();
            self.applications.entry(UNNAMED.into()).or_default().add(weights);
        }
    }

    fn total(&self) -> ApplicationWeights {
        let mut total = ApplicationWeights::default();
        self.applications.values().for_each(|weights| total.add(*weights));
        total
    }

    /// Returns the part of each application, and last the remainder, which has no name. `elapsed_seconds` is the part
    /// of the day that `usage` covers. Empty parts are left out.
    pub fn divide(&self, usage: &TenantUsage, elapsed_seconds: i64) -> Vec<(Option<String>, TenantUsage)> {
        let total = self.total();
        let logs_known = ratio(total.lines, usage.log_lines.max(total.lines));
        let metrics_known = (self.series_known_seconds as f64 / elapsed_seconds.max(1) as f64).min(1.0);
        // Rounds running sums and not single parts, so that no rounding error reaches the remainder.
        let part_of = |sum: ApplicationWeights| {
            let lines = ratio(sum.lines, total.lines) * logs_known;
            let bytes = ratio(sum.bytes, total.bytes) * logs_known;
            let series = ratio(sum.series_seconds, total.series_seconds) * metrics_known;
            scale(usage, lines, bytes, series)
        };
        let mut parts = Vec::new();
        let mut sum = ApplicationWeights::default();
        for (name, weights) in self.applications.iter().filter(|(name, _)| *name != UNNAMED) {
            let before = part_of(sum);
            sum.add(*weights);
            parts.push((Some(name.clone()), subtract(&part_of(sum), &before)));
        }
        parts.push((None, subtract(usage, &part_of(sum))));
        parts.retain(|(_, part)| *part != TenantUsage::default());
        parts
    }
}

fn ratio(part: u64, whole: u64) -> f64 {
    part as f64 / whole.max(1) as f64
}

fn scale(usage: &TenantUsage, lines: f64, bytes: f64, series: f64) -> TenantUsage {
    let share = |total: u64, fraction: f64| ((total as f64 * fraction).round() as u64).min(total);
    TenantUsage {
        log_lines: share(usage.log_lines, lines),
        log_bytes: share(usage.log_bytes, bytes),
        samples: share(usage.samples, series),
        series: share(usage.series, series),
        stored_log_bytes: share(usage.stored_log_bytes, bytes),
        stored_metric_bytes: share(usage.stored_metric_bytes, series),
        later_signals: BTreeMap::new(),
        duplicates: BTreeMap::new(),
    }
}

/// Later signals are not divided, so `whole` keeps them.
fn subtract(whole: &TenantUsage, part: &TenantUsage) -> TenantUsage {
    TenantUsage {
        log_lines: whole.log_lines.saturating_sub(part.log_lines),
        log_bytes: whole.log_bytes.saturating_sub(part.log_bytes),
        samples: whole.samples.saturating_sub(part.samples),
        series: whole.series.saturating_sub(part.series),
        stored_log_bytes: whole.stored_log_bytes.saturating_sub(part.stored_log_bytes),
        stored_metric_bytes: whole.stored_metric_bytes.saturating_sub(part.stored_metric_bytes),
        later_signals: whole.later_signals.clone(),
        duplicates: BTreeMap::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shares_of(weights: impl IntoIterator<Item = (String, [u64; 3])>, series_known_seconds: i64) -> TenantShares {
        let mut shares = TenantShares { series_known_seconds, ..TenantShares::default() };
        let convert = |(name, [lines, bytes, series_seconds]): (String, [u64; 3])| {
            (name, ApplicationWeights { lines, bytes, series_seconds })
        };
        shares.add(weights.into_iter().map(convert).collect());
        shares
    }

    /// Divides 100 lines with 1,000 bytes, and 10 series. A part is `name:lines/bytes/series`.
    fn check(weights: &[(&str, [u64; 3])], series_known_seconds: i64, expected: &str) {
        let shares = shares_of(weights.iter().map(|(name, own)| (name.to_string(), *own)), series_known_seconds);
        let usage = TenantUsage { log_lines: 100, log_bytes: 1000, series: 10, ..TenantUsage::default() };
        let describe = |(name, part): (Option<String>, TenantUsage)| {
            format!("{}:{}/{}/{}", name.unwrap_or_default(), part.log_lines, part.log_bytes, part.series)
        };
        let parts: Vec<String> = shares.divide(&usage, DAY_SECONDS).into_iter().map(describe).collect();
        assert_eq!(parts.join(" "), expected);
    }

    #[test]
    fn parts_add_up_and_what_was_not_measured_remains() {
        check(&[], 0, ":100/1000/10");
        check(&[("a", [50, 100, 0]), ("b", [50, 300, 7])], DAY_SECONDS, "a:50/250/0 b:50/750/10");
        // Thirds leave no remainder, and neither do lines that are not flushed yet.
        let third = [70, 1, 1];
        check(&[("a", third), ("b", third), ("c", third)], DAY_SECONDS, "a:33/333/3 b:34/334/4 c:33/333/3");
        // Most of the day had expired.
        check(&[("a", [25, 9, 9])], DAY_SECONDS / 2, "a:25/250/5 :75/750/5");
        check(&[("a", [100, 9, 1]), (UNNAMED, [0, 0, 4])], DAY_SECONDS, "a:100/1000/2 :0/0/8");
        check(&[("a", [u64::MAX; 3]), ("b", [u64::MAX; 3])], i64::MAX, "a:100/1000/10");
    }

    #[test]
    fn a_released_estimate_has_what_had_expired_before_the_upgrade() {
        let released = r#"{"done_seconds": 86400, "series_known_seconds": 600, "failures": 0,
            "applications": {"a": {"lines": 5, "bytes": 50, "series_seconds": 7}}}"#;
        for (counted, expected, known_seconds) in [([9, 90, 0], [9, 90, 7], 600), ([2, 20, 8], [5, 50, 8], DAY_SECONDS)]
        {
            let shares = shares_of([("a".into(), counted)], DAY_SECONDS);
            let shares = shares.completed_by(serde_json::from_str(released).expect("shares"));
            assert_eq!(shares, shares_of([("a".into(), expected)], known_seconds));
        }
    }

    #[test]
    fn the_smallest_applications_lose_their_names() {
        let logs = (1..=1000).map(|size| (format!("log-{size}"), [1, size, 0]));
        let shares = shares_of(logs.chain([("metrics".into(), [0, 0, 1])]), 0);
        assert_eq!(shares.applications.len(), MAX_APPLICATIONS + 1);
        assert!(["log-1000", "metrics"].iter().all(|name| shares.applications.contains_key(*name)));
        assert_eq!(shares.total().lines, 1000);
    }

    #[test]
    fn series_are_known_from_when_they_were_counted() {
        let figures = TenantFigures { series_since_ms: 600_000, ..TenantFigures::default() };
        let known = [0, 1].map(|step| TenantShares::from_figures(&figures, step, DAY_SECONDS).series_known_seconds);
        assert_eq!(known, [DAY_SECONDS - 600, DAY_SECONDS]);
    }
}
