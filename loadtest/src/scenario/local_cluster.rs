//! A temporary cluster of `ouro dev`, or one process. Its members are the only processes that `--chaos` kills.

use super::args::ScenarioCommand;
use super::usage::{RoleUsage, ServerProcesses, sum_series};
use crate::seed::SeededRng;
use anyhow::{Context, bail, ensure};
use model::lock;
use rustix::process::{Pid, Signal, kill_process};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const READY_TIMEOUT: Duration = Duration::from_secs(90);
/// An overloaded server has several GB to encode.
const FLUSH_TIMEOUT: Duration = Duration::from_mins(15);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a killed member stays down.
const DOWNTIME: Duration = Duration::from_secs(2);
/// The role of a process that has all roles.
const SINGLE_ROLE: &str = "single";

/// Dropping it stops all members and deletes their folder, unless it is kept or one of them did not become ready.
pub struct LocalCluster {
    members: Vec<LocalMember>,
    /// `ouro dev`, then the members that were restarted.
    children: Vec<Child>,
    variables: Vec<(&'static str, String)>,
    client: reqwest::Client,
    folder: tempfile::TempDir,
    keeps_folder: bool,
}

/// An entry of `members` in the output of `ouro dev --json`.
#[derive(Deserialize)]
struct LocalMember {
    role: String,
    name: String,
    pid: u32,
    http: String,
    command: Vec<String>,
}

impl LocalCluster {
    /// Returns when all members are ready.
    pub async fn start(program: &Path, command: &ScenarioCommand) -> anyhow::Result<LocalCluster> {
        let base_port = command.base_port;
        TcpListener::bind(("127.0.0.1", base_port)).with_context(|| format!("cannot use --base-port {base_port}"))?;
        let mut cluster = LocalCluster {
            members: Vec::new(),
            children: Vec::new(),
            variables: command.server_variables(),
            client: outbound::client_builder().no_proxy().timeout(READY_TIMEOUT).build()?,
            folder: tempfile::tempdir()?,
            keeps_folder: command.keep,
        };
        if command.keep {
            eprintln!("data and logs are kept in {}", cluster.folder.path().display());
        }
        if command.single {
            cluster.start_single_process(program, base_port)?;
        } else {
            cluster.start_members(program, base_port).await?;
        }
        cluster.wait_until_ready().await?;
        Ok(cluster)
    }

    async fn start_members(&mut self, program: &Path, base_port: u16) -> anyhow::Result<()> {
        let mut command = Command::new(program);
        command.args(["dev", "--json", "--distributors=2", "--queriers=2", &format!("--base-port={base_port}")]);
        command.arg("--data").arg(self.folder.path()).stdout(Stdio::piped());
        let output = self.spawn(&mut command)?.stdout.take().context("no output")?;
        self.folder.disable_cleanup(true);
        let line = tokio::task::spawn_blocking(|| BufReader::new(output).lines().next()).await?;
        let description: serde_json::Value = serde_json::from_str(&line.context("the cluster did not start")??)?;
        self.members = Vec::deserialize(&description["members"])?;
        Ok(())
    }

    fn start_single_process(&mut self, program: &Path, port: u16) -> anyhow::Result<()> {
        let address = format!("127.0.0.1:{port}");
        let log = std::fs::File::options().create(true).append(true).open(self.folder.path().join("log"))?;
        let mut command = Command::new(program);
        command.args(["--listen", &address, "--data"]).arg(self.folder.path().join("data"));
        let pid = self.spawn(command.stdout(log.try_clone()?).stderr(log))?.id();
        let name = SINGLE_ROLE.to_owned();
        let http = format!("http://{address}");
        self.members.push(LocalMember { role: name.clone(), name, pid, http, command: Vec::new() });
        Ok(())
    }

    pub fn urls(&self, role: &str) -> Vec<String> {
        let has_role = |member: &&LocalMember| member.role == role || member.role == SINGLE_ROLE;
        self.members.iter().filter(has_role).map(|member| member.http.clone()).collect()
    }

    /// Returns the name and process id of each member.
    pub fn processes(&self) -> Vec<(String, u32)> {
        self.members.iter().map(|member| (member.name.clone(), member.pid)).collect()
    }

    /// Reads a counter of the first member with this role.
    pub async fn read_counter(&self, role: &str, name: &str) -> anyhow::Result<u64> {
        let page = self.client.get(format!("{}/metrics", self.urls(role)[0])).send().await?.text().await?;
        Ok(sum_series(&page, name).with_context(|| format!("the {role} does not report {name}"))? as u64)
    }

    /// Kills one member at a time, every other time an ingester, until `period` is over. Returns their names.
    pub async fn kill_members(&mut self, pause: Duration, period: Duration, seed: u64) -> anyhow::Result<Vec<String>> {
        let start = Instant::now();
        let mut rng = SeededRng::new(&[seed]);
        let mut killed = Vec::new();
        while start.elapsed() + pause < period {
            sleep(pause).await;
            // A member that answers still has its process id.
            self.wait_until_ready().await?;
            let has_turn = |at: &usize| (self.members[*at].role == "ingester") == killed.len().is_multiple_of(2);
            let candidates: Vec<usize> = (0..self.members.len()).filter(has_turn).collect();
            let victim = candidates[rng.below(candidates.len() as u64) as usize];
            self.kill_and_restart(victim).await?;
            killed.push(self.members[victim].name.clone());
        }
        Ok(killed)
    }

    async fn kill_and_restart(&mut self, index: usize) -> anyhow::Result<()> {
        let member = &self.members[index];
        send_signal(member.pid, Signal::KILL)?;
        sleep(DOWNTIME).await;
        let log = std::fs::File::options().append(true).open(self.folder.path().join(&member.name).join("log"))?;
        let mut command = Command::new(&member.command[0]);
        command.args(&member.command[1..]).stdout(log.try_clone()?).stderr(log);
        self.members[index].pid = self.spawn(&mut command)?.id();
        self.wait_until_ready().await
    }

    /// Stops the single process with SIGTERM in the middle of the run, and starts it again after `outage`.
    pub async fn stop_for(
        &mut self,
        outage: Duration,
        command: &ScenarioCommand,
        processes: &ServerProcesses,
    ) -> anyhow::Result<()> {
        sleep((command.period - outage) / 2).await;
        let _no_requests = processes.uptime.write().await;
        // A process that answers still has its id.
        self.wait_until_ready().await?;
        let pid = self.members[0].pid;
        *lock(&processes.usage_before_outage) = RoleUsage::of_process(pid).unwrap_or_default();
        lock(&processes.running).clear();

        eprintln!("stopping the server for {} s", outage.as_secs());
        send_signal(pid, Signal::TERM)?;
        sleep(outage).await;
        let deadline = Instant::now() + READY_TIMEOUT;
        while self.children[0].try_wait()?.is_none() {
            if Instant::now() > deadline {
                self.children[0].kill()?;
                bail!("the server has not ended {:?} after SIGTERM", outage + READY_TIMEOUT);
            }
            sleep(POLL_INTERVAL).await;
        }

        self.members.clear();
        self.children.clear();
        self.start_single_process(command.start.as_ref().context("no program")?, command.base_port)?;
        self.wait_until_ready().await?;
        *lock(&processes.running) = self.processes();
        eprintln!("the server is ready again");
        Ok(())
    }

    /// Returns the usage by role. The flush adds the cost of encoding the last rows.
    pub async fn flush_and_measure(&self, processes: &ServerProcesses) -> anyhow::Result<BTreeMap<String, RoleUsage>> {
        let url = format!("{}/flush?wait=true", self.urls("ingester")[0]);
        self.client.post(url).timeout(FLUSH_TIMEOUT).send().await?.error_for_status()?;
        let mut roles = BTreeMap::<String, RoleUsage>::new();
        for member in &self.members {
            if let Some(usage) = RoleUsage::of_process(member.pid) {
                roles.entry(member.role.clone()).or_default().include(&usage);
            }
        }
        if let Some(usage) = roles.get_mut(SINGLE_ROLE) {
            usage.include(&lock(&processes.usage_before_outage));
        }
        Ok(roles)
    }

    async fn wait_until_ready(&mut self) -> anyhow::Result<()> {
        self.folder.disable_cleanup(true);
        let deadline = Instant::now() + READY_TIMEOUT;
        for LocalMember { name, http, .. } in &self.members {
            while !self
                .client
                .get(format!("{http}/ready"))
                .send()
                .await
                .is_ok_and(|answer| answer.status().is_success())
            {
                let folder = self.folder.path().display();
                ensure!(self.children[0].try_wait()?.is_none(), "{name} has ended; see its log in {folder}");
                ensure!(
                    Instant::now() < deadline,
                    "{name} is not ready after {READY_TIMEOUT:?}; see its log in {folder}"
                );
                sleep(POLL_INTERVAL).await;
            }
        }
        self.folder.disable_cleanup(self.keeps_folder);
        Ok(())
    }

    fn spawn(&mut self, command: &mut Command) -> anyhow::Result<&mut Child> {
        let child = command.envs(self.variables.clone()).stdin(Stdio::null()).spawn();
        let index = self.children.len();
        self.children.push(child.with_context(|| format!("cannot start {}", command.get_program().display()))?);
        Ok(&mut self.children[index])
    }
}

impl Drop for LocalCluster {
    fn drop(&mut self) {
        for child in &mut self.children {
            // Another process may have the id of one that has ended.
            if matches!(child.try_wait(), Ok(None)) {
                let _ = send_signal(child.id(), Signal::TERM);
            }
        }
        for child in &mut self.children {
            let _ = child.wait();
        }
    }
}

fn send_signal(pid: u32, signal: Signal) -> anyhow::Result<()> {
    Ok(kill_process(Pid::from_raw(pid.try_into()?).context("no process id")?, signal)?)
}
