//! Reads the totals that a warehouse has exported, as samples of an exact rule. `table` reads the files, and `cells`
//! their times and numbers.
//!
//! A sample has the time at which its period ends. Rows with the same time and labels add up, so all files are read
//! before the first upload, which also finds every mistake before anything is stored.

mod cells;
mod table;

use super::args::ImportArgs;
use super::progress::ImportProgress;
use super::sample_parts::SampleParts;
use super::source::{ImportSource, SourceWindow, TenantSources, WindowRead};
use super::upload::WindowUpload;
use anyhow::{Context, bail, ensure};
use cells::{parse_period_end, parse_total};
use control::catalog::imports::MONTH_TOTAL_LABEL;
use hashbrown::HashMap;
use model::{Labels, Matcher, Signal, TimeRange};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tsdb::SourceSeries;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const DAY_MS: i64 = 86_400_000;
const TIME_COLUMNS: [&str; 8] = ["date", "day", "month", "hour", "time", "timestamp", "download_date", "dt"];
const VALUE_COLUMNS: [&str; 8] =
    ["downloads", "num_downloads", "download_count", "count", "count()", "total", "value", "f0_"];
/// What ClickHouse, MySQL and Hive write for a null.
const NULL_TEXT: &str = r"\N";

#[derive(Debug, Clone, Copy, PartialEq, clap::ValueEnum)]
pub enum TotalPeriod {
    Hour,
    Day,
    Month,
}

/// The positions of a file's columns.
struct TotalColumns {
    time: usize,
    value: usize,
    labels: Vec<(usize, String)>,
    period: Option<TotalPeriod>,
}

#[derive(Default)]
struct TotalSource {
    metric: String,
    series: Vec<Labels>,
    /// By the start of its [`window_of`]: a sample's series, its milliseconds since then, and its value. Sorted once
    /// all are read.
    windows: BTreeMap<i64, Vec<(u32, u32, f64)>>,
}

struct TotalReader<'a> {
    args: &'a ImportArgs,
    metric: &'a str,
    matchers: Vec<Matcher>,
    /// By the names and values of a row's labels. `None` if `--match` leaves it out.
    numbers: HashMap<String, Option<u32>>,
    source: TotalSource,
    /// Of the totals within `--from` and `--to`.
    sum: f64,
    /// Of `--from` and `--to`.
    range: TimeRange,
}

pub fn open_sources(args: &ImportArgs, progress: &ImportProgress) -> anyhow::Result<TenantSources> {
    let matchers = args.selector.as_deref().map(promql::parse_selector).transpose().context("invalid --match")?;
    let mut reader = TotalReader {
        args,
        metric: args.metric.as_deref().unwrap_or_default(),
        matchers: matchers.unwrap_or_default(),
        numbers: HashMap::new(),
        source: TotalSource { metric: args.metric.clone().unwrap_or_default(), ..TotalSource::default() },
        sum: 0.0,
        range: args.time_range(Signal::Metrics)?,
    };
    ensure!(!reader.metric.is_empty(), "--metric must not be empty");
    let files = list_files(&args.totals)?;
    for file in &files {
        reader.read_file(file).with_context(|| file.display().to_string())?;
    }
    ensure!(!reader.source.windows.is_empty(), "the files have no totals in the range");

    reader.source.add_up_repeats();
    progress.print(&format!(
        "files: {}; series: {}; their totals add up to {}",
        files.len(),
        reader.source.series.len(),
        reader.sum
    ));
    Ok(vec![(String::new(), Box::new(reader.source))])
}

/// Midnight is a window of its own. Its sample is of the day before, so another run can have the rest of the day.
fn window_of(sample_ms: i64) -> TimeRange {
    let midnight = sample_ms - sample_ms % DAY_MS;
    if sample_ms == midnight {
        TimeRange::new(midnight, midnight)
    } else {
        TimeRange::new(midnight + 1, midnight + DAY_MS - 1)
    }
}

/// Spark leaves files such as `_SUCCESS` and `.part-0.crc` beside its data.
fn list_files(paths: &[PathBuf]) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for path in paths {
        if !path.is_dir() {
            files.push(path.canonicalize().with_context(|| format!("cannot read {}", path.display()))?);
            continue;
        }
        let mut inner = Vec::new();
        for entry in std::fs::read_dir(path).with_context(|| format!("cannot read {}", path.display()))? {
            let entry = entry?;
            if !entry.file_name().to_string_lossy().starts_with(['.', '_']) {
                inner.push(entry.path());
            }
        }
        files.extend(list_files(&inner)?);
    }
    // A file that is named twice must count once.
    files.sort();
    files.dedup();
    Ok(files)
}

impl TotalReader<'_> {
    fn read_file(&mut self, file: &Path) -> anyhow::Result<()> {
        let mut columns = None;
        let mut key = String::new();
        table::read_table(file, &mut |cells| match &columns {
            None => {
                columns = Some(self.find_columns(cells)?);
                Ok(())
            }
            Some(columns) => self.add_row(columns, cells, &mut key),
        })
    }

    fn find_columns(&self, header: &[&str]) -> anyhow::Result<TotalColumns> {
        let ImportArgs { time_column, value_column, rename_column, period, .. } = self.args;
        let position = |name: &str| header.iter().position(|column| column.trim().eq_ignore_ascii_case(name));
        let find = |flag: &str, chosen: &Option<String>, usual: &[&str]| {
            let found = match chosen {
                Some(name) => position(name),
                None => usual.iter().find_map(|name| position(name)),
            };
            found.with_context(|| format!("name one of its columns with {flag}: {}", header.join(", ")))
        };
        let time = find("--time-column", time_column, &TIME_COLUMNS)?;
        let value = find("--value-column", value_column, &[&[self.metric], &VALUE_COLUMNS[..]].concat())?;
        for (old, _) in rename_column {
            ensure!(position(old).is_some(), "--rename-column: it has no column {old:?}");
        }

        let mut labels: Vec<(usize, String)> = Vec::new();
        for (index, column) in header.iter().map(|column| column.trim()).enumerate() {
            // pandas writes the numbers of its rows without a name, or with this one.
            let is_row_number = column.is_empty() || column.starts_with("__index_level_");
            let name = match rename_column.iter().find(|(old, _)| old.eq_ignore_ascii_case(column)) {
                Some((_, new)) => new.clone(),
                None => column.to_lowercase().replace(|one: char| !one.is_ascii_alphanumeric(), "_"),
            };
            if index == time || index == value || is_row_number || self.args.drop_label.contains(&name) {
                continue;
            }
            if !wire::loki::is_label_name(&name)
                || name.starts_with("__")
                || labels.iter().any(|(_, other)| *other == name)
            {
                bail!("the column {column:?} cannot be the label {name:?}; use --rename-column or --drop-label");
            }
            labels.push((index, name));
        }
        let named_period = clap::ValueEnum::from_str(header[time].trim(), true).ok();
        Ok(TotalColumns { time, value, labels, period: period.or(named_period) })
    }

    fn add_row(&mut self, columns: &TotalColumns, cells: &[&str], key: &mut String) -> anyhow::Result<()> {
        let (start_ms, end_ms) = parse_period_end(cells[columns.time].trim(), columns.period)?;
        let total = parse_total(cells[columns.value].trim())?;
        if start_ms < self.range.min || (self.args.to.is_some() && start_ms > self.range.max) {
            return Ok(());
        }
        ensure!(end_ms <= model::clock::unix_millis(), "its period is not over; leave it out with --to");

        let pairs = || {
            let all = columns.labels.iter().map(|(index, name)| (name.as_str(), cells[*index].trim()));
            let period = if end_ms - start_ms > DAY_MS { Some(MONTH_TOTAL_LABEL) } else { None };
            all.filter(|(_, value)| !value.is_empty() && *value != NULL_TEXT).chain(period)
        };
        key.clear();
        for (name, value) in pairs() {
            key.extend([name, "\0", value, "\0"]);
        }
        let number = match self.numbers.get(key.as_str()) {
            Some(number) => *number,
            None => {
                let labels = pairs()
                    .fold(Labels::empty().with("__name__", self.metric), |all, (name, value)| all.with(name, value));
                let is_selected =
                    self.matchers.iter().all(|matcher| matcher.matches(labels.get(&matcher.name).unwrap_or_default()));
                let number = is_selected.then_some(self.source.series.len() as u32);
                self.source.series.extend(number.map(|_| labels));
                self.numbers.insert(key.clone(), number);
                number
            }
        };
        if let Some(number) = number {
            let first_ms = window_of(end_ms).min;
            self.source.windows.entry(first_ms).or_default().push((number, (end_ms - first_ms) as u32, total));
            self.sum += total;
        }
        Ok(())
    }
}

impl TotalSource {
    /// Files with another order of columns give one series several numbers.
    fn add_up_repeats(&mut self) {
        let mut firsts = HashMap::new();
        let first_numbers = Vec::from_iter(
            self.series.iter().zip(0u32..).map(|(labels, number)| *firsts.entry(labels.packed()).or_insert(number)),
        );
        for samples in self.windows.values_mut() {
            for sample in samples.iter_mut() {
                sample.0 = first_numbers[sample.0 as usize];
            }
            samples.sort_unstable_by_key(|(series, time, _)| (*series, *time));
            samples.dedup_by(|next, kept| {
                let is_repeat = (next.0, next.1) == (kept.0, kept.1);
                if is_repeat {
                    kept.2 += next.2;
                }
                is_repeat
            });
        }
    }
}

impl ImportSource for TotalSource {
    /// `--from` and `--to` have chosen the rows by the start of their periods already.
    fn windows(&self, _: TimeRange) -> Vec<SourceWindow> {
        let mut windows = Vec::new();
        for (first_ms, samples) in &self.windows {
            let mut hash = 0u64;
            for (series, time, value) in samples {
                let labels = self.series[*series as usize].packed();
                hash = hash.wrapping_add(xxh3_64_with_seed(labels, value.to_bits() ^ u64::from(*time)));
            }
            let range = window_of(*first_ms);
            windows.push(SourceWindow {
                range,
                origin: format!("totals of {}", self.metric),
                weight: samples.len() as u64,
                content: Some(hash),
            });
        }
        windows
    }

    fn read<'a>(&'a mut self, range: TimeRange, upload: &'a mut WindowUpload<'_>) -> WindowRead<'a> {
        Box::pin(async move {
            let origin = Arc::<str>::from("the files");
            let mut parts = SampleParts::new(range, upload);
            let samples = self.windows.get(&range.min).map_or(&[][..], Vec::as_slice);
            for own in samples.chunk_by(|a, b| a.0 == b.0) {
                let points = own.iter().map(|(_, time, value)| (range.min + i64::from(*time), *value)).collect();
                parts
                    .add_series(SourceSeries::of_floats(self.series[own[0].0 as usize].clone(), origin.clone(), points))
                    .await?;
            }
            parts.finish().await
        })
    }

    fn can_change(&self) -> bool {
        false
    }

    fn count_rows(&self, range: TimeRange) -> Option<u64> {
        let windows = self.windows.iter().filter(|(first_ms, _)| range.contains(**first_ms));
        Some(windows.map(|(_, samples)| samples.len() as u64).sum())
    }
}
