//! The errors that a tenant has marked as resolved or ignored. Each mark is a document.

use crate::application_judge::{ApplicationJudge, read_if_available};
use crate::error::JudgeError;
use crate::error_history::report_history;
use crate::reader::{InsightReader, MarkedErrors};
use documents::{
    DocumentKind, DocumentOwner, DocumentView, DocumentsById, SavedDocument, SavedDocuments, error_mark_id,
};
use futures::{StreamExt, TryStreamExt, stream};
use insights::{ErrorMark, OTHER_ERRORS_TITLE, PatternReport, SecondsInterval, WILDCARD, split_frame};
use model::clock::unix_millis;
use model::{Matcher, QueryMemory, TenantId};
use querier::{QueryContext, QueryError, QueryOptions};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};
use wire::discover::SERVICE_NAME;

const KIND: DocumentKind = DocumentKind::ErrorMark;
const MAX_MARKS: usize = KIND.rules().max_count;
/// As JSON.
const MAX_MARK_BYTES: usize = 4096;
const MAX_CONCURRENT_READS: usize = 8;
/// The default range of the list of errors.
const LISTED_SECONDS: i64 = 3600;
const MISSING_MARKS: &str = "resolved and ignored errors count too: their marks cannot be read now";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MarkChange {
    pub application: String,
    pub title: String,
    /// As in [`ErrorMark`]. Without them, the change replaces all marks of the title.
    pub values: Option<Vec<Vec<String>>>,
    /// Without them, those that the list of errors shows with these values.
    pub combinations: Option<Vec<Vec<usize>>>,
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

impl MarkChange {
    /// Whether it leaves open which values or combinations its author has seen.
    fn needs_listed_row(&self) -> bool {
        match &self.values {
            Some(values) => self.combinations.is_none() && values.iter().filter(|all| all.len() > 1).count() > 1,
            None => self.title.contains(WILDCARD),
        }
    }
}

impl ApplicationJudge {
    /// Oldest first.
    pub async fn list_marks(&self, tenant: &TenantId, memory: &QueryMemory) -> Result<Vec<ErrorMark>, JudgeError> {
        read_marks(&self.documents.current().await?, tenant, memory).await
    }

    pub async fn change_mark(&self, tenant: &TenantId, mut change: MarkChange) -> Result<(), JudgeError> {
        if change.title == OTHER_ERRORS_TITLE {
            return Err(JudgeError::Invalid(
                "this row stands for many different errors, so it cannot be marked".into(),
            ));
        }
        let now = unix_millis() / 1000;
        let mut listed_values = Vec::new();
        if matches!(change.status, ErrorStatus::Ignored) && change.needs_listed_row() {
            // An error can be ignored while its lines cannot be read.
            match self.read_listed_row(tenant, &change, now).await {
                Ok(Some(row)) if change.values.as_ref().is_none_or(|values| *values == row.values) => {
                    listed_values = row.values;
                    change.combinations = Some(row.combinations);
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::warn!(%error, "failed to read the values of an error; its mark covers any value")
                }
            }
        }
        apply_change(&self.documents, tenant, change, listed_values, now).await
    }

    /// Returns what the list of errors shows for a title now, which its author has presumably seen.
    async fn read_listed_row(
        &self,
        tenant: &TenantId,
        change: &MarkChange,
        now: i64,
    ) -> Result<Option<PatternReport>, JudgeError> {
        let admitted = counts::admit_trusted_read(&self.limits, tenant).map_err(QueryError::from)?.for_own_reads();
        let matchers = [Matcher::equal(SERVICE_NAME, &change.application)];
        let title = change.title.clone();
        let work = move |context: &QueryContext| {
            let interval = SecondsInterval { start: now - LISTED_SECONDS, end: now + 1 };
            let reader = InsightReader { context, interval, marked: &MarkedErrors::default(), settings_url: "" };
            let row = report_history(&reader, &matchers, 1, Some(&title))?.errors.pop().map(|error| error.pattern);
            // A more general title has other wildcards.
            Ok(row.filter(|row| split_frame(&row.title).0 == split_frame(&title).0))
        };
        Ok(self.querier.run_query(vec![admitted], QueryOptions::default(), work).await?.0)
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

/// A change replaces the marks whose lines it covers. `listed_values` are for one that names none.
async fn apply_change(
    documents: &SavedDocuments,
    tenant: &TenantId,
    change: MarkChange,
    listed_values: Vec<Vec<String>>,
    now: i64,
) -> Result<(), JudgeError> {
    let MarkChange { application, title, values, combinations, status, seconds } = change;
    let replaces_all = values.is_none();
    let values = values.unwrap_or(listed_values);
    let combinations = combinations.unwrap_or_default();
    let until = match status {
        ErrorStatus::Open | ErrorStatus::Resolved => Some(now),
        ErrorStatus::Ignored => seconds.map(|seconds| now + i64::from(seconds)),
    };
    let mark = ErrorMark { application, title, values, combinations, time: now, until, is_exact: true };
    let document = if matches!(status, ErrorStatus::Open) { None } else { Some(encode_mark(&mark)?) };
    let id = id_of(&mark);

    let mut edit = documents.edit(&DocumentOwner::tenant(tenant)).await?;
    loop {
        let saved = edit.read_all(KIND).await?;
        let mut others = decode_marks(&saved);
        let replaced = others.extract_if(.., |(_, old)| {
            old.application == mark.application && old.title == mark.title && (replaces_all || mark.has_values_of(old))
        });
        let mut removed = Vec::from_iter(replaced.map(|(id, _)| id));
        if saved.contains_key(&id) && !removed.contains(&id) {
            removed.push(id.clone());
        }
        if document.is_some() && saved.len() - removed.len() >= MAX_MARKS {
            removed.push(find_ended_mark(others, now)?);
        }
        if document.is_none() && removed.is_empty() {
            return Ok(());
        }

        for old_id in removed.iter().filter(|old_id| document.is_none() || **old_id != id) {
            edit.delete(KIND, old_id);
        }
        if let Some(document) = &document {
            edit.put(KIND, &id, document.clone());
        }
        if edit.commit().await? {
            return Ok(());
        }
    }
}

fn encode_mark(mark: &ErrorMark) -> Result<SavedDocument, JudgeError> {
    let document = SavedDocument::encode(mark)?;
    if mark.application.is_empty() || document.body.len() > MAX_MARK_BYTES {
        return Err(JudgeError::Invalid(format!("a mark needs a service, and has up to {MAX_MARK_BYTES} bytes")));
    }
    let is_value = |value: &String| !value.is_empty() && !value.contains('\n');
    let wildcards = mark.title.matches(WILDCARD).count();
    if !mark.values.is_empty() && (mark.values.len() != wildcards || !mark.values.iter().flatten().all(is_value)) {
        let why = format!("values needs a list for each {WILDCARD} of the title, and each value is one line of text");
        return Err(JudgeError::Invalid(why));
    }
    let lists = Vec::from_iter(mark.values.iter().filter(|values| values.len() > 1));
    for positions in &mark.combinations {
        if positions.len() != lists.len() || positions.iter().zip(&lists).any(|(at, values)| *at >= values.len()) {
            let why = "each of the combinations needs a position in each list of values that has several";
            return Err(JudgeError::Invalid(why.into()));
        }
    }
    Ok(document)
}

/// Marks of other values of one title exist side by side.
fn id_of(mark: &ErrorMark) -> String {
    let mut name = mark.title.clone();
    for (place, values) in mark.values.iter().enumerate().filter(|(_, values)| !values.is_empty()) {
        name.extend(["\n\n", &place.to_string(), "\n", &values.join("\n")]);
    }
    for position in mark.combinations.iter().flatten() {
        name.extend([" ", &position.to_string()]);
    }
    error_mark_id(&mark.application, &name)
}

/// Returns the oldest mark that has ended, which makes room for a new one.
fn find_ended_mark(marks: Vec<(String, ErrorMark)>, now: i64) -> Result<String, JudgeError> {
    match marks.into_iter().find(|(_, mark)| mark.until.is_some_and(|until| until <= now)) {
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
        let change = MarkChange {
            application: "shop".into(),
            title: title.into(),
            values: None,
            combinations: None,
            status,
            seconds: None,
        };
        apply_change(documents, &TenantId::ouro(), change, Vec::new(), now as i64).await.is_ok()
    }

    #[tokio::test]
    async fn a_change_replaces_the_marks_whose_values_it_has() {
        let fixture = DocumentFixture::start().await;
        let documents = &fixture.connect().await;
        let tenant = TenantId::ouro();
        for (now, (values, status, want)) in (0..).zip([
            (Some(&["401"][..]), ErrorStatus::Ignored, &["401"][..]),
            (Some(&["502"]), ErrorStatus::Resolved, &["401", "502"]),
            (Some(&["502", "503"]), ErrorStatus::Ignored, &["401", "502 503"]),
            (Some(&["401"]), ErrorStatus::Open, &["502 503"]),
            (None, ErrorStatus::Ignored, &["listed"]),
            (Some(&[]), ErrorStatus::Ignored, &[""]),
            (None, ErrorStatus::Open, &[]),
        ]) {
            let values = values.map(|values| vec![Vec::from_iter(values.iter().map(|value| (*value).to_owned()))]);
            let change = MarkChange {
                application: "shop".into(),
                title: "got <_>".into(),
                values,
                combinations: None,
                status,
                seconds: None,
            };
            apply_change(documents, &tenant, change, vec![vec!["listed".into()]], now).await.unwrap();

            let view = documents.current().await.unwrap();
            let marks = read_marks(&view, &tenant, &MemoryPool::unlimited().new_query()).await.unwrap();
            assert_eq!(Vec::from_iter(marks.iter().map(|mark| mark.values.concat().join(" "))), want, "change {now}");
        }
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
