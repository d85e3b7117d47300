//! Creates a subscription. A personal destination is stored only once it has accepted a first message.

use super::{NO_RECEIVER, describe, dispatch_services, parse_body};
use crate::api::request::{RulerRequest, RulerResponse, json_response};
use crate::error::RulerError;
use crate::subscriptions::confirmation::PendingConfirmation;
use crate::subscriptions::destination::{
    DestinationKind, FixedMessage, MessageForm, NO_MAIL_SERVER, SubscriptionDestination, is_plain_url,
};
use crate::subscriptions::document::{Subscription, check_room};
use access::accounts::AccessHolder;
use access::gate::AccessError;
use alerting::notifications::{NotificationError, describe_failure, plan_test_notifications};
use model::clock::{unix_millis, unix_seconds};
use serde::Deserialize;
use std::time::Duration;

/// Less than a querier waits before it repeats the request at another ruler.
const SEND_TIMEOUT: Duration = Duration::from_secs(6);
pub(super) const MAX_NAME_CHARS: usize = 60;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CreationBody {
    destination: SubscriptionDestination,
    #[serde(default)]
    name: String,
    application: Option<String>,
    #[serde(default)]
    base_url: String,
}

/// If the caller has the destination already, this turns its switch on, and replaces a code that is not entered yet.
pub async fn create(request: RulerRequest) -> RulerResponse {
    let CreationBody { destination, name, application, base_url } = parse_body(&request)?;
    destination.check()?;
    if name.chars().count() > MAX_NAME_CHARS || name.contains(char::is_control) {
        return Err(RulerError::Invalid(format!("a name has up to {MAX_NAME_CHARS} printable characters")));
    }
    if !base_url.is_empty() && !is_plain_url(&base_url) {
        return Err(RulerError::invalid("base_url is not a URL such as https://ouro.example.org"));
    }

    let id = format!("{:016x}", mesh::random_id());
    let is_personal = destination.kind != DestinationKind::Receiver;
    let mut new = Subscription {
        receiver: if is_personal { format!("subscription-{id}") } else { destination.target.clone() },
        id,
        owner: check_owner(&request).await?,
        owner_name: request.subscriber.name.clone(),
        destination,
        name,
        base_url: if base_url.is_empty() { request.subscriber.base_url.clone() } else { base_url },
        is_for_tenant: false,
        applications: Default::default(),
        pending: None,
        is_end_announced: false,
        stop_key: None,
    };
    new.add_stop_key();

    // Nothing is sent for a subscription that would be refused.
    let saved = request.fetch_saved().await?;
    add_to_list(&request, &mut saved.readable_subscriptions()?.to_vec(), &new, application.as_deref())?;
    let services = dispatch_services(&request);
    match new.destination.kind {
        DestinationKind::Mail => new.pending = request_confirmation(&request, &new).await?,
        DestinationKind::Receiver => {
            let config = services.config(&saved);
            if !services.subscribers.offered_receivers(&request.tenant, &config).contains(&&*new.destination.target) {
                return Err(RulerError::invalid(NO_RECEIVER));
            }
        }
        _ => greet_chat(&request, &new).await?,
    }

    let mut stored = new.clone();
    let mut edit = |list: &mut Vec<Subscription>| {
        stored = add_to_list(&request, list, &new, application.as_deref())?;
        Ok(())
    };
    request.ruler.change_subscriptions(&request.tenant, &mut edit).await?;
    request.audit("subscription set", &stored.id);
    json_response(describe(&request, &stored, None))
}

/// Messages quote log lines, so the right `edit` alone does not suffice.
pub(super) async fn check_owner(request: &RulerRequest) -> Result<AccessHolder, RulerError> {
    let Some(owner) = request.subscriber.holder.clone() else {
        return Err(AccessError::Forbidden("a signed token cannot own a subscription; sign in instead".into()).into());
    };
    let gate = &dispatch_services(request).subscribers.gate;
    if !gate.is_open() && !owner.is_editor(&*gate.store.current_table().await?, &request.tenant, unix_seconds()) {
        return Err(AccessError::Forbidden("a subscription needs the rights read and edit".into()).into());
    }
    Ok(owner)
}

/// Returns the subscription as the list now has it.
fn add_to_list(
    request: &RulerRequest,
    list: &mut Vec<Subscription>,
    new: &Subscription,
    application: Option<&str>,
) -> Result<Subscription, RulerError> {
    let subscribers = &dispatch_services(request).subscribers;
    list.retain(|other| !(other.owner.is_same(&new.owner) && subscribers.has_ended(&request.tenant, other)));

    let at = list.iter().position(|other| is_repetition(other, new)).unwrap_or(list.len());
    if at == list.len() {
        check_room(list, &new.owner)?;
        let sharing = list.iter().find(|other| other.destination == new.destination).unwrap_or(new);
        let stop_key = sharing.stop_key.clone();
        list.push(Subscription { receiver: sharing.receiver.clone(), stop_key, ..new.clone() });
    }
    let subscription = &mut list[at];
    if subscription.pending.is_some() {
        subscription.pending = new.pending.clone();
    }
    if !new.name.is_empty() {
        subscription.name = new.name.clone();
    }
    subscription.switch(application, true)?;
    Ok(subscription.clone())
}

fn is_repetition(earlier: &Subscription, new: &Subscription) -> bool {
    earlier.owner.is_same(&new.owner) && earlier.destination == new.destination
}

/// Returns `None`, and sends nothing, if the owner has confirmed the address in any tenant.
async fn request_confirmation(
    request: &RulerRequest,
    new: &Subscription,
) -> Result<Option<PendingConfirmation>, RulerError> {
    if !request.ruler.settings().notifications.mail.is_set() {
        return Err(RulerError::invalid(NO_MAIL_SERVER));
    }
    for (tenant, saved) in request.ruler.inner.documents.all_parsed() {
        // Behind a proxy, each tenant of an open server has other people.
        let has_same_people = new.owner != AccessHolder::Anyone || tenant == request.tenant;
        let mut confirmed = saved.subscription_list().iter().filter(|other| other.pending.is_none());
        if has_same_people && confirmed.any(|other| is_repetition(other, new)) {
            return Ok(None);
        }
    }

    let now = unix_seconds();
    dispatch_services(request).confirmation_quota.admit(&request.tenant, &new.destination.target, now)?;
    let (pending, code) = PendingConfirmation::generate(now)?;
    let text = format!(
        "To get a mail when a service breaks, enter this code in Ouro:\n\n{code}\n\nIt is valid for an hour.\n\
         If you did not ask for it, ignore this mail and give the code to nobody.\n"
    );
    send_message(request, new, FixedMessage { subject: "Confirm your address for Ouro", text }).await?;
    Ok(Some(pending))
}

async fn greet_chat(request: &RulerRequest, new: &Subscription) -> Result<(), RulerError> {
    let limit = request.limits().notifications.max_per_minute;
    dispatch_services(request).test_quota.admit(&request.tenant, limit, unix_millis())?;
    let text = "It will write here when a service breaks, and again when that is over.\n\n".into();
    send_message(request, new, FixedMessage { subject: "Ouro is connected", text }).await
}

async fn send_message(request: &RulerRequest, new: &Subscription, message: FixedMessage) -> Result<(), RulerError> {
    let tenant = &request.tenant;
    let settings = request.ruler.settings();
    let config = new.destination.build_config(&new.id, &settings.notifications.mail, MessageForm::Fixed(&message))?;

    for planned in plan_test_notifications(&config, &new.id, settings.tenant_labels(tenant), unix_millis()) {
        let sending = dispatch_services(request).send_test(tenant, &config, &planned);
        let error = match tokio::time::timeout(SEND_TIMEOUT, sending).await {
            Ok(Ok(())) => continue,
            Ok(Err(error)) => error,
            Err(_) => NotificationError::Undelivered(format!("no answer within {SEND_TIMEOUT:?}")),
        };
        if config.is_from_operator {
            tracing::warn!(%tenant, error = describe_failure(&error, false), "failed to mail a confirmation code");
        }
        let why = describe_failure(&error, config.is_from_operator);
        return Err(RulerError::Invalid(format!("the first message did not arrive: {why}")));
    }
    Ok(())
}
