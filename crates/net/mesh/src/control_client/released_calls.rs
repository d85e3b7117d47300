//! The calls that ingesters without the service `ControlPlane` have: one set for each of their parts.

use crate::control_client::part_copy::{PartCopy, WatchOptions};
use bytes::Bytes;
use control::alerting_store::{AlertingStore, AlertingUpdate};
use control::catalog::Catalog;
use control::credentials::{CredentialCommand, CredentialState};
use control::ha_tracker::ReplicaElections;
use control::placement::PlacementTable;
use control::rule_leases::RuleLeases;
use control::state::ControlPart;
use model::Reason;
use std::any::Any;
use std::sync::Arc;
use tonic::metadata::MetadataValue;
use tonic::{Request, Status};
use transport::ServiceLink;
use transport::link::MAX_MESSAGE_BYTES;
use transport::status::grpc_status;
use transport::v1::alerting_client::AlertingClient;
use transport::v1::control_client::ControlClient;
use transport::v1::credentials_client::CredentialsClient;
use transport::v1::elections_client::ElectionsClient;
use transport::v1::rules_client::RulesClient;
use transport::v1::{self, CommitPartRequest, CommitRequest};

pub(crate) fn has_part(tag: u32) -> bool {
    (Catalog::TAG.into()..=AlertingStore::TAG.into()).contains(&tag)
}

pub(crate) async fn commit(link: ServiceLink, request: CommitPartRequest) -> Result<Bytes, Status> {
    let CommitPartRequest { tag, command, forwarded } = request;
    Ok(match tag as u8 {
        Catalog::TAG => {
            ControlClient::new(link).propose(v1::ProposeRequest { command, forwarded }).await?.into_inner().reply
        }
        RuleLeases::TAG => {
            let mut client = RulesClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES);
            client.commit(CommitRequest { command, forwarded }).await?.into_inner().reply
        }
        ReplicaElections::TAG => {
            ElectionsClient::new(link).elect(v1::ElectRequest { command, forwarded }).await?.into_inner().reply
        }
        CredentialState::TAG => {
            let mut client = CredentialsClient::new(link);
            let response = match serde_json::from_slice(&command) {
                // Every role may make this call.
                Ok(CredentialCommand::RecordUse { ids, now }) if !forwarded => {
                    client.record_use(v1::RecordUseRequest { ids, now }).await?
                }
                _ => client.commit(CommitRequest { command, forwarded }).await?,
            };
            response.into_inner().reply
        }
        AlertingStore::TAG => {
            AlertingClient::new(link).commit(CommitRequest { command, forwarded }).await?.into_inner().reply
        }
        _ => return Err(missing_call()),
    })
}

/// What an older ingester has answered.
pub(crate) struct FetchedPart {
    /// `None` if the caller keeps its copy.
    part: Option<Arc<dyn Any + Send + Sync>>,
    is_confirmed: bool,
}

impl FetchedPart {
    fn new(part: Option<impl ControlPart>, is_confirmed: bool) -> FetchedPart {
        FetchedPart { part: part.map(|part| Arc::new(part) as _), is_confirmed }
    }

    pub(crate) fn replace_copy<P: ControlPart>(self, copy: PartCopy<P>) -> PartCopy<P> {
        let FetchedPart { part, is_confirmed } = self;
        match part.and_then(|part| part.downcast().ok()) {
            Some(part) => PartCopy { part, is_confirmed, position: None },
            None => PartCopy { is_confirmed, ..copy },
        }
    }
}

pub(crate) async fn fetch(
    link: ServiceLink,
    own: &(dyn Any + Send + Sync),
    options: WatchOptions,
) -> Result<FetchedPart, Status> {
    if let Some(catalog) = own.downcast_ref() {
        fetch_catalog(link, catalog, options).await
    } else if let Some(table) = own.downcast_ref() {
        fetch_placement(link, table).await
    } else if let Some(elections) = own.downcast_ref() {
        fetch_elections(link, elections).await
    } else if let Some(credentials) = own.downcast_ref() {
        fetch_credentials(link, credentials).await
    } else if let Some(documents) = own.downcast_ref() {
        fetch_alerting(link, documents).await
    } else {
        Err(missing_call())
    }
}

/// Marks the requests of members that can read parts with any signal. The first releases cannot, and do not send it.
pub const ALL_SIGNALS_HEADER: &str = "ouro-all-signals";

fn with_all_signals<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert(ALL_SIGNALS_HEADER, MetadataValue::from_static("true"));
    request
}

async fn fetch_catalog(link: ServiceLink, own: &Catalog, options: WatchOptions) -> Result<FetchedPart, Status> {
    let confirmed = options.confirmation.is_required();
    // Leases and the id of the installation change without a new version.
    let known = if options.needs_all_changes || own.version() == 0 { u64::MAX } else { own.version() };
    let request = v1::CatalogRequest { at_least: options.min_version, known, confirmed };
    let mut client = ControlClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES);
    let reply = client.catalog(with_all_signals(request)).await?.into_inner();
    let is_newer = !reply.catalog.is_empty() && (confirmed || reply.version >= own.version());
    Ok(FetchedPart::new(is_newer.then(|| decode::<Catalog>(&reply.catalog)).transpose()?, confirmed))
}

/// Waits for a newer version.
async fn fetch_placement(link: ServiceLink, own: &PlacementTable) -> Result<FetchedPart, Status> {
    let known = own.version();
    let reply =
        ControlClient::new(link).placement(with_all_signals(v1::PlacementRequest { known })).await?.into_inner();
    Ok(FetchedPart::new((reply.version > known).then(|| decode::<PlacementTable>(&reply.table)).transpose()?, false))
}

/// Waits for a newer version.
async fn fetch_elections(link: ServiceLink, own: &ReplicaElections) -> Result<FetchedPart, Status> {
    let mut client = ElectionsClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES);
    let reply = client.elected(v1::ElectedRequest { known: own.version() }).await?.into_inner();
    let mut elections = own.clone();
    elections.apply_elected(decode(&reply.changes)?);
    Ok(FetchedPart::new(Some(elections), false))
}

async fn fetch_credentials(link: ServiceLink, own: &CredentialState) -> Result<FetchedPart, Status> {
    let mut client = CredentialsClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES);
    let reply = client.fetch(v1::FetchCredentialsRequest { known: own.version }).await?.into_inner();
    let credentials = (!reply.state.is_empty()).then(|| decode::<CredentialState>(&reply.state)).transpose()?;
    Ok(FetchedPart::new(credentials, reply.is_current))
}

async fn fetch_alerting(link: ServiceLink, own: &AlertingStore) -> Result<FetchedPart, Status> {
    let mut client = AlertingClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES);
    let reply = client.fetch(v1::FetchAlertingRequest { known: own.version() }).await?.into_inner();
    let updated = decode::<Option<AlertingUpdate>>(&reply.update)?.map(|update| {
        let mut store = own.clone();
        store.apply_update(update);
        store
    });
    Ok(FetchedPart::new(updated, true))
}

fn decode<T: serde::de::DeserializeOwned>(json: &[u8]) -> Result<T, Status> {
    let invalid = |error| grpc_status(Reason::Internal, format!("invalid answer from the control group: {error}"));
    serde_json::from_slice(json).map_err(invalid)
}

fn missing_call() -> Status {
    grpc_status(Reason::Unavailable, "an ingester of an older release has no call for this; upgrade all ingesters")
}
