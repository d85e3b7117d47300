//! Reads the content of an item as the type of its kind.

use crate::error::ProjectError;
use dashboards::DashboardBody;
use insights::AvailabilityObjective;
use serde::de::DeserializeOwned;
use serde_json::{Value, to_value};
use serde_path_to_error::Segment;
use services::objectives::ObjectiveChange;

/// An error has the path to the mistake.
pub fn decode<T: DeserializeOwned>(content: &Value) -> Result<T, ProjectError> {
    serde_path_to_error::deserialize(content).map_err(|error| {
        let steps = error.path().iter().filter_map(|step| match step {
            Segment::Seq { index } => Some(index.to_string()),
            Segment::Map { key } => Some(key.clone()),
            _ => None,
        });
        ProjectError::InvalidAt(error.inner().to_string(), steps.collect())
    })
}

pub fn check_objective(service: &str, content: &Value) -> Result<Value, ProjectError> {
    let objective: AvailabilityObjective = decode(content)?;
    ObjectiveChange { application: service.to_owned(), objective: Some(objective) }.check()?;
    Ok(to_value(objective)?)
}

pub fn check_search(id: &str, content: &Value) -> Result<Value, ProjectError> {
    dashboards::check_search(id, content.to_string().as_bytes())?;
    Ok(content.clone())
}

pub fn parse_dashboard(content: &Value) -> Result<DashboardBody, ProjectError> {
    Ok(DashboardBody::parse(decode::<String>(content)?.into())?)
}
