//! Reads all lines of a query from both systems in step, up to their first difference.

use super::answer::{IgnoredLabels, describe_difference, show_value};
use super::systems::ComparedSystems;
use crate::export::logs::{ExportedLine, LineSink, export_lines};
use crate::export::progress::ExportProgress;
use crate::http::ApiClient;
use anyhow::Context;
use futures::future::LocalBoxFuture;
use logql::ast::LogExpr;
use model::{Labels, RuleLanguage};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use tokio::sync::mpsc;

#[derive(Debug, PartialEq)]
pub enum LineComparison {
    Equal {
        lines: usize,
    },
    /// The lines before `time` are equal. The others were not read.
    Truncated {
        lines: usize,
        time: i64,
    },
    Different(String),
}

struct ComparedLine {
    time: i64,
    /// With metadata and parsed labels.
    labels: Labels,
    text: String,
}

type LinePage = anyhow::Result<VecDeque<ComparedLine>>;

struct PageSender<'a> {
    pages: mpsc::Sender<LinePage>,
    ignored: &'a IgnoredLabels,
    line_count: u64,
}

struct LineReader {
    pages: mpsc::Receiver<LinePage>,
    page: VecDeque<ComparedLine>,
}

/// Holds a few pages of each system, and the lines of one time. The range is in Unix nanoseconds.
pub async fn compare_lines(
    systems: &ComparedSystems,
    query: &LogExpr,
    range: &Range<i64>,
    limit: Option<usize>,
) -> anyhow::Result<LineComparison> {
    let ignored = systems.ignored_labels(&query.to_string());
    let (old_client, _) = systems.old_system(RuleLanguage::LogQl)?;
    let (old_sender, old) = open_channel(&ignored);
    let (own_sender, own) = open_channel(&ignored);

    let send = async {
        tokio::join!(old_sender.send_all(old_client, query, range), own_sender.send_all(&systems.ouro, query, range));
        std::future::pending().await
    };
    tokio::select! {
        comparison = compare_readers([old, own], limit) => comparison,
        never = Box::pin(send) => never,
    }
}

fn open_channel(ignored: &IgnoredLabels) -> (PageSender<'_>, LineReader) {
    let (sender, receiver) = mpsc::channel(1);
    (PageSender { pages: sender, ignored, line_count: 0 }, LineReader { pages: receiver, page: VecDeque::new() })
}

async fn compare_readers(mut readers: [LineReader; 2], limit: Option<usize>) -> anyhow::Result<LineComparison> {
    let mut lines = 0;
    loop {
        let times = [readers[0].next_time().await?, readers[1].next_time().await?];
        let Some(time) = times.into_iter().flatten().min() else { return Ok(LineComparison::Equal { lines }) };

        // The order of lines with one time is open.
        let mut copies: BTreeMap<(Labels, String), [usize; 2]> = BTreeMap::new();
        for (side, reader) in readers.iter_mut().enumerate() {
            while reader.next_time().await? == Some(time)
                && let Some(line) = reader.page.pop_front()
            {
                copies.entry((line.labels, line.text)).or_default()[side] += 1;
            }
        }

        for ((labels, text), &[old, own]) in &copies {
            // Loki keeps a resent line twice if it reaches another shard of its stream.
            if own == 0 || own > old {
                let shown = [old, own].map(|count| show_copies(text, count));
                return Ok(LineComparison::Different(describe_difference(labels, time, shown)));
            }
        }
        if limit.is_some_and(|limit| lines >= limit) {
            return Ok(LineComparison::Truncated { lines, time });
        }
        lines += copies.len();
    }
}

fn show_copies(text: &str, count: usize) -> String {
    match count {
        0 => "nothing".to_owned(),
        1 => show_value(&text.into()),
        _ => format!("{} {count} times", show_value(&text.into())),
    }
}

impl LineReader {
    async fn next_time(&mut self) -> anyhow::Result<Option<i64>> {
        while self.page.is_empty()
            && let Some(page) = self.pages.recv().await
        {
            self.page = page?;
        }
        Ok(self.page.front().map(|line| line.time))
    }
}

impl PageSender<'_> {
    /// An error is sent too, so that the reader does not take it for the end of the lines.
    async fn send_all(mut self, client: &ApiClient, query: &LogExpr, range: &Range<i64>) {
        if let Err(error) = export_lines(client, query, range, &mut self, &mut ExportProgress::without_bar()).await {
            let _ = self.pages.send(Err(error)).await;
        }
    }

    fn convert_line(&self, line: &ExportedLine) -> ComparedLine {
        let mut pairs = Vec::new();
        for (name, value) in line.labels.iter().chain(&*line.structured_metadata).chain(&*line.parsed) {
            pairs.push((String::from_utf8_lossy(name.data()), String::from_utf8_lossy(value.data())));
        }
        let labels = Labels::from_pairs(pairs).without(|name| self.ignored.contains(name));
        ComparedLine { time: line.time, labels, text: String::from_utf8_lossy(line.text.data()).into_owned() }
    }
}

impl LineSink for PageSender<'_> {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>> {
        self.line_count += lines.len() as u64;
        let page = lines.iter().map(|line| self.convert_line(line)).collect();
        Box::pin(async move { self.pages.send(Ok(page)).await.ok().context("the comparison has ended") })
    }

    fn line_count(&self) -> u64 {
        self.line_count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a page with one line, whose first digit is its time. Another word is an error.
    fn reader(words: &str) -> LineReader {
        let (sender, pages) = mpsc::channel(9);
        for word in words.split_whitespace() {
            let line = |time| [ComparedLine { time, labels: Labels::empty(), text: word.into() }].into();
            sender.try_send(word[..1].parse().map(line).context("broken")).unwrap();
        }
        LineReader { pages, page: VecDeque::new() }
    }

    #[tokio::test]
    async fn only_whole_answers_are_equal() {
        for (old, own, limit, expected) in [
            ("1a 1b 2c", "1b 1a 2c", None, "Equal { lines: 3 }"),
            ("1a 1a", "1a", None, "Equal"),
            ("1a", "1a 1a", None, "2 times"),
            ("1a 2b", "1a", None, "Ouro has nothing"),
            ("2b", "1a 2b", None, "the old system has nothing"),
            ("1a 2b", "1a 2b", Some(2), "Equal"),
            ("1a 2b 3c", "1a 2b", Some(1), "Truncated { lines: 1, time: 2 }"),
            ("1a error", "1a", None, "broken"),
        ] {
            let found = format!("{:?}", compare_readers([reader(old), reader(own)], limit).await);
            assert!(found.contains(expected), "{old} and {own}: {found}");
        }
    }
}
