//! Queries the metrics that agents write about themselves into one tenant.
//!
//! A tenant without agents costs one query. The tenant can write any labels and values there, so every query returns a
//! count and a few series, and the tenant has a deadline of its own.

use crate::facts::{AgentReading, AgentSymptom, AgentSymptomKind, TenantAgents};
use crate::findings::shorten;
use anyhow::{Context, anyhow};
use model::TenantId;
use model::clock::unix_millis;
use querier::{DirectQuery, FloatSeries, Querier};
use std::cmp::Reverse;
use std::time::Duration;
use tenancy::{LimitTable, RequestCaller};

const TENANT_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_AGENTS_PER_SYMPTOM: usize = 3;
const MAX_LABEL_CHARS: usize = 63;

const AGENT_MATCHERS: &str = r#"job="ouro-agent", instance!="""#;
/// An agent sends its metrics every 15 s, and is silent after this time without any.
const LIVE_WINDOW: &str = "5m";
/// How long a silent agent is reported while others of its tenant are live. Agents end with their hosts.
const SILENT_AGENT_WINDOW: &str = "1h";
/// How long agents are reported if all are silent, as in the alert `OuroAgentsSilent`.
const SILENT_TENANT_WINDOW: &str = "6h";

/// The queries of the symptoms of live agents. `$` stands for `AGENT_MATCHERS`. Those that have an alert in
/// `deploy/alerts/agent.yaml` use its threshold.
const SYMPTOM_QUERIES: [(AgentSymptomKind, &str); 5] = [
    (AgentSymptomKind::QueueAge, "max by (cluster, instance, tenant) (ouro_agent_queue_age_seconds{$}) > 600"),
    (AgentSymptomKind::QueueFull, "max by (cluster, instance, tenant) (ouro_agent_queues_full{$}) > 0"),
    (
        AgentSymptomKind::UnreadBytes,
        "sum by (cluster, instance) (min_over_time(ouro_agent_lag_bytes{$}[5m]) and ouro_agent_lag_bytes{$} offset 5m) \
         > 2^24",
    ),
    (
        AgentSymptomKind::LostRows,
        "sum by (cluster, instance, tenant, reason) (increase(ouro_agent_lost_rows_total{$}[15m])) > 0",
    ),
    (
        AgentSymptomKind::FailingSources,
        r#"max by (cluster, instance, kind) (ouro_agent_sources_failing{$, kind!="monitor"}) > 0"#,
    ),
];

struct AgentSearch<'a> {
    querier: &'a Querier,
    limits: &'a LimitTable,
    found: TenantAgents,
}

/// Returns `None` if the tenant certainly has no agents.
pub async fn search_agents(querier: &Querier, limits: &LimitTable, tenant: TenantId) -> Option<TenantAgents> {
    let mut search =
        AgentSearch { querier, limits, found: TenantAgents { tenant: tenant.into(), ..Default::default() } };
    let result = tokio::time::timeout(TENANT_TIMEOUT, search.find_symptoms()).await;
    let mut found = search.found;
    if let Err(error) = result.unwrap_or_else(|_| Err(anyhow!("its queries took more than {TENANT_TIMEOUT:?}"))) {
        found.error = Some(error.to_string());
    }
    (found.live > 0 || !found.symptoms.is_empty() || found.error.is_some()).then_some(found)
}

/// Selects one series for each agent with samples in this window.
fn agents_within(window: &str) -> String {
    format!("group by (cluster, instance) (last_over_time(ouro_agent_sent_lines_total{{$}}[{window}]))")
}

impl AgentSearch<'_> {
    async fn find_symptoms(&mut self) -> anyhow::Result<()> {
        if self.count_agents(SILENT_TENANT_WINDOW).await? == 0 {
            return Ok(());
        }
        self.found.live = self.count_agents(LIVE_WINDOW).await?;
        let window = if self.found.live == 0 { SILENT_TENANT_WINDOW } else { SILENT_AGENT_WINDOW };
        let silent = format!("{} unless {}", agents_within(window), agents_within(LIVE_WINDOW));
        self.find_symptom(AgentSymptomKind::Silent, &silent).await?;
        for (kind, query) in SYMPTOM_QUERIES {
            self.find_symptom(kind, query).await?;
        }
        Ok(())
    }

    async fn count_agents(&mut self, window: &str) -> anyhow::Result<u64> {
        let elements = self.query(&format!("count({})", agents_within(window))).await?;
        Ok(elements.first().map_or(0, round_up_value))
    }

    async fn find_symptom(&mut self, kind: AgentSymptomKind, query: &str) -> anyhow::Result<()> {
        let elements = self.query(&format!("count({query}) or topk({MAX_AGENTS_PER_SYMPTOM}, {query})")).await?;
        let (counts, agents): (Vec<_>, Vec<_>) = elements.iter().partition(|element| element.labels.is_empty());
        if let Some(count) = counts.first() {
            let mut worst: Vec<_> = agents.into_iter().map(describe_agent).collect();
            worst.sort_by_key(|reading| Reverse(reading.value));
            self.found.symptoms.push(AgentSymptom { kind, count: round_up_value(count), worst });
        }
        Ok(())
    }

    /// A partial answer is used, and its warning becomes the tenant's error.
    async fn query(&mut self, query: &str) -> anyhow::Result<Vec<FloatSeries>> {
        let caller = RequestCaller::trusted_for(&self.found.tenant);
        let admitted = tenancy::admit_reads(self.limits, &caller)?.pop().context("the tenant was not admitted")?;
        let query = DirectQuery::instant(query.replace('$', AGENT_MATCHERS), unix_millis());
        let answer = self.querier.query_metrics(&admitted, &query).await?;
        if let Some(warning) = answer.warnings.into_iter().next() {
            self.found.error = Some(warning);
        }
        Ok(answer.series)
    }
}

fn round_up_value(series: &FloatSeries) -> u64 {
    series.points.first().map_or(0, |(_, value)| value.ceil() as u64)
}

fn describe_agent(series: &FloatSeries) -> AgentReading {
    let label = |name: &str| series.labels.get(name).map(|value| shorten(value, MAX_LABEL_CHARS));
    let mut words = Vec::from_iter(label("instance"));
    for name in ["cluster", "tenant", "kind", "reason"] {
        words.extend(label(name).map(|value| format!("{name}={value}")));
    }
    AgentReading { agent: words.join(" "), value: round_up_value(series) }
}
