//! The command line of `loadtest run`.

use super::cdn::BodyCompression;
use super::objective::ServiceObjective;
use super::profile::{LoadProfile, RateShape, SourceKind, TrafficSource, proof_sources};
use super::proof::{FULL_PROOF, SHORT_RUN_FLUSHES, format_wait, shortened_waits};
use crate::args::{TargetArgs, parse_positive};
use crate::pypi::LINES_PER_SECOND;
use anyhow::ensure;
use model::ByteSize;
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_OUTAGE: Duration = Duration::from_mins(3);

#[derive(Debug, clap::Args)]
pub struct ScenarioCommand {
    pub(super) profile: LoadProfile,
    /// How long to run. The profile's shape is stretched to this time.
    #[arg(long = "for", default_value = "60s", value_parser = settings::duration::parse)]
    #[arg(default_value_ifs = [("proof", "true", "90m"), ("find_rate", "true", "2m")])]
    pub(super) period: Duration,
    /// A factor for all rates.
    #[arg(long, default_value_t = 1.0, value_parser = parse_positive)]
    pub(super) scale: f64,
    /// Lines per second of the source `logs`, in place of the profile's.
    #[arg(long, value_parser = parse_positive)]
    pub(super) rate: Option<f64>,
    /// Find the highest rate of lines that the target holds, for `pypi`. It begins at --rate, and tries each rate for
    /// two minutes, or as long as --for says.
    #[arg(long, conflicts_with_all = ["proof", "chaos", "scale"])]
    pub(super) find_rate: bool,
    /// The URL of an ingester, whose /metrics show its backlog. Repeat it for each one. The default is --target.
    #[arg(long = "ingester", value_name = "URL", conflicts_with = "start")]
    pub(super) ingesters: Vec<String>,
    /// Test one process with `pypi`, exact rules, a neighbour and an outage, for 90 minutes. It implies --single,
    /// --steady, --verify and --flat-memory. A shorter --for also shortens the server's waits.
    #[arg(long, requires = "start", conflicts_with_all = ["chaos", "only", "target", "push", "query"])]
    pub(super) proof: bool,
    /// How long --proof stops the server. The default is three minutes, or a sixteenth of the run if that is less.
    #[arg(long, requires = "proof", value_parser = settings::duration::parse)]
    outage: Option<Duration>,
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
    #[arg(default_value_ifs = [("proof", "true", "2m"), ("find_rate", "true", "2m")])]
    pub(super) timeout: Duration,
    /// Write the result to this file.
    #[arg(long)]
    pub(super) json: Option<PathBuf>,
    #[command(flatten)]
    pub(super) target: TargetArgs,
}

impl ScenarioCommand {
    /// Sets the flags that --proof and --find-rate imply.
    pub(super) fn apply_implied_flags(&mut self) {
        self.steady |= self.proof || self.find_rate;
        self.single |= self.proof;
        self.verify |= self.proof;
        self.flat_memory |= self.proof;
    }

    /// The sources to run. Fails if --only or --slo names another one.
    pub(super) fn select_sources(&self) -> anyhow::Result<Vec<TrafficSource>> {
        ensure!(!self.period.is_zero(), "--for must be longer than 0s");
        ensure!(self.outage.is_none_or(|outage| outage < self.period / 2), "--outage must be less than half of --for");
        ensure!(!self.proof || matches!(self.profile, LoadProfile::Pypi), "--proof needs the profile pypi");
        let mut sources = if self.proof { proof_sources(self.seed) } else { self.profile.sources(self.seed) };
        check_names(self.only.iter(), &sources)?;
        sources.retain(|source| self.only.is_empty() || self.only.iter().any(|name| name == source.name));
        check_names(self.slo.iter().filter_map(|objective| objective.source.as_ref()), &sources)?;

        let has_searches = sources.iter().any(|source| matches!(source.kind, SourceKind::PlantedSearches(_)));
        let has_cdn = sources.iter().any(TrafficSource::is_cdn);
        ensure!(!has_searches || has_cdn, "searches need the source logs");
        ensure!(!self.find_rate || has_cdn, "--find-rate needs the profile pypi and its source logs");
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

    /// The mean lines per second of `pypi`.
    pub(super) fn cdn_rate(&self) -> f64 {
        self.rate.unwrap_or(LINES_PER_SECOND.into()) * self.scale
    }

    pub(super) fn outage(&self) -> Option<Duration> {
        self.proof.then(|| self.outage.unwrap_or(DEFAULT_OUTAGE.min(self.period / 16)))
    }

    pub(super) fn is_short_proof(&self) -> bool {
        self.proof && self.period < FULL_PROOF
    }

    pub(super) fn ingester_urls(&self) -> &[String] {
        if self.ingesters.is_empty() { self.target.target.as_slice() } else { &self.ingesters }
    }

    /// The settings of the started processes, as environment variables.
    pub(super) fn server_variables(&self) -> Vec<(&'static str, String)> {
        let mut variables = self.profile.server_variables(self.scale);
        if self.is_short_proof() || self.find_rate {
            variables.extend(shortened_waits(self.period, self.cdn_rate()));
        }
        if self.is_short_proof() {
            variables.push(("OURO_INGESTER__FLUSH__AGE", format_wait(self.period / SHORT_RUN_FLUSHES)));
        }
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

#[cfg(test)]
mod tests {
    use crate::args::{LoadtestArgs, LoadtestCommand};
    use clap::Parser;

    #[test]
    fn only_a_short_proof_changes_settings() {
        for (flags, minutes, outage_seconds, has_defaults) in [("", 90, 180, true), (" --for 8m", 8, 30, false)] {
            let line = format!("loadtest run pypi --proof --start ouro{flags}");
            let LoadtestCommand::Run(mut command) = LoadtestArgs::parse_from(line.split(' ')).command else { panic!() };
            command.apply_implied_flags();
            assert_eq!(command.period.as_secs(), minutes * 60);
            assert_eq!(command.outage().map(|outage| outage.as_secs()), Some(outage_seconds));
            assert_eq!(command.server_variables().is_empty(), has_defaults);
        }
    }
}
