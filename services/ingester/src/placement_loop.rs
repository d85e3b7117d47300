//! Moves shards to the ingesters that should keep them. Runs on the leader of the control group.

mod load_history;
mod shard_opening;

use crate::bucket_owner::BucketClaims;
use crate::catalog_rebuild::{self, ShardLogs};
use crate::control::{ControlReplica, StateRestore};
use crate::error::IngesterError;
use crate::ingester::Ingester;
use crate::peers::await_reply;
use crate::recovery::RecoveryLedger;
use crate::settings::PlacementSettings;
use bytes::Bytes;
use cluster::ClusterMember;
use control::placement::{
    DiskHealth, GroupReplicas, MemberProgress, PlacementCommand, PlacementIngester, PlacementReply, PlacementRules,
    PlacementStep, PlacementTable, ShardGrowth,
};
use control::state::FeatureVersion;
use futures::future::join_all;
use integrity::ownership::HeartbeatWatch;
use load_history::LoadHistory;
use mesh::{GroupReports, Mesh};
use model::{GroupId, Role, ShardCounts, ShardId};
use signals::SignalRegistry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use transport::v1::groups_client::GroupsClient;
use transport::v1::{Change, ChangeRequest, GroupStatus, StopPhase};

/// How long an ingester may take to change a group.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(12);

pub struct PlacementLoop {
    host: consensus::RaftHost,
    control: ControlReplica,
    claims: BucketClaims,
    recovery_ledger: RecoveryLedger,
    owner_watch: HeartbeatWatch,
    mesh: Mesh,
    settings: PlacementSettings,
    signals: SignalRegistry,
    /// The minimum number of shards.
    shards: ShardCounts,
    shard_growth: ShardGrowth,
    loads: LoadHistory,
    /// The term for which this node leads, and since when.
    leading_since: Option<(u64, Instant)>,
    /// Since when ingesters have been away.
    away_since: HashMap<u64, Instant>,
    /// Whether ingesters were being drained at their last report.
    evicts_replicas: HashMap<u64, bool>,
    /// The readable shards, and since when all of them have had a leader.
    readable_since: Option<(ShardCounts, Instant)>,
    /// The groups of the shards whose leaders did not report in the last round.
    leaderless_shards: watch::Sender<Vec<u64>>,
    /// The steps of the last round. A transfer is planned again until the successor has built its head.
    previous_steps: Vec<PlacementStep>,
}

impl PlacementLoop {
    pub fn new(
        ingester: &Ingester,
        mesh: Mesh,
        settings: PlacementSettings,
        signals: SignalRegistry,
        shards: ShardCounts,
    ) -> PlacementLoop {
        PlacementLoop {
            host: ingester.host(),
            control: ingester.control().clone(),
            claims: ingester.bucket_claims().clone(),
            recovery_ledger: ingester.recovery_ledger().clone(),
            owner_watch: HeartbeatWatch::default(),
            mesh,
            shard_growth: ShardGrowth::new(settings.shards_per_ingester, settings.replicas, settings.settle),
            loads: LoadHistory::new(settings.settle),
            settings,
            signals,
            shards,
            leading_since: None,
            away_since: HashMap::new(),
            evicts_replicas: HashMap::new(),
            readable_since: None,
            leaderless_shards: watch::Sender::default(),
            previous_steps: Vec::new(),
        }
    }

    pub fn watch_leaderless_shards(&self) -> watch::Receiver<Vec<u64>> {
        self.leaderless_shards.subscribe()
    }

    /// Runs every `placement.interval`.
    pub async fn run(mut self) {
        loop {
            node::sleep_aligned(self.settings.interval).await;
            match self.reconcile().await {
                Ok(()) => {}
                Err(error @ IngesterError::CatalogRebuild { .. }) => {
                    tracing::warn!(%error, "no shard can begin; will retry")
                }
                Err(error) => tracing::debug!(%error, "placement check failed; will retry"),
            }
        }
    }

    async fn reconcile(&mut self) -> Result<(), IngesterError> {
        let Some(term) = self.control.leading_term() else {
            (self.leading_since, self.readable_since) = (None, None);
            self.away_since.clear();
            self.previous_steps.clear();
            self.evicts_replicas.clear();
            self.loads.reset();
            self.shard_growth.observe(&[], Instant::now().into_std());
            return Ok(());
        };
        let now = Instant::now();
        let since = match self.leading_since {
            Some((led, since)) if led == term => since,
            _ => now,
        };
        self.leading_since = Some((term, since));
        let restore = StateRestore { control: &self.control, supported: self.supported_feature_version() };
        let shard_logs = ShardLogs::find(&self.host, self.signals.supported_shards(self.shards, restore.supported));
        catalog_rebuild::rebuild_if_empty(restore, shard_logs, &self.claims, &mut self.owner_watch).await?;
        let members = self.mesh.members().borrow().clone();
        let live: Vec<Arc<ClusterMember>> = members.with_role(Role::Ingester).cloned().collect();
        let reports = GroupReports::fetch(&self.mesh, None).await;
        self.record_ingesters(&reports).await?;
        self.evicts_replicas.extend(reports.replies.iter().map(|(member, reply)| (member.id, reply.evicts_replicas())));
        self.migrate().await?;
        // Only this node knows that the state is outdated, so no other may become a voter or the leader.
        if self.control.awaits_repair() {
            return Ok(());
        }
        self.control.begin_first_history().await?;
        let ingesters = self.current_ingesters(&live, &reports, now);
        self.probe_disks(&ingesters)?;
        self.shard_growth.observe(&ingesters, now.into_std());
        self.begin_shards(&ingesters, now - since).await?;
        // Groups whose leader did not answer are left unchanged.
        let leaders = reports.leader_statuses();
        for command in self.loads.observe(&self.table(), &leaders, now) {
            self.control.commit_spread(&command).await?;
        }
        let found: BTreeMap<GroupId, GroupReplicas> = leaders
            .iter()
            .map(|(id, status)| (*id, group_state(status, &reports, self.loads.mean_load(*id))))
            .collect();
        self.publish_leaderless_shards(&found);
        self.open_for_reads(&found).await?;
        self.record_saved_shards(&reports).await?;
        self.open_for_writes(&found, now).await?;
        let rules = PlacementRules {
            replicas: self.settings.replicas,
            max_moves: self.settings.max_moves(ingesters.len()),
            max_lag: self.settings.lag,
            control_voters: self.settings.control.clone(),
        };
        let mut steps = control::placement::plan_steps(&self.table(), &ingesters, &found, &rules);
        steps.retain(|step| !promotes_stopping_node(step, &reports));
        self.run_steps(steps.clone()).await;
        self.previous_steps = steps;
        self.forget_gone(&ingesters, &found).await
    }

    /// Makes all ingesters sync an empty entry while a disk is not healthy, so that idle ones measure theirs too.
    fn probe_disks(&self, ingesters: &[PlacementIngester]) -> Result<(), IngesterError> {
        if ingesters.iter().any(|ingester| ingester.disk != DiskHealth::Healthy) {
            // The round must not wait, because the slow disk may be this node's.
            let group = self.control.group()?.clone();
            tokio::spawn(async move { timeout(CHANGE_TIMEOUT, group.propose(Bytes::new())).await.is_ok() });
        }
        Ok(())
    }

    /// Raft changes one member of a group at a time, so new learners of the control group take turns. All other steps
    /// are of different groups.
    async fn run_steps(&self, steps: Vec<PlacementStep>) {
        let is_new_learner =
            |step: &PlacementStep| matches!(step, PlacementStep::Learn { group: GroupId::CONTROL, .. });
        let (learners, others): (Vec<_>, Vec<_>) = steps.into_iter().partition(is_new_learner);
        for step in learners {
            self.run_step(step).await;
        }
        join_all(others.into_iter().map(|step| self.run_step(step))).await;
    }

    async fn run_step(&self, step: PlacementStep) {
        let change = step.describe(&self.table());
        if !self.previous_steps.contains(&step) {
            tracing::info!("{change}");
        }
        if let Err(error) = self.apply_step(&step).await {
            tracing::warn!(step = change, %error, "a placement step failed; will retry");
        }
    }

    fn publish_leaderless_shards(&self, found: &BTreeMap<GroupId, GroupReplicas>) {
        let table = self.table();
        let leaderless = table.groups().filter(|(group, _)| !found.contains_key(group));
        self.leaderless_shards.send_replace(leaderless.map(|(group, _)| group.0).collect());
    }

    fn table(&self) -> Arc<PlacementTable> {
        self.control.table().borrow().clone()
    }

    /// The configured shards, or more if the ingesters need them or they exist already. Queries find the segments of a
    /// restored catalog only if their shards exist. Leaves out signals that an ingester may not implement yet.
    fn wanted_shards(&self) -> ShardCounts {
        let table = self.table();
        let catalog = self.control.catalog();
        let placed = table.groups().filter_map(|(group, _)| ShardId::from_group(group));
        let flushed = catalog.shards().map(|(shard, _)| shard);
        let shards = control::placement::include_shards(self.shard_growth.raise(self.shards), placed.chain(flushed));
        self.signals.supported_shards(shards, self.control.feature_version())
    }

    /// Records live ingesters in the placement, so that a later leader notices if one of them is missing.
    async fn record_ingesters(&self, reports: &GroupReports) -> Result<(), IngesterError> {
        for (member, reply) in &reports.replies {
            let known = self.table().node(member.id).is_some_and(|n| n.name == member.name && n.zone == member.zone);
            if !known && self.recovery_ledger.admits(reply) {
                let node = member.id;
                let name = member.name.clone();
                let zone = member.zone.clone();
                self.commit(PlacementCommand::RecordNode { node, name, zone }).await?;
            }
        }
        Ok(())
    }

    /// The highest version that all known members support. A recorded ingester that is away may return with any release
    /// that reaches the floor.
    fn supported_feature_version(&self) -> FeatureVersion {
        let members = self.mesh.members().borrow().clone();
        let table = self.table();
        let recorded = table.nodes().map(|(node, _)| members.by_id(node));
        let lost = members.down().iter().filter(|lost| !lost.has_left()).map(|lost| &lost.member);
        let known = members.iter().chain(lost).map(Some).chain(recorded);
        FeatureVersion::supported_by_all(known.map(|member| member.map(|member| member.version.as_str())))
    }

    async fn migrate(&self) -> Result<(), IngesterError> {
        // Members that were not stopped would go on saving in the former places.
        if !self.mesh.members().borrow().unsupported().is_empty() {
            self.control.feature_version().check_floor()?;
        }
        let restore = StateRestore { control: &self.control, supported: self.supported_feature_version() };
        let migrated = restore.migrate(&self.claims.store()).await;
        if let Err(error) = &migrated
            && self.control.feature_version() < FeatureVersion::FLOOR
        {
            tracing::warn!(%error, "cannot migrate the data of an earlier release; will retry");
        }
        migrated
    }

    /// The live ingesters, and those that have been away for less than `replace_after`. A drained one is not
    /// expected back.
    fn current_ingesters(
        &mut self,
        live: &[Arc<ClusterMember>],
        reports: &GroupReports,
        now: Instant,
    ) -> Vec<PlacementIngester> {
        let table = self.table();
        self.away_since.retain(|node, _| !live.iter().any(|member| member.id == *node));
        let disks = reports.judge_disks();
        let mut found = Vec::new();
        for (id, node) in table.nodes().filter(|(id, _)| !self.recovery_ledger.is_lost(*id)) {
            let member = live.iter().find(|member| member.id == id);
            let away = member.is_none().then(|| now - *self.away_since.entry(id).or_insert(now));
            let evicts_replicas = self.evicts_replicas.get(&id) == Some(&true);
            if away.is_none_or(|away| away < self.settings.replace_after && !evicts_replicas) {
                let draining = member.is_some_and(|member| member.draining);
                let name = node.name.clone();
                let zone = node.zone.clone();
                // One that has not reported may be slow.
                let unknown = if reports.silent.contains(&name) { DiskHealth::Doubtful } else { DiskHealth::Healthy };
                let disk = disks.get(&id).map_or(unknown, |(health, _)| *health);
                let alive = member.is_some();
                found.push(PlacementIngester { id, name, zone, alive, draining, evicts_replicas, disk });
            }
        }
        found
    }

    /// Begins shards that no group keeps yet, once there are enough ingesters or after the waiting time.
    async fn begin_shards(&self, ingesters: &[PlacementIngester], led: Duration) -> Result<(), IngesterError> {
        let table = self.table();
        let shards = table.readable().max_each(self.wanted_shards());
        let alive: Vec<PlacementIngester> = ingesters.iter().filter(|i| i.alive && !i.draining).cloned().collect();
        let enough = alive.len() >= self.settings.replicas || led >= self.settings.settle;
        let unplaced: Vec<GroupId> = table.missing_shards(shards).into_iter().map(|shard| shard.group()).collect();
        if unplaced.is_empty() || alive.is_empty() || !enough {
            return Ok(());
        }
        let groups = control::placement::select_first_voters(&table, &alive, &unplaced, self.settings.replicas);
        tracing::info!(shards = groups.len(), ingesters = alive.len(), "placing new shards");
        check_reply(self.control.begin_groups(groups).await?)
    }

    async fn apply_step(&self, step: &PlacementStep) -> Result<(), IngesterError> {
        match *step {
            PlacementStep::Join { group, node } => self.commit(PlacementCommand::Join { group, node }).await,
            PlacementStep::Leave { group, node } => self.commit(PlacementCommand::Leave { group, node }).await,
            PlacementStep::Learn { group, leader, node } => self.change_group(group, leader, node, Change::Learn).await,
            PlacementStep::Promote { group, leader, node } => {
                self.change_group(group, leader, node, Change::Promote).await
            }
            PlacementStep::Transfer { group, leader, node } => {
                self.change_group(group, leader, node, Change::Transfer).await
            }
            PlacementStep::Remove { group, leader, node } => {
                self.change_group(group, leader, node, Change::Remove).await
            }
        }
    }

    async fn change_group(&self, group: GroupId, leader: u64, node: u64, change: Change) -> Result<(), IngesterError> {
        let link = self.mesh.link_to(leader).ok_or(IngesterError::UnknownPeer { node: leader })?;
        let request = ChangeRequest { group: group.0, change: change.into(), node };
        await_reply(leader, CHANGE_TIMEOUT, GroupsClient::new(link).change(request)).await.map(drop)
    }

    /// Removes ingesters from the placement that are gone for good and hold no group.
    async fn forget_gone(
        &self,
        ingesters: &[PlacementIngester],
        found: &BTreeMap<GroupId, GroupReplicas>,
    ) -> Result<(), IngesterError> {
        let table = self.table();
        let is_known = |id: u64| ingesters.iter().any(|ingester| ingester.id == id);
        let holds = |id: u64| {
            table.groups().any(|(_, placed)| placed.nodes.contains(&id))
                || found.values().any(|f| f.voters.contains(&id) || f.learners.contains(&id))
        };
        for (node, _) in table.nodes().filter(|(id, _)| !is_known(*id) && !holds(*id)) {
            self.commit(PlacementCommand::Forget { node }).await?;
        }
        Ok(())
    }

    async fn commit(&self, command: PlacementCommand) -> Result<(), IngesterError> {
        check_reply(self.control.commit_placement(&command).await?)
    }
}

/// Its stop guard may have found already that no group needs its vote.
fn promotes_stopping_node(step: &PlacementStep, reports: &GroupReports) -> bool {
    let PlacementStep::Promote { node, .. } = step else { return false };
    reports.replies.iter().any(|(member, reply)| member.id == *node && reply.stop_phase() != StopPhase::Running)
}

fn check_reply(reply: PlacementReply) -> Result<(), IngesterError> {
    match reply {
        PlacementReply::Done { .. } => Ok(()),
        PlacementReply::Refused { why } => Err(IngesterError::CommandRefused { why }),
    }
}

fn group_state(status: &GroupStatus, reports: &GroupReports, load: u64) -> GroupReplicas {
    let is_standby = |node: &u64| reports.status_on(*node, GroupId(status.group)).is_some_and(|own| own.is_standby);
    let last = status.last;
    let progress = status.progress.iter().map(|p| MemberProgress {
        node: p.node,
        lag: last.saturating_sub(p.matched),
        active: p.active,
    });
    GroupReplicas {
        leader: status.leader,
        term: status.term,
        voters: status.voters.clone(),
        learners: status.learners.clone(),
        progress: progress.collect(),
        standbys: status.voters.iter().copied().filter(is_standby).collect(),
        load,
    }
}
