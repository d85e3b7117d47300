//! Draws retentions and changes of them, and writes them as settings.

use super::retention_model::{APPS, PlainRetention, RetentionPolicy, SIGNALS, TENANTS};
use super::row_formats::app_selector;
use crate::random::SeededRandom;
use anyhow::{Error, Result};
use model::TenantId;
use serde_json::Map;
use std::time::Duration;
use tenancy::{LimitOverrides, RetentionSettings, ShorterRetention, TenantLimits};

/// No row reaches this age in a run, except by a wrong clock.
const LONG_PERIOD_MS: i64 = 30 * 86_400_000;

/// The last tenant has the defaults.
pub fn draw_policy(random: &SeededRandom) -> RetentionPolicy {
    let tenants = TENANTS[..2].iter().map(|tenant| (*tenant, draw_retention(random))).collect();
    RetentionPolicy { defaults: draw_retention(random), tenants }
}

fn draw_retention(random: &SeededRandom) -> PlainRetention {
    let draw_period = || random.one_of([8_000, 15_000, 30_000, LONG_PERIOD_MS, LONG_PERIOD_MS]);
    let mut retention = PlainRetention::default();
    for signal in SIGNALS {
        if random.happens(700) {
            retention.periods.insert(signal, draw_period());
        }
        if random.happens(300) {
            retention.shorter.insert((signal, random.one_of(APPS)), draw_period());
        }
    }
    retention
}

/// Returns a policy with one change, which mostly shortens a retention.
pub fn draw_change(random: &SeededRandom, before: &RetentionPolicy) -> RetentionPolicy {
    let mut policy = before.clone();
    let tenant = random.one_of(TENANTS);
    if random.happens(250)
        && let Some(own) = policy.tenants.remove(tenant)
    {
        policy.tenants.insert("misspelt", own);
        return policy;
    }

    let own = policy.tenants.get_mut(tenant).unwrap_or(&mut policy.defaults);
    let signal = random.one_of(SIGNALS);
    let period = random.in_range(500..4000) as i64;
    match random.in_range(0..5) {
        0 | 1 => drop(own.periods.insert(signal, period)),
        2 | 3 => drop(own.shorter.insert((signal, random.one_of(APPS)), period)),
        _ => *own = draw_retention(random),
    }
    policy
}

pub fn build_overrides(policy: &RetentionPolicy) -> Result<LimitOverrides> {
    let defaults = TenantLimits { retention: build_settings(&policy.defaults), ..TenantLimits::default() };
    let mut overrides = LimitOverrides::new(defaults);
    for (tenant, retention) in &policy.tenants {
        let mut retention = serde_json::to_value(build_settings(retention))?;
        retention["shorter"] = serde_json::json!({"only": retention["shorter"].take()});
        let own = Map::from_iter([("retention".to_owned(), retention)]);
        overrides.set(TenantId::new(tenant)?, own).map_err(Error::msg)?;
    }
    Ok(overrides)
}

fn build_settings(retention: &PlainRetention) -> RetentionSettings {
    let duration = |millis: &i64| Duration::from_millis(*millis as u64);
    let periods = retention.periods.iter().map(|(signal, period)| (*signal, duration(period)));
    let shorter = retention.shorter.iter();
    let shorter =
        shorter.map(|((signal, app), keep)| ShorterRetention::new(*signal, &app_selector(app), duration(keep)));
    RetentionSettings { periods: periods.collect(), shorter: shorter.collect() }
}
