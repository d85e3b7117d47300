//! The query languages of recording and alerting rules.

use serde::{Deserialize, Serialize};

/// The language of a rule. Rule files and the API call it by the signal that it reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RuleLanguage {
    #[serde(rename = "logs")]
    LogQl,
    #[serde(rename = "metrics")]
    PromQl,
}
