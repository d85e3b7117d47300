//! The time range of the commands that show a tenant's rows.

use crate::output::time_range::LookbackRange;
use anyhow::{Context, bail};
use model::clock::unix_time;
use std::time::Duration;

const DEFAULT_SINCE: &str = "1h";

#[derive(Debug, clap::Args)]
pub struct RangeArgs {
    /// How far back from the end: 30m, 1h, 7d [default: 1h; a query of metrics shows only the value at the end].
    #[arg(long, conflicts_with = "from")]
    since: Option<String>,
    /// Start of the range: 2026-11-30 or 2026-11-30T12:00, in UTC unless it has an offset.
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// End of the range [default: now].
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
}

impl RangeArgs {
    pub fn has_start(&self) -> bool {
        self.since.is_some() || self.from.is_some()
    }

    pub fn ends_now(&self) -> bool {
        self.to.is_none()
    }

    pub fn resolve(&self) -> anyhow::Result<LookbackRange> {
        self.resolve_at(unix_time())
    }

    pub fn resolve_at(&self, now: Duration) -> anyhow::Result<LookbackRange> {
        let end = self.to.as_deref().map_or(Ok(now), parse_time).context("--to")?;
        let start = match &self.from {
            Some(from) => parse_time(from).context("--from")?,
            None => end.saturating_sub(settings::duration::parse(self.since()).context("--since")?),
        };
        if start > end {
            bail!("--from is later than {}; times without an offset are UTC", self.to.as_deref().unwrap_or("now"));
        }
        Ok(LookbackRange { start, end })
    }

    /// The flags that give another command the same range.
    pub fn flags(&self) -> String {
        let time_flag = |name, time: &String| format!("--{name} {}", time.replace(' ', "T"));
        let start = self.from.as_ref().map_or_else(|| format!("--since {}", self.since()), |at| time_flag("from", at));
        self.to.iter().fold(start, |start, at| format!("{start} {}", time_flag("to", at)))
    }

    /// Ends a sentence that says what was not found.
    pub fn describe_empty(&self) -> String {
        match self.from.is_none() && self.ends_now() {
            true => format!("in the last {}; use --since for a longer range", self.since()),
            false => format!("with {}; times without an offset are UTC", self.flags()),
        }
    }

    fn since(&self) -> &str {
        self.since.as_deref().unwrap_or(DEFAULT_SINCE)
    }
}

fn parse_time(text: &str) -> anyhow::Result<Duration> {
    Ok(Duration::from_nanos(client::parse_time(text)?.try_into().unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, Command, FromArgMatches};

    /// Returns hours since the epoch, at the hour 100.
    fn read_hours(flags: &str) -> anyhow::Result<[u64; 2]> {
        let command = RangeArgs::augment_args(Command::new("query").no_binary_name(true));
        let args = RangeArgs::from_arg_matches(&command.try_get_matches_from(flags.split_whitespace())?)?;
        let range = args.resolve_at(Duration::from_secs(100 * 3600))?;
        Ok([range.start, range.end].map(|time| time.as_secs() / 3600))
    }

    #[test]
    fn a_range_is_relative_or_absolute() {
        for (flags, want) in [
            ("", [99, 100]),
            ("--since 1d", [76, 100]),
            ("--to 1970-01-02", [23, 24]),
            ("--from 1970-01-02T02:00+01:00", [25, 100]),
            ("--from 1960-01-01 --to 1970-01-03", [0, 48]),
        ] {
            assert_eq!(read_hours(flags).expect(flags), want, "{flags}");
        }
        for (flags, why) in [
            ("--from yesterday", "--from: invalid time"),
            ("--from 1971-01-01", "later than now"),
            ("--since 1h --from 1970-01-02", "cannot be used"),
        ] {
            let error = format!("{:#}", read_hours(flags).expect_err(flags));
            assert!(error.contains(why), "{flags}: {error}");
        }
    }
}
