//! Saves a document of each kind, and says which request shows it. A new kind does not compile until it is added here.

use control::alerting_store::DocumentKey;
use documents::DocumentKind;
use model::RuleLanguage;
use ouro_tests::client::{ClientResponse, TestClient};
use ouro_tests::ledger::now_ms;
use ouro_tests::process::CONDITION_TIMEOUT;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const API: &str = "/api/v1/ouro";
const TENANT_HEADER: &str = "x-scope-orgid";
/// A report gets 412 if a shard has no leader, or if an attempt without an answer has closed it.
const RETRIED_STATUSES: [u16; 5] = [412, 429, 502, 503, 504];
const RETRY_PAUSE: Duration = Duration::from_millis(200);
const READINGS_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, PartialEq)]
pub enum SavedKind {
    Querier(DocumentKind),
    /// The names in the key are empty.
    Ruler(DocumentKey),
}

pub struct PlannedSave {
    pub kind: SavedKind,
    pub tenant: &'static str,
    /// The same for all kinds that a tenant saves through one querier in one round.
    pub name: String,
    pub delay: Duration,
    pub client: TestClient,
    pub webhook_url: String,
}

/// The answer to a GET of `path` has `text`, unless the document is deleted.
#[derive(Debug)]
pub struct AckedSave {
    pub kind: SavedKind,
    pub tenant: &'static str,
    pub is_deleted: bool,
    path: String,
    header: Option<(&'static str, String)>,
    text: String,
}

impl SavedKind {
    pub fn list_all() -> Vec<SavedKind> {
        let keys = std::iter::successors(Some(rule_group_key(RuleLanguage::LogQl)), next_key);
        // No request saves the judge's records, and a tenant has only one of each.
        let kinds = DocumentKind::ALL.into_iter().filter(|kind| {
            !matches!(kind, DocumentKind::HealthRecords | DocumentKind::Outages | DocumentKind::OutageQuotes)
        });
        // These need a mail server, and have the tests in `status_mails`.
        let kinds = kinds.filter(|kind| !matches!(kind, DocumentKind::PageSignup | DocumentKind::PageSubscriber));
        // A tenant is in only one project. Its tests are in `projects`.
        let kinds = kinds.filter(|kind| *kind != DocumentKind::Project);
        kinds.map(SavedKind::Querier).chain(keys.map(SavedKind::Ruler)).collect()
    }

    /// A link is made for a report that the same save closes.
    pub fn needs_bucket(&self) -> bool {
        matches!(self, SavedKind::Querier(kind) if !kind.rules().is_inline || *kind == DocumentKind::ReportLink)
    }

    /// Whether a tenant has only one.
    pub fn is_replaced(&self) -> bool {
        *self == SavedKind::Ruler(DocumentKey::NotificationConfig)
    }

    /// A closed report stays public, but the next tenant of that name does not manage it.
    pub fn outlasts_tenant(&self) -> bool {
        *self == SavedKind::Querier(DocumentKind::ReportLink)
    }

    /// True for one kind of each part of the control group.
    pub fn is_named_in_copy(&self) -> bool {
        matches!(self, SavedKind::Querier(DocumentKind::Objective) | SavedKind::Ruler(DocumentKey::Silence { .. }))
    }

    pub fn part_name(&self) -> &'static str {
        match self {
            SavedKind::Querier(_) => "documents",
            SavedKind::Ruler(_) => "alerting",
        }
    }
}

fn rule_group_key(api: RuleLanguage) -> DocumentKey {
    DocumentKey::RuleGroup { api, namespace: String::new(), name: String::new() }
}

/// A match and not a list, so that the compiler asks for the place of a new key.
fn next_key(key: &DocumentKey) -> Option<DocumentKey> {
    match key {
        DocumentKey::RuleGroup { api: RuleLanguage::LogQl, .. } => Some(rule_group_key(RuleLanguage::PromQl)),
        DocumentKey::RuleGroup { api: RuleLanguage::PromQl, .. } => Some(DocumentKey::NotificationConfig),
        DocumentKey::NotificationConfig => Some(DocumentKey::Silence { id: String::new() }),
        DocumentKey::Silence { .. } => Some(DocumentKey::Subscriptions),
        DocumentKey::Subscriptions => None,
    }
}

impl PlannedSave {
    /// Retries until the save is acknowledged. The attempts below return the answer that calls for a retry.
    pub async fn run(&self) -> AckedSave {
        sleep(self.delay).await;
        let deadline = Instant::now() + CONDITION_TIMEOUT;
        loop {
            let attempt = match &self.kind {
                SavedKind::Querier(kind) => self.save_for_querier(*kind).await,
                SavedKind::Ruler(key) => self.save_for_ruler(key).await,
            };
            match attempt {
                Ok(acked) => return acked,
                Err(answer) => assert!(Instant::now() < deadline, "{:?} {}: {answer}", self.kind, self.name),
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn save_for_querier(&self, kind: DocumentKind) -> Result<AckedSave, String> {
        let name = &self.name;
        match kind {
            DocumentKind::Dashboard => {
                self.save_at("PUT", format!("{API}/dashboards/{name}"), json!({"title": name})).await
            }
            DocumentKind::DashboardVersion => {
                self.send("PUT", &format!("{API}/dashboards/shared?message={name}"), json!({"title": name})).await?;
                Ok(self.shown_at(format!("{API}/dashboards/shared/versions")))
            }
            DocumentKind::Search => {
                self.send("PUT", &format!("{API}/searches/{name}"), json!({"title": name, "query": "{a=\"b\"}"}))
                    .await?;
                Ok(self.shown_at(format!("{API}/searches")))
            }
            DocumentKind::Link => self.create_link().await,
            DocumentKind::Dismissal => {
                let dismissal = json!({"application": name, "is_dismissed": true});
                self.save_at("POST", format!("{API}/dismissals"), dismissal).await
            }
            DocumentKind::ErrorMark => {
                let mark = json!({"application": name, "title": "GET / 500", "status": "ignored"});
                self.save_at("POST", format!("{API}/errors/marks"), mark).await
            }
            DocumentKind::Objective => {
                let objective = json!({"application": name, "objective": {"percent": 99.9, "days": 30}});
                self.save_at("POST", format!("{API}/objectives"), objective).await
            }
            DocumentKind::Service => {
                let service = json!({"probe": {"tenant": self.tenant, "applications": ["web"]}});
                let changes = json!({"tenant": self.tenant, "services": {name: service}});
                self.send("POST", &format!("{API}/services/changes"), changes).await?;
                Ok(self.shown_at(format!("{API}/services")))
            }
            DocumentKind::Project => unreachable!("a tenant is in only one"),
            DocumentKind::StatusPage => self.publish_page().await,
            DocumentKind::PageReadings => self.find_readings().await,
            DocumentKind::HealthRecords | DocumentKind::Outages | DocumentKind::OutageQuotes => {
                unreachable!("no request saves them")
            }
            DocumentKind::PageSignup | DocumentKind::PageSubscriber => unreachable!("they need a mail server"),
            DocumentKind::Report => self.close_report().await,
            DocumentKind::ReportLink => {
                let report = self.close_report().await?;
                let link = self.send("PUT", &format!("{}/link", report.path), Value::Null).await?;
                Ok(AckedSave { path: format!("/reports/{}", read_field(&link, "secret")), header: None, ..report })
            }
        }
    }

    async fn save_for_ruler(&self, key: &DocumentKey) -> Result<AckedSave, String> {
        let name = &self.name;
        let (path, body) = match key {
            DocumentKey::RuleGroup { api, .. } => {
                let (path, expr) = match api {
                    RuleLanguage::LogQl => ("/loki/api/v1/rules/shop", "count_over_time({a=\"b\"}[5m]) > 0"),
                    RuleLanguage::PromQl => ("/prometheus/config/v1/rules/shop", "up == 0"),
                };
                (path, json!({"name": name, "rules": [{"alert": "Down", "expr": expr}]}))
            }
            DocumentKey::NotificationConfig => {
                let config = json!({"route": {"receiver": name}, "receivers": [{"name": name}]});
                ("/api/v1/alerts", json!({"alertmanager_config": config.to_string()}))
            }
            DocumentKey::Silence { .. } => {
                let silence = json!({"matchers": [{"name": "a", "value": name}], "endsAt": "2999-01-01T00:00:00Z"});
                ("/alertmanager/api/v2/silences", silence)
            }
            DocumentKey::Subscriptions => {
                let destination = json!({"kind": "webhook", "target": format!("{}/chat", self.webhook_url)});
                ("/api/v1/alerts/subscriptions", json!({"destination": destination, "application": name}))
            }
        };
        self.save_at("POST", path.to_owned(), body).await
    }

    async fn create_link(&self) -> Result<AckedSave, String> {
        let expires = now_ms() / 1000 + 86_400;
        let link = json!({"title": self.name, "dashboard": {}, "queries": [], "range_seconds": 60, "expires": expires});
        let created = self.send("POST", &format!("{API}/links"), link).await?;
        let header = Some(("x-ouro-link", read_field(&created, "secret")));
        Ok(AckedSave { header, ..self.shown_at(format!("{API}/public/dashboard")) })
    }

    /// The administrator publishes it, since a tenant may have only three pages.
    async fn publish_page(&self) -> Result<AckedSave, String> {
        let application = json!({"tenant": self.tenant, "application": "web", "name": "Storefront"});
        let page = json!({"title": self.name, "applications": [application]}).to_string();
        let answer = self.client.send("PUT", &format!("{API}/status-pages/{}", self.name), &[], page).await;
        self.accept(answer.expect("an answer"))?;
        let path = format!("/status/{}/status.json", self.name);
        Ok(AckedSave { header: None, text: "Storefront".into(), ..self.shown_at(path) })
    }

    /// A querier saves the readings of this round's page by itself, so only the control group can show them.
    async fn find_readings(&self) -> Result<AckedSave, String> {
        let text = format!(r#""kind":"{}","id":"{}""#, DocumentKind::PageReadings.name(), self.name);
        let begun = Instant::now();
        while begun.elapsed() < READINGS_TIMEOUT {
            sleep(RETRY_PAUSE).await;
            if self.client.get("", "/snapshot", &[]).await.expect("an answer").text.contains(&text) {
                return Ok(AckedSave { header: None, text, ..self.shown_at("/snapshot".into()) });
            }
        }

        // A page whose first reads met a fault pauses for long. A save starts it again.
        self.publish_page().await?;
        Err("the control group has no such record".into())
    }

    /// The report must keep all its bytes.
    async fn close_report(&self) -> Result<AckedSave, String> {
        // A month cannot have two reports with one title, so each attempt has its own.
        let title = format!("{} {:08x}", self.name, rand::random::<u32>());
        let report =
            json!({"month": "2024-03", "title": title, "projects": [{"name": "Shop", "tenants": [self.tenant]}]});
        let closed = self.send("POST", &format!("{API}/reports"), report).await?;

        let saved = self.shown_at(format!("{API}/reports/{}", read_field(&closed, "id")));
        let text = saved.check(&self.client, "after it was closed").await;
        Ok(AckedSave { text, ..saved })
    }

    async fn save_at(&self, method: &str, path: String, body: Value) -> Result<AckedSave, String> {
        self.send(method, &path, body).await?;
        Ok(self.shown_at(path))
    }

    async fn send(&self, method: &str, path: &str, body: Value) -> Result<String, String> {
        let answer = self.client.send(method, path, &[(TENANT_HEADER, self.tenant)], body.to_string()).await;
        self.accept(answer.expect("an answer"))
    }

    fn accept(&self, answer: ClientResponse) -> Result<String, String> {
        if RETRIED_STATUSES.contains(&answer.status) {
            return Err(answer.text);
        }
        assert!(answer.status < 300, "{:?} {}: {answer:?}", self.kind, self.name);
        Ok(answer.text)
    }

    fn shown_at(&self, path: String) -> AckedSave {
        let header = Some((TENANT_HEADER, self.tenant.to_owned()));
        AckedSave {
            kind: self.kind.clone(),
            tenant: self.tenant,
            is_deleted: false,
            path,
            header,
            text: self.name.clone(),
        }
    }
}

impl AckedSave {
    /// Returns the answer. It waits, because visitors, and everyone during an election, read a copy that can lag.
    pub async fn check(&self, client: &TestClient, situation: &str) -> String {
        let headers = Vec::from_iter(self.header.iter().map(|(name, value)| (*name, value.as_str())));
        let deadline = Instant::now() + CONDITION_TIMEOUT;
        loop {
            let answer = client.send("GET", &self.path, &headers, "").await.expect("an answer");
            let is_shown = answer.status == 200 && answer.text.contains(&self.text);
            if matches!(answer.status, 200 | 404) && is_shown != self.is_deleted {
                return answer.text;
            }
            assert!(Instant::now() < deadline, "{situation}: {self:?} has the answer {answer:?}");
            sleep(RETRY_PAUSE).await;
        }
    }
}

fn read_field(json: &str, name: &str) -> String {
    serde_json::from_str::<Value>(json).expect("JSON")[name].as_str().expect(name).to_owned()
}
