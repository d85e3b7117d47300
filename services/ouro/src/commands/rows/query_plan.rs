//! `ouro query --explain`: the plans of a LogQL query, and what it skipped and read.

use anyhow::Context;
use client::http::parse_response;
use serde::Deserialize;

#[derive(Deserialize)]
struct ExplainedResponse {
    data: ExplainedData,
}

#[derive(Deserialize)]
struct ExplainedData {
    explain: Option<Explanation>,
}

#[derive(Deserialize)]
struct Explanation {
    plans: Vec<SelectorPlan>,
    reads: Vec<ExplainedRead>,
    counts: ExplainedCounts,
}

#[derive(Deserialize)]
struct ExplainedRead {
    tenant: String,
    source: String,
    count: u64,
    runs_on: String,
    hides_rows: bool,
    added_labels: Vec<String>,
}

#[derive(Deserialize)]
struct SelectorPlan {
    selector: String,
    index: Option<String>,
    stages: Vec<String>,
    dropped: Vec<String>,
    /// `None` stands for all labels.
    labels: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct ExplainedCounts {
    objects_skipped: u64,
    groups_skipped: u64,
    groups_read: u64,
    rows_skipped: u64,
    rows_counted: u64,
    rows_read: u64,
    lines_built: u64,
    bytes_decoded: u64,
}

/// Formats the explanation in the JSON response to a query. Fails if it has none.
pub fn format_explanation(response: &str) -> anyhow::Result<String> {
    let response: ExplainedResponse = parse_response(response.as_bytes())?;
    let explanation = response.data.explain.context("the server returned no plan")?;

    let mut paragraphs: Vec<String> = explanation.plans.iter().map(format_plan).collect();
    let reads: Vec<String> = explanation.reads.iter().map(format_read).collect();
    paragraphs.push(format_row("reads", &reads.join("\n")) + &format_counts(&explanation.counts));
    Ok(paragraphs.join("\n"))
}

fn format_plan(plan: &SelectorPlan) -> String {
    let labels = plan.labels.as_ref().map_or_else(|| "all".to_owned(), |names| names.join(", "));
    let rows = [
        format_row("selector", &plan.selector),
        format_row("index", plan.index.as_deref().unwrap_or("not used")),
        format_row("stages", &plan.stages.join("\n")),
        format_row("dropped", &plan.dropped.join("\n")),
        format_row("labels read", &labels),
    ];
    rows.concat()
}

fn format_read(read: &ExplainedRead) -> String {
    let ExplainedRead { tenant, source, count, runs_on, .. } = read;
    let mut text = format!("{tenant}: {} ({count}) on {runs_on}", source.replace('_', " "));
    if read.hides_rows {
        text += ", without hidden rows";
    }
    if !read.added_labels.is_empty() {
        text += &format!(", with {}", read.added_labels.join(" and "));
    }
    text
}

fn format_counts(counts: &ExplainedCounts) -> String {
    let ExplainedCounts { groups_skipped, groups_read, rows_skipped, rows_counted, rows_read, .. } = counts;
    let rows = [
        format_row("objects", &format!("{} skipped", counts.objects_skipped)),
        format_row("row groups", &format!("{groups_skipped} skipped, {groups_read} read")),
        format_row("rows", &format!("{rows_skipped} skipped, {rows_counted} from stored counts, {rows_read} read")),
        format_row("lines built", &counts.lines_built.to_string()),
        format_row("bytes decoded", &counts.bytes_decoded.to_string()),
    ];
    rows.concat()
}

/// Aligns all lines of `value` beside `name`.
fn format_row(name: &str, value: &str) -> String {
    let value = if value.is_empty() { "none" } else { value };
    let names = std::iter::once(name).chain(std::iter::repeat(""));
    let lines: Vec<String> = names.zip(value.lines()).map(|(name, line)| format!("{name:15}{line}\n")).collect();
    lines.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plans_and_counts_are_aligned() {
        let response = r#"{"data": {"explain": {
            "plans": [{"selector": "{a=`b`}", "index": "x", "stages": ["|= `x`", "| json"], "dropped": [], "labels": null}],
            "reads": [
                {"tenant": "a", "source": "heads", "count": 1, "runs_on": "leader", "hides_rows": false, "added_labels": []},
                {"tenant": "a", "source": "row_groups", "count": 2, "runs_on": "peer", "hides_rows": true,
                    "added_labels": ["x", "y"]}],
            "counts": {"groups_skipped": 1, "groups_read": 2, "rows_skipped": 3, "rows_counted": 4, "rows_read": 5,
                "lines_built": 6, "bytes_decoded": 7, "objects_skipped": 8}}}}"#;
        let want = "\
selector       {a=`b`}
index          x
stages         |= `x`
               | json
dropped        none
labels read    all

reads          a: heads (1) on leader
               a: row groups (2) on peer, without hidden rows, with x and y
objects        8 skipped
row groups     1 skipped, 2 read
rows           3 skipped, 4 from stored counts, 5 read
lines built    6
bytes decoded  7
";
        assert_eq!(format_explanation(response).expect("a plan"), want);
    }

    #[test]
    fn a_response_without_a_plan_is_an_error() {
        let error = format_explanation(r#"{"data": {"result": []}}"#).expect_err("no plan");
        assert!(error.to_string().contains("no plan"), "{error}");
    }
}
