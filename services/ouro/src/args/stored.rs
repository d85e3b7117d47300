//! The arguments of `ouro inspect`, `ouro verify`, `ouro salvage` and `ouro catalog`.

use super::shared::StoreArgs;
use clap::Subcommand;
use client::ConnectionArgs;

#[derive(Debug, clap::Args)]
pub struct InspectArgs {
    /// A file, a URL such as s3://bucket/segments/…, or the name of an object in the configured store.
    pub object: String,
    /// Also show small parts.
    #[arg(long)]
    pub all: bool,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, clap::Args)]
pub struct VerifyArgs {
    /// Files, URLs, or names of objects in the configured store [default: all objects in it].
    pub objects: Vec<String>,
    /// Only check that no object contains rows of this tenant, for example after it was deleted.
    #[arg(long, value_name = "TENANT")]
    pub without: Option<String>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, clap::Args)]
pub struct SalvageArgs {
    /// Only show what would be lost.
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Subcommand)]
pub enum CatalogSubcommand {
    /// Compare the catalog with the bucket: every object exists and is undamaged, and no log entry is in two segments.
    Verify(CatalogVerifyArgs),
    /// Show the catalog that can be rebuilt from the bucket. With --lost, new ingesters start with it.
    Rebuild(CatalogRebuildArgs),
    /// Make a running installation the owner of a bucket that does not match it (fault bucket_owner).
    ///
    /// The installation keeps its catalog, tokens and rules, and replaces their copies in the bucket. Objects that the
    /// bucket lacks stay missing. Those of another installation wait for `ouro catalog reclaim`, but are deleted if both
    /// began before feature version 9. The previous owner must be stopped. To continue with the rows in the bucket
    /// instead, start with empty disks.
    Adopt(CatalogAdoptArgs),
    /// Show the objects in the bucket that the catalog does not know. With --force, make their rows readable.
    ///
    /// Use it after the folder catalog/ was lost with the disks, after a disk was rolled back, or after objects were
    /// copied in. Deleted rows can return.
    Reclaim(CatalogReclaimArgs),
}

#[derive(Debug, clap::Args)]
pub struct CatalogReclaimArgs {
    /// Do it. Without this flag, the command only shows the objects.
    #[arg(long, conflicts_with = "tenant")]
    pub force: bool,
    /// Give up all gaps of the catalog instead, for all tenants. The compactor then deletes their objects.
    #[arg(long, conflicts_with = "tenant")]
    pub discard: bool,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

#[derive(Debug, clap::Args)]
pub struct CatalogAdoptArgs {
    /// Confirm that the rows of any other installation in the bucket may be deleted.
    #[arg(long, conflicts_with = "tenant")]
    pub force: bool,
    #[command(flatten)]
    pub server: ConnectionArgs,
}

#[derive(Debug, clap::Args)]
pub struct CatalogRebuildArgs {
    /// Confirm that the ingesters with the catalog are lost for good, with their disks, so that new ones can start.
    #[arg(long)]
    pub lost: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, clap::Args)]
pub struct CatalogVerifyArgs {
    /// Do not read the objects; only check that they exist with the expected size.
    #[arg(long)]
    pub quick: bool,
    #[command(flatten)]
    pub store: StoreArgs,
    #[command(flatten)]
    pub server: ConnectionArgs,
}
