//! A member's copy of a part, and what it can ask of an update.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;
use transport::v1::LogPosition;

/// Empty until its first update. Cheap to clone.
#[derive(Clone, Default)]
pub struct PartCopy<P> {
    pub part: Arc<P>,
    /// Whether it had all changes that were committed before its last update began.
    pub is_confirmed: bool,
    pub(crate) position: Option<LogPosition>,
}

#[derive(Debug, Clone, Copy, Default)]
pub struct WatchOptions {
    /// The answer waits until the part has this version, but no longer than `max_wait`.
    pub min_version: u64,
    pub max_wait: Duration,
    pub confirmation: Confirmation,
}

/// Whether a majority must confirm that there is no newer state, and how long that may take.
#[derive(Debug, Clone, Copy, Default)]
pub enum Confirmation {
    #[default]
    None,
    Wanted(Duration),
    Required(Duration),
}

/// An ingester in the same process puts the part itself into its response, instead of pages. It then exists once.
#[derive(Clone)]
pub struct SharedPart(pub Arc<dyn Any + Send + Sync>);

impl WatchOptions {
    pub fn at_least(min_version: u64, max_wait: Duration) -> WatchOptions {
        WatchOptions { min_version, max_wait, ..WatchOptions::default() }
    }

    pub fn confirmed(confirmation: Confirmation) -> WatchOptions {
        WatchOptions { confirmation, ..WatchOptions::default() }
    }
}

impl Confirmation {
    pub(crate) fn timeout(self) -> Duration {
        match self {
            Confirmation::None => Duration::ZERO,
            Confirmation::Wanted(timeout) | Confirmation::Required(timeout) => timeout,
        }
    }

    pub(crate) fn is_required(self) -> bool {
        matches!(self, Confirmation::Required(_))
    }
}
