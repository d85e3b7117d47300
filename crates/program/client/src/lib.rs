//! The client of Ouro's HTTP API, and the two commands that move many rows: `push` and `export`.
//!
//! Release builds optimize this crate, but not the other commands in `ouro`. An `async fn` is compiled in the crate
//! that awaits it, so both commands return boxed futures.

#[macro_use]
extern crate printing;

mod connection;
mod export;
pub mod http;
pub mod language;
mod push;
mod tls;

pub use connection::{ConnectionArgs, DEFAULT_ADDRESS};
pub use export::ExportArgs;
pub use push::PushArgs;
pub use tls::explain_tls_failure;

use futures::future::LocalBoxFuture;

#[inline(never)]
pub fn push_lines(args: PushArgs) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    Box::pin(push::push_lines(args))
}

#[inline(never)]
pub fn export_rows(args: ExportArgs) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    Box::pin(export::export_rows(args))
}
