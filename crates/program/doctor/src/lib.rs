//! `ouro doctor`: checks a running installation, and says what to do about each finding. In reading order:
//!
//! - `facts` is what the server sends to the command.
//! - `reporter` runs in every process, and describes it.
//! - `collector` runs in a querier or a single process. It asks all members, reads the catalog, and searches the
//!   tenants for agents.
//! - `checks` turns facts into the `findings` of each area, without I/O.
//! - `command` fetches the facts, and `output` formats the result.

mod checks;
mod collector;
mod command;
mod facts;
mod findings;
mod output;
mod reporter;

pub use collector::{cluster_router, fact_router};
pub use command::{DoctorArgs, EXIT_UNCHECKED, run_doctor};
pub use reporter::{ProcessReporter, ReportSources};
