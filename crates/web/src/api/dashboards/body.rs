//! Reads the body of a save: a dashboard, or Grafana's `{"dashboard": …, "overwrite": …}` around one.

use super::history::SaveCondition;
use crate::api::documents::{check_title, decode};
use crate::api::error::WebError;
use axum::body::Bytes;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::value::RawValue;

/// A longer `uid`, `version` or list of `tags` is ignored, so that parsing it costs little memory.
const MAX_KEY_BYTES: usize = 4096;

/// The keys of a dashboard that the server reads. Only the title must have the right type.
#[derive(Deserialize)]
pub struct DashboardHead {
    pub title: String,
    uid: Option<Box<RawValue>>,
    version: Option<Box<RawValue>>,
    tags: Option<Box<RawValue>>,
}

impl DashboardHead {
    pub fn uid(&self) -> Option<String> {
        parse_key(self.uid.as_deref()).filter(|uid: &String| !uid.is_empty())
    }

    pub fn tags(&self) -> Vec<String> {
        parse_key(self.tags.as_deref()).unwrap_or_default()
    }
}

fn parse_key<T: DeserializeOwned>(value: Option<&RawValue>) -> Option<T> {
    serde_json::from_str(value.map(RawValue::get).filter(|text| text.len() <= MAX_KEY_BYTES)?).ok()
}

#[derive(Deserialize)]
struct WrapperKeys {
    title: Option<IgnoredAny>,
    dashboard: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct GrafanaWrapper {
    dashboard: Box<RawValue>,
    overwrite: Option<bool>,
    message: Option<String>,
}

pub struct DashboardBody {
    /// The dashboard without a wrapper, byte for byte.
    pub json: Bytes,
    pub head: DashboardHead,
    pub condition: SaveCondition,
    pub message: Option<String>,
}

impl DashboardBody {
    /// A body with a title is a dashboard, whatever other keys it has.
    pub fn parse(body: Bytes) -> Result<DashboardBody, WebError> {
        match decode(&body)? {
            WrapperKeys { title: None, dashboard: Some(_) } => DashboardBody::parse_wrapped(&body),
            _ => DashboardBody::parse_plain(body),
        }
    }

    pub fn parse_wrapped(body: &[u8]) -> Result<DashboardBody, WebError> {
        let wrapper: GrafanaWrapper = decode(body)?;
        let plain = DashboardBody::parse_plain(Bytes::copy_from_slice(wrapper.dashboard.get().as_bytes()))?;
        let condition = match wrapper.overwrite {
            Some(true) => SaveCondition::Always,
            _ => SaveCondition::Version(parse_key(plain.head.version.as_deref()).unwrap_or(0)),
        };
        Ok(DashboardBody { condition, message: wrapper.message, ..plain })
    }

    fn parse_plain(json: Bytes) -> Result<DashboardBody, WebError> {
        let head: DashboardHead = decode(&json)?;
        check_title(&head.title)?;
        Ok(DashboardBody { json, head, condition: SaveCondition::Always, message: None })
    }
}
