//! All marks, objectives or dismissals of a tenant in one object.

use super::undated;
use crate::document::{DocumentsById, error_mark_id};
use crate::error::DocumentError;
use crate::kind::DocumentKind;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

type BundledBodies = BTreeMap<String, Box<RawValue>>;

#[derive(Deserialize)]
struct MarkBundle {
    marks: Vec<Box<RawValue>>,
}

#[derive(Deserialize)]
struct BundledMark {
    application: String,
    title: String,
}

#[derive(Deserialize)]
struct ObjectiveBundle {
    objectives: BundledBodies,
}

pub fn split(kind: DocumentKind, json: &[u8]) -> Result<DocumentsById, DocumentError> {
    let bodies = match kind {
        DocumentKind::ErrorMark => split_marks(json)?,
        DocumentKind::Objective => serde_json::from_slice::<ObjectiveBundle>(json)?.objectives,
        _ => serde_json::from_slice(json)?,
    };
    Ok(bodies.into_iter().map(|(id, body)| (id, undated(body.get().to_owned()))).collect())
}

fn split_marks(json: &[u8]) -> Result<BundledBodies, DocumentError> {
    let mut bodies = BundledBodies::new();
    for body in serde_json::from_slice::<MarkBundle>(json)?.marks {
        let mark: BundledMark = serde_json::from_str(body.get())?;
        bodies.insert(error_mark_id(&mark.application, &mark.title), body);
    }
    Ok(bodies)
}
