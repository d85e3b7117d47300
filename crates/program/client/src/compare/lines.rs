//! Reads all lines of a query from both systems in step, up to their first difference.

use super::answer::{IgnoredLabels, describe_difference, show_value};
use super::systems::ComparedSystems;
use crate::export::logs::{ExportedLine, LineSink, count_lines, export_lines};
use crate::export::progress::ExportProgress;
use crate::http::ApiClient;
use crate::source_lines::{CountableBatch, LineBatcher, OBSERVED_TIME, ReturnedLine, audit_batch, normalize_text};
use anyhow::Context;
use futures::future::LocalBoxFuture;
use logql::ast::{LogExpr, PipelineStage};
use model::{Labels, RuleLanguage, TimeRange};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use tokio::sync::mpsc;

const BATCH_BYTES: usize = 16 << 20;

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

/// How often the old system and Ouro have each line of one time.
type LineCopies = BTreeMap<(Labels, String), [usize; 2]>;
type SentLines = anyhow::Result<VecDeque<ComparedLine>>;

struct PageSender<'a> {
    pages: mpsc::Sender<SentLines>,
    ignored: &'a IgnoredLabels,
    client: &'a ApiClient,
    query: &'a LogExpr,
    batcher: LineBatcher,
}

struct LineReader {
    pages: mpsc::Receiver<SentLines>,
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
    let [(old_sender, old), (own_sender, own)] = [old_client, &systems.ouro].map(|client| {
        let (sender, receiver) = mpsc::channel(1);
        let batcher = LineBatcher::new(TimeRange::new(range.start, range.end - 1), BATCH_BYTES);
        let reader = LineReader { pages: receiver, page: VecDeque::new() };
        (PageSender { pages: sender, ignored: &ignored, client, query, batcher }, reader)
    });

    let send = async {
        tokio::join!(old_sender.send_all(range), own_sender.send_all(range));
        std::future::pending().await
    };
    tokio::select! {
        comparison = compare_readers([old, own], limit) => comparison,
        never = Box::pin(send) => never,
    }
}

async fn compare_readers(mut readers: [LineReader; 2], limit: Option<usize>) -> anyhow::Result<LineComparison> {
    let mut lines = 0;
    loop {
        let times = [readers[0].next_time().await?, readers[1].next_time().await?];
        let Some(time) = times.into_iter().flatten().min() else { return Ok(LineComparison::Equal { lines }) };

        // The order of lines with one time is open.
        let mut copies: LineCopies = BTreeMap::new();
        for (side, reader) in readers.iter_mut().enumerate() {
            while reader.next_time().await? == Some(time)
                && let Some(line) = reader.page.pop_front()
            {
                copies.entry((line.labels, line.text)).or_default()[side] += 1;
            }
        }

        if let Some(((labels, text), counts)) = copies.iter().find(|(_, counts)| is_unequal(**counts))
            && !differs_only_in_form(&copies)
        {
            let shown = counts.map(|count| show_copies(text, count));
            return Ok(LineComparison::Different(describe_difference(labels, time, shown)));
        }
        if limit.is_some_and(|limit| lines >= limit) {
            return Ok(LineComparison::Truncated { lines, time });
        }
        lines += copies.len();
    }
}

/// Loki keeps a resent line twice if it reaches another shard of its stream.
fn is_unequal([old, own]: [usize; 2]) -> bool {
    own == 0 || own > old
}

/// The systems write the structured values of OTLP differently.
fn differs_only_in_form(copies: &LineCopies) -> bool {
    let mut joined = LineCopies::new();
    for ((labels, text), [old, own]) in copies.iter().filter(|(_, counts)| is_unequal(**counts)) {
        let labels = Labels::from_pairs(labels.iter().map(|(name, value)| (name, normalize_text(value))));
        let sums = joined.entry((labels, normalize_text(text))).or_default();
        *sums = [sums[0] + old, sums[1] + own];
    }
    !joined.into_values().any(is_unequal)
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
    async fn send_all(mut self, range: &Range<i64>) {
        if let Err(error) = self.send_range(range).await {
            let _ = self.pages.send(Err(error)).await;
        }
    }

    async fn send_range(&mut self, range: &Range<i64>) -> anyhow::Result<()> {
        export_lines(self.client, self.query, range, self, &mut ExportProgress::without_bar()).await?;
        let batch = self.batcher.take_last();
        self.send_batch(batch).await
    }

    async fn send_batch(&self, mut batch: CountableBatch) -> anyhow::Result<()> {
        // A difference in the lines tells more than a failed audit.
        let audited = self.complete_batch(&mut batch).await;
        let page = batch.lines.into_iter().map(|line| self.convert_line(line)).collect();
        self.pages.send(Ok(page)).await.ok().context("the comparison has ended")?;
        audited
    }

    async fn complete_batch(&self, batch: &mut CountableBatch) -> anyhow::Result<()> {
        if self.client.is_ouro() || !self.query.stages.iter().all(|stage| matches!(stage, PipelineStage::Line(_))) {
            return Ok(());
        }
        match count_lines(self.client, self.query, batch.range).await {
            Ok(stated) => audit_batch(self.client, self.query, batch, stated, &drop).await,
            Err(error) if error.is_not_found() => Ok(()),
            Err(error) => Err(error.source.context("the old system cannot count them")),
        }
    }

    fn convert_line(&self, line: ReturnedLine) -> ComparedLine {
        // Only Ouro keeps the observed time of a record that has no other.
        let is_redundant = |name, value: &str| name == OBSERVED_TIME && value.parse() == Ok(line.time);
        let labels = Labels::from_pairs(
            line.fields().filter(|&(name, value)| !self.ignored.contains(name) && !is_redundant(name, value)),
        );
        ComparedLine { time: line.time, labels, text: line.text }
    }
}

impl LineSink for PageSender<'_> {
    fn add_lines(&mut self, lines: Vec<ExportedLine>) -> LocalBoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            for line in ReturnedLine::from_page(&lines) {
                if let Some(batch) = self.batcher.push(line) {
                    self.send_batch(batch).await?;
                }
            }
            Ok(())
        })
    }

    fn line_count(&self) -> u64 {
        self.batcher.line_count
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
            ("1e+21", "1e21", None, "Equal"),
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
