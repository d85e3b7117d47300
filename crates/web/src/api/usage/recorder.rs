//! Measures the applications of all tenants each hour, and keeps the result in the bucket, where it outlasts the rows.
//!
//! Every querier does this. A claim in the day's object keeps the others from repeating the work. If two measure all
//! the same, the last write wins: each object says how far its own sums reach, so nothing counts twice.

use super::meter::ApplicationMeter;
use super::shares::{DAY_SECONDS, DayShares};
use access::gate::AccessGate;
use futures::future::BoxFuture;
use integrity::usage_reports::load_report;
use model::clock::unix_millis;
use model::{CompactSort, TenantId};
use objects::{ObjectStorage, ObjectStorageError};
use querier::Querier;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tenancy::LimitTable;

/// The mean time between two rounds.
const ROUND_INTERVAL: Duration = Duration::from_mins(10);
/// An hour is measured this long after its end, when agents have delivered it.
const SETTLE_SECONDS: i64 = 600;
const HOUR_SECONDS: i64 = 3600;
/// For one day in one round.
const MEASURE_TIMEOUT: Duration = Duration::from_mins(15);
/// Days that were missed, or that lie before an upgrade, are measured if they are this recent.
const MAX_BACKFILL_DAYS: i64 = 31;

struct ApplicationRecorder {
    meter: ApplicationMeter,
    store: ObjectStorage,
    /// Days before yesterday that need no more work.
    complete_days: BTreeSet<i64>,
    /// The settled hour, counted from 1970, in which a round found nothing to measure. Its other rounds are skipped.
    idle_hour: Option<i64>,
}

/// Never ends.
pub fn record_applications(querier: Querier, store: ObjectStorage, gate: Arc<AccessGate>) -> BoxFuture<'static, ()> {
    let meter = ApplicationMeter::new(&querier, &gate);
    let mut recorder = ApplicationRecorder { meter, store, complete_days: BTreeSet::new(), idle_hour: None };
    Box::pin(async move {
        loop {
            tokio::time::sleep(ROUND_INTERVAL.mul_f64(0.5 + rand::random::<f64>())).await;
            if let Err(error) = recorder.run_round(gate.store.limits(), || unix_millis() / 1000).await {
                tracing::warn!(%error, "cannot record usage by application, retrying in some minutes");
            }
        }
    })
}

impl ApplicationRecorder {
    /// Measures today, yesterday, and at most one older day. `now` returns Unix seconds.
    async fn run_round(&mut self, limits: &LimitTable, now: impl Fn() -> i64) -> Result<(), ObjectStorageError> {
        let settled_hour = (now() - SETTLE_SECONDS) / HOUR_SECONDS;
        if self.idle_hour == Some(settled_hour) {
            return Ok(());
        }

        let today = now() / DAY_SECONDS;
        let mut had_work = false;
        for day in [today - 1, today] {
            had_work |= self.record_day(limits, day, now()).await?;
        }
        self.complete_days.retain(|day| *day >= today - MAX_BACKFILL_DAYS);
        for day in (today - MAX_BACKFILL_DAYS..today - 1).rev() {
            if !self.complete_days.contains(&day) && self.record_day(limits, day, now()).await? {
                return Ok(());
            }
            self.complete_days.insert(day);
        }

        if !had_work {
            self.idle_hour = Some(settled_hour);
        }
        Ok(())
    }

    /// Returns whether there was anything to measure, also if another querier is doing that.
    async fn record_day(&mut self, limits: &LimitTable, day: i64, now: i64) -> Result<bool, ObjectStorageError> {
        let settled_hours = (now - SETTLE_SECONDS - day * DAY_SECONDS) / HOUR_SECONDS;
        let until_seconds = (settled_hours * HOUR_SECONDS).min(DAY_SECONDS);
        let senders = load_report(&self.store, day).await?.into_iter();
        let senders = senders.filter(|(_, usage)| usage.log_lines > 0 || usage.samples > 0);
        let mut due: Vec<TenantId> = senders.map(|(tenant, _)| tenant).collect();
        if due.is_empty() {
            return Ok(false);
        }

        let mut shares = DayShares::load(&self.store, day).await?;
        let done_seconds = |tenant: &TenantId| shares.tenants.get(tenant).map_or(0, |own| own.done_seconds);
        due.retain(|tenant| done_seconds(tenant) < until_seconds);
        // Those that the last round did not reach come first.
        due.compact_sort_by_key(done_seconds);
        // A claim that reaches much further was made by a wrong clock.
        let is_claimed = (1..=2 * MEASURE_TIMEOUT.as_secs().cast_signed()).contains(&(shares.claimed_until - now));
        if due.is_empty() || is_claimed {
            return Ok(!due.is_empty());
        }
        shares.claimed_until = now + MEASURE_TIMEOUT.as_secs().cast_signed();
        shares.save(&self.store, day).await?;
        let measure_all = async {
            for tenant in due {
                let own = shares.tenants.entry(tenant.clone()).or_default();
                if let Err(error) = self.meter.advance(own, &tenant, limits, day, until_seconds).await {
                    tracing::debug!(%tenant, %error, "cannot measure applications, retrying in the next round");
                }
            }
        };
        // What was measured until the deadline is kept.
        let _ = tokio::time::timeout(MEASURE_TIMEOUT, measure_all).await;
        shares.claimed_until = 0;
        shares.save(&self.store, day).await.map(|()| true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::Router;
    use axum::http::{HeaderMap, StatusCode};
    use integrity::usage_reports::format_day;
    use objects::ObjectStorageSettings;

    const DAY: i64 = 20_000;

    /// Every query of the tenant `team` returns 5 for the application `shop`. Those of `broken` fail.
    async fn new_recorder(folder: &std::path::Path, days: &[i64]) -> ApplicationRecorder {
        let answer = async |headers: HeaderMap| match headers[tenancy::TENANT_HEADER] == "team" {
            true => Ok(r#"{"data": {"result": [{"metric": {"job": "prod/shop"}, "value": [0, "5"]}]}}"#),
            false => Err(StatusCode::SERVICE_UNAVAILABLE),
        };
        let store = ObjectStorage::open(&ObjectStorageSettings::default(), folder).expect("a store");
        for day in days {
            let report = r#"{"team": {"log_lines": 1}, "broken": {"samples": 1}, "idle": {"stored_log_bytes": 1}}"#;
            store.put(&format!("usage/{}.json", format_day(*day)), report.into()).await.expect("stored");
        }
        let meter = ApplicationMeter { query_routes: Router::new().fallback(answer) };
        ApplicationRecorder { meter, store, complete_days: BTreeSet::new(), idle_hour: None }
    }

    async fn run_at(recorder: &mut ApplicationRecorder, minute: i64) {
        recorder.run_round(&LimitTable::default(), || DAY * DAY_SECONDS + minute * 60).await.expect("a round");
    }

    /// Each tenant as `name:hours done/lines of shop`.
    async fn describe(recorder: &ApplicationRecorder, day: i64) -> String {
        let shares = DayShares::load(&recorder.store, day).await.expect("shares");
        let tenants = shares.tenants.iter().map(|(tenant, own)| {
            let lines = own.applications.get("shop").map_or(0, |weights| weights.lines);
            format!("{tenant}:{}/{lines}", own.done_seconds / HOUR_SECONDS)
        });
        Vec::from_iter(tenants).join(" ")
    }

    #[tokio::test]
    async fn each_hour_counts_once_and_a_failing_one_is_given_up() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut recorder = new_recorder(folder.path(), &[DAY]).await;
        for (minute, expected) in [
            (65, ""),
            (70, "broken:0/0 team:1/5"),
            (80, "broken:0/0 team:1/5"),
            (90, "broken:1/0 team:1/5"),
            (130, "broken:1/0 team:2/10"),
        ] {
            run_at(&mut recorder, minute).await;
            assert_eq!(describe(&recorder, DAY).await, expected, "at minute {minute}");
        }
    }

    #[tokio::test]
    async fn an_hour_without_work_has_one_round() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut recorder = new_recorder(folder.path(), &[]).await;
        run_at(&mut recorder, 70).await;
        new_recorder(folder.path(), &[DAY]).await;
        for (minute, expected) in [(129, ""), (130, "broken:0/0 team:2/5")] {
            run_at(&mut recorder, minute).await;
            assert_eq!(describe(&recorder, DAY).await, expected, "at minute {minute}");
        }
    }

    #[tokio::test]
    async fn a_round_measures_one_old_day_and_respects_claims() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut recorder = new_recorder(folder.path(), &[DAY - 9, DAY - 5]).await;
        let claimed = DayShares { claimed_until: DAY * DAY_SECONDS + 60, ..DayShares::default() };
        claimed.save(&recorder.store, DAY - 5).await.expect("saved");
        run_at(&mut recorder, 0).await;
        assert_eq!(describe(&recorder, DAY - 5).await, "");
        run_at(&mut recorder, 1).await;
        assert_eq!(describe(&recorder, DAY - 5).await, "broken:0/0 team:24/20");
        assert_eq!(describe(&recorder, DAY - 9).await, "");
        for _ in 0..30 {
            run_at(&mut recorder, 2).await;
        }
        assert_eq!(describe(&recorder, DAY - 9).await, "broken:24/0 team:24/20");
    }
}
