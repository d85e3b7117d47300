//! The replicated state of the control group: catalog, placement, rulers' leases, elections, credentials, and
//! the documents for alerting.

use alerting_store::AlertingStore;
use bytes::{BufMut, Bytes, BytesMut};
use catalog::Catalog;
use credentials::CredentialState;
use ha_tracker::ReplicaElections;
use placement::PlacementTable;
use rule_leases::RuleLeases;
use serde::{Deserialize, Deserializer, Serialize, de};
use serde_json::value::RawValue;
use std::sync::Arc;

/// The first byte of a log entry selects the part that the command is for.
const CATALOG: u8 = 1;
const PLACEMENT: u8 = 2;
const LEASES: u8 = 3;
const ELECTIONS: u8 = 4;
const CREDENTIALS: u8 = 5;
const ALERTING: u8 = 6;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ControlState {
    #[serde(deserialize_with = "decode_catalog")]
    pub catalog: Arc<Catalog>,
    pub table: Arc<PlacementTable>,
    #[serde(default)]
    pub leases: Arc<RuleLeases>,
    #[serde(default)]
    pub elections: Arc<ReplicaElections>,
    #[serde(default)]
    pub credentials: Arc<CredentialState>,
    #[serde(default)]
    pub alerting: Arc<AlertingStore>,
}

/// Uses the catalog's own decoder, which is large and would otherwise be compiled again here.
fn decode_catalog<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<Catalog>, D::Error> {
    Catalog::decode(<&RawValue>::deserialize(deserializer)?.get().as_bytes()).map(Arc::new).map_err(de::Error::custom)
}

/// The log entry of a catalog command.
pub fn catalog_entry(command: &[u8]) -> Bytes {
    tagged_entry(CATALOG, command)
}

/// The log entry of a placement command.
pub fn placement_entry(command: &placement::PlacementCommand) -> Bytes {
    tagged_entry(PLACEMENT, &command.encode())
}

/// The log entry of a lease command.
pub fn leases_entry(command: &[u8]) -> Bytes {
    tagged_entry(LEASES, command)
}

/// The log entry of an elections command.
pub fn elections_entry(command: &[u8]) -> Bytes {
    tagged_entry(ELECTIONS, command)
}

/// The log entry of a credential command.
pub fn credentials_entry(command: &[u8]) -> Bytes {
    tagged_entry(CREDENTIALS, command)
}

/// The log entry of an alerting command.
pub fn alerting_entry(command: &[u8]) -> Bytes {
    tagged_entry(ALERTING, command)
}

fn tagged_entry(what: u8, command: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(1 + command.len());
    out.put_u8(what);
    out.put_slice(command);
    out.freeze()
}

impl ControlState {
    /// Applies a committed entry. Returns the encoded reply of the part that the command is for.
    pub fn apply(&mut self, entry: &[u8]) -> Bytes {
        let reply = match entry.split_first() {
            Some((&CATALOG, command)) => Arc::make_mut(&mut self.catalog).apply(command).encode(),
            Some((&PLACEMENT, command)) => Arc::make_mut(&mut self.table).apply(command).encode(),
            Some((&LEASES, command)) => Arc::make_mut(&mut self.leases).apply(command).encode(),
            Some((&ELECTIONS, command)) => Arc::make_mut(&mut self.elections).apply(command).encode(),
            Some((&CREDENTIALS, command)) => Arc::make_mut(&mut self.credentials).apply_encoded(command),
            Some((&ALERTING, command)) => Arc::make_mut(&mut self.alerting).apply(command).to_string().into_bytes(),
            _ => catalog::CatalogReply::Refused { why: "this version does not know the command".into() }.encode(),
        };
        reply.into()
    }

    pub fn encode(&self) -> Bytes {
        serde_json::to_vec(self).unwrap_or_default().into()
    }

    pub fn decode(bytes: &[u8]) -> Result<ControlState, serde_json::Error> {
        serde_json::from_slice(bytes)
    }
}

#[cfg(test)]
mod tests;
