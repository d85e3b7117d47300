//! The documents of one tenant, and the task that parses them. Only that tenant waits for it.

use super::keyring::ConfigKeyring;
use super::saved::{ParsedDocument, SavedAlerting};
use crate::runtime::{TimeSlice, hold_at_most};
use control::alerting_store::{DocumentKey, TenantDocuments};
use model::{TenantId, lock};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};

const PARSING_THREADS: usize = 2;
/// After this long, a document is parsed further without its permit. Each tenant has at most one such thread.
const MAX_PERMIT_TIME: Duration = Duration::from_millis(200);

/// The documents that a change has parsed to validate them, with their texts.
pub type PreparedDocuments = BTreeMap<DocumentKey, (Arc<str>, ParsedDocument)>;

/// What the copies of all tenants share.
pub struct DocumentParser {
    /// The interval of groups that set none.
    interval: Duration,
    keyring: Arc<ConfigKeyring>,
    permits: Semaphore,
    prepared: Mutex<HashMap<TenantId, Weak<PreparedDocuments>>>,
    /// Changes when any tenant has other rule groups or faults. Silences and configurations are read when needed.
    pub rule_changes: watch::Sender<()>,
}

/// Cheap to clone. Its task ends with the last clone.
#[derive(Clone)]
pub struct TenantCopy {
    texts: watch::Sender<Arc<TenantDocuments>>,
    parsed: watch::Receiver<Option<Arc<SavedAlerting>>>,
}

impl TenantCopy {
    pub fn start(parser: Arc<DocumentParser>, tenant: TenantId, documents: Arc<TenantDocuments>) -> TenantCopy {
        let (texts, mut changed) = watch::channel(documents);
        let (results, parsed) = watch::channel(None);
        changed.mark_changed();
        tokio::spawn(async move {
            let mut saved = Arc::<SavedAlerting>::default();
            while changed.changed().await.is_ok() {
                let documents = changed.borrow_and_update().clone();
                let parsed = parser.parse_changed(&tenant, &saved, documents).await;
                let has_rule_changes = !parsed.has_same_rules(&saved);
                saved = Arc::new(parsed);
                results.send_replace(Some(saved.clone()));
                if has_rule_changes {
                    parser.rule_changes.send_replace(());
                }
            }
        });
        TenantCopy { texts, parsed }
    }

    pub fn texts(&self) -> Arc<TenantDocuments> {
        self.texts.borrow().clone()
    }

    pub fn set_texts(&self, documents: Arc<TenantDocuments>) {
        self.texts.send_replace(documents);
    }

    /// `None` until the first version is parsed.
    pub fn last_parsed(&self) -> Option<Arc<SavedAlerting>> {
        self.parsed.borrow().clone()
    }

    /// Waits until the current texts, or newer ones, are parsed. Returns `None` if the process stops.
    pub async fn wait_until_parsed(&self) -> Option<Arc<SavedAlerting>> {
        let version = self.texts().version;
        let mut parsed = self.parsed.clone();
        let is_current = |saved: &Option<Arc<SavedAlerting>>| {
            // Versions go back if the control group is restored from a backup.
            let texts = self.texts();
            saved
                .as_ref()
                .is_some_and(|saved| (version.min(texts.version)..=texts.version).contains(&saved.documents.version))
        };
        parsed.wait_for(is_current).await.ok()?.clone()
    }
}

impl DocumentParser {
    pub fn new(interval: Duration, keyring: Arc<ConfigKeyring>) -> DocumentParser {
        let (prepared, rule_changes) = Default::default();
        DocumentParser { interval, keyring, permits: Semaphore::new(PARSING_THREADS), prepared, rule_changes }
    }

    /// Saves parsing these documents again, for as long as the caller holds them.
    pub fn offer(&self, tenant: &TenantId, documents: &Arc<PreparedDocuments>) {
        let mut prepared = lock(&self.prepared);
        prepared.retain(|_, documents| documents.strong_count() > 0);
        prepared.insert(tenant.clone(), Arc::downgrade(documents));
    }

    async fn parse_changed(
        &self,
        tenant: &TenantId,
        before: &SavedAlerting,
        documents: Arc<TenantDocuments>,
    ) -> SavedAlerting {
        let prepared = lock(&self.prepared).get(tenant).and_then(Weak::upgrade).unwrap_or_default();
        let mut parsed = Vec::new();
        let mut missing = Vec::new();
        for (key, text) in &documents.texts {
            let offered = || prepared.get(key).filter(|(own, _)| own == text).map(|(_, document)| document.clone());
            match before.find_parsed(key, text).or_else(offered) {
                Some(document) => parsed.push((key.clone(), document)),
                None => missing.push((key.clone(), text.clone())),
            }
        }
        while !missing.is_empty() {
            let tenant = tenant.clone();
            let interval = self.interval;
            let keyring = self.keyring.clone();
            let parse_some = move || {
                let slice = TimeSlice::begin();
                while let Some((key, text)) = missing.pop() {
                    let document = ParsedDocument::parse(&tenant, &key, &text, interval, &keyring);
                    parsed.push((key, document));
                    if slice.is_over() {
                        break;
                    }
                }
                (parsed, missing)
            };
            (parsed, missing) = self.run_in_turn(parse_some).await;
        }
        SavedAlerting::new(documents, parsed)
    }

    async fn run_in_turn<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let permit = self.permits.acquire().await;
        let joined = hold_at_most(permit, MAX_PERMIT_TIME, tokio::task::spawn_blocking(work)).await;
        match joined.map_err(|error| error.try_into_panic()) {
            Ok(result) => result,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down.
            Err(Err(_)) => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::RuleLanguage;

    fn documents(version: u64, groups: &[(&str, &str)]) -> Arc<TenantDocuments> {
        let key =
            |name: &str| DocumentKey::RuleGroup { api: RuleLanguage::PromQl, namespace: "n".into(), name: name.into() };
        let text = |name, expr| format!("name: {name}\nrules: [{{record: r, expr: '{expr}'}}]");
        let texts = groups.iter().map(|(name, expr)| (key(name), text(name, expr).into())).collect();
        Arc::new(TenantDocuments { version, texts })
    }

    #[tokio::test]
    async fn no_document_is_parsed_twice() {
        let parser = Arc::new(DocumentParser::new(Duration::from_secs(60), Arc::default()));
        let tenant = TenantId::anonymous();
        let copy = TenantCopy::start(parser.clone(), tenant.clone(), documents(1, &[("a", "up"), ("bad", "(")]));
        let first = copy.wait_until_parsed().await.expect("parsed");
        let next = documents(2, &[("a", "up"), ("bad", "("), ("c", "down")]);
        let (key, text) = next.texts[2].clone();
        let offered = ParsedDocument::parse(&tenant, &key, &text, parser.interval, &parser.keyring);
        let prepared = Arc::new(PreparedDocuments::from([(key, (text, offered))]));
        parser.offer(&tenant, &prepared);

        let _no_parsing = parser.permits.acquire_many(PARSING_THREADS as u32).await;
        copy.set_texts(next);
        let second = tokio::time::timeout(Duration::from_secs(60), copy.wait_until_parsed()).await;
        let counts = |saved: &SavedAlerting| (saved.groups.len(), saved.faults.len());
        assert_eq!([counts(&first), counts(&second.ok().flatten().expect("parsed"))], [(1, 1), (2, 1)]);
    }

    #[tokio::test]
    async fn endless_documents_do_not_hold_up_another_tenant() {
        let parser = Arc::new(DocumentParser::new(Duration::from_secs(60), Arc::default()));
        let mut releases = Vec::new();
        for _ in 0..2 * PARSING_THREADS {
            let parser = parser.clone();
            let (release, released) = std::sync::mpsc::channel::<()>();
            tokio::spawn(async move { parser.run_in_turn(move || released.recv()).await });
            releases.push(release);
        }
        let copy = TenantCopy::start(parser, TenantId::anonymous(), documents(1, &[("a", "up")]));
        assert!(tokio::time::timeout(Duration::from_secs(60), copy.wait_until_parsed()).await.is_ok());
    }
}
