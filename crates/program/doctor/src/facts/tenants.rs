//! What the catalog and the search for agents say about the tenants.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantFacts {
    /// The tenants that were to be searched.
    pub count: usize,
    /// How many of them were left when the time was over.
    pub skipped: usize,
    /// The tenants with metrics of agents, or with an error.
    pub agents: Vec<TenantAgents>,
    /// The names under `tenants` in the settings that have no rows.
    pub unknown: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CatalogFacts {
    /// The age of the oldest segment that is not merged.
    pub oldest_segment_seconds: Option<u64>,
    /// The tenants that have a limit of series.
    pub series: Vec<SeriesUsage>,
    /// The first gaps by name, each with its cause and the rows that it may have.
    pub gaps: Vec<(String, String)>,
    pub further_gaps: usize,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SeriesUsage {
    pub tenant: String,
    /// The most series that were flushed at once today.
    pub series: u64,
    pub limit: u64,
}

/// What agents have written into one tenant. The tenant can write any of it itself.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TenantAgents {
    pub tenant: String,
    /// Agents with samples in the last minutes.
    pub live: u64,
    pub symptoms: Vec<AgentSymptom>,
    /// Why these facts are incomplete.
    pub error: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AgentSymptom {
    pub kind: AgentSymptomKind,
    /// The number of cases, of which `worst` has a few.
    pub count: u64,
    pub worst: Vec<AgentReading>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AgentSymptomKind {
    Silent,
    QueueAge,
    QueueFull,
    UnreadBytes,
    LostRows,
    FailingSources,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentReading {
    /// The agent's instance, with the labels that tell its cases apart.
    pub agent: String,
    /// An integer, because JSON has no infinity.
    pub value: u64,
}
