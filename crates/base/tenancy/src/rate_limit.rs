//! The HTTP status of pushes that exceed a tenant's ingestion rate.

use serde::{Deserialize, Serialize};

/// Written as `auto`, 429 or 503.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(try_from = "StatusValue", into = "StatusValue")]
pub enum RateLimitStatus {
    /// The status that senders of the protocol retry.
    #[default]
    Auto,
    TooManyRequests,
    Unavailable,
}

impl RateLimitStatus {
    /// The HTTP status, or `None` if it depends on the protocol.
    pub fn status(self) -> Option<u16> {
        match self {
            RateLimitStatus::Auto => None,
            RateLimitStatus::TooManyRequests => Some(429),
            RateLimitStatus::Unavailable => Some(503),
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(untagged, expecting = "expected auto, 429 or 503")]
enum StatusValue {
    Number(u16),
    Text(String),
}

impl TryFrom<StatusValue> for RateLimitStatus {
    type Error = String;
    fn try_from(value: StatusValue) -> Result<RateLimitStatus, String> {
        let text = match value {
            StatusValue::Number(number) => number.to_string(),
            StatusValue::Text(text) => text,
        };
        match text.as_str() {
            "auto" => Ok(RateLimitStatus::Auto),
            "429" => Ok(RateLimitStatus::TooManyRequests),
            "503" => Ok(RateLimitStatus::Unavailable),
            _ => Err(format!("{text:?} is not one of auto, 429 and 503")),
        }
    }
}

impl From<RateLimitStatus> for StatusValue {
    fn from(status: RateLimitStatus) -> StatusValue {
        status.status().map_or_else(|| StatusValue::Text("auto".to_owned()), StatusValue::Number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_words_are_read() {
        let read = |json: &str| serde_json::from_str::<RateLimitStatus>(json).map_err(|error| error.to_string());
        for (json, want) in [
            ("\"auto\"", RateLimitStatus::Auto),
            ("429", RateLimitStatus::TooManyRequests),
            ("\"503\"", RateLimitStatus::Unavailable),
        ] {
            assert_eq!(read(json), Ok(want));
            assert_eq!(read(&serde_json::to_string(&want).expect("JSON")), Ok(want));
        }
        assert!(read("500").is_err_and(|error| error.contains("\"500\" is not one of auto, 429 and 503")));
    }
}
