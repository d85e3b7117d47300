//! Lists and changes subscriptions. People see and change their own; managers also see and remove those of others.

mod creation;
mod declared;

pub use creation::create;
pub use declared::change_declared;

use super::request::{RulerRequest, RulerResponse, json_response};
use crate::dispatcher::{DispatchReport, DispatchServices};
use crate::error::RulerError;
use crate::subscriptions::destination::{DestinationKind, NO_MAIL_SERVER};
use crate::subscriptions::document::Subscription;
use crate::subscriptions::end_notice::send_end_notice;
use axum::response::IntoResponse;
use control::alerting_store::DocumentKey;
use http::StatusCode;
use model::ByteSize;
use model::clock::unix_seconds;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::time::Duration;

const MAX_BODY_SIZE: ByteSize = ByteSize(8 << 10);
/// The list has no failures if the tenant's dispatcher does not tell them by then.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);
/// In the place of an id.
const ALL_SUBSCRIPTIONS: &str = "all";
const NO_RECEIVER: &str = "the tenant has no receiver of this name that notifies anyone";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SwitchBody {
    application: Option<String>,
    is_on: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ConfirmationBody {
    code: String,
}

pub async fn list(request: RulerRequest) -> RulerResponse {
    let RulerRequest { ruler, tenant, subscriber, .. } = &request;
    let services = dispatch_services(&request);
    let saved = request.fetch_saved().await?;
    let all = saved.readable_subscriptions()?;
    if !services.subscribers.knows_credentials() {
        services.subscribers.gate.store.current_table().await?;
    }

    let mut visible = Vec::from_iter(all.iter().filter(|one| subscriber.can_manage || subscriber.is(&one.owner)));
    visible.retain(|subscription| !services.subscribers.has_ended(tenant, subscription));
    let report = if visible.is_empty() { DispatchReport::default() } else { fetch_report(&request).await };
    let config = services.config(&saved);
    let receivers = services.subscribers.offered_receivers(tenant, &config);
    let has_mail = ruler.settings().notifications.mail.is_set();

    let mut subscriptions = Vec::new();
    for subscription in visible {
        let receiver = &subscription.receiver;
        let error = match subscription.destination.kind {
            DestinationKind::Mail if !has_mail => Some(NO_MAIL_SERVER),
            DestinationKind::Receiver if !receivers.contains(&receiver.as_str()) => Some(NO_RECEIVER),
            _ => report.errors.get(receiver).map(String::as_str),
        };
        subscriptions.push(describe(&request, subscription, saved.config_fault().or(error)));
    }
    json_response(json!({
        "subscriptions": subscriptions,
        "receivers": receivers,
        "has_mail": has_mail,
        "is_judging": ruler.settings().health.enabled,
    }))
}

pub async fn switch(request: RulerRequest) -> RulerResponse {
    let SwitchBody { application, is_on } = parse_body(&request)?;
    let mut edit = |list: &mut Vec<Subscription>| find_own(&request, list)?.switch(application.as_deref(), is_on);
    request.ruler.change_subscriptions(&request.tenant, &mut edit).await?;
    finish_change(&request, "subscription changed")
}

pub async fn confirm(request: RulerRequest) -> RulerResponse {
    let ConfirmationBody { code } = parse_body(&request)?;
    let mut edit = |list: &mut Vec<Subscription>| match find_own(&request, list)?.pending.take() {
        Some(pending) if !pending.accepts(&code, unix_seconds()) => {
            Err(RulerError::invalid("the code is wrong or has expired; use that of the newest mail"))
        }
        _ => Ok(()),
    };
    request.ruler.change_subscriptions(&request.tenant, &mut edit).await?;
    finish_change(&request, "subscription confirmed")
}

pub async fn delete(request: RulerRequest) -> RulerResponse {
    let RulerRequest { ruler, tenant, subscriber, path, .. } = &request;
    // This works even if the document cannot be decrypted.
    if path[0] == ALL_SUBSCRIPTIONS && subscriber.can_manage {
        let saved = ruler.inner.documents.last_parsed(tenant).unwrap_or_default();
        ruler.inner.documents.delete(tenant, &|key| *key == DocumentKey::Subscriptions).await?;
        announce_removal(&request, saved.subscription_list().to_vec());
        return finish_change(&request, "subscription removed");
    }

    let mut removed = Vec::new();
    let mut edit = |list: &mut Vec<Subscription>| {
        let at = list.iter().position(|one| one.id == path[0] && (subscriber.can_manage || subscriber.is(&one.owner)));
        removed = vec![list.remove(at.ok_or_else(unknown_subscription)?)];
        Ok(())
    };
    ruler.change_subscriptions(tenant, &mut edit).await?;
    announce_removal(&request, removed);
    finish_change(&request, "subscription removed")
}

/// Makes one attempt to tell other people. The response does not wait, because a querier repeats a slow request.
fn announce_removal(request: &RulerRequest, mut removed: Vec<Subscription>) {
    removed.retain(|subscription| !request.subscriber.is(&subscription.owner));
    let services = request.ruler.inner.services.dispatchers.services.clone();
    let tenant = request.tenant.clone();
    tokio::spawn(async move {
        for subscription in removed {
            send_end_notice(&services, &tenant, &subscription).await;
        }
    });
}

fn describe(request: &RulerRequest, subscription: &Subscription, last_error: Option<&str>) -> Value {
    json!({
        "id": subscription.id,
        "owner": subscription.owner_name,
        "is_own": request.subscriber.is(&subscription.owner),
        "name": subscription.name,
        "kind": subscription.destination.kind,
        "target": subscription.destination.shown_target(),
        "is_for_tenant": subscription.is_for_tenant,
        "applications": subscription.applications,
        "is_confirmed": subscription.pending.is_none(),
        "expires": subscription.owner.expires(&dispatch_services(request).subscribers.gate.store.table()),
        "last_error": last_error,
    })
}

fn dispatch_services(request: &RulerRequest) -> &DispatchServices {
    &request.ruler.inner.services.dispatchers.services
}

async fn fetch_report(request: &RulerRequest) -> DispatchReport {
    let report = request.ruler.inner.services.dispatchers.call_owner(&request.tenant, None);
    tokio::time::timeout(REPORT_TIMEOUT, report).await.ok().and_then(Result::ok).unwrap_or_default()
}

fn parse_body<T: DeserializeOwned>(request: &RulerRequest) -> Result<T, RulerError> {
    request.check_size(MAX_BODY_SIZE)?;
    serde_json::from_slice(&request.body).map_err(RulerError::invalid)
}

fn find_own<'a>(request: &RulerRequest, list: &'a mut [Subscription]) -> Result<&'a mut Subscription, RulerError> {
    let found = list.iter_mut().find(|one| one.id == request.path[0] && request.subscriber.is(&one.owner));
    found.ok_or_else(unknown_subscription)
}

fn unknown_subscription() -> RulerError {
    RulerError::NotFound("you have no subscription with this id".into())
}

fn finish_change(request: &RulerRequest, event: &str) -> RulerResponse {
    request.audit(event, &request.path[0]);
    Ok(StatusCode::NO_CONTENT.into_response())
}
