//! The functions `match` and `reReplaceAll`, which both dialects have.

use crate::templates::arguments::string;
use crate::templates::step_counter::{BYTES_PER_STEP, StepCounter};
use go_template::{FunctionSignature, TemplateValue, ValueError, bounded_text};
use model::{GoRegex, RegexBudget, RegexReplacement};

/// Compiling a regular expression counts as one step for this many bytes.
const REGEX_BYTES_PER_STEP: usize = 2;
/// For the product of the sizes of an automaton and of the text that it searches.
const SEARCH_COST_PER_STEP: usize = 32 << 10;

pub(crate) const REGEX_FUNCTIONS: &[FunctionSignature] = &[("match", 2, 2), ("reReplaceAll", 3, 3)];

/// Keeps the compiled expressions of one run.
#[derive(Default)]
pub(crate) struct RegexFunctions(RegexBudget);

impl RegexFunctions {
    pub fn call(
        &mut self,
        name: &str,
        args: &[TemplateValue<'_>],
        steps: &mut StepCounter,
    ) -> Result<TemplateValue<'static>, ValueError> {
        if name == "match" {
            let subject = string(&args[1])?;
            return Ok(TemplateValue::Bool(self.compile(&string(&args[0])?, &subject, steps)?.is_match(&subject)));
        }
        let replacement = string(&args[1])?;
        let subject = string(&args[2])?;
        let regex = self.compile(&string(&args[0])?, &subject, steps)?;
        // Every match can grow to the length of the replacement, and every `$0` can repeat the subject.
        for _ in regex.match_ranges(&subject) {
            steps.count(1 + replacement.len() / BYTES_PER_STEP)?;
        }
        steps.count(replacement.matches('$').count() * subject.len() / BYTES_PER_STEP)?;
        let replaced = regex.replace_all(&subject, RegexReplacement::Template(&replacement), usize::MAX);
        Ok(TemplateValue::text(bounded_text(replaced.map_err(|error| error.to_string())?)?))
    }

    /// Also counts the steps of one search in `subject`.
    fn compile(&mut self, pattern: &str, subject: &str, steps: &mut StepCounter) -> Result<GoRegex, ValueError> {
        let before = self.0.used();
        let regex = self.0.compile(pattern).map_err(|error| error.to_string())?;
        steps.count((self.0.used().0 - before.0) as usize / REGEX_BYTES_PER_STEP)?;
        steps.count(regex.automaton_bytes() * subject.len() / SEARCH_COST_PER_STEP)?;
        Ok(regex)
    }
}
