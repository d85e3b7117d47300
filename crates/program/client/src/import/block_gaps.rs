//! Reports the history of a folder or bucket that an import of its raw blocks leaves behind.

use super::args::ImportArgs;
use super::block_listing::ListedBlock;
use super::progress::ImportProgress;
use model::{Matcher, TimeRange};
use printing::format_millis;
use tsdb::RawCoverage;

const DOWNSAMPLED_ADVICE: &str = "Ouro imports only raw samples. Restore the raw blocks and run the command again, or \
    keep Thanos for these times. --from, --to or a --match on external labels leaves them out.";

pub struct GapReporter<'a> {
    pub args: &'a ImportArgs,
    pub progress: &'a ImportProgress,
    /// Of `--from` and `--to`.
    pub range: TimeRange,
    pub matchers: &'a [Matcher],
}

impl GapReporter<'_> {
    /// Samples before `oldest_time` have expired in Ouro, so raw ones would not be imported either.
    pub fn report_downsampled(&self, downsampled: &[ListedBlock], raw: &[ListedBlock], oldest_time: i64) {
        let coverage = RawCoverage::new(&Vec::from_iter(raw.iter().map(|block| &block.meta)));
        let mut has_errors = false;
        for ListedBlock { name, meta, .. } in downsampled.iter().filter(|block| block.meta.may_match(self.matchers)) {
            for gap in coverage.find_gaps(meta, self.range) {
                let times = format!("from {} to {}", format_millis(gap.min), format_millis(gap.max + 1));
                if gap.max < oldest_time {
                    self.progress.print(&format!(
                        "warning: skipping {name} {times}, which is downsampled and has expired (limits.retention.metrics)"
                    ));
                    continue;
                }

                has_errors = true;
                let labels = meta.producer_labels();
                self.progress.report_error(format!(
                    "cannot read {name}: it is downsampled, and the raw samples of {labels} {times} are gone"
                ));
            }
        }

        if has_errors {
            self.progress.print(DOWNSAMPLED_ADVICE);
        }
    }

    /// The write-ahead log of a data folder has the samples after its newest block.
    pub fn report_write_ahead_log(&self, tenant: &str, blocks: &[ListedBlock]) {
        let end = blocks.iter().map(|block| block.meta.times().max + 1).max();
        let alternative = match end {
            Some(end) if self.range.max < end => return,
            Some(end) => format!(", or leave them out with --to {}", format_millis(end)),
            None => String::new(),
        };
        let folder = if tenant.is_empty() { "wal".to_owned() } else { format!("{tenant}/wal") };
        self.progress.report_error(format!(
            "cannot read {folder}: its samples are in no block yet; import a snapshot{alternative}"
        ));
    }

    /// The range has bounds even if the user has set none.
    pub fn report_unstorable_times(&self, blocks: &[ListedBlock]) {
        for ListedBlock { name, meta, .. } in blocks.iter().filter(|block| block.meta.may_match(self.matchers)) {
            let is_too_old = self.args.from.is_none() && meta.times().min < self.range.min;
            let is_too_new = self.args.to.is_none() && meta.times().max > self.range.max;
            if is_too_old || is_too_new {
                self.progress.report_error(format!(
                    "{name} has times before 1970 or after tomorrow; leave them out with --from or --to"
                ));
            }
        }
    }
}
