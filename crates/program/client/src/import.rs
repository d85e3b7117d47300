//! `ouro import`: copies the history of another system into blocks.
//!
//! A source is read in windows of time, each within one day. Their rows are encoded as parts, which `server` sends to a
//! compactor. The command keeps no state. For samples, the catalog's receipts tell which windows are complete. For
//! lines, `logs` asks both systems.

mod args;
mod block_gaps;
mod block_listing;
mod blocks;
mod logs;
mod progress;
mod remote_read;
mod sample_parts;
mod server;
mod source;
mod target;
mod tenant_import;
mod totals;
mod upload;

pub use args::ImportArgs;

use self::logs::LogImport;
use model::Signal;
use progress::ImportProgress;
use server::ImportServer;
use source::connect_sources;
use target::UploadTarget;
use tenant_import::TenantImport;

pub async fn import_rows(args: ImportArgs) -> anyhow::Result<()> {
    let progress = ImportProgress::new();
    let server = ImportServer::new(&args)?;
    match &args.loki {
        Some(url) => import_lines(url, &args, &server, &progress).await?,
        None => import_samples(&args, &server, &progress).await?,
    }
    server.finish().await?;
    progress.finish()
}

async fn import_lines(
    url: &str,
    args: &ImportArgs,
    server: &ImportServer,
    progress: &ImportProgress,
) -> anyhow::Result<()> {
    let query = logs::parse_selector(args)?;
    let sources = connect_sources(url, args)?;
    args.check_tenants(&Vec::from_iter(sources.iter().map(|source| &source.tenant)))?;

    let mut imports = Vec::new();
    for source in sources {
        let target = UploadTarget::open(&source.tenant, Signal::Logs, args, server, progress).await?;
        imports.push(LogImport::plan(source, query.clone(), target).await?);
    }
    for import in imports {
        import.run().await?;
    }
    Ok(())
}

async fn import_samples(args: &ImportArgs, server: &ImportServer, progress: &ImportProgress) -> anyhow::Result<()> {
    let sources = match (&args.blocks, &args.remote_read) {
        (Some(location), _) => blocks::open_sources(location, args, progress).await?,
        (_, Some(url)) => remote_read::open_sources(url, args)?,
        _ => totals::open_sources(args, progress)?,
    };
    args.check_tenants(&Vec::from_iter(sources.iter().map(|(tenant, _)| tenant)))?;

    let mut imports = Vec::new();
    for (tenant, source) in sources {
        let target = UploadTarget::open(&tenant, Signal::Metrics, args, server, progress).await?;
        imports.push(TenantImport::plan(source, target));
    }
    for import in imports {
        import.run().await?;
    }
    Ok(())
}
