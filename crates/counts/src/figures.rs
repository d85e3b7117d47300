//! The counts that every application has.

use control::catalog::counts::CountDefinitions;

pub(crate) fn built_in_counts() -> CountDefinitions {
    CountDefinitions::new()
}
