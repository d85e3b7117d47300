//! Applies `limits.redact` to imported lines, before they leave this process.

use super::line_parts::{NeighborLines, group_container_lines};
use crate::export::logs::MILLISECOND_NS;
use crate::source_lines::ReturnedLine;
use anyhow::ensure;
use log_stages::{RedactionRun, Redactor, redact_divided_lines};
use model::Labels;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use wire::discover::DETECTED_LEVEL;
use wire::loki::count_unfinished_lines;

pub struct ImportRedactor {
    redactor: Arc<Redactor>,
    pub match_count: u64,
}

impl ImportRedactor {
    pub fn new(redactor: Arc<Redactor>) -> ImportRedactor {
        ImportRedactor { redactor, match_count: 0 }
    }

    /// The lines are in time order. They must differ from each other, and still do afterwards.
    pub fn redact_lines(&mut self, lines: &mut [ReturnedLine], neighbors: &NeighborLines) -> anyhow::Result<()> {
        let mut run = self.redactor.start_run();
        let mut parts = redact_parts(&mut run, lines, neighbors);
        for (index, line) in lines.iter_mut().enumerate() {
            let redacted = redact_line(&mut run, line, parts.remove(&index));
            if redacted.id_with_level() != line.id_with_level() {
                let original = std::mem::replace(line, redacted);
                line.original = Some(Box::new(original));
            }
        }
        self.match_count += run.into_match_counts().iter().sum::<u64>();
        move_equal_lines_apart(lines)
    }
}

/// Returns the new texts of the lines that are parts of a longer one, by their index.
fn redact_parts(
    run: &mut RedactionRun<'_>,
    lines: &[ReturnedLine],
    neighbors: &NeighborLines,
) -> HashMap<usize, String> {
    let own = neighbors.before.len()..neighbors.before.len() + lines.len();
    let mut redacted = HashMap::new();
    for stream in group_container_lines(neighbors.before.iter().chain(lines).chain(&neighbors.after)) {
        // Matches in lines that have no part here are counted elsewhere.
        let unfinished = count_unfinished_lines(stream.iter().map(|(_, text)| *text));
        let is_between_lines = |at: &usize| *at == 0 || unfinished[at - 1] == 0;
        let [first, end] = [own.start, own.end].map(|bound| stream.partition_point(|(index, _)| *index < bound));
        let first = (0..=first).rfind(is_between_lines).unwrap_or(0);
        let end = (end..stream.len()).find(is_between_lines).unwrap_or(stream.len());
        let (indexes, texts): (Vec<usize>, Vec<&str>) = stream[first..end].iter().copied().unzip();

        for (at, (text, _)) in redact_divided_lines(run, &texts, |_| false) {
            if own.contains(&indexes[at]) {
                redacted.insert(indexes[at] - own.start, text);
            }
        }
    }
    redacted
}

/// `part` is the new text, if [`redact_parts`] has one.
fn redact_line(run: &mut RedactionRun<'_>, line: &ReturnedLine, part: Option<String>) -> ReturnedLine {
    let mut metadata = Vec::new();
    for (name, value) in line.metadata.iter().chain([(DETECTED_LEVEL, line.level.as_str())]) {
        // Rules know the name that was pushed. Queries add the suffix if a label has that name too.
        let pushed_name = name.strip_suffix("_extracted").filter(|name| line.stream.get(name).is_some());
        metadata.push((name, run.redact(pushed_name.or(Some(name)), value).unwrap_or(value).to_owned()));
    }
    let text = part.unwrap_or_else(|| run.redact(None, &line.text).unwrap_or(&line.text).to_owned());
    ReturnedLine::new(line.time, text, line.stream.clone(), &Labels::from_pairs(metadata))
}

/// Gives each line that has become equal to another the next free nanosecond. It stays in its millisecond, and so in its
/// batch, window and day. The resulting set does not depend on the order of the lines.
fn move_equal_lines_apart(lines: &mut [ReturnedLine]) -> anyhow::Result<()> {
    let mut taken: HashSet<u128> = lines.iter().filter(|line| line.original.is_none()).map(ReturnedLine::id).collect();
    let mut steps: HashMap<u128, i64> = HashMap::new();
    for line in lines.iter_mut().filter(|line| line.original.is_some()) {
        let time = line.time;
        let step = steps.entry(line.id()).or_default();
        while !taken.insert(line.id()) {
            *step += 1;
            ensure!(*step < MILLISECOND_NS, "limits.redact makes over a million lines of one millisecond equal");
            line.time = time - time % MILLISECOND_NS + (time + *step) % MILLISECOND_NS;
        }
    }
    Ok(())
}

/// Returns lines in the notation of [`ReturnedLine::parse`], with `*` in place of all numbers.
#[cfg(test)]
pub fn redact_numbers(time: i64, lines: &[&str]) -> Vec<ReturnedLine> {
    let rule = tenancy::RedactionRule { expression: r"(\d+)".into(), replace: "*".into(), ..Default::default() };
    let mut redactor = ImportRedactor::new(Arc::new(Redactor::new(&[rule], b"").expect("valid")));
    let mut lines = Vec::from_iter(lines.iter().map(|line| ReturnedLine { time, ..ReturnedLine::parse(line) }));
    redactor.redact_lines(&mut lines, &NeighborLines::default()).expect("few lines");
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::loki::parse_cri_line;

    #[test]
    fn a_secret_across_the_parts_of_a_line_is_redacted_wherever_a_batch_ends() {
        let rule =
            tenancy::RedactionRule { expression: r"token=(\w+)".into(), replace: "*".into(), ..Default::default() };
        let mut redactor = ImportRedactor::new(Arc::new(Redactor::new(&[rule], b"").expect("valid")));
        let sent = [
            ("a=1", "stdout F token=x", "token=*"),
            ("a=1", "stdout P a tok", "a tok"),
            ("a=2", "stdout F en=other", "en=other"),
            ("a=1", "stdout P en=hu", "en=* "),
            ("a=1", "stderr F error", "error"),
            ("a=1", "stdout F sh end", "end"),
            ("a=1", "stdout F last", "last"),
        ];
        let all = sent.map(|(stream, text, _)| ReturnedLine::parse(&format!("{stream}||2026-01-02T03:04:05Z {text}")));
        for batch_len in 1..=all.len() {
            let mut found = Vec::new();
            for first in (0..all.len()).step_by(batch_len) {
                let end = all.len().min(first + batch_len);
                let neighbors = NeighborLines { before: all[..first].to_vec(), after: all[end..].to_vec() };
                let mut lines = all[first..end].to_vec();
                redactor.redact_lines(&mut lines, &neighbors).expect("few lines");
                found.extend(lines.iter().filter_map(|line| Some(parse_cri_line(&line.text)?.message.to_owned())));
            }
            assert_eq!(found, sent.map(|(.., expected)| expected), "{batch_len}");
        }
    }

    #[test]
    fn lines_that_become_equal_stay_distinct_within_their_millisecond() {
        let lines = redact_numbers(1_999_998, &["a=1|b=2|x3", "a=1|b=*|x*", "a=1|b=4|x*", "a=1||y5"]);
        let found = Vec::from_iter(lines.iter().map(|line| (line.time, line.metadata.value("b"), line.text.as_str())));
        assert_eq!(
            found,
            [(1_999_999, "*", "x*"), (1_999_998, "*", "x*"), (1_000_000, "*", "x*"), (1_999_998, "", "y*")]
        );
    }
}
