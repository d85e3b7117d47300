//! What judging reads from.

use crate::error::JudgeError;
use crate::records::{CACHE_BYTES, PAST_CACHE_BYTES, PastJudgment, RecordCache, new_record_cache};
use documents::SavedDocuments;
use model::TenantId;
use querier::Querier;
use services::ServiceDirectory;
use std::sync::Arc;
use std::time::Duration;
use tenancy::LimitTable;
use tokio::time::timeout;

/// Judging must go on while the bucket or the control group hangs.
const DOCUMENT_TIMEOUT: Duration = Duration::from_millis(2500);

/// Cheap to clone. Its callers check the rights for the tenants that they name.
#[derive(Clone)]
pub struct ApplicationJudge {
    pub(crate) querier: Querier,
    pub(crate) documents: SavedDocuments,
    pub(crate) limits: Arc<LimitTable>,
    pub(crate) services: ServiceDirectory,
    pub(crate) settings_url: Arc<str>,
    pub(crate) records: Arc<RecordCache<TenantId>>,
    pub(crate) past_records: Arc<RecordCache<PastJudgment>>,
}

impl ApplicationJudge {
    /// `settings_url` is the template for the address of an application's settings, or empty.
    pub fn new(services: ServiceDirectory, settings_url: &str) -> ApplicationJudge {
        ApplicationJudge {
            querier: services.counts.querier.clone(),
            documents: services.documents.clone(),
            limits: services.counts.limits.clone(),
            services,
            settings_url: settings_url.into(),
            records: Arc::new(new_record_cache(CACHE_BYTES)),
            past_records: Arc::new(new_record_cache(PAST_CACHE_BYTES)),
        }
    }
}

/// Returns `None` if a read of documents fails or is late.
pub async fn read_if_available<T>(what: &str, read: impl Future<Output = Result<T, JudgeError>>) -> Option<T> {
    let result = timeout(DOCUMENT_TIMEOUT, read).await.unwrap_or(Err(JudgeError::Late));
    result.inspect_err(|error| tracing::warn!(what, %error, "failed to read documents; judging without them")).ok()
}
