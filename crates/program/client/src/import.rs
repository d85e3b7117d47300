//! `ouro import`: copies the history of another system into blocks.
//!
//! A source (`blocks`, `remote_read` or `loki`) is read in windows of time, each within one day. `sample_parts` and
//! `line_parts` encode the rows of a window, and `upload` sends the parts to a compactor. The command keeps no state:
//! the catalog's receipts tell which windows are complete.

mod args;
mod block_listing;
mod blocks;
mod line_parts;
mod loki;
mod progress;
mod remote_read;
mod sample_parts;
mod source;
mod tenant_import;
mod upload;

pub use args::ImportArgs;

use anyhow::ensure;
use model::Signal;
use progress::ImportProgress;
use source::TenantSources;
use tenant_import::TenantImport;
use upload::ImportServer;

pub async fn import_rows(args: ImportArgs) -> anyhow::Result<()> {
    let progress = ImportProgress::new();
    let (sources, signal) = match (&args.blocks, &args.remote_read, &args.loki) {
        (Some(location), ..) => (blocks::open_sources(location, &args, &progress).await?, Signal::Metrics),
        (_, Some(url), _) => (remote_read::open_sources(url, &args)?, Signal::Metrics),
        (.., Some(url)) => (loki::open_sources(url, &args)?, Signal::Logs),
        _ => return Ok(()),
    };
    import_tenants(sources, signal, &args, &progress).await?;
    progress.finish()
}

async fn import_tenants(
    sources: TenantSources,
    signal: Signal,
    args: &ImportArgs,
    progress: &ImportProgress,
) -> anyhow::Result<()> {
    for (old, _) in &args.rename {
        ensure!(sources.iter().any(|(name, _)| name == old), "--rename: {old:?} is not among the imported tenants");
    }
    ensure!(
        args.server.tenant.is_none() || sources.len() == 1,
        "the source has {} tenants; choose one with --source-tenant, or use --rename instead of --tenant",
        sources.len()
    );

    let server = ImportServer::new(args)?;
    let mut imports = Vec::new();
    for (name, source) in sources {
        imports.push(TenantImport::plan(source, signal, args.target_tenant(&name)?, args, &server, progress).await?);
    }
    for import in imports {
        import.run().await?;
    }
    server.finish().await
}
