//! Runs `ouro push`.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// Generous, for machines under load.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

pub struct PushProcess {
    child: Child,
    said: Arc<Mutex<String>>,
    listener: Option<std::thread::JoinHandle<()>>,
}

impl PushProcess {
    /// Starts `ouro push` with additional arguments. Positions are stored in `state`.
    pub fn start(port: u16, state: &std::path::Path, args: &[&str]) -> PushProcess {
        let mut child = Command::new(env!("CARGO_BIN_EXE_ouro"))
            .args(["push", "--address", &format!("http://127.0.0.1:{port}")])
            .args(args)
            .arg("--state")
            .arg(state)
            .env("TZ", "UTC")
            .stdin(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("ouro starts");
        let errors = child.stderr.take().expect("a pipe");
        let said = Arc::new(Mutex::new(String::new()));
        let heard = Arc::clone(&said);
        let listener = std::thread::spawn(move || {
            for line in BufReader::new(errors).lines().map_while(Result::ok) {
                heard.lock().expect("not poisoned").push_str(&format!("{line}\n"));
            }
        });
        PushProcess { child, said, listener: Some(listener) }
    }

    pub fn write(&mut self, text: &str) {
        self.child.stdin.as_mut().expect("open").write_all(text.as_bytes()).expect("is read");
    }

    pub fn said(&self) -> String {
        self.said.lock().expect("not poisoned").clone()
    }

    pub fn wait_for_stderr(&self, words: &str) {
        wait_for(&format!("{words:?} is said"), || self.said().contains(words));
    }

    pub fn kill(self) {
        drop(self);
    }

    /// Sends SIGTERM, like a service manager.
    pub fn terminate(self) -> (Option<i32>, String) {
        let pid = self.child.id().to_string();
        assert!(Command::new("kill").args(["-TERM", &pid]).status().expect("kill runs").success());
        self.end()
    }

    /// Closes the input. Returns the exit code and all messages.
    pub fn end(mut self) -> (Option<i32>, String) {
        drop(self.child.stdin.take());
        let status = self.child.wait().expect("ends");
        self.listener.take().expect("listens").join().expect("ends");
        (status.code(), self.said())
    }
}

impl Drop for PushProcess {
    fn drop(&mut self) {
        // The process may have exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[track_caller]
pub fn wait_for(what: &str, mut happens: impl FnMut() -> bool) {
    let end = Instant::now() + WAIT_TIMEOUT;
    while !happens() {
        assert!(Instant::now() < end, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
