//! `ouro push`: sends lines of a file, a growing file, or a running program.
//!
//! `batch` builds push requests from lines, and `delivery` sends each until it is stored. For programs, `pipe` reads
//! the output into `buffer`, so that the program never waits for an unreachable server. `follow` reads a growing log
//! across rotations and restarts (`position`, `window_file`).

mod args;
mod batch;
mod buffer;
mod delivery;
mod follow;
mod log_progress;
mod pipe;
mod position;
mod preview;
mod report;
mod server;
mod whole_file;
mod window_file;

pub use args::PushArgs;

use crate::interrupts::InterruptSignals;
use ::follow::LogFile;
use anyhow::{Context, anyhow, bail};
use batch::{BatchReader, input_id};
use buffer::{LineBuffer, MAX_BLOCK_TIME};
use delivery::{BatchDelivery, DeliveryAbandoned, PushDeadline};
use follow::{GrowingLog, GrowingLogError};
use model::clock::unix_nanos;
use model::labels::batch_id;
use pipe::PipeReader;
use report::{NoticeReport, OngoingProblem, PushReporter, PushTotals};
use server::PushServer;
use std::fs::File;
use std::io::IsTerminal;
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use whole_file::WholeFile;
use wire::lines::{FILE_WINDOW_LOG, InputCompression, LineDecoder, StreamInflater, WindowSummary};

/// Maximum time that a server has to respond after the first signal.
const MAX_WAIT_AFTER_SIGNAL: Duration = Duration::from_secs(5);

pub async fn push_lines(args: PushArgs) -> anyhow::Result<()> {
    args.label_text()?;
    args.line_options()?;
    if args.dry_run {
        let file = args.file.as_ref().map_or_else(stdin_file, File::open);
        let name = args.file.as_ref().map_or("standard input".into(), |path| path.display().to_string());
        return preview::preview_lines(&args, file.context(name)?);
    }
    let ending = Arc::new(watch::Sender::new(None));
    let stop = Arc::new(AtomicBool::new(false));
    tokio::spawn(stop_by_signal(InterruptSignals::listen()?, Arc::clone(&ending), Arc::clone(&stop), args.wait));
    match &args.file {
        Some(path) if args.follow => push_growing(&args, path, &ending).await,
        Some(path) => {
            let file = File::open(path).with_context(|| path.display().to_string())?;
            let name = follow::absolute(path)?;
            push_file(&args, file, name.as_os_str().as_encoded_bytes(), &ending, &stop).await
        }
        None => {
            let input = stdin_file()?;
            match input.metadata()?.is_file() {
                true => push_file(&args, input, b"-", &ending, &stop).await,
                false => push_pipe(&args, input, ending, stop).await,
            }
        }
    }
}

fn stdin_file() -> std::io::Result<File> {
    std::io::stdin().as_fd().try_clone_to_owned().map(File::from)
}

/// The first signal ends the input, the second one the process.
async fn stop_by_signal(
    mut signals: InterruptSignals,
    ending: Arc<watch::Sender<PushDeadline>>,
    stop: Arc<AtomicBool>,
    wait: Duration,
) {
    signals.wait().await;
    stop.store(true, Ordering::Relaxed);
    ending.send_replace(Some((Instant::now(), wait.min(MAX_WAIT_AFTER_SIGNAL))));

    signals.wait().await;
    eprintln!("ouro: interrupted before all lines were stored");
    std::process::exit(1);
}

/// Sends a file as it is now. It is read only as fast as the lines are stored.
async fn push_file(
    args: &PushArgs,
    file: File,
    name: &[u8],
    ending: &watch::Sender<PushDeadline>,
    stop: &AtomicBool,
) -> anyhow::Result<()> {
    let report = PushReporter::new(Some(file.metadata()?.len()));
    let meanwhile = format!("retrying for {} (--wait)", settings::duration::format(args.wait));
    ending.send_if_modified(|ending| ending.replace((Instant::now(), args.wait)).is_none());
    let mut delivery =
        BatchDelivery::new(PushServer::new(&args.server)?, report.clone(), ending.subscribe(), &meanwhile);
    let decoder = LineDecoder::new(args.line_options()?, unix_nanos());
    let batches = BatchReader::new(decoder, &args.label_text()?, input_id(name));
    let log = LogFile::new(file)?;
    let mut file = WholeFile { log, batches, report, has_ended: false, damage: None };
    let mut fault = None;
    while let Some(batch) = file.next_batch() {
        if let Err(DeliveryAbandoned(why)) = delivery.deliver(&batch).await {
            fault = Some(format!("{why}; lines from {} on are not stored", batch.lines.0));
        } else if stop.load(Ordering::Relaxed) {
            fault = Some(format!("interrupted; lines after {} are not stored", batch.lines.1));
        }
        if fault.is_some() {
            break;
        }
    }
    NoticeReport::default().report_notices(&mut file.batches, &file.report, true);
    print_summary(&file.report, &delivery.totals, fault)?;
    file.damage.map_or(Ok(()), Err)
}

/// Sends the output of a running program.
async fn push_pipe(
    args: &PushArgs,
    input: File,
    ending: Arc<watch::Sender<PushDeadline>>,
    stop: Arc<AtomicBool>,
) -> anyhow::Result<()> {
    if input.is_terminal() {
        eprintln!("ouro: reading lines from the terminal; press Ctrl-D to end");
    }
    let report = PushReporter::new(None);
    let server = PushServer::new(&args.server)?;
    let reader = pipe_reader(args, input, &report, &server.address)?;
    let meanwhile = format!("buffering up to {} of lines until it responds (--buffer)", args.buffer);
    let mut delivery = BatchDelivery::new(server, report.clone(), ending.subscribe(), &meanwhile);
    let buffer = Arc::new(LineBuffer::new(args.buffer, MAX_BLOCK_TIME));
    let filled = Arc::clone(&buffer);
    let wait = args.wait;
    let reading = std::thread::spawn(move || {
        let read = reader.run(&filled, &stop);
        ending.send_if_modified(|ending| {
            let is_new = ending.is_none();
            ending.get_or_insert((Instant::now(), wait));
            is_new
        });
        read
    });
    delivery.probe().await;
    let mut faults = Vec::new();
    while let Some(batch) = buffer.next().await {
        if let Err(DeliveryAbandoned(why)) = delivery.deliver(&batch).await {
            faults.push(format!("{why}; {} buffered lines are not stored", buffer.kept().0));
            break;
        }
        buffer.remove_first();
    }
    if buffer.dropped() > 0 {
        faults.push(format!("{} lines were dropped, because the buffer was full (--buffer)", buffer.dropped()));
    }
    print_summary(&report, &delivery.totals, (!faults.is_empty()).then(|| faults.join("; ")))?;
    reading.join().unwrap_or_else(|_| Err(anyhow!("the reading thread panicked")))
}

fn pipe_reader(args: &PushArgs, input: File, report: &PushReporter, address: &str) -> anyhow::Result<PipeReader> {
    let decoder = LineDecoder::new(args.line_options()?, unix_nanos());
    let id = batch_id(&std::process::id().to_string(), &unix_nanos().to_le_bytes()).0 as u64;
    Ok(PipeReader {
        chunks: pipe::read_chunks(input),
        inflater: StreamInflater::new(InputCompression::Detect, FILE_WINDOW_LOG)?,
        batches: BatchReader::new(decoder, &args.label_text()?, id),
        report: report.clone(),
        address: address.to_owned(),
        limit: args.buffer,
        notices: NoticeReport::default(),
    })
}

/// Sends a growing log.
async fn push_growing(args: &PushArgs, path: &Path, ending: &watch::Sender<PushDeadline>) -> anyhow::Result<()> {
    let path = follow::absolute(path)?;
    let labels = args.label_text()?;
    let report = PushReporter::new(None);
    let server = PushServer::new(&args.server)?;
    let address = crate::http::complete_address(&args.server.address)?;
    let target = format!("{address}\n{}\n{labels}", args.server.tenant.as_deref().unwrap_or(model::tenant::ANONYMOUS));
    let folder = args.state.clone();
    let folder = folder.unwrap_or_else(|| position::default_folder(&path, |name| std::env::var(name).ok()));
    let (positions, known) = follow::open_positions(&folder, &path, &target, &report)?;
    let meanwhile = "retrying until it responds; the lines stay in the file";
    let mut delivery = BatchDelivery::new(server, report.clone(), ending.subscribe(), meanwhile);
    delivery.probe().await;
    let is_remembered = positions.is_some();
    let options = args.line_options()?;
    let decoder = LineDecoder::new(options.clone(), unix_nanos());
    let follower = GrowingLog {
        batches: BatchReader::new(decoder, &labels, input_id(path.as_os_str().as_encoded_bytes())),
        stored_window: WindowSummary::default(),
        previous: None,
        path,
        options,
        delivery,
        positions,
        report: report.clone(),
        ending: ending.subscribe(),
        notices: NoticeReport::default(),
        unwritable: OngoingProblem::default(),
    };
    let (result, delivery) = follower.run(known).await;
    let fault = match result {
        Ok(()) => None,
        Err(GrowingLogError::Abandoned(DeliveryAbandoned(why))) if is_remembered => {
            report.print_message(&format!("{why}; the remaining lines are sent after the next start"));
            None
        }
        Err(error) => Some(format!("{error:#}")),
    };
    print_summary(&report, &delivery.totals, fault)
}

/// Prints a summary. Fails if some lines are not stored.
fn print_summary(report: &PushReporter, totals: &PushTotals, fault: Option<String>) -> anyhow::Result<()> {
    report.finish();
    eprintln!("{}", totals.summary());
    let refused = (totals.refused > 0).then(|| format!("{} lines were refused", totals.refused));
    match (fault, refused) {
        (None, None) => Ok(()),
        (fault, refused) => bail!("{}", [fault, refused].into_iter().flatten().collect::<Vec<_>>().join("; ")),
    }
}
