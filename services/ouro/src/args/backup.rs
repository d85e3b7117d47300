//! The arguments of `ouro backup` and `ouro restore`.

use super::shared::StoreArgs;
use client::ConnectionArgs;
use std::num::NonZeroUsize;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct BackupArgs {
    #[command(flatten)]
    pub repository: RepositoryArgs,
    /// Afterwards, delete all but this many of the backups that the new one continues [default: keep all].
    #[arg(long, value_name = "COUNT")]
    pub keep: Option<NonZeroUsize>,
    /// Complete the backup even if the object store has lost objects or rows.
    #[arg(long)]
    pub allow_missing: bool,
    #[command(flatten)]
    pub store: StoreArgs,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

#[derive(Debug, clap::Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    pub repository: RepositoryArgs,
    /// The backup to use [default: the newest].
    #[arg(long)]
    pub id: Option<String>,
    /// Only list the backups.
    #[arg(long, conflicts_with_all = ["id", "check"])]
    pub list: bool,
    /// Only read the whole backup and compare its checksums.
    #[arg(long)]
    pub check: bool,
    /// Finish the restore even if damage to the repository has cost rows or documents.
    #[arg(long, conflicts_with_all = ["list", "check"])]
    pub allow_missing: bool,
    /// Only delete these backups, even if they have the last copy of some rows.
    #[arg(long, value_name = "ID,...", value_delimiter = ',', conflicts_with_all = ["id", "list", "check", "allow_missing"])]
    pub delete: Vec<String>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, clap::Args)]
pub struct RepositoryArgs {
    /// Where the backups are: a folder, or a URL such as s3://bucket/prefix.
    #[arg(value_name = "REPOSITORY")]
    pub location: String,
    /// Settings file with `objects.options` for the repository [default: the options of the object store].
    #[arg(long, value_name = "FILE")]
    pub repository_config: Option<PathBuf>,
}
