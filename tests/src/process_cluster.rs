//! A cluster under test: one process for each member, with mutual TLS and a shared object store.

use crate::client::{TestClient, wait_until};
use crate::load_balancer::LoadBalancer;
use crate::ports::free_port;
use crate::process::{ProcessExit, ProgramHome, TestProcess};
use crate::zone_networks::ZoneNetworks;
use identity::CertificateAuthority;
use model::Role;
use std::collections::BTreeMap;
use std::path::PathBuf;
use tempfile::TempDir;

/// Ingester settings of all tests. Journal files are small, elections are fast, and flushes are so frequent that
/// queries read heads as well as segments.
const INGESTER_SETTINGS: &str = r#"
[ingester.consensus]
election_ticks = 10
[ingester.consensus.journal]
segment_size = "1MiB"
max_size = "1GiB"
reserve = "2MiB"
[ingester.flush]
check = "200ms"
retry = "500ms"
"#;
const GOSSIP_SETTINGS: &str =
    "[cluster.gossip]\nprobe_interval = \"500ms\"\nprobe_timeout = \"200ms\"\nsuspicion = \"1500ms\"\n";

/// The members of a cluster: their settings, certificates and data folders. Their processes are in [`RunningMembers`].
pub struct ProcessCluster {
    folder: TempDir,
    name: String,
    authority: CertificateAuthority,
    /// A network for each zone. Without it, all members are on 127.0.0.1.
    zones: Option<ZoneNetworks>,
    /// The table `[objects]`.
    objects_table: String,
    /// Top-level settings for the members of a role, written before all tables.
    role_settings: Vec<(Role, String)>,
    flush_age: String,
    pub members: Vec<ProcessMember>,
}

pub struct ProcessMember {
    pub role: Role,
    pub name: String,
    pub zone: String,
    host: String,
    http_port: u16,
    member_port: u16,
    home: ProgramHome,
}

/// The running processes by member name. Dropping them kills them.
pub type RunningMembers = BTreeMap<String, TestProcess>;

/// What a test wants its cluster to be like.
pub struct ClusterSpec<'a> {
    pub name: &'a str,
    /// The number of members of each role. Rulers judge the health of applications, so a cluster has one unless this
    /// gives their number.
    pub roles: &'a [(Role, usize)],
    /// Settings in the table `[ingester.placement]`, as TOML.
    pub placement: &'a str,
    /// Top-level settings for the members of a role, as TOML.
    pub role_settings: &'a [(Role, &'a str)],
    /// The setting `ingester.flush.age`.
    pub flush_age: &'a str,
    /// The contents of the table `[objects]`. Without it, the object store is a folder.
    pub objects: Option<String>,
    /// Networks for the zones `a`, `b` and `c`, among which the members of each role are spread.
    pub zones: Option<ZoneNetworks>,
}

impl Default for ClusterSpec<'_> {
    fn default() -> Self {
        let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1)];
        let placement = "replicas = 3\ninterval = \"200ms\"";
        ClusterSpec { name: "story", roles, placement, role_settings: &[], flush_age: "2s", objects: None, zones: None }
    }
}

impl ProcessCluster {
    /// Writes the settings and certificates of all members, and starts none. The first three ingesters form the control
    /// group, or the first one if there are fewer.
    pub fn new(program: &str, shape: ClusterSpec<'_>) -> ProcessCluster {
        let folder = tempfile::tempdir().expect("a folder");
        let authority = CertificateAuthority::init(&folder.path().join("certs"), shape.name).expect("an authority");
        let folder_of_objects = format!("url = \"file://{}\"\n", folder.path().join("objects").display());
        let mut cluster = ProcessCluster {
            folder,
            name: shape.name.to_owned(),
            authority,
            zones: shape.zones,
            objects_table: shape.objects.unwrap_or(folder_of_objects),
            role_settings: shape.role_settings.iter().map(|(role, keys)| (*role, (*keys).to_owned())).collect(),
            flush_age: shape.flush_age.to_owned(),
            members: Vec::new(),
        };
        for (role, count) in shape.roles {
            (0..*count).for_each(|_| cluster.push_member(program, *role));
        }
        if shape.roles.iter().all(|(role, _)| *role != Role::Ruler) {
            cluster.push_member(program, Role::Ruler);
        }

        cluster.members.iter().for_each(|member| cluster.issue_certificate(member));
        (0..cluster.members.len()).for_each(|at| cluster.write_settings(at, shape.placement, ""));
        cluster
    }

    fn push_member(&mut self, program: &str, role: Role) {
        let n = self.members.iter().filter(|member| member.role == role).count();
        let zone = char::from(b'a' + (n % 3) as u8).to_string();
        let (host, enter) = match &self.zones {
            Some(zones) => (zones.address(&zone), zones.enter_command(&zone)),
            None => ("127.0.0.1".to_owned(), Vec::new()),
        };
        let http_port = free_port();
        let member_port = free_port();
        let home = ProgramHome::without_settings(program).with_launcher(enter);
        self.members.push(ProcessMember {
            role,
            name: format!("{role}-{n}"),
            zone,
            host,
            http_port,
            member_port,
            home,
        });
    }

    /// Issues a certificate for a member, and replaces the one that it has.
    pub fn issue_certificate(&self, member: &ProcessMember) {
        let issued = self.authority.issue(member.role, &member.name, 1, &[]).expect("a certificate");
        issued.write(&self.certs_folder()).expect("written");
    }

    /// Returns the folder with the certificates of the authority and the members.
    pub fn certs_folder(&self) -> PathBuf {
        self.folder.path().join("certs")
    }

    /// Adds a member, and returns its name. It is not started.
    pub fn add_member(&mut self, program: &str, role: Role, placement: &str) -> String {
        self.push_member(program, role);
        let at = self.members.len() - 1;
        self.issue_certificate(&self.members[at]);
        self.write_settings(at, placement, "");
        self.members[at].name.clone()
    }

    /// Writes the settings file of a member. `placement` are settings in `[ingester.placement]`, and `more` are further
    /// tables.
    pub fn write_settings(&mut self, at: usize, placement: &str, more: &str) {
        let seeds: Vec<String> = self.members_of(Role::Ingester).map(ProcessMember::address).take(3).collect();
        self.write_settings_with_seeds(at, placement, more, &seeds);
    }

    /// Like `write_settings`, with other gossip seeds than the first three ingesters.
    pub fn write_settings_with_seeds(&mut self, at: usize, placement: &str, more: &str, seeds: &[String]) {
        let member = &self.members[at];
        let control: Vec<&str> = self.members_of(Role::Ingester).map(|member| member.name.as_str()).collect();
        let control = &control[..if control.len() < 3 { 1 } else { 3 }];
        let ProcessMember { role, name, zone, host, .. } = member;
        let certs = self.certs_folder();
        let first = self.role_settings.iter().filter(|(first, _)| first == role).map(|(_, keys)| keys.as_str());
        let mut text = format!(
            "{}listen = \"{host}:{}\"\n[cluster]\nname = {:?}\nmember = {name:?}\nzone = {zone:?}\n\
             listen = {:?}\nseeds = {seeds:?}\n{GOSSIP_SETTINGS}\
             [tls]\nca = {:?}\ncertificate = {:?}\nkey = {:?}\nreload = \"200ms\"\n",
            first.collect::<String>(),
            member.http_port,
            self.name,
            member.address(),
            certs.join("ca.crt"),
            certs.join(format!("{name}.crt")),
            certs.join(format!("{name}.key")),
        );
        if matches!(role, Role::Ingester | Role::Querier | Role::Compactor) {
            text = format!("data = {:?}\n{text}[objects]\n{}", self.data_folder(name), self.objects_table);
        }
        if *role == Role::Ingester {
            text.push_str(&format!(
                "{INGESTER_SETTINGS}age = {:?}\n[ingester.placement]\ncontrol = {control:?}\n{placement}\n",
                self.flush_age
            ));
        }
        text.push_str(more);
        self.members[at].home.write_settings(&text);
    }

    /// Exchanges the addresses of the ingesters of two clusters. The caller must write their settings again.
    pub fn swap_addresses(&mut self, other: &mut ProcessCluster) {
        let theirs = other.members.iter_mut().filter(|member| member.role == Role::Ingester);
        let ours = self.members.iter_mut().filter(|member| member.role == Role::Ingester);
        for (ours, theirs) in ours.zip(theirs) {
            std::mem::swap(&mut ours.member_port, &mut theirs.member_port);
            std::mem::swap(&mut ours.http_port, &mut theirs.http_port);
        }
    }

    /// Changes the top-level settings of a role. The caller must write the settings of its members again.
    pub fn set_role_settings(&mut self, role: Role, keys: &str) {
        self.role_settings.retain(|(first, _)| *first != role);
        self.role_settings.push((role, keys.to_owned()));
    }

    /// The cluster's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the folder that is the object store, unless the test uses another one.
    pub fn objects_folder(&self) -> PathBuf {
        self.folder.path().join("objects")
    }

    /// Returns the data folder of a member.
    pub fn data_folder(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn member(&self, name: &str) -> &ProcessMember {
        self.members.iter().find(|member| member.name == name).expect("a member of this name")
    }

    /// Returns the path of a member's settings file.
    pub fn settings_path(&self, name: &str) -> PathBuf {
        self.member(name).home.sibling_path("settings.toml")
    }

    pub fn member_index(&self, name: &str) -> usize {
        self.members.iter().position(|member| member.name == name).expect("a member of this name")
    }

    pub fn members_of(&self, role: Role) -> impl Iterator<Item = &ProcessMember> {
        self.members.iter().filter(move |member| member.role == role)
    }

    pub fn ingesters(&self) -> Vec<String> {
        self.members_of(Role::Ingester).map(|member| member.name.clone()).collect()
    }

    /// Returns a load balancer over the members of a role.
    pub fn load_balancer(&self, role: Role) -> LoadBalancer {
        LoadBalancer::new(self.members_of(role).map(ProcessMember::name_and_url).collect())
    }

    pub fn zones(&self) -> &ZoneNetworks {
        self.zones.as_ref().expect("zones with networks of their own")
    }

    /// Returns the names of the members in a zone.
    pub fn names_in_zone(&self, zone: &str) -> Vec<String> {
        self.members.iter().filter(|member| member.zone == zone).map(|member| member.name.clone()).collect()
    }

    /// Starts a member, and waits until it prints its address. `wait_ready` waits until it serves requests.
    pub fn start(&self, running: &mut RunningMembers, name: &str) {
        let member = self.member(name);
        running.insert(name.to_owned(), member.home.start_role(member.role.as_str()));
    }

    /// Starts a member with fail points.
    #[track_caller]
    pub fn start_with(&self, running: &mut RunningMembers, name: &str, points: &str) {
        let member = self.member(name);
        let started = member.home.try_start_role_with_failpoints(member.role.as_str(), points);
        running.insert(name.to_owned(), started.unwrap_or_else(|end| panic!("{name} did not start: {end:?}")));
    }

    /// Starts a member, or returns how it exited.
    pub fn try_start(&self, name: &str) -> Result<TestProcess, ProcessExit> {
        let member = self.member(name);
        member.home.try_start_role(member.role.as_str())
    }

    /// Terminates a member. Panics unless its exit code is 0.
    #[track_caller]
    pub fn stop(&self, running: &mut RunningMembers, name: &str) {
        let end = running.remove(name).expect("it runs").terminate();
        assert_eq!(end.status.code(), Some(0), "{name}: {}", end.stderr);
    }

    /// Terminates members at the same moment. Panics unless their exit codes are 0.
    pub fn stop_together(&self, running: &mut RunningMembers, names: &[&str]) {
        names.iter().for_each(|name| running[*name].request_stop());
        for name in names {
            let end = running.remove(*name).expect("it runs").wait();
            assert_eq!(end.status.code(), Some(0), "{name}: {}", end.stderr);
        }
    }

    /// Starts all members, and waits until the distributors and queriers are ready.
    pub async fn start_all(&self) -> RunningMembers {
        let mut running = RunningMembers::new();
        self.members.iter().for_each(|member| self.start(&mut running, &member.name));
        for member in self.members.iter().filter(|member| matches!(member.role, Role::Distributor | Role::Querier)) {
            self.wait_ready(&member.name).await;
        }
        running
    }

    /// Waits until `/ready` of a member answers 200.
    pub async fn wait_ready(&self, name: &str) {
        self.client(name).wait_readiness(200, "ready").await;
    }

    pub fn client(&self, name: &str) -> TestClient {
        TestClient::new(&self.member(name).url())
    }

    /// Returns a client of the first distributor.
    pub fn distributor_client(&self) -> TestClient {
        self.client("distributor-0")
    }

    /// Returns a client of the first querier.
    pub fn querier_client(&self) -> TestClient {
        self.client("querier-0")
    }

    /// Returns the state of the cluster, as the first querier reports it under `/ring`.
    pub async fn fetch_ring(&self) -> serde_json::Value {
        self.querier_client().get_json("", "/ring", &[]).await
    }

    /// Waits until each shard has a leader and exactly `voters` replicas, all of them active voters. Shards move a
    /// few at a time, so the timeout begins again whenever more of them are settled than before.
    pub async fn wait_settled(&self, voters: usize) {
        let mut fewest = usize::MAX;
        while fewest > 0 {
            wait_until(&format!("every shard has {voters} replicas"), async || {
                let fewer = self.count_unsettled(voters).await.filter(|count| *count < fewest);
                fewest = fewer.unwrap_or(fewest);
                fewer.is_some()
            })
            .await;
        }
    }

    /// Returns `None` while there are no shards.
    async fn count_unsettled(&self, voters: usize) -> Option<usize> {
        let ring = self.fetch_ring().await;
        let groups = ring["groups"].as_array().expect("groups");
        let is_settled = |group: &serde_json::Value| {
            let replicas = group["replicas"].as_array().expect("replicas");
            let is_active_voter = |r: &serde_json::Value| r["voter"] == true && r["active"] == true;
            let settled = group["moving"] == false && replicas.len() == voters && replicas.iter().all(is_active_voter);
            group["leader"].is_string() && (group["name"] == "control" || settled)
        };
        (groups.len() > 1).then(|| groups.iter().filter(|group| !is_settled(group)).count())
    }

    /// Returns how many shards each member leads. Members that lead none are missing.
    pub async fn count_leads(&self) -> BTreeMap<String, usize> {
        let mut leads = BTreeMap::new();
        for group in self.fetch_ring().await["groups"].as_array().expect("groups") {
            if let Some(leader) = group["leader"].as_str().filter(|_| group["name"] != "control") {
                *leads.entry(leader.to_owned()).or_default() += 1;
            }
        }
        leads
    }
}

impl ProcessMember {
    /// Returns the address for other members.
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.member_port)
    }

    pub fn url(&self) -> String {
        format!("http://{}:{}", self.host, self.http_port)
    }

    /// Returns the member's name and URL.
    pub fn name_and_url(&self) -> (String, String) {
        (self.name.clone(), self.url())
    }
}
