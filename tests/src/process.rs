//! Runs the program under test: writes its settings, starts it, waits until it is ready, and kills, stops or terminates
//! it.

use crate::client::{TestClient, wait_until};
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// How long tests wait for a condition before they fail. It is generous, since machines may be busy.
pub const CONDITION_TIMEOUT: Duration = Duration::from_secs(60);

/// Settings that all tests share. Journal files are small, so that tests fill and seal some.
///
/// Nothing is turned off here. A test that must turn something off does so itself, and gives its reason.
const TEST_SETTINGS: &str = r#"
[ingester.consensus.journal]
segment_size = "1MiB"
max_size = "1GiB"
reserve = "2MiB"
"#;

fn add_test_settings(settings: &str) -> String {
    format!("{settings}\n{TEST_SETTINGS}")
}

/// The data folder and settings of a program under test. They outlive its processes, so a test can restart it.
pub struct ProgramHome {
    program: PathBuf,
    folder: TempDir,
    data: PathBuf,
    settings: String,
    /// The command prefix that runs the program, for instance in a network namespace.
    launcher: Vec<String>,
}

impl ProgramHome {
    /// Creates an empty data folder, with the settings that all tests share.
    pub fn new(program: &str) -> ProgramHome {
        ProgramHome::with_settings(program, "")
    }

    /// Adds settings, as TOML. They must not repeat a table of `TEST_SETTINGS`.
    pub fn with_settings(program: &str, settings: &str) -> ProgramHome {
        ProgramHome::without_settings(program).replace_settings(&add_test_settings(settings))
    }

    /// Creates an empty data folder and no settings file.
    pub fn without_settings(program: &str) -> ProgramHome {
        let folder = tempfile::tempdir().expect("a folder");
        let data = folder.path().join("data");
        ProgramHome { program: program.into(), folder, data, settings: String::new(), launcher: Vec::new() }
    }

    /// Starts the program with a command prefix, which must `exec` the rest of the command line.
    pub fn with_launcher(mut self, enter: Vec<String>) -> ProgramHome {
        self.launcher = enter;
        self
    }

    /// Replaces all settings. They apply from the next start on.
    pub fn replace_settings(mut self, settings: &str) -> ProgramHome {
        self.write_settings(settings);
        self
    }

    /// Replaces the settings by these and `TEST_SETTINGS`.
    pub fn write_test_settings(&mut self, settings: &str) {
        self.write_settings(&add_test_settings(settings));
    }

    /// Replaces all settings.
    pub fn write_settings(&mut self, settings: &str) {
        self.settings = settings.to_owned();
        std::fs::write(self.settings_path(), settings).expect("written");
    }

    /// Uses another data folder, for instance on another disk.
    pub fn with_data_folder(mut self, data: &Path) -> ProgramHome {
        self.data = data.to_owned();
        self
    }

    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Returns a path next to the data folder.
    pub fn sibling_path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn settings_path(&self) -> PathBuf {
        self.sibling_path("settings.toml")
    }

    /// Starts all roles in one process, and waits until it is ready.
    #[track_caller]
    pub fn start(&self) -> TestProcess {
        self.start_with_failpoints("")
    }

    /// Like `start`, with fail points in the syntax of the `fail` crate: `flush::after_cut=panic`.
    #[track_caller]
    pub fn start_with_failpoints(&self, points: &str) -> TestProcess {
        self.try_start(points).unwrap_or_else(|end| panic!("the process did not start: {end:?}"))
    }

    /// Like `start_with_failpoints`, but returns an error if the process exits before it is ready.
    pub fn try_start(&self, points: &str) -> Result<TestProcess, ProcessExit> {
        let mut command = Command::new(&self.program);
        command.arg("--data").arg(&self.data).args(["--listen", "127.0.0.1:0"]);
        self.launch(command, points)
    }

    /// Starts one role as a member of a cluster, and waits until it is ready.
    #[track_caller]
    pub fn start_role(&self, role: &str) -> TestProcess {
        self.try_start_role(role).unwrap_or_else(|end| panic!("{role} did not start: {end:?}"))
    }

    /// Like `start_role`, but returns an error if the process exits before it is ready.
    pub fn try_start_role(&self, role: &str) -> Result<TestProcess, ProcessExit> {
        self.try_start_role_with_failpoints(role, "")
    }

    /// Like `try_start_role`, with fail points as in `start_with_failpoints`.
    pub fn try_start_role_with_failpoints(&self, role: &str, points: &str) -> Result<TestProcess, ProcessExit> {
        let mut words = self.launcher.iter().map(PathBuf::from).chain([self.program.clone()]);
        let mut command = Command::new(words.next().expect("the program is always there"));
        command.args(words).args(["run", role]);
        self.launch(command, points)
    }

    pub fn settings(&self) -> &str {
        &self.settings
    }

    fn launch(&self, mut command: Command, points: &str) -> Result<TestProcess, ProcessExit> {
        if !self.settings.is_empty() {
            command.arg("--config").arg(self.settings_path());
        }
        for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("OURO_")) {
            command.env_remove(name);
        }
        command.env("FAILPOINTS", points).env("RUST_BACKTRACE", "0");
        TestProcess::spawn(command)
    }
}

/// The exit status of a process, and what it logged.
#[derive(Debug)]
pub struct ProcessExit {
    pub status: ExitStatus,
    /// All that it wrote to standard error.
    pub stderr: String,
}

/// A running program. Dropping it kills it, and prints the end of its log if the test is failing.
pub struct TestProcess {
    child: Child,
    /// The program aborts when this is closed, so it cannot outlive the test.
    _stdin: Option<ChildStdin>,
    stderr: Arc<Mutex<String>>,
    readers: Vec<std::thread::JoinHandle<()>>,
    /// What it printed to standard output until it was ready.
    pub banner: String,
    /// Time from the start until it was ready.
    pub startup_time: Duration,
    /// `http://host:port`; empty for a program without a socket.
    pub url: String,
}

impl TestProcess {
    fn spawn(mut command: Command) -> Result<TestProcess, ProcessExit> {
        let begun = Instant::now();
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap_or_else(|error| panic!("{:?}: {error}", command.get_program()));
        let stderr = Arc::new(Mutex::new(String::new()));
        let (sender, lines) = channel();
        let out = child.stdout.take().expect("standard output is piped");
        let reader = std::thread::spawn(move || {
            BufReader::new(out).lines().map_while(Result::ok).for_each(|line| drop(sender.send(line)));
        });
        let mut err = child.stderr.take().expect("standard error is piped");
        let kept = Arc::clone(&stderr);
        let copier = std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(read @ 1..) = err.read(&mut bytes) {
                lock(&kept).push_str(&String::from_utf8_lossy(&bytes[..read]));
            }
        });
        let stdin = child.stdin.take();
        let readers = vec![reader, copier];
        let mut process = TestProcess {
            child,
            _stdin: stdin,
            stderr,
            readers,
            banner: String::new(),
            startup_time: Duration::ZERO,
            url: String::new(),
        };
        match block_in_place(|| process.await_banner(&lines)) {
            true => {
                process.startup_time = begun.elapsed();
                Ok(process)
            }
            false => Err(process.wait()),
        }
    }

    /// Reads standard output until a line contains a URL. Returns false if the program exits first.
    fn await_banner(&mut self, lines: &Receiver<String>) -> bool {
        let deadline = Instant::now() + CONDITION_TIMEOUT;
        loop {
            let line = match lines.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(line) => line,
                Err(RecvTimeoutError::Disconnected) => return false,
                Err(RecvTimeoutError::Timeout) => panic!("not ready within {CONDITION_TIMEOUT:?}: {}", self.stderr()),
            };
            self.banner.push_str(&line);
            self.banner.push('\n');
            if let Some(url) = find_url(&line) {
                self.url = url;
                return true;
            }
        }
    }

    pub fn client(&self) -> TestClient {
        TestClient::new(&self.url)
    }

    pub fn stderr(&self) -> String {
        lock(&self.stderr).clone()
    }

    /// Waits until the process reports a fault with this text in its log and under `/ready`, and in its metrics.
    pub async fn wait_fault(&self, fault: &str, text: &str) {
        let client = self.client();
        let is_logged =
            || self.stderr().lines().any(|line| ["ERROR", fault, text].iter().all(|word| line.contains(word)));
        wait_until(&format!("the fault {fault} is reported with {text:?}"), async || {
            let ready = client.get("", "/ready", &[]).await.expect("an answer");
            is_logged() && ready.text.contains(text) && self.has_fault(fault).await
        })
        .await;
    }

    pub async fn wait_fault_cleared(&self, fault: &str) {
        wait_until(&format!("the fault {fault} is cleared"), async || !self.has_fault(fault).await).await;
    }

    async fn has_fault(&self, fault: &str) -> bool {
        self.client().read_metric(&format!("ouro_fault{{fault={fault:?}}}")).await == 1.0
    }

    /// Sends SIGKILL, and waits until the process has exited.
    pub fn kill(mut self) -> ProcessExit {
        self.child.kill().expect("a child can be killed");
        self.wait()
    }

    /// Sends SIGTERM, and waits until the process has exited.
    pub fn terminate(self) -> ProcessExit {
        self.request_stop();
        self.wait()
    }

    /// Sends SIGTERM.
    pub fn request_stop(&self) {
        self.signal(rustix::process::Signal::TERM);
    }

    /// Sends SIGSTOP. The process freezes with its connections open, like a virtual machine that is being migrated.
    pub fn pause(&self) {
        self.signal(rustix::process::Signal::STOP);
    }

    /// Sends SIGCONT, which ends `pause`.
    pub fn resume(&self) {
        self.signal(rustix::process::Signal::CONT);
    }

    fn signal(&self, signal: rustix::process::Signal) {
        let pid = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(pid, signal).expect("a child can be signalled");
    }

    /// Waits until the process exits by itself.
    pub fn wait(mut self) -> ProcessExit {
        let deadline = Instant::now() + CONDITION_TIMEOUT;
        let status = block_in_place(|| {
            loop {
                if let Some(status) = self.child.try_wait().expect("a child can be waited for") {
                    break status;
                }
                assert!(Instant::now() < deadline, "still running after {CONDITION_TIMEOUT:?}: {}", self.stderr());
                std::thread::sleep(Duration::from_millis(10));
            }
        });
        // The readers finish once the exit of the process has closed the pipes.
        self.readers.drain(..).for_each(|reader| drop(reader.join()));
        ProcessExit { status, stderr: self.stderr() }
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }
}

impl Drop for TestProcess {
    fn drop(&mut self) {
        // These fail if the process has exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            let log = self.stderr();
            let from = log.char_indices().rev().nth(6000).map_or(0, |(at, _)| at);
            let name = self.banner.lines().last().unwrap_or("which never was ready");
            eprintln!("--- end of the log of process {}, {name} ---\n{}\n---", self.child.id(), &log[from..]);
        }
    }
}

/// Runs a blocking wait. On a runtime with several threads, other tasks continue meanwhile.
fn block_in_place<T>(wait: impl FnOnce() -> T) -> T {
    use tokio::runtime::{Handle, RuntimeFlavor};
    match Handle::try_current().map(|handle| handle.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(wait),
        _ => wait(),
    }
}

/// Returns the `http://host:port` of the first URL in a line.
fn find_url(line: &str) -> Option<String> {
    let from = line.find("http://")?;
    let rest = &line[from + "http://".len()..];
    let end = rest.find(|c: char| !(c.is_ascii_alphanumeric() || ".:[]-".contains(c))).unwrap_or(rest.len());
    Some(format!("http://{}", &rest[..end]))
}

fn lock(text: &Mutex<String>) -> std::sync::MutexGuard<'_, String> {
    text.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_urls_in_banners() {
        for (line, want) in [
            ("  push logs      http://127.0.0.1:4711/loki/api/v1/push", Some("http://127.0.0.1:4711")),
            ("querier q is ready: query http://[::1]:9, members reach it at x:1", Some("http://[::1]:9")),
            ("ouro 0.1.0 is ready after 0.10 s, data in /tmp/x", None),
        ] {
            assert_eq!(find_url(line).as_deref(), want, "{line}");
        }
    }
}
