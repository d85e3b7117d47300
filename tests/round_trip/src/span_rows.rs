//! Round trips of spans.

use crate::choices::RandomChoices;

pub fn check_traces(_choices: &mut RandomChoices) {}
