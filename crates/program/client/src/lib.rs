//! The client of Ouro's HTTP API, and the commands that move many rows: `push`, `import` and `export`.
//! `compare` checks an import by queries.
//!
//! An `async fn` is compiled in the crate that awaits it, and `ouro` is compiled again for each commit. So these
//! commands return boxed futures.

#[macro_use]
extern crate printing;

mod compare;
mod connection;
mod export;
pub mod health_listing;
pub mod http;
mod import;
mod interrupts;
pub mod language;
mod push;
pub mod query_response;
mod remote_read;
mod source_access;
mod source_lines;
mod tls;
pub mod trace_lines;

pub use compare::{CompareArgs, EXIT_UNPROVEN};
pub use connection::{ConnectionArgs, DEFAULT_ADDRESS};
pub use export::ExportArgs;
pub use export::range::parse_time;
pub use import::ImportArgs;
pub use interrupts::InterruptSignals;
pub use push::PushArgs;
pub use tls::explain_tls_failure;

use futures::future::LocalBoxFuture;
use std::process::ExitCode;

#[inline(never)]
pub fn compare_answers(args: CompareArgs) -> LocalBoxFuture<'static, anyhow::Result<ExitCode>> {
    Box::pin(compare::compare_answers(args))
}

#[inline(never)]
pub fn push_lines(args: PushArgs) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    Box::pin(push::push_lines(args))
}

#[inline(never)]
pub fn import_rows(args: ImportArgs) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    Box::pin(import::import_rows(args))
}

#[inline(never)]
pub fn export_rows(args: ExportArgs) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    Box::pin(export::export_rows(args))
}
