//! A member of a local cluster: ports, settings and process.

use crate::args::DevArgs;
use anyhow::{Context, bail};
use model::Role;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

pub const CLUSTER_NAME: &str = "dev";
/// Offset between a member's API port and its port for other members. Also the maximum number of members.
const MEMBER_PORT_OFFSET: u16 = 100;
const MAX_ZONES: usize = 26;

/// The members to start.
pub struct ClusterPlan {
    pub members: Vec<PlannedMember>,
    replicas: usize,
}

pub struct PlannedMember {
    pub role: Role,
    pub name: String,
    pub zone: String,
    /// Port of the HTTP API.
    api_port: u16,
    /// Port for other members.
    pub member_port: u16,
}

impl ClusterPlan {
    pub fn new(args: &DevArgs) -> anyhow::Result<ClusterPlan> {
        let roles = [
            (Role::Ingester, args.ingesters),
            (Role::Distributor, args.distributors),
            (Role::Querier, args.queriers),
            (Role::Compactor, 1),
            (Role::Ruler, 1),
        ];
        let count: usize = roles.iter().map(|(_, count)| count).sum();
        if args.ingesters == 0
            || args.distributors == 0
            || args.queriers == 0
            || count > usize::from(MEMBER_PORT_OFFSET)
        {
            bail!(
                "a cluster needs at least one ingester, distributor and querier, and has at most {MEMBER_PORT_OFFSET} members"
            );
        }
        if !(1..=MAX_ZONES).contains(&args.zones) {
            bail!("--zones is {}, it must be 1 to {MAX_ZONES}", args.zones);
        }
        if args.base_port > u16::MAX - 2 * MEMBER_PORT_OFFSET {
            bail!("--base-port is {}, it must be {} at most", args.base_port, u16::MAX - 2 * MEMBER_PORT_OFFSET);
        }
        let each = roles.iter().flat_map(|(role, count)| (0..*count).map(move |n| (*role, n)));
        // Distributors and queriers get the first ports.
        let mut ports: Vec<(Role, usize)> = each.clone().collect();
        ports.sort_by_key(|(role, n)| (*n > 0, *role != Role::Distributor, *role != Role::Querier, *role, *n));
        let member = |(role, n): (Role, usize)| {
            let at = ports.iter().position(|port| *port == (role, n)).unwrap_or(0) as u16;
            PlannedMember {
                role,
                name: format!("{role}-{n}"),
                zone: char::from(b'a' + (n % args.zones) as u8).to_string(),
                api_port: args.base_port + at,
                member_port: args.base_port + MEMBER_PORT_OFFSET + at,
            }
        };
        Ok(ClusterPlan { members: each.map(member).collect(), replicas: args.ingesters.min(3) })
    }

    fn members_of_role(&self, role: Role) -> impl Iterator<Item = &PlannedMember> {
        self.members.iter().filter(move |member| member.role == role)
    }

    /// Returns the URL of the first member with this role.
    pub fn url(&self, role: Role) -> String {
        self.members_of_role(role).next().map(PlannedMember::url).unwrap_or_default()
    }

    /// Returns whether the cluster accepts pushes and queries.
    pub async fn is_ready(&self) -> bool {
        let Ok(http) = outbound::client_builder().build() else { return false };
        let doors = self.members_of_role(Role::Distributor).chain(self.members_of_role(Role::Querier));
        for door in doors {
            let answer = http.get(format!("{}/ready", door.url())).timeout(Duration::from_secs(1));
            if !answer.send().await.is_ok_and(|answer| answer.status().is_success()) {
                return false;
            }
        }
        true
    }

    /// Returns the names of the ingesters that form the control group at first.
    fn control_members(&self) -> Vec<&str> {
        let all: Vec<&str> = self.members_of_role(Role::Ingester).map(|member| member.name.as_str()).collect();
        let count = if all.len() < 3 { 1 } else { 3 };
        all.into_iter().take(count).collect()
    }
}

impl PlannedMember {
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.api_port)
    }

    fn folder(&self, data: &Path) -> PathBuf {
        data.join(&self.name)
    }

    fn settings_path(&self, data: &Path) -> PathBuf {
        self.folder(data).join("ouro.toml")
    }

    /// Returns the command that starts the member.
    pub fn command(&self, program: &Path, data: &Path) -> Vec<String> {
        let words = [program.display().to_string(), "run".into(), self.role.to_string(), "--config".into()];
        words.into_iter().chain([self.settings_path(data).display().to_string()]).collect()
    }

    /// Writes the member's settings file. An existing file is kept, because the user may have changed it.
    pub fn write_settings(&self, data: &Path, plan: &ClusterPlan) -> anyhow::Result<()> {
        let folder = self.folder(data);
        std::fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
        let path = self.settings_path(data);
        if path.exists() {
            return Ok(());
        }
        let seeds: Vec<String> =
            plan.members_of_role(Role::Ingester).map(|i| format!("127.0.0.1:{}", i.member_port)).take(3).collect();
        let certs = data.join("certs");
        let name = &self.name;
        let zone = &self.zone;
        let role = self.role;
        let mut text = format!(
            "# {name} of a cluster on this machine, made by `ouro dev`.\n\
             listen = \"127.0.0.1:{api}\"\n\
             [cluster]\n\
             name = \"{cluster}\"\n\
             member = \"{name}\"\n\
             zone = \"{zone}\"\n\
             listen = \"127.0.0.1:{members}\"\n\
             seeds = {seeds:?}\n\
             [tls]\n\
             ca = {ca:?}\n\
             certificate = {certificate:?}\n\
             key = {key:?}\n",
            api = self.api_port,
            cluster = CLUSTER_NAME,
            members = self.member_port,
            ca = certs.join("ca.crt"),
            certificate = certs.join(format!("{name}.crt")),
            key = certs.join(format!("{name}.key")),
        );
        if matches!(role, Role::Ingester | Role::Querier | Role::Compactor) {
            let url = format!("file://{}", data.join("objects").display());
            text = format!("data = {:?}\n{text}[objects]\nurl = {url:?}\n", folder.join("data"));
        }
        if role == Role::Querier {
            text.push_str(&format!("[web]\npush_url = {:?}\n", plan.url(Role::Distributor)));
        }
        if role == Role::Ingester {
            let control = plan.control_members();
            let replicas = plan.replicas;
            text.push_str(&format!("[ingester.placement]\ncontrol = {control:?}\nreplicas = {replicas}\n"));
        }
        text.push_str(&super::monitoring::member_settings(&plan.url(Role::Distributor)));
        std::fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
    }
}

/// A running member. Its log is in `NAME/log`.
pub struct MemberProcess {
    pub role: Role,
    name: String,
    child: Child,
    /// Whether the exit was reported.
    is_exit_reported: bool,
}

impl MemberProcess {
    pub fn start(program: &Path, data: &Path, planned: &PlannedMember) -> anyhow::Result<MemberProcess> {
        let log = planned.folder(data).join("log");
        let file = File::options().create(true).append(true).open(&log);
        let file = file.with_context(|| format!("cannot write {}", log.display()))?;
        let mut command = Command::new(program);
        command.args(&planned.command(program, data)[1..]).stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
        // Ctrl-C must only reach this process, which stops the members in order.
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        let child = command.spawn().with_context(|| format!("cannot start {}", program.display()))?;
        Ok(MemberProcess { role: planned.role, name: planned.name.clone(), child, is_exit_reported: false })
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Returns a message if the member has exited. Reports each exit once.
    pub fn report_exit(&mut self) -> Option<String> {
        match self.child.try_wait() {
            Ok(Some(status)) if !self.is_exit_reported => {
                self.is_exit_reported = true;
                Some(format!("{} has exited: {status}", self.name))
            }
            _ => None,
        }
    }

    pub fn terminate(&self) {
        if let Some(pid) = rustix::process::Pid::from_raw(self.child.id() as i32).filter(|_| !self.is_exit_reported) {
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
        }
    }

    pub fn kill(mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dev_args(ingesters: usize, zones: usize) -> DevArgs {
        let data = "dev".into();
        DevArgs { ingesters, zones, distributors: 1, queriers: 2, data, base_port: 3100, json: false }
    }

    #[test]
    fn ports_and_zones_are_assigned() {
        let plan = ClusterPlan::new(&dev_args(5, 3)).expect("a plan");
        assert_eq!(
            (plan.url(Role::Distributor), plan.url(Role::Querier)),
            ("http://127.0.0.1:3100".to_owned(), "http://127.0.0.1:3101".to_owned())
        );
        let zones: Vec<&str> = plan.members_of_role(Role::Ingester).map(|member| member.zone.as_str()).collect();
        assert_eq!(zones, ["a", "b", "c", "a", "b"]);
        assert_eq!(plan.control_members(), ["ingester-0", "ingester-1", "ingester-2"]);
        let mut ports: Vec<u16> =
            plan.members.iter().flat_map(|member| [member.api_port, member.member_port]).collect();
        ports.sort_unstable();
        ports.dedup();
        assert_eq!(ports.len(), 2 * plan.members.len());
        assert!(
            ClusterPlan::new(&dev_args(0, 1)).is_err()
                && ClusterPlan::new(&dev_args(1, 0)).is_err()
                && ClusterPlan::new(&dev_args(98, 1)).is_err()
        );
    }
}
