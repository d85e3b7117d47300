//! The command line of `loadtest run`.

use super::cdn::BodyCompression;
use super::objective::ServiceObjective;
use super::profile::{LoadProfile, RateShape, SourceKind, TrafficSource};
use crate::args::{TargetArgs, parse_positive};
use anyhow::ensure;
use model::ByteSize;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, clap::Args)]
pub struct ScenarioCommand {
    pub(super) profile: LoadProfile,
    /// How long to run. The profile's shape is stretched to this time.
    #[arg(long = "for", default_value = "60s", value_parser = settings::duration::parse)]
    pub(super) period: Duration,
    /// A factor for all rates.
    #[arg(long, default_value_t = 1.0, value_parser = parse_positive)]
    pub(super) scale: f64,
    /// Lines per second of the source `logs`, in place of the profile's.
    #[arg(long, value_parser = parse_positive)]
    rate: Option<f64>,
    /// Send lines at their mean rate throughout, without the daily curve of `pypi`.
    #[arg(long)]
    steady: bool,
    /// How the CDN of `pypi` compresses its batches.
    #[arg(long, default_value = "zstd")]
    pub(super) compression: BodyCompression,
    /// Send only these sources of the profile, such as logs,logql.
    #[arg(long, value_name = "SOURCES", value_delimiter = ',')]
    only: Vec<String>,
    /// Exit with 3 unless these hold: 'logs.p99<250ms,failed<0.1%,slowdown<2'. With --start, also
    /// 'cores<1,merge_lag<80m,unindexed<40'.
    #[arg(long, value_name = "OBJECTIVES", value_delimiter = ',')]
    pub(super) slo: Vec<ServiceObjective>,
    /// Start a temporary cluster with this `ouro` program, and use it as the target.
    #[arg(long, value_name = "PROGRAM", conflicts_with_all = ["target", "push", "query"])]
    pub(super) start: Option<PathBuf>,
    /// Start one process instead of a cluster.
    #[arg(long, requires = "start", conflicts_with_all = ["chaos", "target", "push", "query"])]
    pub(super) single: bool,
    /// The setting memory.limit of each started process, such as 2GiB.
    #[arg(long, value_name = "SIZE", requires = "start", conflicts_with_all = ["target", "push", "query"])]
    memory_limit: Option<ByteSize>,
    /// Keep the temporary folder with the data and the logs of the started processes.
    #[arg(long, requires = "start", conflicts_with_all = ["target", "push", "query"])]
    pub(super) keep: bool,
    /// The first port of that cluster.
    #[arg(long, default_value_t = 3400)]
    pub(super) base_port: u16,
    /// Kill and restart one member of that cluster after another, with this pause in between.
    #[arg(long, value_name = "PAUSE", value_parser = settings::duration::parse)]
    #[arg(requires = "start", conflicts_with_all = ["target", "push", "query"])]
    pub(super) chaos: Option<Duration>,
    /// Exit with 3 unless the memory of each started process is flat, and objects were merged.
    #[arg(long, requires = "start", conflicts_with_all = ["chaos", "target", "push", "query"])]
    pub(super) flat_memory: bool,
    /// Read back and check every row afterwards. The lines of `pypi` are always counted instead.
    #[arg(long)]
    pub(super) verify: bool,
    /// The seed of data, arrivals and kills.
    #[arg(long, default_value_t = 7)]
    pub(super) seed: u64,
    /// The timeout of one attempt.
    #[arg(long, default_value = "10s", value_parser = settings::duration::parse)]
    pub(super) timeout: Duration,
    /// Write the result to this file.
    #[arg(long)]
    pub(super) json: Option<PathBuf>,
    #[command(flatten)]
    pub(super) target: TargetArgs,
}

impl ScenarioCommand {
    /// The sources to run. Fails if --only or --slo names another one.
    pub(super) fn select_sources(&self) -> anyhow::Result<Vec<TrafficSource>> {
        ensure!(!self.period.is_zero(), "--for must be longer than 0s");
        let mut sources = self.profile.sources(self.seed);
        check_names(self.only.iter(), &sources)?;
        sources.retain(|source| self.only.is_empty() || self.only.iter().any(|name| name == source.name));
        check_names(self.slo.iter().filter_map(|objective| objective.source.as_ref()), &sources)?;

        let has_searches = sources.iter().any(|source| matches!(source.kind, SourceKind::PlantedSearches(_)));
        ensure!(!has_searches || sources.iter().any(TrafficSource::is_cdn), "searches need the source logs");
        let judges_server = self.slo.iter().any(ServiceObjective::is_of_server);
        ensure!(!judges_server || self.watches_server(), "objectives for the server need --start, and no --chaos");

        for source in &mut sources {
            if source.name == "logs" {
                source.rate = self.rate.unwrap_or(source.rate);
            }
            if self.steady && source.shape == RateShape::Daily {
                source.shape = RateShape::Flat;
            }
        }
        Ok(sources)
    }

    /// Whether the usage and the backlog of the target are measured.
    pub(super) fn watches_server(&self) -> bool {
        self.start.is_some() && self.chaos.is_none()
    }

    /// The settings of the started processes, as environment variables.
    pub(super) fn server_variables(&self) -> Vec<(&'static str, String)> {
        let mut variables = self.profile.server_variables(self.scale, self.single);
        if let Some(ByteSize(bytes)) = self.memory_limit {
            variables.push(("OURO_MEMORY__LIMIT", format!("{bytes}B")));
        }
        variables
    }
}

fn check_names<'a>(names: impl Iterator<Item = &'a String>, sources: &[TrafficSource]) -> anyhow::Result<()> {
    let known: Vec<&str> = sources.iter().map(|source| source.name).collect();
    for name in names {
        ensure!(known.contains(&name.as_str()), "this run has no source {name:?}, only {}", known.join(", "));
    }
    Ok(())
}
