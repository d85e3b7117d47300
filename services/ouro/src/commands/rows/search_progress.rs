//! Shows the progress and the first lines of a long search on the terminal. Ctrl-C cancels it.

use crate::commands::rows::result_table::format_data;
use anyhow::{Context, anyhow, bail};
use client::http::{ApiClient, parse_response};
use client::query_response::{QueryData, StreamResult};
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use printing::{format_local_time, printable};
use serde::Deserialize;
use std::time::Duration;
use tokio::time::timeout;

/// A proxy that buffers responses passes nothing on before the answer.
const MAX_SILENCE: Duration = Duration::from_secs(150);
const PREVIEW_LINES: usize = 5;
const PREVIEW_CHARACTERS: usize = 120;
/// The status of a process that SIGINT has ended.
const INTERRUPTED_STATUS: i32 = 130;

#[derive(Deserialize)]
#[serde(tag = "status", rename_all = "lowercase")]
enum SearchMessage {
    Running { progress: ReportedProgress, data: Option<FoundStreams> },
    Error { error: String },
    Success {},
}

#[derive(Default, Deserialize)]
struct ReportedProgress {
    searched: Option<f64>,
    bytes: u64,
}

#[derive(Deserialize)]
struct FoundStreams {
    result: Vec<StreamResult>,
}

/// What the server has reported so far.
#[derive(Default)]
struct RunningSearch {
    unfinished_line: Vec<u8>,
    progress: ReportedProgress,
    streams: Vec<StreamResult>,
}

/// Returns the server's answer to a log query. If that fails or is cancelled, prints the lines that were found.
pub async fn search_lines(client: &ApiClient, path: &str, mut params: Vec<(&str, String)>) -> anyhow::Result<String> {
    params.push(("progress", "true".to_owned()));
    let response = within_deadline(client.open_stream(path, &params, "*/*")).await??;
    if response.headers().get("content-type").is_none_or(|kind| kind != "application/x-ndjson") {
        return Ok(within_deadline(response.text()).await??);
    }

    let bar = ProgressBar::new_spinner().with_style(ProgressStyle::with_template("{spinner} {msg}")?);
    let mut search = RunningSearch::default();
    let answer = tokio::select! {
        answer = search.follow(response, &bar) => answer,
        Ok(()) = tokio::signal::ctrl_c() => Err(anyhow!("cancelled")),
    };
    bar.finish_and_clear();
    // The handler of the signal stays installed.
    tokio::spawn(async {
        if tokio::signal::ctrl_c().await.is_ok() {
            std::process::exit(INTERRUPTED_STATUS);
        }
    });

    let summary = search.summary();
    if answer.is_err() && !search.streams.is_empty() {
        print!("{}", format_data(QueryData::Streams(search.streams)));
    }
    answer.with_context(|| format!("the search is incomplete ({summary})"))
}

async fn within_deadline<T>(step: impl Future<Output = T>) -> anyhow::Result<T> {
    timeout(MAX_SILENCE, step).await.map_err(|_| anyhow!("the server has sent nothing for {MAX_SILENCE:?}"))
}

impl RunningSearch {
    async fn follow(&mut self, mut response: reqwest::Response, bar: &ProgressBar) -> anyhow::Result<String> {
        while let Some(chunk) = within_deadline(response.chunk()).await?? {
            if let Some(answer) = self.read_chunk(&chunk)? {
                return Ok(answer);
            }
            bar.set_message(format!("{}; Ctrl-C stops{}", self.summary(), self.preview()));
            bar.tick();
        }
        bail!("the server closed the connection")
    }

    /// Returns the answer once it is complete.
    fn read_chunk(&mut self, chunk: &[u8]) -> anyhow::Result<Option<String>> {
        for part in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.unfinished_line.extend_from_slice(part);
            if !part.ends_with(b"\n") {
                break;
            }

            let line = std::mem::take(&mut self.unfinished_line);
            match parse_response(&line)? {
                SearchMessage::Success {} => return Ok(Some(String::from_utf8(line)?)),
                SearchMessage::Error { error } => bail!("{error}"),
                SearchMessage::Running { progress, data } => {
                    self.progress = progress;
                    if let Some(data) = data {
                        self.streams = data.result;
                    }
                }
            }
        }
        Ok(None)
    }

    fn summary(&self) -> String {
        let searched = self.progress.searched.map(|fraction| format!("{}% searched, ", (100.0 * fraction) as u32));
        let count: usize = self.streams.iter().map(|stream| stream.values.len()).sum();
        format!("{}{} read, {count} found", searched.unwrap_or_default(), HumanBytes(self.progress.bytes))
    }

    /// Returns the starts of the newest lines, each after a line break.
    fn preview(&self) -> String {
        let values = self.streams.iter().flat_map(|stream| &stream.values);
        let mut lines: Vec<(i64, &str)> = values.map(|(time, line)| (time.parse().unwrap_or(0), &**line)).collect();
        lines.sort();

        let row = |(time, line): &(i64, &str)| {
            let start: String = printable(line).replace(['\n', '\t'], " ").chars().take(PREVIEW_CHARACTERS).collect();
            format!("\n{}  {start}", format_local_time(*time))
        };
        lines[lines.len().saturating_sub(PREVIEW_LINES)..].iter().map(row).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPORTS: &str = concat!(
        r#"{"status":"running","progress":{"searched":null,"bytes":0},"#,
        r#""data":{"resultType":"streams","result":[{"stream":{},"values":[["1","é\u001b[2J\nb"]]}]}}"#,
        "\n",
        r#"{"status":"running","progress":{"searched":0.259,"bytes":2048}}"#,
        "\n",
    );

    #[test]
    fn reports_are_read_from_any_chunks() {
        for size in [1, 7, REPORTS.len()] {
            let mut search = RunningSearch::default();
            assert!(REPORTS.as_bytes().chunks(size).all(|chunk| search.read_chunk(chunk).expect("valid").is_none()));
            assert_eq!(search.summary(), "25% searched, 2.00 KiB read, 1 found");
            assert!(search.preview().ends_with("  é\\x1b[2J b"), "{}", search.preview());
        }
    }

    #[test]
    fn the_last_line_is_the_answer_or_an_error() {
        let read = |text: &str| RunningSearch::default().read_chunk(text.as_bytes()).map_err(|error| error.to_string());
        let answer = "{\"status\":\"success\",\"data\":{}}\n";
        assert_eq!(read(answer), Ok(Some(answer.to_owned())));
        assert_eq!(read("{\"code\":504,\"error\":\"late\",\"status\":\"error\"}\n"), Err("late".to_owned()));
        assert_eq!(read("<html>\n"), Err("cannot parse the response".to_owned()));
    }
}
