//! Arguments that many commands have.

use client::ConnectionArgs;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct ShowArgs {
    /// Print the server's JSON response.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

/// The location of the object store.
#[derive(Debug, clap::Args)]
pub struct StoreArgs {
    /// Settings file of any role; `objects` and `data` are read from it.
    #[arg(long)]
    pub config: Option<PathBuf>,
    /// Data folder [default: ./data].
    #[arg(long)]
    pub data: Option<String>,
}
