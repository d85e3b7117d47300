//! Reads the body of a save: a dashboard, or Grafana's `{"dashboard": …, "overwrite": …}` around one.
//! The dashboard can be a resource, which has it in `spec`.

use crate::error::DashboardError;
use crate::queries::check_queries;
use crate::v2::to_classic_dashboard;
use bytes::Bytes;
use model::QueryMemory;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::value::RawValue;

/// A longer `uid`, `version` or list of `tags` is ignored, so that parsing it costs little memory.
const MAX_KEY_BYTES: usize = 4096;
const MAX_TITLE_CHARS: usize = 200;

/// What the current dashboard must be for a save to go ahead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SaveCondition {
    Always,
    Absent,
    /// It has this `content_hash`.
    Content(u128),
    /// It has this number, or does not exist.
    Version(u64),
}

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
    spec: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct DashboardResource {
    metadata: Option<ResourceMetadata>,
    spec: Box<RawValue>,
}

#[derive(Deserialize)]
struct ResourceMetadata {
    name: Option<Box<RawValue>>,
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
    pub fn parse(body: Bytes) -> Result<DashboardBody, DashboardError> {
        match decode(&body)? {
            WrapperKeys { title: None, dashboard: Some(_), .. } => DashboardBody::parse_wrapped(&body),
            _ => DashboardBody::parse_plain(body),
        }
    }

    pub fn parse_wrapped(body: &[u8]) -> Result<DashboardBody, DashboardError> {
        let wrapper: GrafanaWrapper = decode(body)?;
        let plain = DashboardBody::parse_plain(Bytes::copy_from_slice(wrapper.dashboard.get().as_bytes()))?;
        let condition = match wrapper.overwrite {
            Some(true) => SaveCondition::Always,
            _ => SaveCondition::Version(parse_key(plain.head.version.as_deref()).unwrap_or(0)),
        };
        Ok(DashboardBody { condition, message: wrapper.message, ..plain })
    }

    /// Refuses a dashboard that could be saved but not shown.
    pub fn check_convertible(&self, memory: &QueryMemory) -> Result<(), DashboardError> {
        check_queries(&self.json)?;
        to_classic_dashboard(self.json.clone(), memory).map(drop)
    }

    fn parse_plain(mut json: Bytes) -> Result<DashboardBody, DashboardError> {
        let mut resource_name = None;
        if let WrapperKeys { title: None, spec: Some(_), .. } = decode(&json)? {
            let resource: DashboardResource = decode(&json)?;
            resource_name = resource.metadata.and_then(|metadata| metadata.name);
            json = Bytes::copy_from_slice(resource.spec.get().as_bytes());
        }

        let mut head: DashboardHead = decode(&json)?;
        head.uid = resource_name.or(head.uid);
        check_title(&head.title)?;
        Ok(DashboardBody { json, head, condition: SaveCondition::Always, message: None })
    }
}

/// Serde alone would also read a struct from an array.
pub fn decode<T: DeserializeOwned>(json: &[u8]) -> Result<T, DashboardError> {
    if !json.trim_ascii_start().starts_with(b"{") {
        return Err(DashboardError::Invalid("the body must be a JSON object".into()));
    }
    Ok(serde_json::from_slice(json)?)
}

pub fn check_title(title: &str) -> Result<(), DashboardError> {
    match title.chars().count() {
        1..=MAX_TITLE_CHARS => Ok(()),
        _ => Err(DashboardError::Invalid(format!("a title has 1 to {MAX_TITLE_CHARS} characters"))),
    }
}
