//! A notification that is due.

use crate::alert::{LabelMap, TrackedAlert};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A notification to send. Report its outcome with [`crate::DispatchState::finish`].
#[derive(Debug, Clone)]
pub struct PlannedNotification {
    pub receiver: String,
    pub kind: &'static str,
    /// The position among the receiver's integrations.
    pub(crate) integration: usize,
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

pub(crate) type AlertsByFingerprint = BTreeMap<u64, Arc<TrackedAlert>>;
