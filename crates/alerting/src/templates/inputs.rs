//! What templates read, and the error that asks for more of it.

use std::collections::{BTreeMap, HashMap};

/// The largest argument of `lines`.
pub const MAX_LINES: usize = 20;

/// The data that templates can use.
pub struct AlertData<'a> {
    pub labels: &'a model::Labels,
    pub external_labels: &'a BTreeMap<String, String>,
    /// The URL at which users reach this cluster.
    pub external_url: &'a str,
    pub value: f64,
    /// The time of the evaluation, in Unix milliseconds.
    pub time: i64,
    /// The newest log lines, oldest first, by query. The empty query stands for the lines that the alert counts.
    pub lines: &'a HashMap<String, Vec<String>>,
    /// The event that says most about those lines, by query. It is empty if there are no lines.
    pub events: &'a HashMap<String, AlertEvent>,
}

#[derive(Debug, Default)]
pub struct AlertEvent {
    /// One line, as on the home page.
    pub title: String,
    /// With its stack trace.
    pub text: String,
}

/// The labels and values of series, by query.
pub type QueryAnswers = HashMap<String, Vec<(BTreeMap<String, String>, f64)>>;

pub fn label_map(labels: &model::Labels) -> BTreeMap<String, String> {
    labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Why a template cannot be expanded.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum ExpandError {
    #[error("the answer to the query {0} is needed")]
    MissingAnswer(String),
    #[error("the log lines of the query {0:?} are needed")]
    MissingLines(String),
    #[error("an event of the query {0:?} is needed")]
    MissingEvent(String),
    /// The position and the reason.
    #[error("{0}")]
    Failed(String),
}

impl<T: Into<go_template::ValueError>> From<T> for ExpandError {
    fn from(why: T) -> ExpandError {
        ExpandError::Failed(why.into().to_string())
    }
}
