//! The subscriptions of project files. Their ids follow from their names, and they belong to whoever last changed them.

use super::creation::{MAX_NAME_CHARS, check_owner};
use super::{NO_RECEIVER, dispatch_services};
use crate::api::request::{RulerRequest, RulerResponse, json_response};
use crate::error::RulerError;
use crate::sources::saved::SavedAlerting;
use crate::subscriptions::destination::{DestinationKind, NO_MAIL_SERVER, SubscriptionDestination};
use crate::subscriptions::document::{Subscription, check_room};
use access::accounts::AccessHolder;
use control::credentials::SecretHash;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const ID_PREFIX: &str = "file-";
/// Enough to show that a secret URL has changed.
const SHOWN_HASH_DIGITS: usize = 8;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DeclaredChanges {
    /// By name. A null deletes the subscription.
    subscriptions: BTreeMap<String, Option<DeclaredSubscription>>,
    is_dry_run: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DeclaredSubscription {
    kind: DestinationKind,
    /// `None` keeps the saved one.
    target: Option<String>,
    /// None stands for the whole tenant.
    services: BTreeSet<String>,
}

/// Answers with all declared subscriptions `before` and `after` the changes.
pub async fn change_declared(request: RulerRequest) -> RulerResponse {
    let changes: DeclaredChanges = serde_json::from_slice(&request.body).map_err(RulerError::invalid)?;
    let owner = check_owner(&request).await?;
    let saved = request.fetch_saved().await?;
    let mut edit = |list: &mut Vec<Subscription>| {
        for (name, wanted) in &changes.subscriptions {
            let changed = change_one(&request, &saved, list, &owner, name, wanted.as_ref());
            changed.map_err(|error| RulerError::Invalid(format!("subscription {name:.80}: {error}")))?;
        }
        Ok(())
    };

    let mut list = saved.readable_subscriptions()?.to_vec();
    let before = describe_declared(&request, &list);
    edit(&mut list)?;
    let after = describe_declared(&request, &list);
    if !changes.is_dry_run && list != saved.subscription_list() {
        request.ruler.change_subscriptions(&request.tenant, &mut edit).await?;
        request.audit("subscriptions set", Vec::from_iter(changes.subscriptions.keys()));
    }
    json_response(json!({"before": before, "after": after}))
}

fn change_one(
    request: &RulerRequest,
    saved: &SavedAlerting,
    list: &mut Vec<Subscription>,
    owner: &AccessHolder,
    name: &str,
    wanted: Option<&DeclaredSubscription>,
) -> Result<(), RulerError> {
    let id = format!("{ID_PREFIX}{:.16}", String::from(SecretHash::of(name)));
    let position = list.iter().position(|one| one.id == id);
    let former = position.map(|position| list.remove(position));
    let Some(wanted) = wanted else { return Ok(()) };
    if !(1..=MAX_NAME_CHARS).contains(&name.chars().count()) || name.contains(char::is_control) {
        return Err(RulerError::Invalid(format!("a name has 1 to {MAX_NAME_CHARS} printable characters")));
    }

    // The URL of an owner who has left must not come back.
    let lasting = former.as_ref().filter(|former| !has_ended(request, former));
    let former_destination = lasting.map(|former| &former.destination).filter(|own| own.kind == wanted.kind);
    let Some(target) = wanted.target.clone().or(former_destination.map(|own| own.target.clone())) else {
        return Err(RulerError::invalid("the variable with its URL is not set"));
    };
    let destination = SubscriptionDestination { kind: wanted.kind, target };
    if former_destination != Some(&destination) {
        check_destination(request, saved, &destination)?;
    }

    let is_personal = destination.kind != DestinationKind::Receiver;
    let mut new = Subscription {
        // The name of a former destination may be in use by those who have shared it.
        receiver: if is_personal {
            format!("subscription-{:016x}", mesh::random_id())
        } else {
            destination.target.clone()
        },
        id,
        owner: owner.clone(),
        owner_name: request.subscriber.name.clone(),
        destination,
        name: name.to_owned(),
        base_url: request.subscriber.base_url.clone(),
        is_for_tenant: wanted.services.is_empty(),
        applications: BTreeSet::new(),
        pending: None,
        is_end_announced: false,
        stop_key: None,
    };
    for service in &wanted.services {
        new.switch(Some(service), true)?;
    }
    if let Some(sharing) = former.iter().chain(&*list).find(|other| other.destination == new.destination) {
        new.receiver.clone_from(&sharing.receiver);
        new.stop_key.clone_from(&sharing.stop_key);
    }
    new.add_stop_key();

    match former.filter(|former| !has_ended(request, former) && describe(former) == describe(&new)) {
        Some(unchanged) => new = unchanged,
        None => check_room(list, owner)?,
    }
    list.insert(position.unwrap_or(list.len()), new);
    Ok(())
}

fn check_destination(
    request: &RulerRequest,
    saved: &SavedAlerting,
    destination: &SubscriptionDestination,
) -> Result<(), RulerError> {
    destination.check()?;
    let services = dispatch_services(request);
    match destination.kind {
        DestinationKind::Mail if !request.ruler.settings().notifications.mail.is_set() => {
            Err(RulerError::invalid(NO_MAIL_SERVER))
        }
        DestinationKind::Mail if !request.subscriber.is_admin => {
            Err(RulerError::invalid("only the administrator can add a mail address without its confirmation"))
        }
        DestinationKind::Receiver => {
            let config = services.config(saved);
            let offered = services.subscribers.offered_receivers(&request.tenant, &config);
            if offered.contains(&&*destination.target) { Ok(()) } else { Err(RulerError::invalid(NO_RECEIVER)) }
        }
        _ => Ok(()),
    }
}

fn has_ended(request: &RulerRequest, subscription: &Subscription) -> bool {
    dispatch_services(request).subscribers.has_ended(&request.tenant, subscription)
}

/// Leaves out those whose owner has lost access, so that they are created again.
fn describe_declared(request: &RulerRequest, list: &[Subscription]) -> BTreeMap<String, Value> {
    let declared = list.iter().filter(|one| one.id.starts_with(ID_PREFIX) && !has_ended(request, one));
    declared.map(|one| (one.name.clone(), describe(one))).collect()
}

fn describe(subscription: &Subscription) -> Value {
    let destination = &subscription.destination;
    let hidden = || format!("secret {:.SHOWN_HASH_DIGITS$}", String::from(SecretHash::of(&destination.target)));
    json!({
        "kind": destination.kind,
        "target": destination.shown_target().map_or_else(hidden, str::to_owned),
        "services": subscription.applications,
        "is_for_tenant": subscription.is_for_tenant,
    })
}
