//! Decides which installation may write to a bucket and delete from it.
//!
//! The `marker` names the owner. `survey` compares a catalog with the objects, which decides where the marker cannot:
//! older versions wrote none, and an incomplete copy of a bucket has the same one. The `heartbeat` tells a new
//! installation whether the owner still runs. None of this needs conditional writes.

mod conflict;
mod heartbeat;
mod marker;
mod survey;

pub use conflict::OwnerConflict;
pub use heartbeat::{ControlListing, HeartbeatTiming, HeartbeatWatch, OwnerActivity, OwnerChallenge};
pub use marker::{BucketClaim, OwnerMarker};
pub use survey::BucketSurvey;

#[cfg(test)]
mod tests;
