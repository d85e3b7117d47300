//! Warns of retentions under a day. Most are mistakes, such as `6m` for six months.

use super::OuroSettings;
use settings::duration::format;
use std::time::Duration;

const MIN_USUAL_RETENTION: Duration = Duration::from_hours(24);
/// Hours are usual for noise such as health checks, and for the age at which traces are sampled.
const MIN_USUAL_SELECTIVE_RETENTION: Duration = Duration::from_hours(1);

impl OuroSettings {
    /// Returns a warning for each place that sets such a retention.
    pub fn short_retention_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (section, limits) in self.limits_as_written() {
            let mut check = |key: &str, period: Duration, usual: Duration| {
                if !period.is_zero() && period < usual {
                    let key = key.trim_start_matches("limits.");
                    warnings.push(format!(
                        "{section}.{key} is only {}, and older rows are destroyed; `m` means minutes, and a month is `30d`",
                        format(period)
                    ));
                }
            };

            for (signal, period) in limits.retention.periods.iter() {
                check(&format!("limits.retention.{signal}"), *period, MIN_USUAL_RETENTION);
            }
            for shorter in &limits.retention.shorter {
                check("limits.retention.shorter", shorter.keep, MIN_USUAL_SELECTIVE_RETENTION);
            }
            let sampled_after = limits.traces.sampling.after.unwrap_or_default();
            check("limits.traces.sampling.after", sampled_after, MIN_USUAL_SELECTIVE_RETENTION);
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_short_retention_is_reported_where_it_is_written() {
        let shorter = json!([{"metrics": "up", "keep": "1h"}, {"metrics": "down", "keep": "3m"}]);
        let settings = json!({
            "limits": {"retention": {"logs": "23h", "metrics": "0s"}},
            "tenants": {"a": {"retention": {"metrics": "6m", "traces": "1d"}}, "b": {"retention": {"shorter": shorter}}},
        });
        let found = serde_json::from_value::<OuroSettings>(settings).expect("settings").short_retention_warnings();
        assert_eq!(
            Vec::from_iter(found.iter().filter_map(|warning| warning.split(',').next())),
            [
                "limits.retention.logs is only 23h",
                "tenants.a.retention.metrics is only 6m",
                "tenants.b.retention.shorter is only 3m"
            ]
        );
    }
}
