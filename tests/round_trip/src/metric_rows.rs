//! Round trips of samples.

use crate::choices::RandomChoices;

pub fn check_metrics(_choices: &mut RandomChoices) {}
