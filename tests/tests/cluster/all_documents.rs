//! Every kind of document is saved through two queriers at once, and each acknowledged save outlasts every fault.
//!
//! `kinds` saves one document of a kind. `OURO_SEED` draws other names, and other times of the saves and the crash.

mod kinds;

use crate::compaction::{COMPACTOR_SETTINGS, has_text};
use crate::new_cluster;
use crate::object_tools::run_client;
use crate::store_faults_under_load::s3_objects_table;
use crate::subscriptions::TestWebhook;
use futures::future::{join, join_all};
use kinds::{AckedSave, PlannedSave, SavedKind};
use model::Role;
use ouro_tests::client::wait_until;
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster, RunningMembers};
use ouro_tests::s3::S3Server;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::time::Duration;

const ROLES: &[(Role, usize)] =
    &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 2), (Role::Compactor, 1)];
const QUERIERS: [&str; 2] = ["querier-0", "querier-1"];
const DELETED_TENANT: &str = "leaves";
const TENANTS: [&str; 2] = ["stays", DELETED_TENANT];
const SETTINGS: &str = "limits.deletion = true\nruler.notifications.allowed_networks = [\"127.0.0.1/32\"]\n";
/// The saves of a round begin within this time.
const ROUND_MS: u64 = 400;
const MAX_CONCURRENT_READS: usize = 16;

struct DocumentStory {
    cluster: ProcessCluster,
    running: RunningMembers,
    webhook: TestWebhook,
    random: StdRng,
    acked: Vec<AckedSave>,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_acknowledged_save_is_there() {
    let seed = std::env::var("OURO_SEED").map_or(1, |text| text.parse().expect("a number"));
    let s3 = S3Server::start();
    let cluster = create_cluster(Some(s3_objects_table(&s3)));
    let running = cluster.start_all().await;
    let webhook = TestWebhook::start_with(|_| None).await;
    let mut story = DocumentStory { cluster, running, webhook, random: StdRng::seed_from_u64(seed), acked: Vec::new() };

    story.save_round().await;
    check_saves(&story.cluster, &story.acked, "without faults").await;
    story.lose_leader().await;
    story.lose_bucket(&s3).await;
    story.restore_backup().await;
    story.save_round().await;
    story.lose_all_disks().await;
    story.save_round().await;
    story.delete_tenant().await;
}

fn create_cluster(objects: Option<String>) -> ProcessCluster {
    let role_settings = &Role::ALL.map(|role| (role, SETTINGS));
    let mut cluster = new_cluster(ClusterSpec { roles: ROLES, role_settings, objects, ..ClusterSpec::default() });
    let compactor = format!("{COMPACTOR_SETTINGS}delete_delay = \"1s\"\n");
    cluster.write_settings(cluster.member_index("compactor-0"), "", &compactor);
    cluster
}

async fn save_all(planned: &[PlannedSave]) -> Vec<AckedSave> {
    join_all(planned.iter().map(PlannedSave::run)).await
}

async fn check_saves(cluster: &ProcessCluster, saves: &[AckedSave], situation: &str) {
    for querier in QUERIERS {
        let client = cluster.client(querier);
        let situation = format!("{querier}, {situation}");
        for some in saves.chunks(MAX_CONCURRENT_READS) {
            join_all(some.iter().map(|save| save.check(&client, &situation))).await;
        }
    }
}

impl DocumentStory {
    /// Each tenant saves each kind through both queriers at the same moment.
    fn plan_round(&mut self) -> Vec<PlannedSave> {
        let round = format!("r{:08x}", self.random.random::<u32>());
        let clients = QUERIERS.map(|querier| (querier, self.cluster.client(querier)));
        let mut planned = Vec::new();
        for kind in SavedKind::list_all() {
            for tenant in TENANTS {
                let delay = Duration::from_millis(self.random.random_range(0..ROUND_MS));
                for (querier, client) in &clients {
                    let name = if kind.is_replaced() { round.clone() } else { format!("{round}-{tenant}-{querier}") };
                    let webhook_url = self.webhook.url.clone();
                    planned.push(PlannedSave {
                        kind: kind.clone(),
                        tenant,
                        name,
                        delay,
                        client: client.clone(),
                        webhook_url,
                    });
                }
            }
        }
        planned
    }

    fn record_round(&mut self, saves: Vec<AckedSave>) {
        for kind in SavedKind::list_all() {
            let count = saves.iter().filter(|save| save.kind == kind).count();
            assert_eq!(count, TENANTS.len() * QUERIERS.len(), "acknowledged saves of {kind:?}");
        }
        self.acked.retain(|save| !save.kind.is_replaced());
        self.acked.extend(saves);
    }

    async fn save_round(&mut self) {
        let saves = save_all(&self.plan_round()).await;
        self.record_round(saves);
    }

    async fn lose_leader(&mut self) {
        self.cluster.wait_settled(3).await;
        let mut leader = String::new();
        wait_until("the control group has a leader", async || {
            let ring = self.cluster.fetch_ring().await;
            let control = ring["groups"].as_array().expect("groups").iter().find(|group| group["name"] == "control");
            leader = control.and_then(|group| group["leader"].as_str()).unwrap_or_default().to_owned();
            !leader.is_empty()
        })
        .await;

        let planned = self.plan_round();
        let delay = Duration::from_millis(self.random.random_range(ROUND_MS / 4..ROUND_MS));
        let process = self.running.remove(&leader).expect("it runs");
        let crash = async move {
            tokio::time::sleep(delay).await;
            process.kill();
        };
        let (saves, ()) = join(save_all(&planned), crash).await;
        self.record_round(saves);
        check_saves(&self.cluster, &self.acked, "without the former leader").await;

        self.cluster.start(&mut self.running, &leader);
        self.cluster.wait_settled(3).await;
    }

    /// The bucket returns only when all kinds that need none are saved and read. The others are retried meanwhile.
    async fn lose_bucket(&mut self, s3: &S3Server) {
        let (large, small): (Vec<_>, Vec<_>) = self.plan_round().into_iter().partition(|save| save.kind.needs_bucket());
        s3.set_away(true);
        let outage = async {
            let saves = save_all(&small).await;
            check_saves(&self.cluster, &saves, "without the bucket").await;
            s3.heal();
            saves
        };
        let (mut saves, delayed) = join(outage, save_all(&large)).await;
        saves.extend(delayed);
        self.record_round(saves);
        check_saves(&self.cluster, &self.acked, "after the bucket's return").await;
    }

    /// The story goes on in another cluster, whose bucket is a folder.
    async fn restore_backup(&mut self) {
        let folder = tempfile::tempdir().expect("a folder");
        let repository = folder.path().join("backups").display().to_string();
        let address = self.cluster.member("ingester-0").url();
        run_client(&["backup", &repository, "--config", &self.config_path(), "--address", &address]).expect("a backup");

        self.running.clear();
        self.cluster = create_cluster(None);
        run_client(&["restore", &repository, "--config", &self.config_path()]).expect("restored");
        self.running = self.cluster.start_all().await;
        check_saves(&self.cluster, &self.acked, "after the restore").await;
    }

    async fn lose_all_disks(&mut self) {
        // Changes reach the bucket some seconds after they are acknowledged. A copy with a later one has them all.
        let mut last = self.plan_round();
        last.retain(|save| save.kind.is_named_in_copy());
        let copies = self.cluster.objects_folder().join("control/state");
        self.acked.extend(save_all(&last).await);
        for save in &last {
            let copy = copies.join(save.kind.part_name());
            wait_until("the bucket has the last change", async || has_text(&copy, &save.name)).await;
        }

        self.running.clear();
        for member in &self.cluster.members {
            let data = self.cluster.data_folder(&member.name);
            if data.exists() {
                std::fs::remove_dir_all(data).expect("the disk is lost");
            }
        }
        run_client(&["catalog", "rebuild", "--lost", "--config", &self.config_path()]).expect("rebuilt");
        self.running = self.cluster.start_all().await;
        check_saves(&self.cluster, &self.acked, "after the loss of all disks").await;
    }

    async fn delete_tenant(&mut self) {
        let client = self.cluster.querier_client();
        wait_until("the deletion is requested", async || {
            let answer =
                client.send("POST", "/compactor/delete_tenant", &[("x-scope-orgid", DELETED_TENANT)], "").await;
            answer.expect("an answer").status == 200
        })
        .await;
        wait_until("the deletion is complete", async || {
            client.get_json(DELETED_TENANT, "/compactor/delete_tenant_status", &[]).await["processed"] == true
        })
        .await;

        for save in &mut self.acked {
            save.is_deleted = save.tenant == DELETED_TENANT && !save.kind.outlasts_tenant();
        }
        check_saves(&self.cluster, &self.acked, "after the deletion of a tenant").await;
    }

    fn config_path(&self) -> String {
        self.cluster.settings_path("ingester-0").display().to_string()
    }
}
