//! Tenants and agents.

use super::*;
use crate::facts::{AgentReading, AgentSymptom, AgentSymptomKind, SeriesUsage, TenantAgents};
use model::TenantId;
use tenancy::RefusalEntry;

impl InstallationFacts {
    fn tenants(&mut self) -> &mut TenantFacts {
        self.tenants.as_mut().unwrap()
    }

    fn refuse(&mut self, reasons: &[&str]) {
        self.report("d").refusals.extend(reasons.iter().map(|reason| RefusalEntry {
            tenant: TenantId::new("a").unwrap(),
            reason: (*reason).to_owned(),
            pushes: 1,
            rows: 0,
            last_seen: 0,
            example: format!("an example of {reason}"),
        }));
    }

    fn add_series(&mut self, series: u64) {
        self.catalog().series.push(SeriesUsage { tenant: "a".into(), series, limit: 100 });
    }

    fn add_agents(&mut self, tenant: &str, live: u64, kind: AgentSymptomKind, count: u64) {
        let symptoms = vec![AgentSymptom { kind, count, worst: vec![AgentReading { agent: "h".into(), value: 900 }] }];
        self.tenants().agents.push(TenantAgents { tenant: tenant.into(), live, symptoms, error: None });
    }
}

#[test]
fn tenants_at_their_limits_are_named_once() {
    check(&[
        (|facts| facts.refuse(&["replica_not_elected", "relabel_configuration"]), &[]),
        (
            |facts| facts.refuse(&["rate_limited"]),
            &["Warning tenant_rate_limited: tenant a (an example of rate_limited)"],
        ),
        (|facts| facts.refuse(&["overloaded"]), &["Problem tenant_overloaded: tenant a (an example of overloaded)"]),
        (|facts| facts.refuse(&["unavailable"]), &["Warning pushes_failed: tenant a (an example of unavailable)"]),
        (|facts| facts.refuse(&["y", "x", "y"]), &["Warning rows_refused: tenant a (x, y)"]),
        (|facts| facts.add_series(90), &[]),
        (|facts| facts.add_series(91), &["Warning tenant_near_series_limit: tenant a (91 of 100 series)"]),
        (
            |facts| {
                facts.add_series(100);
                facts.refuse(&["per_user_series_limit", "per_metric_series_limit"]);
            },
            &["Warning tenant_series_limited: tenant a (an example of per_user_series_limit)"],
        ),
        (
            |facts| facts.refuse(&["memory_series_limit"]),
            &["Problem tenant_series_fill_memory: tenant a (an example of memory_series_limit)"],
        ),
    ]);
}

#[test]
fn a_tenant_neither_hides_nor_outweighs_the_agents_of_others() {
    check(&[
        (|facts| facts.add_agents("a", 0, AgentSymptomKind::Silent, 1), &["Problem all_agents_silent: tenant a (h)"]),
        (
            |facts| {
                facts.add_agents("fake", 0, AgentSymptomKind::Silent, 1);
                facts.add_agents("flood", 1, AgentSymptomKind::QueueAge, 9000);
                facts.add_agents("real", 1, AgentSymptomKind::QueueAge, 1);
            },
            &[
                "Warning agent_silent: tenant fake (h)",
                "Warning agent_queue_stuck: tenant flood (9000 in all, such as h (15 minutes)), \
                 tenant real (h (15 minutes))",
            ],
        ),
    ]);
}

#[test]
fn an_incomplete_search_does_not_pass() {
    check(&[
        (|facts| facts.tenants = Err("no leader".into()), &["Unchecked not_read: all tenants (no leader)"]),
        (|facts| facts.catalog = Err("late".into()), &["Unchecked not_read: all tenants (late)"]),
        (
            |facts| *facts.tenants() = TenantFacts { count: 9, skipped: 2, ..TenantFacts::default() },
            &["Unchecked agents_not_searched: 2 of 9 tenants (the time was over)"],
        ),
        (
            |facts| {
                facts.add_agents("a", 0, AgentSymptomKind::Silent, 1);
                facts.tenants().agents[0].error = Some("partial".into());
            },
            &["Unchecked agents_not_searched: tenant a (partial)", "Warning agent_silent: tenant a (h)"],
        ),
    ]);
}

#[test]
fn notification_configurations_need_a_key() {
    check(&[
        (|facts| facts.set_metric("r", "ouro_notification_configs_unencrypted", 0.0), &[]),
        (
            |facts| facts.set_metric("r", "ouro_notification_configs_unencrypted", 2.0),
            &["Warning configs_unencrypted: r (2 in all)"],
        ),
        (
            |facts| facts.set_metric("r", "ouro_notification_configs_unreadable", 1.0),
            &["Problem configs_unreadable: r (1 in all)"],
        ),
    ]);
}

#[test]
fn exact_counts_must_keep_up() {
    check(&[
        (|facts| facts.set_metric("q", "ouro_counts_lag_seconds", 60.0), &[]),
        (
            |facts| facts.set_metric("q", "ouro_counts_lag_seconds", 7200.0),
            &["Warning counts_behind: q (120 minutes behind)"],
        ),
        (|facts| facts.set_metric("q", "ouro_counts_failing", 1.0), &["Warning counts_behind: q (1 failing)"]),
    ]);
}
