//! The life of the process: its folder, its server and its signals.

use crate::playback::play_demo;
use crate::server_settings::write_settings;
use crate::timeline::DemoTimeline;
use anyhow::Context;
use model::clock::unix_millis;
use node::process::print_failure;
use server::EmbeddedServer;
use std::fs::Permissions;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

/// The server's blocking work can create a file while the folder is being removed.
const MAX_REMOVAL_RETRIES: usize = 10;

#[derive(Debug, clap::Args)]
pub struct DemoArgs {
    /// Address of the HTTP API [default: 127.0.0.1:3100].
    #[arg(long)]
    listen: Option<String>,
    /// Needed with an address that other machines can reach. Whoever reaches it is an administrator.
    #[arg(long, value_name = "MODE", value_parser = ["open"])]
    access: Option<String>,
    /// Log level (error, warn, info, debug, trace, off) or a filter directive of `tracing` [default: warn].
    #[arg(long)]
    log: Option<String>,
}

struct EndSignals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Signal,
}

/// Runs until Ctrl-C, SIGTERM or SIGHUP.
pub fn run_demo(args: DemoArgs) -> ExitCode {
    match serve_in_temporary_folder(args) {
        Ok(code) => code,
        Err(error) => print_failure(format!("{error:#}"), ExitCode::FAILURE),
    }
}

fn serve_in_temporary_folder(args: DemoArgs) -> anyhow::Result<ExitCode> {
    // The client has its own thread, so generating rows blocks no task of the server.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    // Signals are caught before the folder exists, so none of them leaves it behind.
    let signals = runtime.block_on(async { EndSignals::listen() })?;
    let folder = tempfile::Builder::new()
        .prefix("ouro-demo-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir()
        .context("cannot create a temporary folder (TMPDIR)")?;
    if cfg!(panic = "abort") {
        remove_at_panic(folder.path().to_owned());
    }

    let timeline = DemoTimeline::new(unix_millis() / 1000);
    let sources = write_settings(folder.path(), timeline)?;
    let sources =
        sources.with_flag("listen", args.listen).with_flag("access.mode", args.access).with_flag("log.level", args.log);
    let (announce, started) = oneshot::channel();
    let code = std::thread::scope(|scope| {
        scope.spawn(|| runtime.block_on(play_until_stop(started, signals, folder.path().join("projects"), timeline)));
        server::run_embedded(sources, announce)
    });

    remove_folder(folder.path()).with_context(|| format!("cannot remove {}", folder.path().display()))?;
    Ok(code)
}

/// The client learns its address from the bound socket and ends with the server, so it never sends to another one.
async fn play_until_stop(
    started: oneshot::Receiver<EmbeddedServer>,
    mut signals: EndSignals,
    project_folder: PathBuf,
    timeline: DemoTimeline,
) {
    let Ok(EmbeddedServer { url, node }) = started.await else { return };

    let mut stopping = node.stop_signal();
    tokio::select! {
        biased;
        () = stopping.wait() => {}
        () = signals.wait() => node.request_stop(),
        Err(error) = play_demo(&url, &project_folder, timeline) => node.fail(format!("the demo failed: {error:#}")),
    }
}

impl EndSignals {
    fn listen() -> std::io::Result<EndSignals> {
        Ok(EndSignals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: signal(SignalKind::hangup())?,
        })
    }

    async fn wait(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            _ = self.hangup.recv() => {}
        }
    }
}

/// A panic that aborts the process runs no destructors.
fn remove_at_panic(folder: PathBuf) {
    let print_panic = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print_panic(panic);
        let _ = remove_folder(&folder);
    }));
}

fn remove_folder(folder: &Path) -> std::io::Result<()> {
    let mut retries = 0;
    loop {
        match std::fs::remove_dir_all(folder) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty && retries < MAX_REMOVAL_RETRIES => retries += 1,
            result => return result,
        }
    }
}
