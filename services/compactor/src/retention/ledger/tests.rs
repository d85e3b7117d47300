//! The ledger against a plain list of all settings that were ever in force.

use super::*;
use crate::retention::held_rows::find_held_rows;
use crate::test_catalogs::{catalog_with, segment_entry};
use control::catalog::{Catalog, CatalogCommand};
use proptest::prelude::*;
use signals::SamplingRule;
use tenancy::{RetentionSettings, ShorterRetention};

const SIGNAL: Signal = Signal::Traces;
const DELAY_SECONDS: u64 = 48;
const YEAR_MS: i64 = 365 * 86_400_000;
const LIMITS: ClockJumpLimits = ClockJumpLimits { max_step: Duration::ZERO, delay: Duration::from_secs(DELAY_SECONDS) };
const SELECTORS: [&str; 2] = ["x", "y"];

/// Ages are in seconds, and 0 is forever.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct PlainRules {
    period: u64,
    /// For each of `SELECTORS`.
    shorter: [u64; 2],
    sampling_version: u64,
    sampling_after: u64,
}

/// The defaults, and the rules of tenant `a` if it has its own.
type PlainSettings = (PlainRules, Option<PlainRules>);

impl PlainRules {
    fn to_rules(self) -> ExpiryRules {
        // Traces inherit this period.
        let mut retention = RetentionSettings::default().with_period(Signal::Logs, Duration::from_secs(self.period));
        for (selector, keep) in SELECTORS.into_iter().zip(self.shorter) {
            retention.shorter.push(ShorterRetention::new(SIGNAL, selector, Duration::from_secs(keep)));
        }
        let after = Duration::from_secs(self.sampling_after);
        let sampling = SamplingRule { version: self.sampling_version, after, reach: Duration::ZERO };
        ExpiryRules::new(&retention, |signal| (signal == SIGNAL && !after.is_zero()).then_some(sampling))
    }

    /// The ages at which rows go: plain ones, those of each selector, and those that each version of sampling drops.
    fn lifetimes(self) -> [u64; 5] {
        let age = |seconds| if seconds == 0 { u64::MAX } else { seconds };
        let [x, y] = self.shorter.map(|keep| age(keep).min(age(self.period)));
        let sampled = |version| if self.sampling_version == version { age(self.sampling_after) } else { u64::MAX };
        [age(self.period), x, y, sampled(0), sampled(1)]
    }

    fn from_rules(rules: &ExpiryRules) -> PlainRules {
        let retention = rules.retention();
        let keep_of = |selector| retention.shorter.iter().find(|rule| rule.selector() == Some((SIGNAL, selector)));
        let sampling = rules.of_signal(SIGNAL).sampling();
        PlainRules {
            period: retention.period(SIGNAL).unwrap_or_default().as_secs(),
            shorter: SELECTORS.map(|selector| keep_of(selector).map_or(0, |rule| rule.keep.as_secs())),
            sampling_version: sampling.map_or(0, |rule| rule.version),
            sampling_after: sampling.map_or(0, |rule| rule.after.as_secs()),
        }
    }
}

/// Has a segment of tenant `a` with one row at the time 0.
struct TestJanitor {
    ledger: RetentionLedger,
    catalog: Catalog,
    true_ms: i64,
}

impl TestJanitor {
    fn start(settings: PlainSettings) -> TestJanitor {
        let catalog = catalog_with([segment_entry(SIGNAL, 0, 0, 0)]);
        let rules = configure(settings);
        let mut ledger = RetentionLedger::new(&LedgerInputs {
            wall_ms: 0,
            rules: &rules,
            deletes: catalog.deletes(),
            limits: LIMITS,
        });
        ledger.confirm(&ConfirmScope::Everything);
        TestJanitor { ledger, catalog, true_ms: 0 }
    }

    fn request_deletion(&mut self, created: i64) -> std::sync::Arc<DeleteRequest> {
        let query = "{a=\"b\"}".into();
        let command =
            DeleteCommand::Request { tenant: tenant("a"), signal: Signal::Logs, query, start: 0, end: 1, created };
        self.catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode());
        self.catalog.deletes().tenant_requests(&tenant("a"))[0].clone()
    }

    fn run_after(&mut self, seconds: u64, settings: PlainSettings, clock_error_ms: i64) {
        self.true_ms += seconds as i64 * 1000;
        let wall_ms = self.true_ms + clock_error_ms;
        let rules = configure(settings);
        let inputs = LedgerInputs { wall_ms, rules: &rules, deletes: self.catalog.deletes(), limits: LIMITS };
        self.ledger.advance(Duration::from_secs(seconds), &inputs);
        self.ledger = serde_json::from_str(&serde_json::to_string(&self.ledger).expect("encodes")).expect("decodes");
    }

    /// Runs every second for the delay, with a clock that is a year ahead.
    fn run_until_jump_is_accepted(&mut self) {
        for _ in 0..DELAY_SECONDS {
            self.run_after(1, PlainSettings::default(), YEAR_MS);
        }
        assert_eq!(self.ledger.expiry_time_ms(), self.true_ms + YEAR_MS);
    }

    fn describe_held_rows(&self) -> String {
        let held = find_held_rows(&self.catalog, &self.ledger).into_iter();
        held.map(|held| {
            format!("{} in {} s: {}", held.rows, held.remaining_seconds, Vec::from_iter(held.causes).join("; "))
        })
        .collect()
    }
}

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

fn configure((defaults, own): PlainSettings) -> RulesByTenant {
    let tenants = own.map(|own| (tenant("a"), own.to_rules())).into_iter().collect();
    RulesByTenant { defaults: defaults.to_rules(), tenants }
}

fn any_settings() -> impl Strategy<Value = PlainSettings> {
    let rules = || {
        (0..5u64, [0..4u64, 0..4u64], 0..2u64, 0..3u64).prop_map(
            |(period, shorter, sampling_version, sampling_after)| PlainRules {
                period,
                shorter,
                sampling_version,
                sampling_after,
            },
        )
    };
    (rules(), prop::option::of(rules()))
}

proptest! {
    #[test]
    fn rows_live_as_long_as_under_the_mildest_recent_settings(
        first in any_settings(),
        steps in prop::collection::vec((1..30u64, prop::option::of(any_settings()), -1..=1i64), 1..20),
    ) {
        let mut janitor = TestJanitor::start(first);
        let mut current = first;
        // With the time at which each was replaced.
        let mut earlier = Vec::new();

        for (step, (seconds, changed, years)) in steps.into_iter().enumerate() {
            let before = current;
            current = changed.unwrap_or(current);
            // No error of the clock lasts for the delay.
            let clock_error_ms = if step % 3 == 0 { 0 } else { years * YEAR_MS };
            janitor.run_after(seconds, current, clock_error_ms);
            prop_assert_eq!(janitor.ledger.expiry_time_ms(), janitor.true_ms + clock_error_ms.min(0));

            earlier.push((before, janitor.true_ms));
            earlier.retain(|(_, replaced_ms)| janitor.true_ms - replaced_ms < DELAY_SECONDS as i64 * 1000);
            for name in ["a", "b"] {
                let recent = earlier.iter().map(|(settings, _)| *settings).chain([current]);
                let all = recent.map(|(defaults, own)| own.filter(|_| name == "a").unwrap_or(defaults).lifetimes());
                let want = all.reduce(|a, b| std::array::from_fn(|kind| a[kind].max(b[kind])));
                prop_assert_eq!(Some(PlainRules::from_rules(&janitor.ledger.rules(&tenant(name))).lifetimes()), want);
            }
        }
    }
}

#[test]
fn held_rows_are_reported_until_they_are_confirmed() {
    let good = PlainRules { period: 100, ..PlainRules::default() };
    for (changed, clock_error_ms, want) in [
        (good, 0, ""),
        (good, -YEAR_MS, ""),
        (PlainRules { period: 50, ..good }, 0, ""),
        (PlainRules { period: 6, ..good }, 0, "1 in 40 s: retention 6s was 1m40s"),
        (PlainRules { shorter: [6, 50], ..good }, 0, "1 in 40 s: x: keep 6s was 1m40s"),
        (PlainRules { sampling_after: 6, ..good }, 0, "1 in 40 s: sampling after 6s is new"),
        (good, YEAR_MS, "1 in 40 s: the clock jumped, or no compactor ran, for 365d"),
    ] {
        let mut janitor = TestJanitor::start((good, None));
        janitor.run_after(10, (changed, None), clock_error_ms);
        janitor.run_after(8, (changed, None), clock_error_ms);
        janitor.ledger.confirm(&ConfirmScope::Tenant(tenant("b")));
        assert_eq!(janitor.describe_held_rows(), want);

        let before = janitor.ledger.clone();
        janitor.ledger.confirm(&ConfirmScope::Clock);
        assert_eq!(janitor.describe_held_rows(), if clock_error_ms > 0 { "" } else { want });

        janitor.ledger = before;
        janitor.ledger.confirm(&ConfirmScope::Tenant(tenant("a")));
        assert_eq!(janitor.describe_held_rows().is_empty(), clock_error_ms <= 0, "{want}");
        janitor.ledger.confirm(&ConfirmScope::Everything);
        assert_eq!(janitor.describe_held_rows(), "");
    }
}

#[test]
fn no_wrong_clock_shortens_or_stalls_the_delay_of_a_delete_request() {
    // The request is made at second 5, and the janitor first sees it at second 10.
    for (created, clock_error_ms, want_second) in
        [(5000, 0, 25), (5000, YEAR_MS, 25), (5000, -YEAR_MS, 25), (-YEAR_MS, 0, 30), (YEAR_MS, 0, 30)]
    {
        let mut janitor = TestJanitor::start(PlainSettings::default());
        let request = janitor.request_deletion(created);

        janitor.run_after(10, PlainSettings::default(), clock_error_ms);
        let due_second = (11..40).find(|_| {
            janitor.run_after(1, PlainSettings::default(), clock_error_ms);
            janitor.ledger.is_due(&request, Duration::from_secs(20))
        });
        assert_eq!(due_second, Some(want_second), "{created} {clock_error_ms}");
    }
}

#[test]
fn two_jumps_with_no_run_between_them_are_not_one_lasting_jump() {
    let mut janitor = TestJanitor::start(PlainSettings::default());
    janitor.run_after(1, PlainSettings::default(), YEAR_MS);
    janitor.run_after(DELAY_SECONDS, PlainSettings::default(), YEAR_MS);
    assert_eq!(janitor.ledger.expiry_time_ms(), janitor.true_ms);

    janitor.run_until_jump_is_accepted();
}

#[test]
fn a_request_does_not_age_when_a_jump_is_accepted() {
    for is_confirmed in [false, true] {
        let mut janitor = TestJanitor::start(PlainSettings::default());
        let request = janitor.request_deletion(YEAR_MS);
        janitor.run_after(0, PlainSettings::default(), YEAR_MS);
        if is_confirmed {
            janitor.ledger.confirm(&ConfirmScope::Everything);
        }

        janitor.run_until_jump_is_accepted();
        assert!(janitor.ledger.is_due(&request, LIMITS.delay));
        assert!(!janitor.ledger.is_due(&request, LIMITS.delay + Duration::from_secs(1)));
    }
}

#[test]
fn a_request_of_a_clock_that_was_ahead_spares_later_rows() {
    let mut janitor = TestJanitor::start(PlainSettings::default());
    janitor.run_after(10, PlainSettings::default(), 0);
    let until = |end| DeleteCommand::Request {
        tenant: tenant("a"),
        signal: Signal::Metrics,
        query: "up".into(),
        start: 0,
        end,
        created: end,
    };
    janitor.catalog.apply(&CatalogCommand::Delete { command: until(YEAR_MS), epoch: None }.encode());
    let request = janitor.catalog.deletes().tenant_requests(&tenant("a"))[0].clone();

    janitor.run_after(10, PlainSettings::default(), YEAR_MS);
    assert_eq!(janitor.ledger.correct_request(&tenant("a"), &request), [], "the new time may be the right one");

    janitor.run_after(10, PlainSettings::default(), 0);
    assert!(!janitor.ledger.is_due(&request, Duration::ZERO));
    let cancel =
        DeleteCommand::Cancel { tenant: tenant("a"), signal: Signal::Metrics, request: request.version, force: true };
    assert_eq!(janitor.ledger.correct_request(&tenant("a"), &request), [until(10_000), cancel]);
}
