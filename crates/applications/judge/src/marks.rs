//! The errors that a tenant has marked as resolved or ignored. Each mark is a document.

use crate::application_judge::{ApplicationJudge, read_if_available};
use crate::error::JudgeError;
use crate::reader::MarkedErrors;
use documents::{
    DocumentKind, DocumentOwner, DocumentView, DocumentsById, SavedDocument, SavedDocuments, error_mark_id,
};
use futures::{StreamExt, TryStreamExt, stream};
use insights::ErrorMark;
use model::clock::unix_millis;
use model::{QueryMemory, TenantId};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};

const KIND: DocumentKind = DocumentKind::ErrorMark;
const MAX_MARKS: usize = KIND.rules().max_count;
/// As JSON.
const MAX_MARK_BYTES: usize = 2048;
const MAX_CONCURRENT_READS: usize = 8;
const MISSING_MARKS: &str = "resolved and ignored errors count too: their marks cannot be read now";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MarkChange {
    pub application: String,
    pub title: String,
    pub status: ErrorStatus,
    /// How long the error is ignored; by default, for good.
    pub seconds: Option<u32>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ErrorStatus {
    Open,
    Resolved,
    Ignored,
}

impl ApplicationJudge {
    /// Oldest first.
    pub async fn list_marks(&self, tenant: &TenantId, memory: &QueryMemory) -> Result<Vec<ErrorMark>, JudgeError> {
        read_marks(&self.documents.current().await?, tenant, memory).await
    }

    pub async fn change_mark(&self, tenant: &TenantId, change: MarkChange) -> Result<(), JudgeError> {
        apply_change(&self.documents, tenant, change, unix_millis() / 1000).await
    }

    pub(crate) async fn read_marked_errors(
        &self,
        admitted: &[TenantAccess<ReadAccess>],
        memory: &QueryMemory,
    ) -> Arc<MarkedErrors> {
        Arc::new(match read_if_available("marks", self.read_marks_of_tenants(admitted, memory)).await {
            Some(marks) => MarkedErrors { marks, warning: None },
            None => MarkedErrors { marks: BTreeMap::new(), warning: Some(MISSING_MARKS.into()) },
        })
    }

    async fn read_marks_of_tenants(
        &self,
        admitted: &[TenantAccess<ReadAccess>],
        memory: &QueryMemory,
    ) -> Result<BTreeMap<TenantId, Vec<ErrorMark>>, JudgeError> {
        let view = &self.documents.current().await?;
        let mut reads = Vec::new();
        for one in admitted {
            let tenant = one.tenant();
            reads.push(async move { read_marks(view, tenant, memory).await.map(|marks| (tenant.clone(), marks)) });
        }
        stream::iter(reads).buffer_unordered(MAX_CONCURRENT_READS).try_collect().await
    }
}

pub async fn read_marks(
    view: &DocumentView,
    tenant: &TenantId,
    memory: &QueryMemory,
) -> Result<Vec<ErrorMark>, JudgeError> {
    let documents = view.read_all(&DocumentOwner::tenant(tenant), KIND).await?;
    memory.charge(documents.values().map(|document| 2 * document.body.len() as u64).sum())?;
    Ok(decode_marks(&documents).into_iter().map(|(_, mark)| mark).collect())
}

/// Returns the marks with their ids, oldest first. A damaged one is left out, so that the others still apply.
pub fn decode_marks(documents: &DocumentsById) -> Vec<(String, ErrorMark)> {
    let mut marks = Vec::new();
    for (id, document) in documents {
        if let Ok(mark) = document.decode::<ErrorMark>() {
            marks.push((id.clone(), mark));
        }
    }
    marks.sort_by_key(|(id, mark)| (mark.time, documents[id].saved_ms));
    marks
}

/// The oldest mark that has ended makes room.
async fn apply_change(
    documents: &SavedDocuments,
    tenant: &TenantId,
    change: MarkChange,
    now: i64,
) -> Result<(), JudgeError> {
    let MarkChange { application, title, status, seconds } = change;
    let owner = DocumentOwner::tenant(tenant);
    let id = error_mark_id(&application, &title);
    let until = match status {
        ErrorStatus::Open => return Ok(documents.set(&owner, KIND, &id, None).await?),
        ErrorStatus::Resolved => Some(now),
        ErrorStatus::Ignored => seconds.map(|seconds| now + i64::from(seconds)),
    };

    let mark = ErrorMark { application, title, time: now, until };
    let document = SavedDocument::encode(&mark)?;
    if mark.application.is_empty() || document.body.len() > MAX_MARK_BYTES {
        return Err(JudgeError::Invalid(format!("a mark needs an application, and has up to {MAX_MARK_BYTES} bytes")));
    }

    let mut edit = documents.edit(&owner).await?;
    loop {
        let saved = edit.read_all(KIND).await?;
        if saved.len() >= MAX_MARKS && !saved.contains_key(&id) {
            edit.delete(KIND, &find_ended_mark(&saved, now)?);
        }
        edit.put(KIND, &id, document.clone());
        if edit.commit().await? {
            return Ok(());
        }
    }
}

fn find_ended_mark(saved: &DocumentsById, now: i64) -> Result<String, JudgeError> {
    match decode_marks(saved).into_iter().find(|(_, mark)| mark.until.is_some_and(|until| until <= now)) {
        Some((id, _)) => Ok(id),
        None => Err(JudgeError::Invalid(format!("a tenant can ignore {MAX_MARKS} errors; reopen some first"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use documents::fixture::DocumentFixture;
    use model::MemoryPool;

    async fn is_accepted(documents: &SavedDocuments, title: &str, status: ErrorStatus, now: usize) -> bool {
        let change = MarkChange { application: "shop".into(), title: title.into(), status, seconds: None };
        apply_change(documents, &TenantId::ouro(), change, now as i64).await.is_ok()
    }

    #[tokio::test]
    async fn marks_are_bounded_and_no_ignored_error_is_forgotten() {
        let fixture = DocumentFixture::start().await;
        let first = &fixture.connect().await;
        let second = &fixture.connect().await;
        assert!(!is_accepted(first, &"x".repeat(MAX_MARK_BYTES), ErrorStatus::Resolved, 0).await);
        assert!(is_accepted(first, "fixed", ErrorStatus::Resolved, 0).await);
        for number in (0..MAX_MARKS).step_by(2) {
            let [even, odd] = [number, number + 1].map(|number| number.to_string());
            let saves = tokio::join!(
                is_accepted(first, &even, ErrorStatus::Ignored, number),
                is_accepted(second, &odd, ErrorStatus::Ignored, number + 1),
            );
            assert_eq!(saves, (true, true));
        }
        assert!(!is_accepted(first, "more", ErrorStatus::Ignored, 1000).await);
        assert!(is_accepted(first, "2", ErrorStatus::Ignored, 1000).await);
        assert!(is_accepted(first, "1", ErrorStatus::Open, 1000).await);

        let view = second.current().await.unwrap();
        let marks = read_marks(&view, &TenantId::ouro(), &MemoryPool::unlimited().new_query()).await.unwrap();
        assert_eq!(marks.len(), MAX_MARKS - 1);
        assert_eq!([marks[0].title.as_str(), marks[1].title.as_str()], ["0", "3"]);
    }
}
