//! Exports lines with the same time if there are more than fit into a response. They are requested in parts, with
//! filters on the text.

use super::{LineFetcher, LineSink};
use crate::export::progress::ExportProgress;
use crate::export::range::format_time;
use anyhow::bail;
use logql::ast::{LineFilterExpr, LineMatch, LineOp, LogExpr, PipelineStage};

/// Writes the lines of a query that have this time.
pub async fn write_lines_at(
    source: &LineFetcher<'_>,
    query: &LogExpr,
    time: i64,
    sink: &mut dyn LineSink,
    progress: &mut ExportProgress,
) -> anyhow::Result<()> {
    let mut parts = vec![query.clone()];
    while let Some(part) = parts.pop() {
        let lines = match source.fetch_lines(&part, &(time..time + 1)).await {
            Ok(lines) => lines,
            Err(error) => {
                progress.wait_to_retry(error).await?;
                parts.push(part);
                continue;
            }
        };
        if lines.len() < source.limit {
            sink.add_lines(lines).await?;
            progress.set_rows(sink.line_count());
            continue;
        }
        let texts: Vec<&str> = lines.iter().filter_map(|line| line.text.as_utf8().ok()).collect();
        let Some(test) = split_pattern(&texts) else {
            bail!(
                "{} or more lines have the same time, {}, and the same text, but a response has at most {} lines \
                 (limits.max_log_rows); use a selector with fewer streams",
                lines.len(),
                format_time(time),
                source.limit,
            );
        };
        for op in [LineOp::Matches, LineOp::NotMatches] {
            let filter = LineFilterExpr { op, alternatives: vec![LineMatch::Text(test.clone())] };
            let mut part = part.clone();
            part.stages.push(PipelineStage::Line(filter));
            parts.push(part);
        }
    }
    Ok(())
}

/// Returns a regular expression that matches some of the texts, but not all. `None` if all texts are equal.
fn split_pattern<'t>(texts: &[&'t str]) -> Option<String> {
    let first = texts.first()?;
    let common = |a: &'t str, b: &str| {
        let same = a.chars().zip(b.chars()).take_while(|(a, b)| a == b).map(|(a, _)| a.len_utf8()).sum();
        &a[..same]
    };
    let common = texts.iter().fold(*first, |so_far, text| common(so_far, text));
    // The character after the common prefix; `None` where a text ends.
    let mut next: Vec<Option<char>> = texts.iter().map(|text| text[common.len()..].chars().next()).collect();
    next.sort_unstable();
    let last = next[next.len() - 1];
    let below = next.partition_point(|next| *next < last);
    let upto = next[..below].get((next.len() - 1) / 2).or(next[..below].last())?;
    let begin = escape_text(common);
    Some(match upto {
        Some(upto) => format!(r"^{begin}[\x{{0}}-\x{{{:x}}}]", u32::from(*upto)),
        None => format!(r"^{begin}$"),
    })
}

/// Escapes a text for use in a regular expression.
fn escape_text(text: &str) -> String {
    let is_plain = |c: &char| c.is_alphanumeric() || *c == ' ' || *c == '_';
    text.chars().map(|c| if is_plain(&c) { c.to_string() } else { format!(r"\x{{{:x}}}", u32::from(c)) }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use logql::CompiledLineFilter;

    fn matched(texts: &[&str]) -> Option<usize> {
        let filter = LineFilterExpr { op: LineOp::Matches, alternatives: vec![LineMatch::Text(split_pattern(texts)?)] };
        let test = CompiledLineFilter::new(&filter).expect("an expression");
        Some(texts.iter().filter(|text| test.keeps(text)).count())
    }

    #[test]
    fn texts_are_divided() {
        for (texts, want) in [
            (&["a", "b"][..], Some(1)),
            (&["", "b"], Some(1)),
            (&["a", "a", "a", "b"], Some(3)),
            (&["a", "b", "b", "b"], Some(1)),
            (&["GET /[1]", "GET /[2]", "GET /[3]", "GET /[4]"], Some(2)),
            (&["{\"a\\\n.*é1", "{\"a\\\n.*é2", "{\"a\\\n.*é"], Some(1)),
            (&["same", "same"], None),
            (&["", ""], None),
            (&[], None),
        ] {
            assert_eq!(matched(texts), want, "{texts:?}");
        }
    }
}
