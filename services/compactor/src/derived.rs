//! Keeps the derived objects of all kinds up to date with the segments and blocks that they describe.
//!
//! - `job` describes one object to write, and `planner` selects the next job.
//! - `ancestors` finds the objects from which new blocks can inherit.
//! - `job_loop` acquires a lease for it, and `writer` runs it.
//! - `removal` takes objects out of the catalog that are useless, damaged or lost. Their sources get new ones.
//! - `remains` tells when they have nothing left of a delete request's rows.

mod ancestors;
mod job;
mod job_loop;
mod planner;
mod remains;
mod removal;
mod writer;

pub use job::JobLength;
pub use job_loop::DerivedLoop;
pub use remains::DerivedRemains;
pub use removal::{check_derived, remove_lost};
