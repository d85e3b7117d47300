//! A notification that is due.

use crate::notifications::alert::{LabelMap, TrackedAlert};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A notification to send. Report its outcome with [`crate::notifications::DispatchState::finish`].
#[derive(Debug, Clone)]
pub struct PlannedNotification {
    pub receiver: String,
    pub kind: &'static str,
    /// Why it is sent, in the words of Alertmanager.
    pub reason: &'static str,
    /// The position among the receiver's integrations.
    pub(crate) integration: usize,
    pub(crate) destination: Option<DestinationHash>,
    /// Equal for all attempts to send the same notification.
    pub(crate) id: u64,
    pub(crate) group_key: String,
    pub(crate) group_labels: LabelMap,
    pub(crate) firing: AlertsByFingerprint,
    pub(crate) resolved: AlertsByFingerprint,
    pub(crate) entry: u64,
    pub(crate) planned_at: i64,
    pub(crate) next_due_at: i64,
}

/// Stands for the address, channel or account that the templates of an integration have chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct DestinationHash(pub u64);

/// One integration of a configuration, with one of its destinations. Each has its own queue and gate.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IntegrationId {
    pub(crate) receiver: String,
    /// Among the receiver's integrations.
    pub(crate) position: usize,
    /// `None` if the integration has only one, or if its templates have not chosen yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) destination: Option<DestinationHash>,
}

impl IntegrationId {
    pub(crate) fn is_same_integration(&self, other: &IntegrationId) -> bool {
        self.position == other.position && self.receiver == other.receiver
    }
}

impl PlannedNotification {
    pub fn integration_id(&self) -> IntegrationId {
        IntegrationId { receiver: self.receiver.clone(), position: self.integration, destination: self.destination }
    }
}

pub(crate) type AlertsByFingerprint = BTreeMap<u64, Arc<TrackedAlert>>;
