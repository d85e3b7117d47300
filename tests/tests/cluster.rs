//! Tests of real processes and clusters. Most inject a fault, such as a crash, a full disk or a lost object store, and
//! check that each acked row can still be read exactly once.

#[path = "cluster/access_routes.rs"]
mod access_routes;
#[path = "cluster/access_tokens.rs"]
mod access_tokens;
#[path = "cluster/alerting_costs.rs"]
mod alerting_costs;
#[path = "cluster/api.rs"]
mod api;
#[path = "cluster/backup.rs"]
mod backup;
#[path = "cluster/bucket_owner.rs"]
mod bucket_owner;
#[path = "cluster/catalog_rebuild.rs"]
mod catalog_rebuild;
#[path = "cluster/certificates.rs"]
mod certificates;
#[path = "cluster/compaction.rs"]
mod compaction;
#[path = "cluster/crashes.rs"]
mod crashes;
#[path = "cluster/delete_requests.rs"]
mod delete_requests;
#[path = "cluster/disk_cache.rs"]
mod disk_cache;
#[path = "cluster/distributor_querier_crash.rs"]
mod distributor_querier_crash;
#[path = "cluster/drain.rs"]
mod drain;
#[path = "cluster/export.rs"]
mod export;
#[path = "cluster/fault_reports.rs"]
mod fault_reports;
#[path = "cluster/grafana_explore.rs"]
mod grafana_explore;
#[path = "cluster/head_parts.rs"]
mod head_parts;
#[path = "cluster/ingester_failures.rs"]
mod ingester_failures;
#[path = "cluster/journal_faults.rs"]
mod journal_faults;
#[path = "cluster/long.rs"]
mod long;
#[path = "cluster/noisy_neighbours.rs"]
mod noisy_neighbours;
#[path = "cluster/object_tools.rs"]
mod object_tools;
#[path = "cluster/overload.rs"]
mod overload;
#[path = "cluster/own_telemetry.rs"]
mod own_telemetry;
#[path = "cluster/partial_answers.rs"]
mod partial_answers;
#[path = "cluster/peer_cache.rs"]
mod peer_cache;
#[path = "cluster/plain_lines.rs"]
mod plain_lines;
#[path = "cluster/process_lifecycle.rs"]
mod process_lifecycle;
#[path = "cluster/prometheus_replicas.rs"]
mod prometheus_replicas;
#[path = "cluster/push.rs"]
mod push;
#[path = "cluster/pushdown.rs"]
mod pushdown;
#[path = "cluster/read_history.rs"]
mod read_history;
#[path = "cluster/recovery.rs"]
mod recovery;
#[path = "cluster/result_cache.rs"]
mod result_cache;
#[path = "cluster/rolling_restart.rs"]
mod rolling_restart;
#[path = "cluster/row_kinds.rs"]
mod row_kinds;
#[path = "cluster/rule_config.rs"]
mod rule_config;
#[path = "cluster/rule_evaluation.rs"]
mod rule_evaluation;
#[path = "cluster/ruler_and_compactor.rs"]
mod ruler_and_compactor;
#[path = "cluster/ruler_failover.rs"]
mod ruler_failover;
#[path = "cluster/shard_replicas.rs"]
mod shard_replicas;
#[path = "cluster/span_lifecycle.rs"]
mod span_lifecycle;
#[path = "cluster/span_metrics.rs"]
mod span_metrics;
#[path = "cluster/stop_guard.rs"]
mod stop_guard;
#[path = "cluster/store_faults_under_load.rs"]
mod store_faults_under_load;
#[path = "cluster/store_outage.rs"]
mod store_outage;
#[path = "cluster/tail.rs"]
mod tail;
#[path = "cluster/tenant_federation.rs"]
mod tenant_federation;
#[path = "cluster/tenant_isolation.rs"]
mod tenant_isolation;
#[path = "cluster/tenant_removal.rs"]
mod tenant_removal;
#[path = "cluster/web_documents.rs"]
mod web_documents;
#[path = "cluster/web_insights.rs"]
mod web_insights;
#[path = "cluster/web_usage.rs"]
mod web_usage;
#[path = "cluster/zone_outage.rs"]
mod zone_outage;

use ouro_tests::process::ProgramHome;
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};

/// The program under test, which can run every role.
const PROGRAM: &str = env!("CARGO_BIN_EXE_ouro-under-test");
/// The folder for the reports on recovery times.
const REPORT_FOLDER: &str = env!("CARGO_TARGET_TMPDIR");

/// Creates the data folder and settings of a single process with all roles. `settings` are added to those that all
/// tests share.
fn new_home(settings: &str) -> ProgramHome {
    ProgramHome::with_settings(PROGRAM, settings)
}

/// Creates a cluster without starting it.
fn new_cluster(shape: ClusterSpec<'_>) -> ProcessCluster {
    ProcessCluster::new(PROGRAM, shape)
}
