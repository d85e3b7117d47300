//! Round trips of lines.

use crate::choices::RandomChoices;

pub fn check_logs(_choices: &mut RandomChoices) {}
