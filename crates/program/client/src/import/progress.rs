//! Shows how far an import is, and what it has left out.

use anyhow::ensure;
use indicatif::{HumanCount, HumanDuration, ProgressBar, ProgressFinish, ProgressStyle};
use model::Signal;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// Without a terminal, the progress is printed this often.
const LINE_INTERVAL: Duration = Duration::from_secs(10);

pub struct ImportProgress {
    /// Counts the weights of windows.
    bar: ProgressBar,
    rows: Cell<u64>,
    last_line: Cell<Instant>,
    warnings: RefCell<BTreeSet<String>>,
    errors: RefCell<BTreeSet<String>>,
}

pub fn format_rows(rows: u64, signal: Signal) -> String {
    format!("{} {}", HumanCount(rows), if signal == Signal::Logs { "lines" } else { "samples" })
}

impl ImportProgress {
    pub fn new() -> ImportProgress {
        let bar = ProgressBar::new(0).with_finish(ProgressFinish::AndClear);
        if let Ok(style) = ProgressStyle::with_template("{bar:30} {msg}") {
            bar.set_style(style);
        }
        ImportProgress {
            bar,
            rows: Cell::new(0),
            last_line: Cell::new(Instant::now()),
            warnings: RefCell::default(),
            errors: RefCell::default(),
        }
    }

    pub fn add_work(&self, weight: u64) {
        self.bar.inc_length(weight);
    }

    pub fn advance(&self, weight: u64, rows: u64, signal: Signal) {
        self.bar.inc(weight);
        self.rows.set(self.rows.get() + rows);

        let share = self.bar.position() as f64 / self.bar.length().unwrap_or(0).max(1) as f64;
        let mut text = format!("{:.0}%, {}", 100.0 * share, format_rows(self.rows.get(), signal));
        if let Ok(left) = Duration::try_from_secs_f64(self.bar.elapsed().as_secs_f64() * (1.0 - share) / share) {
            text += &format!(", {} left", HumanDuration(left));
        }
        self.show(text);
    }

    /// Replaces the text beside the bar.
    pub fn show(&self, text: String) {
        if self.bar.is_hidden() && self.last_line.get().elapsed() >= LINE_INTERVAL {
            self.last_line.set(Instant::now());
            eprintln!("{text}");
        }
        self.bar.set_message(text);
    }

    /// The text may have names from the source.
    pub fn print(&self, text: &str) {
        self.bar.suspend(|| eprintln!("{}", text.replace(char::is_control, " ")));
    }

    pub fn warn_once(&self, text: String) {
        if self.warnings.borrow_mut().insert(text.clone()) {
            self.print(&format!("warning: {text}"));
        }
    }

    /// The import continues, and fails at its end.
    pub fn report_error(&self, text: String) {
        if self.errors.borrow_mut().insert(text.clone()) {
            self.print(&format!("error: {text}"));
        }
    }

    pub fn finish(self) -> anyhow::Result<()> {
        let count = self.errors.borrow().len();
        ensure!(count == 0, "the import is incomplete; see the errors above ({count})");
        Ok(())
    }
}
