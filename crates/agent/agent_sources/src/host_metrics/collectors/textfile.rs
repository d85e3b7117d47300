//! The metrics that scripts write into `*.prom` files. A file counts as a whole or not at all.

use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::mount_prober::MountProber;
use crate::host_metrics::sample_set::SampleSet;
use agent_core::config::ConfigValue;
use exposition::{
    BUCKET_LABEL, ExposedValue, ExpositionError, ExpositionFormat, ExpositionItem, ExpositionParser, LabelBuffer,
    MetricKind, ParserOptions, QUANTILE_LABEL, write_bound,
};
use model::Labels;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// That of Debian's package, and that of node exporter's example for systemd.
const DEFAULT_FOLDERS: [&str; 2] = ["/var/lib/prometheus/node-exporter", "/var/lib/node_exporter/textfile_collector"];
const MAX_FILES_PER_FOLDER: usize = 1000;
/// These two are for all files together.
const MAX_BYTES: usize = 8 << 20;
const MAX_SAMPLES: usize = 50_000;
const PARSER_OPTIONS: ParserOptions = ParserOptions {
    max_item_bytes: 16 << 10,
    key_seed: 0,
    reads_native_histograms: false,
    always_reads_classic_histograms: false,
};

#[derive(Debug, Clone)]
pub struct TextfileCollector {
    /// Patterns for paths of the host. Without any, the default folders are read if they exist.
    folders: Vec<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
enum TextfileError {
    #[error(transparent)]
    Read(#[from] io::Error),
    #[error(transparent)]
    Syntax(#[from] ExpositionError),
    #[error("the folder is missing, or does not answer")]
    NoFolder,
    #[error("this is not a regular file")]
    NotRegular,
    #[error("the last line has no end; write to another name, and then rename the file")]
    Unfinished,
    #[error("a sample has a timestamp")]
    Timestamp,
    #[error("the limit of {0} {1} is exceeded")]
    Limit(usize, &'static str),
}

struct TextfileRound<'r> {
    files: &'r HostFiles,
    out: &'r mut SampleSet,
    bytes_left: usize,
    samples_left: usize,
    first_error: Option<String>,
}

impl TextfileCollector {
    /// Reads the section `textfile`.
    pub fn read(section: &ConfigValue<'_>, files: &HostFiles) -> TextfileCollector {
        let value = section.get("directory");
        let items = if value.is_list() { value.items() } else { vec![value] };
        let read_folder = |item: &ConfigValue<'_>| {
            let pattern = std::path::absolute(item.path_to_create()?).ok()?;
            if item.is_checked() {
                find_folders(files, &pattern).iter().for_each(|folder| item.check_exists(&files.path(folder)));
            }
            Some(pattern)
        };
        TextfileCollector { folders: items.iter().filter_map(read_folder).collect() }
    }

    /// Returns the error of the first file or folder that was left out.
    pub fn collect(&self, files: &HostFiles, prober: &mut MountProber, out: &mut SampleSet) -> Option<String> {
        let folders: Vec<PathBuf> = match self.folders.is_empty() {
            true => DEFAULT_FOLDERS.map(PathBuf::from).into(),
            false => self.folders.iter().flat_map(|pattern| find_folders(files, pattern)).collect(),
        };
        let answers = prober.measure(folders.iter().map(|folder| files.path(folder)).collect());

        let mut round =
            TextfileRound { files, out, bytes_left: MAX_BYTES, samples_left: MAX_SAMPLES, first_error: None };
        for (folder, answer) in folders.iter().zip(answers) {
            let result = match answer {
                Some(_) => round.read_folder(folder),
                None if self.folders.is_empty() => Ok(()),
                None => Err(TextfileError::NoFolder),
            };
            round.record(folder, result);
        }
        round.out.add("node_textfile_scrape_error", &[], f64::from(round.first_error.is_some()));
        round.first_error
    }
}

impl TextfileRound<'_> {
    fn read_folder(&mut self, folder: &Path) -> Result<(), TextfileError> {
        let mut names = self.files.list(&folder.to_string_lossy())?;
        names.retain(|name| name.ends_with(".prom"));
        names.sort_unstable();
        for path in names.iter().take(MAX_FILES_PER_FOLDER).map(|name| folder.join(name)) {
            let result = self.read_file(&path);
            self.record(&path, result);
        }
        if names.len() > MAX_FILES_PER_FOLDER {
            Err(TextfileError::Limit(MAX_FILES_PER_FOLDER, "files"))
        } else {
            Ok(())
        }
    }

    fn read_file(&mut self, path: &Path) -> Result<(), TextfileError> {
        // Opening a pipe would wait for its writer.
        let file = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(self.files.path(path))?;
        let metadata = file.metadata()?;
        if !metadata.is_file() {
            return Err(TextfileError::NotRegular);
        }
        let bytes_left = self.bytes_left.checked_sub(metadata.len() as usize);
        self.bytes_left = bytes_left.ok_or(TextfileError::Limit(MAX_BYTES >> 20, "MiB in all files"))?;

        let mut text = Vec::new();
        file.take(metadata.len()).read_to_end(&mut text)?;
        let samples = parse_samples(text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&text), self.samples_left)?;
        self.samples_left -= samples.len();

        self.out.add("node_textfile_mtime_seconds", &[("file", &path.to_string_lossy())], metadata.mtime() as f64);
        samples.into_iter().for_each(|(labels, value)| self.out.add_exposed(&labels, value));
        Ok(())
    }

    fn record(&mut self, path: &Path, result: Result<(), TextfileError>) {
        if let Err(error) = result {
            self.first_error.get_or_insert_with(|| format!("textfile {}: {error}", path.display()));
        }
    }
}

/// Returns the pattern itself if nothing matches it.
fn find_folders(files: &HostFiles, pattern: &Path) -> Vec<PathBuf> {
    // A plain path is not opened here, because its file system may hang.
    if !pattern.to_string_lossy().contains(['*', '?', '[']) {
        return vec![pattern.to_owned()];
    }

    let root = files.path("/");
    let found = settings::matching_paths(&root, pattern.strip_prefix("/").unwrap_or(pattern)).unwrap_or_default();
    let host_path = |path: &PathBuf| Some(Path::new("/").join(path.strip_prefix(&root).ok()?));
    let folders: Vec<_> = found.iter().filter(|path| path.is_dir()).filter_map(host_path).collect();
    if folders.is_empty() { vec![pattern.to_owned()] } else { folders }
}

fn parse_samples(text: &[u8], max_samples: usize) -> Result<Vec<(Labels, f64)>, TextfileError> {
    if text.rsplit(|byte| *byte == b'\n').next().is_some_and(|last| !last.trim_ascii().is_empty()) {
        return Err(TextfileError::Unfinished);
    }

    let mut samples = Vec::new();
    let mut labels = LabelBuffer::default();
    ExpositionParser::new(ExpositionFormat::Text, PARSER_OPTIONS).push(text, |item| {
        let ExpositionItem::Sample(sample) = item else { return Ok(()) };
        let ExposedValue::Float(value) = sample.value else { return Ok(()) };
        if sample.time.is_some() {
            return Err(TextfileError::Timestamp);
        }
        if samples.len() == max_samples {
            return Err(TextfileError::Limit(MAX_SAMPLES, "samples in all files"));
        }
        sample.series.read_labels(&mut labels)?;
        samples.push((rewrite_bound(Labels::from_pairs(labels.iter()), sample.kind), value));
        Ok(())
    })?;
    Ok(samples)
}

/// Node exporter serves `le="1.0"` as `le="1"`.
fn rewrite_bound(labels: Labels, kind: Option<MetricKind>) -> Labels {
    let name = match kind {
        Some(MetricKind::Histogram) => BUCKET_LABEL,
        Some(MetricKind::Summary) => QUANTILE_LABEL,
        _ => return labels,
    };
    let Ok(bound) = labels.value(name).parse() else { return labels };
    let mut text = String::new();
    write_bound(&mut text, bound);
    labels.with(name, text.trim_end_matches(".0"))
}
