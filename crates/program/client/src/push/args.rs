//! Arguments of `ouro push`.

use crate::connection::ConnectionArgs;
use anyhow::{Context, anyhow};
use model::ByteSize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use wire::lines::LineOptions;

const EXIT_CODES: &str = "\
Exit code: 0 if all lines are stored, 1 if not. Standard error says which lines are missing, and why.";

#[derive(Debug, clap::Args)]
#[command(after_help = EXIT_CODES)]
pub struct PushArgs {
    /// Text file, plain or compressed with gzip, zstd or framed snappy [default: standard input].
    pub file: Option<PathBuf>,
    /// Label of the stream, name=value; may be repeated [default: job=push].
    #[arg(long = "label", short = 'l', value_name = "NAME=VALUE")]
    pub labels: Vec<String>,
    /// Continue as the file grows and is rotated. A restart continues at the last position.
    #[arg(long, requires = "file")]
    pub follow: bool,
    /// Folder for the position of --follow [default: ~/.local/state/ouro].
    #[arg(long, value_name = "FOLDER")]
    pub state: Option<PathBuf>,
    /// Maximum size of buffered lines, compressed, while the server is unreachable. Further lines of a program are
    /// dropped.
    #[arg(long, value_name = "SIZE", default_value = "64MiB")]
    pub buffer: ByteSize,
    /// How long to wait for an unreachable server after the end of the input.
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = settings::duration::parse)]
    pub wait: Duration,
    /// JSON or logfmt field with the time of a line [default: common names].
    #[arg(long, value_name = "NAME", conflicts_with = "times")]
    pub time_field: Option<String>,
    /// `arrival`: use the current time for all lines [default: detect].
    #[arg(long, value_name = "detect|arrival")]
    pub times: Option<String>,
    /// Format of times: '%d/%m/%Y %H:%M:%S'.
    #[arg(long, value_name = "FORMAT")]
    pub time_format: Option<String>,
    /// Time zone of times without an offset: Europe/Berlin, UTC [default: of this machine].
    #[arg(long, value_name = "ZONE")]
    pub timezone: Option<String>,
    /// Text encoding: utf-8, utf-16le, windows-1251 … [default: detect].
    #[arg(long, value_name = "NAME")]
    pub encoding: Option<String>,
    /// Other formats to detect: none, or some of traces,syslog,arrays [default: all].
    #[arg(long, value_name = "LIST")]
    pub detect: Option<String>,
    /// Print each entry with its time, and send nothing.
    #[arg(long, conflicts_with = "follow")]
    pub dry_run: bool,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

impl PushArgs {
    pub fn line_options(&self) -> anyhow::Result<LineOptions> {
        let mut options = LineOptions { timezone: jiff::tz::TimeZone::system(), ..LineOptions::default() };
        for (name, value) in [
            ("time_field", &self.time_field),
            ("times", &self.times),
            ("time_format", &self.time_format),
            ("timezone", &self.timezone),
            ("encoding", &self.encoding),
            ("detect", &self.detect),
        ] {
            if let Some(value) = value {
                options.set(name, value)?;
            }
        }
        Ok(options)
    }

    /// Returns the stream labels as label set text.
    pub fn label_text(&self) -> anyhow::Result<String> {
        let mut labels = BTreeMap::new();
        for text in &self.labels {
            let (name, value) =
                text.split_once('=').with_context(|| format!("invalid --label {text:?}; expected name=value"))?;
            labels.insert(name, value);
        }
        if labels.is_empty() {
            labels.insert("job", "push");
        }
        let text = wire::loki::label_text(labels.into_iter());
        wire::loki::parse_labels(&text).map_err(|error| anyhow!("--label: {error} in {text}"))?;
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        push: PushArgs,
    }

    fn parse(args: &[&str]) -> PushArgs {
        Line::try_parse_from([&["push"][..], args].concat()).expect("parses").push
    }

    #[test]
    fn labels_and_options_are_parsed() {
        for (args, want) in
            [(&[][..], r#"{job="push"}"#), (&["-l", "a=b=c", "--label", "app=web"], r#"{a="b=c", app="web"}"#)]
        {
            assert_eq!(parse(args).label_text().expect("reads"), want);
        }
        for wrong in ["a", "=b", "a b=c"] {
            assert!(parse(&["-l", wrong]).label_text().is_err(), "{wrong}");
        }
        let args = parse(&["x.log", "--wait", "5s", "--buffer", "1MiB", "--timezone", "UTC", "--detect", "none"]);
        assert_eq!((args.wait, args.buffer), (Duration::from_secs(5), ByteSize::mib(1)));
        assert!(!args.line_options().expect("reads").detect.traces);
        assert!(parse(&["--timezone", "Mars"]).line_options().is_err());
    }
}
