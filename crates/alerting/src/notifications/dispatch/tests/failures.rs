//! Services that fail, throttle and refuse, with many groups and several tenants.

use super::*;
use crate::notifications::shared_fields::ConfigSource;
use std::collections::BTreeMap;
use std::time::Duration;

const CONFIG: &str = "
route: {receiver: r, group_by: [n], group_wait: 0s, group_interval: 50s, routes: [{receiver: ok, matchers: [n=ok]}]}
receivers: [{name: r, webhook_configs: [{url: 'http://unused'}]}, {name: ok, webhook_configs: [{url: 'http://unused'}]}]
";
/// The beginning of a minute.
const START_MS: i64 = 600_000;

type AttemptOutcome = Result<(), NotificationError>;

fn down() -> AttemptOutcome {
    Err(NotificationError::Undelivered("SECRET".into()))
}

fn refused() -> AttemptOutcome {
    Err(NotificationError::Refused("SECRET".into()))
}

fn throttled(seconds: Option<u64>) -> AttemptOutcome {
    Err(NotificationError::Throttled { reason: "SECRET".into(), retry_after: seconds.map(Duration::from_secs) })
}

struct SimulatedTenants {
    config: NotificationConfig,
    states: Vec<DispatchState>,
    second: i64,
    delivered: usize,
}

impl SimulatedTenants {
    /// Each tenant has `groups` alerts, named by their numbers.
    fn new(config: NotificationConfig, count: usize, groups: usize) -> SimulatedTenants {
        let gates = IntegrationGates::default();
        let mut tenants = SimulatedTenants { config, states: Vec::new(), second: 0, delivered: 0 };
        for tenant in 0..count {
            tenants.states.push(DispatchState::default());
            tenants.states[tenant].share_gates(gates.for_tenant(&tenant.to_string()));
            (0..groups).for_each(|n| tenants.fire(tenant, &n.to_string()));
        }
        tenants
    }

    fn now(&self) -> i64 {
        START_MS + self.second * 1000
    }

    fn fire(&mut self, tenant: usize, name: &str) {
        let now = self.now();
        let alert = PostedAlert { ends_at: 99 * START_MS, ..PostedAlert::with_labels(&format!("n={name}")) };
        self.states[tenant].post(vec![alert], &self.config, 999, now);
    }

    /// Returns `second:count` for the attempts until `end`. `answer` gets the second and the name of the alert.
    fn run(&mut self, end: i64, answer: impl Fn(i64, &str) -> AttemptOutcome) -> String {
        let mut attempts = BTreeMap::<i64, usize>::new();
        while self.second < end {
            let now = self.now();
            for state in &mut self.states {
                let mut is_due = state.next_due().is_some_and(|due_at| due_at <= now)
                    || state.config_digest != Some(self.config.digest);
                while is_due {
                    let planned = state.plan(&self.config, &[], 12, now);
                    is_due = !planned.is_empty() || state.unblocked_at == Some(now);
                    for planned in planned {
                        let outcome = answer(self.second, &planned.group_labels["n"]);
                        *attempts.entry(self.second).or_default() += 1;
                        self.delivered += usize::from(outcome.is_ok());
                        state.finish(&planned, &outcome, now);
                    }
                }
            }
            self.second += 1;
        }
        Vec::from_iter(attempts.iter().map(|(second, count)| format!("{second}:{count}"))).join(" ")
    }

    fn problem(&self, tenant: usize) -> String {
        self.states[tenant].problems(&self.config, self.now()).remove("r").unwrap_or_default()
    }
}

fn own_config() -> NotificationConfig {
    NotificationConfig::of_tenant(CONFIG).expect("valid")
}

fn operator_config() -> NotificationConfig {
    NotificationConfig::parse(CONFIG, ConfigSource::Operator { folder: ".".as_ref() }).expect("valid")
}

/// The service gives `failure` to 200 groups for `seconds`. Each group must be delivered once in the end.
#[track_caller]
fn check(failure: fn() -> AttemptOutcome, seconds: i64, want: &str) {
    let mut tenants = SimulatedTenants::new(own_config(), 1, 200);
    let attempts = tenants.run(1000, |second, _| if second < seconds { failure() } else { Ok(()) });
    assert_eq!((&*attempts, tenants.delivered, &*tenants.problem(0)), (want, 200, ""));
}

#[test]
fn all_groups_wait_for_a_probe() {
    check(down, 130, "0:4 1:1 3:1 7:1 15:1 31:1 63:1 123:1 183:200");
    check(|| throttled(Some(30)), 40, "0:4 30:1 60:200");
    check(|| throttled(Some(0)), 2, "0:4 1:1 2:200");
    check(|| throttled(Some(u64::MAX)), 1, "0:4 900:200");
    check(|| throttled(None), 20, "0:4 4:1 12:1 28:200");
}

#[test]
fn a_refused_message_waits_for_its_interval_or_a_new_configuration() {
    let mut tenants = SimulatedTenants::new(own_config(), 1, 9);
    let answer = |_, name: &str| if name == "3" { refused() } else { Ok(()) };
    assert_eq!(tenants.run(60, answer), "0:9 50:1");
    tenants.fire(0, "new");
    assert_eq!(tenants.run(70, answer), "60:1");
    assert_eq!(tenants.problem(0), "webhook: SECRET (next attempt at 1970-01-01T00:11:40Z)");
    tenants.config = NotificationConfig::of_tenant(&CONFIG.replace("unused", "mended")).expect("valid");
    assert_eq!((&*tenants.run(200, |_, _| Ok(())), &*tenants.problem(0)), ("70:1", ""));
}

#[test]
fn a_message_that_always_fails_does_not_delay_others() {
    for (config, count, groups) in [(own_config(), 1, 2), (operator_config(), 2, 99)] {
        let mut tenants = SimulatedTenants::new(config, count, 0);
        (0..groups).for_each(|n| tenants.fire(0, &n.to_string()));
        let answer = |_, name: &str| if name == "new" { Ok(()) } else { down() };
        tenants.run(100, answer);
        tenants.fire(count - 1, "new");
        tenants.run(101, answer);
        assert_eq!(tenants.delivered, 1);
    }
}

#[test]
fn a_new_group_waits_for_one_probe_behind_many_that_fail() {
    let mut tenants = SimulatedTenants::new(own_config(), 1, 100);
    let answer = |_, name: &str| if name == "new" { Ok(()) } else { down() };
    tenants.run(200, answer);
    tenants.fire(0, "new");
    tenants.run(261, answer);
    assert_eq!(tenants.delivered, 1);
}

#[test]
fn a_pause_ends_when_the_clock_is_set_back() {
    let mut tenants = SimulatedTenants::new(own_config(), 1, 1);
    tenants.run(1, |_, _| throttled(Some(30)));
    tenants.second = -300;
    tenants.fire(0, "new");
    tenants.run(-299, |_, _| Ok(()));
    assert!(tenants.delivered > 0);
}

#[test]
fn failures_leave_attempts_for_other_receivers() {
    for failure in [down, refused] {
        let mut tenants = SimulatedTenants::new(own_config(), 1, 200);
        tenants.states[0].limit_attempts(20);
        let answer = |_, name: &str| if name == "ok" { Ok(()) } else { failure() };
        tenants.run(55, answer);
        tenants.fire(0, "ok");
        tenants.run(56, answer);
        assert_eq!(tenants.delivered, 1);
    }
}

#[test]
fn only_the_operators_integrations_pause_all_tenants() {
    for (config, want, want_problem) in [
        (operator_config(), "0:1 30:3", "webhook: the service has asked for a pause"),
        (own_config(), "0:3 30:3", "webhook: SECRET"),
    ] {
        let mut tenants = SimulatedTenants::new(config, 3, 1);
        let answer = |second, _: &str| if second < 30 { throttled(Some(30)) } else { Ok(()) };
        let during = tenants.run(10, answer);
        assert_eq!(tenants.problem(2), format!("{want_problem} (next attempt at 1970-01-01T00:10:30Z)"));
        assert_eq!(tenants.states[2].pauses(&tenants.config, tenants.now()).len(), 1);
        assert_eq!(format!("{during} {}", tenants.run(99, answer)), want);
    }
}

#[test]
fn a_delivery_that_was_on_its_way_ends_no_pause_and_one_probe_goes_first() {
    let SimulatedTenants { config, mut states, .. } = SimulatedTenants::new(own_config(), 1, 9);
    let state = &mut states[0];
    let planned = state.plan(&config, &[], 12, START_MS);
    state.finish(&planned[0], &throttled(Some(30)), START_MS);
    state.finish(&planned[1], &Ok(()), START_MS);
    assert!(state.gates.has_closed_since(&config, &planned[2]));
    planned[2..].iter().for_each(|planned| state.postpone(planned));
    let counts = [29_000, 30_000, 31_000].map(|later| state.plan(&config, &[], 12, START_MS + later).len());
    assert_eq!(counts, [0, 1, 0]);
}

#[test]
fn tenants_do_not_see_the_reasons_of_the_operators_receivers() {
    for failure in [down, refused, || throttled(None), || Err(NotificationError::Invalid("SECRET".into()))] {
        let mut tenants = SimulatedTenants::new(operator_config(), 1, 1);
        tenants.run(1, |_, _| failure());
        let problem = tenants.problem(0);
        assert!(problem.contains("the ruler's log") && !problem.contains("SECRET"), "{problem}");
    }
}

/// An operator's file with one integration, in whose fields `CHOICE` stands for `template`.
fn templated_config(kind: &str, fields: &str, template: &str) -> NotificationConfig {
    let fields = fields.replace("CHOICE", template);
    let text = format!(
        "route: {{receiver: r, group_by: [n], group_wait: 0s}}\n\
         receivers: [{{name: r, {kind}_configs: [{{{fields}}}]}}]"
    );
    NotificationConfig::parse(&text, ConfigSource::Operator { folder: ".".as_ref() }).expect(kind)
}

#[test]
fn a_destination_that_waits_holds_back_only_its_own_groups() {
    let template = r#"{{ if eq .CommonLabels.n "new" }}well{{ else }}busy{{ end }}"#;
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, format!("http://unused/{template}")).expect("written");

    for (kind, fields) in [
        ("webhook", "url: 'http://unused/CHOICE'"),
        ("webhook", &format!("url_file: {:?}", file.path())),
        ("email", "to: 'CHOICE@example.org', from: a@example.org, smarthost: 'unused:25'"),
        ("slack", "api_url: 'http://unused', channel: 'CHOICE'"),
        ("mattermost", "webhook_url: 'http://unused', channel: 'CHOICE'"),
        ("rocketchat", "api_url: 'http://unused', token: t, token_id: i, channel: 'CHOICE'"),
        ("pagerduty", "routing_key: 'CHOICE'"),
        ("opsgenie", "api_key: 'CHOICE'"),
        ("pushover", "token: t, user_key: 'CHOICE'"),
        ("wechat", "api_secret: s, corp_id: c, to_party: 'CHOICE'"),
        ("victorops", "api_key: k, routing_key: 'CHOICE'"),
        ("webex", "room_id: 'CHOICE', http_config: {authorization: {credentials: c}}"),
    ] {
        let mut tenants = SimulatedTenants::new(templated_config(kind, fields, template), 2, 50);
        let answer = |_, name: &str| if name == "new" { Ok(()) } else { throttled(Some(60)) };
        assert_eq!(tenants.run(10, answer), "0:4", "{kind}");
        (0..2).for_each(|tenant| tenants.fire(tenant, "new"));
        assert_eq!(tenants.run(20, answer), "10:2", "{kind}");
        assert_eq!(tenants.run(99, |_, _| Ok(())), "60:100", "{kind}");
        assert_eq!(tenants.states[0].log.schedule.queues.len(), 1, "{kind}");
    }
}

#[test]
fn a_tenant_with_its_own_address_notices_no_failure_of_another() {
    for failure in [down, || throttled(Some(900))] {
        let config = templated_config("webhook", "url: 'http://unused/CHOICE'", "{{ .Tenant }}");
        let mut tenants = SimulatedTenants::new(config, 2, 0);
        tenants.fire(0, "old");
        tenants.run(20, |_, _| failure());
        tenants.fire(1, "new");
        assert_eq!(tenants.run(21, |_, _| Ok(())), "20:1");
        assert_eq!([0, 1].map(|tenant| tenants.problem(tenant).is_empty()), [false, true]);
    }
}
