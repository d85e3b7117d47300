//! Lists the objects of a query once, and then follows their changes.

use super::api_server::ApiServer;
use super::object_query::ObjectQuery;
use super::object_store::ObjectStore;
use super::watch_event::{ObjectIdentity, WatchEvent};
use crate::json_splitter::{JsonSplitter, MAX_OBJECT_BYTES, SplitObject};
use crate::timing::DiscoveryTiming;
use agent_core::status::SourceStatus;
use outbound::json_api::JsonApiError;
use std::collections::HashSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// The server ends a watch after a random time in this range, which spreads the agents over its replicas.
const WATCH_SECONDS: Range<u32> = 300..600;

pub struct ListWatch {
    pub server: Arc<ApiServer>,
    pub query: ObjectQuery,
    pub store: ObjectStore,
    pub status: SourceStatus,
    pub timing: DiscoveryTiming,
    /// Where the next watch begins. `None` if a list must come first.
    pub version: Option<String>,
    pub has_warned_of_right: bool,
}

impl ListWatch {
    pub async fn run(mut self) {
        let mut backoff = self.timing.backoff();
        loop {
            let begun = Instant::now();
            let result = self.list_and_watch().await;
            // A server that accepts each watch and ends it at once still gets growing pauses.
            if begun.elapsed() > self.timing.max_retry && !matches!(result, Err(JsonApiError::Timeout(_))) {
                backoff.reset();
            }
            let added_pause = result.map_or_else(|error| self.handle_failure(&error), |()| Duration::ZERO);
            self.store.publish();
            sleep(backoff.next_pause() + added_pause).await;
        }
    }

    async fn list_and_watch(&mut self) -> Result<(), JsonApiError> {
        if self.version.is_none() {
            self.version = Some(self.list().await?);
            self.publish();
        }
        self.watch().await
    }

    /// Returns how much longer than usual to pause.
    fn handle_failure(&mut self, error: &JsonApiError) -> Duration {
        match error.status_code() {
            // The server no longer has the changes since our version.
            Some(410) if self.version.is_some() => self.version = None,
            Some(404) if self.query.is_custom_resource() => {
                self.version = None;
                self.store.finish_list(&HashSet::new());
                self.status.record_success(0);
                return self.timing.missing_resource_retry;
            }
            Some(403) if self.query.is_optional => {
                if !self.has_warned_of_right {
                    let needs = self.query.describe_needed_right();
                    tracing::warn!(query = %self.query, needs, "the agent's account lacks a right; going on without it");
                    self.has_warned_of_right = true;
                }
                self.status.record_success(0);
                return self.timing.missing_resource_retry;
            }
            Some(403) => {
                let right = self.query.describe_needed_right();
                self.status.record_error(format!("the agent's account needs {right}; {error}"));
            }
            _ => self.status.record_error(error),
        }
        match error {
            JsonApiError::Status { retry_after: Some(pause), .. } => *pause,
            JsonApiError::Status { code: 410, .. } => self.timing.relist_jitter.mul_f64(rand::random()),
            _ => Duration::ZERO,
        }
    }

    /// Returns the version of the list.
    async fn list(&mut self) -> Result<String, JsonApiError> {
        let limit = self.timing.max_watch_silence;
        // With the version 0, the API server answers from its cache and not from etcd.
        let mut response = self.server.get(&self.query, &[("resourceVersion", "0")], limit).await?;
        let mut splitter = JsonSplitter::for_list();
        let mut listed = HashSet::new();
        while let Some(chunk) = timeout(limit, response.chunk()).await.map_err(|_| JsonApiError::Timeout(limit))?? {
            let mut rest = &chunk[..];
            while let Some(object) = splitter.next_object(&mut rest)? {
                let Some(json) = self.skip_if_too_large(object) else { continue };
                let identity = ObjectIdentity::parse(&json)?;
                self.store.put(&identity, &json);
                listed.insert(identity.key());
                consume_budget().await;
            }
        }
        // This fails for a list that was cut off, whose missing objects must not count as deleted.
        let version = ObjectIdentity::parse(splitter.envelope())?.resource_version;
        self.store.finish_list(&listed);
        Ok(version)
    }

    /// Returns when the server ends the watch or has been silent for too long.
    async fn watch(&mut self) -> Result<(), JsonApiError> {
        let limit = self.timing.max_watch_silence;
        let seconds = rand::random_range(WATCH_SECONDS).to_string();
        let parameters = [
            ("watch", "true"),
            ("resourceVersion", self.version.as_deref().unwrap_or_default()),
            ("allowWatchBookmarks", "true"),
            ("timeoutSeconds", &seconds),
        ];
        let response = self.server.get(&self.query, &parameters, limit).await;
        let mut response = response.inspect_err(|error| self.check_version_after(error))?;
        self.publish();
        let mut splitter = JsonSplitter::for_stream();
        let mut silent_at = Instant::now() + limit;
        while Instant::now() < silent_at {
            let wake_at = self.store.due_at().map_or(silent_at, |due_at| due_at.min(silent_at));
            if let Ok(chunk) = timeout_at(wake_at, response.chunk()).await {
                let Some(chunk) = chunk? else { break };
                self.apply_events(&mut splitter, &chunk).inspect_err(|error| self.check_version_after(error))?;
                silent_at = Instant::now() + limit;
            }
            if self.store.due_at().is_some_and(|due_at| due_at <= Instant::now()) {
                self.publish();
            }
        }
        Ok(())
    }

    /// Most failures leave the version valid, and a list is much dearer for the server than a watch.
    fn check_version_after(&mut self, error: &JsonApiError) {
        // 504 says that the version is ahead of the server, as after a restore of etcd.
        if matches!(error, JsonApiError::InvalidResponse(_) | JsonApiError::Status { code: 400 | 500 | 504, .. }) {
            self.version = None;
        }
    }

    fn apply_events(&mut self, splitter: &mut JsonSplitter, mut chunk: &[u8]) -> Result<(), JsonApiError> {
        while let Some(object) = splitter.next_object(&mut chunk)? {
            let Some(json) = self.skip_if_too_large(object) else { continue };
            let version = match WatchEvent::parse(&json)? {
                WatchEvent::Changed(identity, object) => {
                    self.store.put(&identity, object);
                    identity.resource_version
                }
                WatchEvent::Deleted(identity, object) => {
                    self.store.put(&identity, object);
                    self.store.remove(&identity.key());
                    identity.resource_version
                }
                WatchEvent::Bookmark(version) => version,
                WatchEvent::Failed(error) => return Err(error),
            };
            self.version = Some(version);
        }
        Ok(())
    }

    fn skip_if_too_large(&self, object: SplitObject) -> Option<Vec<u8>> {
        let SplitObject::Whole(json) = object else {
            tracing::warn!(query = %self.query, limit_bytes = MAX_OBJECT_BYTES, "skipped an object that is too large");
            return None;
        };
        Some(json)
    }

    fn publish(&mut self) {
        match self.store.describe_invalid_objects() {
            Some(error) => self.status.record_error(error),
            None => self.status.record_success(0),
        }
        self.store.publish();
    }
}
