//! Silences in the format of Alertmanager's API, in which they are also stored. Times are Unix milliseconds.

use crate::notifications::alert::{ApiObject, LabelMap, rfc3339};
use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::matchers::{MatcherSet, MatcherTexts, document_budget, is_regex};
use model::{ByteSize, MatchOp, Matcher};
use serde::{Serialize, Serializer};
use serde_json::value::RawValue;

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Silence {
    /// `None` or empty in a request for a new silence.
    pub id: Option<String>,
    #[serde(serialize_with = "write_matchers")]
    pub matchers: MatcherSet,
    #[serde(with = "rfc3339")]
    pub starts_at: i64,
    #[serde(with = "rfc3339")]
    pub ends_at: i64,
    #[serde(with = "rfc3339")]
    pub updated_at: i64,
    pub created_by: String,
    pub comment: String,
    #[serde(skip_serializing_if = "LabelMap::is_empty")]
    pub annotations: LabelMap,
    /// The size of its compiled regular expressions.
    #[serde(skip)]
    pub regex_bytes: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum SilenceState {
    Active,
    Pending,
    Expired,
}

impl Silence {
    /// `max_regex_size` is `None` for a silence that was accepted earlier.
    pub fn parse(json: &[u8], max_regex_size: Option<ByteSize>) -> Result<Silence, NotificationError> {
        let text = String::from_utf8_lossy(json);
        let fields = ApiObject::parse(&text)?;
        let matchers: Vec<&RawValue> = fields.field("matchers", "a list")?.unwrap_or_default();
        let matchers = matchers.into_iter().map(read_matcher).collect::<Result<_, _>>()?;
        let mut budget = document_budget(max_regex_size);
        let matchers = MatcherTexts::new(matchers)?.compile(&mut budget)?;
        Ok(Silence {
            id: fields.optional_text("id")?,
            matchers,
            starts_at: fields.time("startsAt")?,
            ends_at: fields.time("endsAt")?,
            // Only that of a stored silence is used.
            updated_at: fields.time("updatedAt").unwrap_or(0),
            created_by: fields.text("createdBy")?,
            comment: fields.text("comment")?,
            annotations: fields.labels("annotations")?,
            regex_bytes: budget.used().as_usize(),
        })
    }

    pub fn state(&self, now: i64) -> SilenceState {
        if self.ends_at <= now {
            SilenceState::Expired
        } else if self.starts_at <= now {
            SilenceState::Active
        } else {
            SilenceState::Pending
        }
    }

    pub fn mutes(&self, labels: &LabelMap, now: i64) -> bool {
        self.state(now) == SilenceState::Active && self.matchers.matches(labels)
    }

    pub fn check(&self, now: i64) -> Result<(), NotificationError> {
        // As in Alertmanager, a negative matcher alone is enough: `env!="production"`.
        if self.matchers.0.iter().all(|matcher| is_positive(matcher) && matcher.matches_absent()) {
            return invalid("a silence needs a matcher that does not match the empty string");
        }
        if self.ends_at <= self.starts_at.max(now) {
            return invalid("endsAt must be in the future, and after startsAt");
        }
        Ok(())
    }

    /// Whether `edited` can take the place of this silence without changing what it has muted so far.
    pub fn can_become(&self, edited: &Silence, now: i64) -> bool {
        self.matchers == edited.matchers
            && match self.state(now) {
                SilenceState::Active => self.starts_at / 1000 == edited.starts_at / 1000,
                SilenceState::Pending => edited.starts_at >= now,
                SilenceState::Expired => false,
            }
    }

    pub fn expired(&self, now: i64) -> Silence {
        Silence { starts_at: self.starts_at.min(now), ends_at: self.ends_at.min(now), updated_at: now, ..self.clone() }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SilenceMatcher {
    name: String,
    value: String,
    is_regex: bool,
    is_equal: bool,
}

fn write_matchers<S: Serializer>(matchers: &MatcherSet, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(matchers.0.iter().map(|matcher| SilenceMatcher {
        name: matcher.name.clone(),
        value: matcher.value.clone(),
        is_regex: is_regex(matcher.op),
        is_equal: is_positive(matcher),
    }))
}

fn is_positive(matcher: &Matcher) -> bool {
    matches!(matcher.op, MatchOp::Regex | MatchOp::Equal)
}

fn read_matcher(json: &RawValue) -> Result<(String, MatchOp, String), NotificationError> {
    let fields = ApiObject::parse(json.get()).or_else(|_| invalid("a matcher must be an object"))?;
    let Some(value) = fields.optional_text("value")? else { return invalid("a matcher needs a value") };
    let is_regex = fields.field("isRegex", "true or false")?.unwrap_or(false);
    let is_equal = fields.field("isEqual", "true or false")?.unwrap_or(true);
    let op = match (is_regex, is_equal) {
        (false, true) => MatchOp::Equal,
        (false, false) => MatchOp::NotEqual,
        (true, true) => MatchOp::Regex,
        (true, false) => MatchOp::NotRegex,
    };
    Ok((fields.text("name")?, op, value))
}

#[cfg(test)]
mod tests;
