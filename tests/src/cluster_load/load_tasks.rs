//! The tasks of a cluster load: senders that push continuously, and readers that count the rows.

use super::load_progress::LoadProgress;
use crate::client::TestClient;
use crate::ledger::{GeneratedPush, PushGenerator, RowLedger};
use crate::load_balancer::LoadBalancer;
use model::Signal;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::{Duration, Instant};

/// Delay before a failed request is retried.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A tenant, and the number of rows of each signal that were sent and acked so far.
pub struct LoadTenant {
    generator: PushGenerator,
    name: String,
    sent: [AtomicUsize; 2],
    acked: [AtomicUsize; 2],
}

impl LoadTenant {
    pub fn new(name: &str) -> LoadTenant {
        LoadTenant {
            generator: PushGenerator::new(name),
            name: name.to_owned(),
            sent: Default::default(),
            acked: Default::default(),
        }
    }
}

fn signal_index(signal: Signal) -> usize {
    match signal {
        Signal::Logs => 0,
        _ => 1,
    }
}

/// Pushes the rows of one tenant.
pub struct PushTask {
    pub tenant: Arc<LoadTenant>,
    pub index: usize,
    pub distributors: LoadBalancer,
    pub pause: Duration,
}

impl PushTask {
    /// Sends one push after the other, and retries each until it is acked, as agents do. Returns what was sent.
    pub async fn run(self, pulse: Arc<LoadProgress>, stop: Arc<AtomicBool>) -> RowLedger {
        let mut ledger = RowLedger::default();
        while !stop.load(SeqCst) {
            let push = self.tenant.generator.next_push();
            let n = usize::from(!push.is_logs());
            self.tenant.sent[n].fetch_add(push.rows.len(), SeqCst);
            while !self.send(&push, &mut ledger, &pulse).await {
                if stop.load(SeqCst) {
                    return ledger;
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
            self.tenant.acked[n].fetch_add(push.rows.len(), SeqCst);
            tokio::time::sleep(self.pause).await;
        }
        ledger
    }

    async fn send(&self, push: &GeneratedPush, ledger: &mut RowLedger, pulse: &LoadProgress) -> bool {
        let begun = Instant::now();
        let Some((member, client)) = self.distributors.pick() else {
            pulse.record_push_failure("no distributor is ready".to_owned());
            return false;
        };
        match push.send(client).await {
            Ok(answer) if answer.status == 204 => {
                ledger.record_acked(push);
                pulse.record_ack(self.index, begun);
                return true;
            }
            Ok(answer) if answer.status >= 500 || answer.status == 429 => {
                pulse.record_push_failure(format!("{member}: {}: {}", answer.status, answer.text));
            }
            Ok(answer) => {
                pulse.record_violation(format!("{member} refused a valid push: {}: {}", answer.status, answer.text))
            }
            Err(gone) => pulse.record_push_failure(format!("{member}: {gone:?}")),
        }
        ledger.record_uncertain(push);
        false
    }
}

/// Counts the rows of all tenants, for one signal.
pub struct QueryTask {
    pub tenants: Vec<Arc<LoadTenant>>,
    pub signal: Signal,
    pub queriers: LoadBalancer,
    pub pause: Duration,
    /// Whether failures and pauses are recorded. Wrong answers always are.
    pub is_measured: bool,
}

impl QueryTask {
    /// Counts the rows of one tenant after the other. A complete answer must have all rows that were acked before the
    /// query, and none twice.
    pub async fn run(self, pulse: Arc<LoadProgress>, stop: Arc<AtomicBool>) {
        for tenant in self.tenants.iter().cycle() {
            if stop.load(SeqCst) {
                return;
            }
            let begun = Instant::now();
            let failed = match self.queriers.pick() {
                None => Some("no querier is ready".to_owned()),
                Some((member, client)) => self.read(tenant, client, member, &pulse).await.err(),
            };
            match failed {
                None if self.is_measured => pulse.record_read(signal_index(self.signal), begun),
                Some(why) if self.is_measured => pulse.record_query_failure(why),
                _ => {}
            }
            tokio::time::sleep(self.pause).await;
        }
    }

    async fn read(
        &self,
        tenant: &LoadTenant,
        client: &TestClient,
        member: &str,
        pulse: &LoadProgress,
    ) -> Result<(), String> {
        match self.count_rows(client, tenant, false).await {
            Ok(CountOutcome { violation: None, .. }) => Ok(()),
            Ok(CountOutcome { violation: Some(why), .. }) => {
                let repeated = self.repeat_count(client, tenant).await;
                pulse.record_violation(format!("{member}: {why}; repeated: {repeated:?}"));
                Ok(())
            }
            Err(why) => {
                // A partial answer must have a warning if rows are missing.
                if let Ok(CountOutcome { violation: Some(why), is_partial: false }) =
                    self.count_rows(client, tenant, true).await
                {
                    pulse.record_violation(format!("{member}, with partial answers allowed: {why}"));
                }
                tokio::time::sleep(RETRY_DELAY).await;
                Err(format!("{member}: {why}"))
            }
        }
    }

    /// Repeats the query three times, to show whether a wrong answer persists.
    async fn repeat_count(&self, client: &TestClient, tenant: &LoadTenant) -> Vec<String> {
        let mut seen = Vec::new();
        for _ in 0..3 {
            tokio::time::sleep(RETRY_DELAY).await;
            seen.push(match self.count_rows(client, tenant, false).await {
                Ok(CountOutcome { violation, .. }) => violation.unwrap_or_else(|| "correct".to_owned()),
                Err(why) => why,
            });
        }
        seen
    }

    /// Counts the rows of a tenant. Errors are those that a client retries.
    async fn count_rows(
        &self,
        client: &TestClient,
        tenant: &LoadTenant,
        may_be_partial: bool,
    ) -> Result<CountOutcome, String> {
        let (path, query) = match self.signal {
            Signal::Logs => ("/loki/api/v1/query", "sum(count_over_time({job=\"story\"}[2h]))"),
            _ => ("/prometheus/api/v1/query", "sum(count_over_time(story_value{job=\"story\"}[2h]))"),
        };
        let acked = tenant.acked[signal_index(self.signal)].load(SeqCst);
        let parameters = [("query", query), ("partial_response", if may_be_partial { "true" } else { "false" })];
        let answer = client.get(&tenant.name, path, &parameters).await.map_err(|gone| format!("{gone:?}"))?;
        let sent = tenant.sent[signal_index(self.signal)].load(SeqCst);
        let name = &tenant.name;
        let text = &answer.text;
        match answer.status {
            200 => {}
            429 | 500.. => return Err(format!("{}: {text}", answer.status)),
            status => {
                let violation = Some(format!("a valid query got status {status}: {text}"));
                return Ok(CountOutcome { violation, is_partial: false });
            }
        }
        let json: serde_json::Value = serde_json::from_str(text).map_err(|error| format!("{error}: {text}"))?;
        let result = json["data"]["result"].as_array().ok_or_else(|| format!("no result: {text}"))?;
        let count = match result.first() {
            None => 0,
            Some(one) => {
                one["value"][1].as_str().and_then(|n| n.parse().ok()).ok_or_else(|| format!("no count: {text}"))?
            }
        };
        let is_wrong = !(acked..=sent).contains(&count);
        let signal = self.signal;
        let violation = is_wrong.then(|| {
            format!("{name}: counted {count} rows of {signal}, but {acked} were acked and {sent} sent: {text}")
        });
        Ok(CountOutcome { violation, is_partial: json["warnings"].as_array().is_some_and(|texts| !texts.is_empty()) })
    }
}

/// What a reader found out about one answer.
struct CountOutcome {
    /// What is wrong with the answer.
    violation: Option<String>,
    /// The answer has a warning that rows may be missing.
    is_partial: bool,
}
