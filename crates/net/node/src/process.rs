//! Starts the log and the runtime of a server, serves until the stop signal, and drains the tasks.

use crate::aligned_timers::align_with_wall_clock;
use crate::node::ProcessNode;
use settings::SettingsSources;
use std::fmt::Display;
use std::process::ExitCode;
use std::time::Duration;
use telemetry::CapturedLog;
use tokio::runtime::Runtime;

/// Exit code for invalid settings (EX_USAGE).
pub const EXIT_BAD_SETTINGS: u8 = 64;
/// How long tasks may take to end after the stop signal.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs `serve` until it ends or the process gets a stop signal, then drains the tasks.
pub fn run<F, E: Display>(
    log: &telemetry::LogSettings,
    sources: SettingsSources,
    serve: impl FnOnce(ProcessNode, CapturedLog) -> F,
) -> ExitCode
where
    F: Future<Output = Result<(), E>>,
{
    let captured = match telemetry::start_log(log) {
        Ok(captured) => captured,
        Err(error) => return print_failure(error, ExitCode::from(EXIT_BAD_SETTINGS)),
    };
    for warning in sources.warnings() {
        tracing::warn!(warning, "environment variable is not used");
    }
    align_with_wall_clock();
    let cores = std::thread::available_parallelism().map_or(2, usize::from);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(cores).enable_all().build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => return print_failure(error, ExitCode::FAILURE),
    };
    let served = run_until_exit(runtime, async {
        let node = ProcessNode::with_sources(cores, sources);
        node.spawn("signals", stop_on_signal(node.clone()));
        let served = serve(node.clone(), captured).await;
        for late in node.drain(DRAIN_TIMEOUT).await {
            tracing::warn!(task = late, limit = ?DRAIN_TIMEOUT, "task did not end in time");
        }
        served.map_err(|error| format!("{error:#}")).and_then(|()| node.failure().map_or(Ok(()), Err))
    });
    match served {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => print_failure(why, ExitCode::FAILURE),
    }
}

/// Runs the main future of a server. The runtime then keeps running until the process exits.
///
/// Blocking work cannot be cancelled, and outlives the task that started it. It may still wait for the object store or
/// a peer, and tokio panics when a timer is polled after its runtime was shut down. Such work is not awaited either:
/// nobody needs its result, and it may hang on a file system that no longer answers.
pub fn run_until_exit<F: Future>(runtime: Runtime, main: F) -> F::Output {
    let output = runtime.block_on(main);
    std::mem::forget(runtime);
    output
}

/// Prints why the program ends, and returns the exit code.
pub fn print_failure(why: impl Display, code: ExitCode) -> ExitCode {
    print_message(why);
    code
}

/// Prints a text to standard error, prefixed with the program's name.
pub fn print_message(text: impl Display) {
    let name = std::env::args().next().unwrap_or_default();
    let text = settings::redact_credentials(&text.to_string());
    eprintln!("{}: {text}", name.rsplit('/').next().unwrap_or("ouro"));
}

async fn stop_on_signal(node: ProcessNode) {
    let mut stopping = node.stop_signal();
    let terminate = async {
        match tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate()) {
            Ok(mut signal) => drop(signal.recv().await),
            Err(_) => std::future::pending().await,
        }
    };
    tokio::select! {
        _ = tokio::signal::ctrl_c() => {}
        () = terminate => {}
        () = stopping.wait() => {}
    }
    node.request_stop();
    // Supervisors may repeat SIGTERM, so only Ctrl-C cuts the preparation short.
    tokio::select! {
        _ = tokio::signal::ctrl_c() => node.stop(),
        () = stopping.wait() => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;
    use tokio::runtime::{Builder, Handle};

    #[test]
    fn blocking_work_can_use_timers_after_the_main_future_has_ended() {
        let (resume, resumed) = mpsc::channel();
        let (finish, finished) = mpsc::channel();
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime");
        run_until_exit(runtime, async {
            let runtime = Handle::current();
            tokio::task::spawn_blocking(move || {
                resumed.recv_timeout(Duration::from_secs(60)).expect("the stop does not wait for this thread");
                runtime.block_on(async { tokio::time::sleep(Duration::from_millis(1)).await });
                finish.send(()).expect("the test waits");
            });
        });

        resume.send(()).expect("the work is still there");
        finished.recv().expect("the work has not panicked");
    }
}
