//! The client of Ouro's HTTP API, and the commands that move many rows: `push`, `import` and `export`.
//! `compare` checks an import by queries.
//!
//! Release builds optimize this crate, but not the other commands in `ouro`. An `async fn` is compiled in the crate
//! that awaits it, so these commands return boxed futures.

#[macro_use]
extern crate printing;

mod compare;
mod connection;
mod export;
pub mod http;
mod import;
mod interrupts;
pub mod language;
mod push;
mod remote_read;
mod source_access;
mod tls;

pub use compare::{CompareArgs, EXIT_UNPROVEN, compare_answers};
pub use connection::{ConnectionArgs, DEFAULT_ADDRESS};
pub use export::ExportArgs;
pub use export::range::parse_time;
pub use import::ImportArgs;
pub use interrupts::InterruptSignals;
pub use push::PushArgs;
pub use tls::explain_tls_failure;

use futures::future::LocalBoxFuture;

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
