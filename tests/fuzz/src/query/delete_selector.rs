//! A delete request that is accepted hides the lines that its query returns, except for failed comparisons. The first
//! line is the query. Each further one is a row, with the metadata `user` before a tab.

use super::logql_stages::SinglePage;
use control::deletes::{DeleteProgress, DeleteRequest};
use delete_filter::{HiddenRows, check_new_selector};
use eval::source::LogDirection;
use logql::{LogqlOptions, parse, select_entries};
use model::{Labels, LogPage, Signal, TimeRange};

pub const SEEDS: &[&[u8]] = &[
    b"{app=\"x\"} | user=\"ada\" |= \"in\"\nada\tin\nbob\tin\nout",
    b"{app=\"x\"} | json | status >= 500 or user=~\"a.*\"\n{\"status\":500}\nada\t{\n{\"status\":\"none\"}",
];

pub fn run(data: &[u8]) {
    let Some((query, rows)) = str::from_utf8(data).ok().and_then(|text| text.split_once('\n')) else { return };
    if query.is_empty() || check_new_selector(Signal::Logs, query).is_err() {
        return;
    }

    let mut page = LogPage::new(Labels::from_pairs([("app", "x")]));
    for (time, row) in (0..).zip(rows.lines()) {
        match row.split_once('\t') {
            Some((user, line)) => page.push(time, line, Labels::from_pairs([("user", user)])),
            None => page.push(time, row, Labels::empty()),
        }
    }
    let end = page.len() as i64;
    let request = DeleteRequest {
        version: 1,
        signal: Signal::Logs,
        query: query.to_owned(),
        start: 0,
        end,
        created: 0,
        progress: DeleteProgress::Received,
    };
    let hidden = HiddenRows::from_requests([&request]).expect("an accepted request can be read");
    let shown = hidden.remove_hidden(page.clone()).times;
    if !hidden.may_hide(&page.labels, TimeRange::ALL) {
        return assert_eq!(shown, page.times);
    }

    let expr = parse(query).expect("an accepted request is a query");
    let source = SinglePage(page.clone());
    let options = LogqlOptions::default();
    let Ok(streams) = select_entries(&source, &expr, 0, end, page.len(), LogDirection::Forward, &options) else {
        return;
    };
    let mut all: Vec<i64> = streams.iter().flat_map(|stream| &stream.entries).map(|entry| entry.time_ns).collect();
    all.extend(shown);
    all.sort_unstable();
    // Numbers and addresses have digits or colons. A line whose comparison fails is both returned and kept.
    if query.contains(|c: char| c.is_ascii_digit() || matches!(c, ':' | '\\')) {
        all.dedup();
    }
    assert_eq!(all, page.times);
}
