//! Messages of `ouro push`: changes immediately, and ongoing problems every 30 seconds.

use super::batch::BatchReader;
use indicatif::{ProgressBar, ProgressStyle};
use printing::format_seconds;
use std::time::Duration;
use tokio::time::Instant;

/// How often ongoing problems are reported.
const REPEAT_INTERVAL: Duration = Duration::from_secs(30);

/// Number of entries by result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PushTotals {
    pub stored: u64,
    /// Rejected by the server, so that a retry cannot help.
    pub refused: u64,
    /// Lines without a time, which got their arrival time.
    pub undated: u64,
    /// Lines that continue an entry, as in a stack trace. The other counts leave them out.
    pub joined: u64,
    /// First and last time of the lines that were sent.
    pub times: Option<(i64, i64)>,
}

impl PushTotals {
    pub fn add(&mut self, stored: u64, undated: u64, times: (i64, i64)) {
        self.stored += stored;
        self.undated += undated;
        let (first, last) = self.times.unwrap_or(times);
        self.times = Some((first.min(times.0), last.max(times.1)));
    }

    /// Returns the line that is printed at the end.
    pub fn summary(&self) -> String {
        let mut text = format!("{} {} stored", self.stored, if self.stored == 1 { "line is" } else { "lines are" });
        // The server does not say which lines it refused, so the times of the stored ones are unknown then.
        if let Some((first, last)) = self.times.filter(|_| self.refused == 0) {
            let [first, last] = [first, last].map(|nanos| format_seconds(nanos.div_euclid(1_000_000_000)));
            text += &format!(", from {first} to {last}");
        }
        if self.undated > 0 && self.undated < self.stored {
            text += &format!("; {} of them have no time and got their arrival time", self.undated);
        } else if self.undated == 1 {
            text += "; it has no time and got its arrival time";
        } else if self.undated > 0 {
            text += "; they have no time and got their arrival time";
        }
        match self.joined {
            0 => {}
            1 => text += "; 1 more line was joined to the line before it",
            joined => text += &format!("; {joined} more lines were joined to the lines before them"),
        }
        text
    }
}

/// Prints messages on standard error, together with a progress bar on a terminal.
#[derive(Clone)]
pub struct PushReporter {
    bar: ProgressBar,
}

impl PushReporter {
    /// `len` is the size of the input, if it is known.
    pub fn new(len: Option<u64>) -> PushReporter {
        let (bar, style) = match len {
            Some(len) => (ProgressBar::new(len), "{bar:30} {bytes}/{total_bytes}  {bytes_per_sec}  {msg}"),
            None => (ProgressBar::new_spinner(), "{spinner} {bytes}  {bytes_per_sec}  {msg}"),
        };
        if let Ok(style) = ProgressStyle::with_template(style) {
            bar.set_style(style);
        }
        PushReporter { bar }
    }

    pub fn add_bytes_read(&self, bytes: u64) {
        self.bar.inc(bytes);
    }

    pub fn show_totals(&self, totals: &PushTotals) {
        self.bar.set_message(format!("{} lines", totals.stored));
    }

    pub fn print_message(&self, text: &str) {
        self.bar.suspend(|| eprintln!("ouro: {text}"));
    }

    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}

/// Reports problems in the input: the first immediately, then at most every 30 seconds, and the rest at the end.
#[derive(Default)]
pub struct NoticeReport {
    next: Option<Instant>,
}

impl NoticeReport {
    pub fn report_notices(&mut self, batches: &mut BatchReader, report: &PushReporter, is_last: bool) {
        if !is_last && self.next.is_some_and(|next| Instant::now() < next) {
            return;
        }
        let notices = batches.take_notices();
        if !notices.is_empty() {
            self.next = Some(Instant::now() + REPEAT_INTERVAL);
            notices.iter().for_each(|notice| report.print_message(&notice.to_string()));
        }
    }
}

/// An ongoing problem. It is reported when it starts, and then every 30 seconds.
#[derive(Debug, Default)]
pub struct OngoingProblem {
    began: Option<Instant>,
    last_reported: Option<Instant>,
}

impl OngoingProblem {
    /// Returns whether to report the problem now.
    pub fn should_report(&mut self) -> bool {
        let now = Instant::now();
        self.began.get_or_insert(now);
        let is_due = self.last_reported.is_none_or(|said| now >= said + REPEAT_INTERVAL);
        if is_due {
            self.last_reported = Some(now);
        }
        is_due
    }

    /// Ends the problem. Returns how long it lasted, if there was one.
    pub fn resolve(&mut self) -> Option<Duration> {
        self.last_reported = None;
        self.began.take().map(|began| began.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_has_counts_and_times() {
        let mut totals = PushTotals::default();
        assert_eq!(totals.summary(), "0 lines are stored");
        totals.add(2, 0, (1_797_756_844_000_000_000, 1_797_756_845_000_000_000));
        totals.add(1, 1, (1_797_756_846_500_000_000, 1_797_756_846_500_000_000));
        let want = "3 lines are stored, from 2026-12-20T08:54:04Z to 2026-12-20T08:54:06Z; 1 of them have no time and got \
                    their arrival time";
        assert_eq!(totals.summary(), want);
        let totals = PushTotals { refused: 1, joined: 7, undated: 0, ..totals };
        assert_eq!(totals.summary(), "3 lines are stored; 7 more lines were joined to the lines before them");
    }

    #[tokio::test(start_paused = true)]
    async fn ongoing_problems_are_reported_repeatedly() {
        let mut state = OngoingProblem::default();
        assert_eq!((state.resolve(), state.should_report(), state.should_report()), (None, true, false));
        tokio::time::advance(REPEAT_INTERVAL).await;
        assert_eq!((state.should_report(), state.should_report()), (true, false));
        assert_eq!((state.resolve(), state.resolve()), (Some(REPEAT_INTERVAL), None));
        assert!(state.should_report());
    }
}
