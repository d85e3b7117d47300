//! Applies `limits.redact` to imported lines, before they leave this process.

use crate::export::logs::MILLISECOND_NS;
use crate::source_lines::ReturnedLine;
use anyhow::ensure;
use log_stages::{RedactionRun, Redactor};
use model::Labels;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use wire::discover::DETECTED_LEVEL;

pub struct ImportRedactor {
    redactor: Arc<Redactor>,
    pub match_count: u64,
}

impl ImportRedactor {
    pub fn new(redactor: Arc<Redactor>) -> ImportRedactor {
        ImportRedactor { redactor, match_count: 0 }
    }

    /// The lines must differ from each other, and still do afterwards.
    pub fn redact_lines(&mut self, lines: &mut [ReturnedLine]) -> anyhow::Result<()> {
        let mut run = self.redactor.start_run();
        for line in lines.iter_mut() {
            let redacted = redact_line(&mut run, line);
            if redacted.id_with_level() != line.id_with_level() {
                let original = std::mem::replace(line, redacted);
                line.original = Some(Box::new(original));
            }
        }
        self.match_count += run.into_match_counts().iter().sum::<u64>();
        move_equal_lines_apart(lines)
    }
}

fn redact_line(run: &mut RedactionRun<'_>, line: &ReturnedLine) -> ReturnedLine {
    let mut metadata = Vec::new();
    for (name, value) in line.metadata.iter().chain([(DETECTED_LEVEL, line.level.as_str())]) {
        // Rules know the name that was pushed. Queries add the suffix if a label has that name too.
        let pushed_name = name.strip_suffix("_extracted").filter(|name| line.stream.get(name).is_some());
        metadata.push((name, run.redact(pushed_name.or(Some(name)), value).unwrap_or(value).to_owned()));
    }
    let text = run.redact(None, &line.text).unwrap_or(&line.text).to_owned();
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
    redactor.redact_lines(&mut lines).expect("few lines");
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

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
