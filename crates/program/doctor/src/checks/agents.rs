//! Checks the agents by their own metrics. A tenant is one place in a finding, so that it cannot displace others.

use super::{NOT_READ, describe_bytes};
use crate::facts::{AgentReading, AgentSymptom, AgentSymptomKind, InstallationFacts};
use crate::findings::{FindingKind, FindingList, FindingSeverity, count_of};
use printing::describe_seconds;

const ALL_SILENT: FindingKind = FindingKind {
    name: "all_agents_silent",
    severity: FindingSeverity::Problem,
    message: "no agent has sent its metrics for 5 minutes, though some did in the last 6 hours",
    advice: "Check that they run. Their log has the error of the last push: correct their address, token or \
             certificate authority, or raise the tenant's limit.",
    docs: "docs/runbook.md#ouroagentssilent",
};
const SILENT: FindingKind = FindingKind {
    name: "agent_silent",
    severity: FindingSeverity::Warning,
    message: "agents have not sent their metrics for 5 minutes",
    advice: "Nothing, if their hosts were removed. Otherwise check that they run; their log has the error of the \
             last push.",
    docs: "docs/runbook.md#ouroagentssilent",
};
const QUEUE_STUCK: FindingKind = FindingKind {
    name: "agent_queue_stuck",
    severity: FindingSeverity::Warning,
    message: "rows have waited in the queues of agents for over 10 minutes",
    advice: "The agent's status page (port 3110) has the server's answer. After 429, raise the tenant's limit. After \
             401 or 403, give the agent's token the right `write`.",
    docs: "docs/runbook.md#ouroagentqueuestuck",
};
const QUEUE_FULL: FindingKind = FindingKind {
    name: "agent_queue_full",
    severity: FindingSeverity::Warning,
    message: "queues of agents are full, so they pause their files or drop rows",
    advice: "The agent's status page (port 3110) has the server's answer. After 429, raise the tenant's limit. The \
             agent's queue.max_size buys time.",
    docs: "docs/runbook.md#ouroagentqueuestuck",
};
const BEHIND: FindingKind = FindingKind {
    name: "agent_behind",
    severity: FindingSeverity::Warning,
    message: "agents have been behind their files for 5 minutes; a rotation can lose what is unread",
    advice: "If their queue has a finding, mend that. Otherwise give them more CPU, and keep more rotated files.",
    docs: "docs/runbook.md#ouroagentlosingdata",
};
const LOSING_ROWS: FindingKind = FindingKind {
    name: "agent_losing_rows",
    severity: FindingSeverity::Warning,
    message: "agents lost rows in the last 15 minutes",
    advice: "Raise the limit that the reason names, or correct the sender. The agent's status page (port 3110) lists \
             the losses.",
    docs: "docs/runbook.md#ouroagentlosingrows",
};
const SOURCES_FAILING: FindingKind = FindingKind {
    name: "agent_sources_failing",
    severity: FindingSeverity::Warning,
    message: "files or targets of agents fail, so their rows are missing",
    advice: "The agent's status page (port 3110) has the error of each. Repair the source, or remove its job.",
    docs: "docs/runbook.md#ouroagentsourcefailing",
};
const INCOMPLETE: FindingKind = FindingKind {
    name: "agents_not_searched",
    severity: FindingSeverity::Unchecked,
    message: "the search for agents is incomplete",
    advice: "If the bucket has a finding, mend that. `ouro doctor --tenant TENANT` searches one tenant.",
    docs: "docs/operating/doctor.md#agents",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    let tenants = match &facts.tenants {
        Ok(tenants) => tenants,
        Err(why) => {
            findings.add(NOT_READ, "all tenants", why);
            return String::new();
        }
    };
    if tenants.skipped > 0 {
        findings.add(INCOMPLETE, &format!("{} of {} tenants", tenants.skipped, tenants.count), "the time was over");
    }
    let live: u64 = tenants.agents.iter().map(|agents| agents.live).sum();
    let is_complete = tenants.skipped == 0 && tenants.agents.iter().all(|agents| agents.error.is_none());
    for agents in &tenants.agents {
        let place = format!("tenant {}", agents.tenant);
        agents.error.iter().for_each(|why| findings.add(INCOMPLETE, &place, why));
        for symptom in &agents.symptoms {
            findings.add(finding_kind(symptom.kind, live == 0 && is_complete), &place, describe_symptom(symptom));
        }
    }
    match live {
        0 => format!("none has sent metrics to {} in the last 6 hours", count_of(tenants.count, "tenant")),
        _ => format!("{}; none is behind, silent or losing rows", count_of(live as usize, "agent")),
    }
}

/// Any tenant can write metrics of agents. So only the silence of all agents is a problem, which no tenant can feign
/// while a real one is live.
fn finding_kind(symptom: AgentSymptomKind, are_all_silent: bool) -> FindingKind {
    match symptom {
        AgentSymptomKind::Silent if are_all_silent => ALL_SILENT,
        AgentSymptomKind::Silent => SILENT,
        AgentSymptomKind::QueueAge => QUEUE_STUCK,
        AgentSymptomKind::QueueFull => QUEUE_FULL,
        AgentSymptomKind::UnreadBytes => BEHIND,
        AgentSymptomKind::LostRows => LOSING_ROWS,
        AgentSymptomKind::FailingSources => SOURCES_FAILING,
    }
}

fn describe_symptom(symptom: &AgentSymptom) -> String {
    let worst: Vec<String> = symptom.worst.iter().map(|reading| describe_reading(symptom.kind, reading)).collect();
    match symptom.count > worst.len() as u64 {
        true => format!("{} in all, such as {}", symptom.count, worst.join(", ")),
        false => worst.join(", "),
    }
}

fn describe_reading(kind: AgentSymptomKind, AgentReading { agent, value }: &AgentReading) -> String {
    match kind {
        AgentSymptomKind::Silent | AgentSymptomKind::QueueFull => agent.clone(),
        AgentSymptomKind::QueueAge => format!("{agent} ({})", describe_seconds(*value)),
        AgentSymptomKind::UnreadBytes => format!("{agent} (at least {})", describe_bytes(*value as f64)),
        AgentSymptomKind::LostRows => format!("{agent} (about {})", count_of(*value as usize, "row")),
        AgentSymptomKind::FailingSources => format!("{agent} ({})", count_of(*value as usize, "source")),
    }
}
