//! Tests of real processes and clusters. Most inject a fault, such as a crash, a full disk or a lost object store, and
//! check that each acked row can still be read exactly once.

mod access_routes;
mod access_tokens;
mod alerting_costs;
mod all_documents;
mod api;
mod assistants;
mod backup;
mod bucket_owner;
mod catalog_rebuild;
mod certificates;
mod compaction;
mod crashes;
mod delete_requests;
mod deleted_text;
mod disk_cache;
mod distributor_querier_crash;
mod download_lookup;
mod drain;
mod exact_counts;
mod exact_rules;
mod export;
mod fault_reports;
mod figures;
mod grafana_alerting;
mod grafana_explore;
mod head_parts;
mod ingester_failures;
mod journal_faults;
mod late_rows;
mod long;
mod noisy_neighbours;
mod object_tools;
mod objectives;
mod outages;
mod overload;
mod own_telemetry;
mod partial_answers;
mod peer_cache;
mod plain_lines;
mod process_lifecycle;
mod projects;
mod prometheus_replicas;
mod push;
mod pushdown;
mod read_history;
mod recovery;
mod released_data;
mod repeated_lines;
mod resent_usage;
mod result_cache;
mod rolling_restart;
mod row_kinds;
mod rule_config;
mod rule_evaluation;
mod ruler_and_compactor;
mod ruler_failover;
mod running_queries;
mod service_commands;
mod services;
mod shard_replicas;
mod span_lifecycle;
mod span_metrics;
mod spreading;
mod status_mails;
mod status_notices;
mod status_pages;
mod stop_guard;
mod store_faults_under_load;
mod store_outage;
mod stored_health;
mod subscriptions;
mod tail;
mod tenant_federation;
mod tenant_isolation;
mod tenant_removal;
mod two_installations;
mod web_documents;
mod web_health;
mod web_insights;
mod web_reports;
mod web_usage;
mod zone_outage;

use ouro_tests::process::ProgramHome;
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster};

/// The program under test, which can run every role.
const PROGRAM: &str = env!("CARGO_BIN_EXE_ouro-under-test");
/// The folder for the reports on recovery times.
const REPORT_FOLDER: &str = env!("CARGO_TARGET_TMPDIR");
/// With these settings, a fail point in a flush cannot hit a shard that has only Ouro's own lines or samples.
const SINGLE_SHARDS: &str = "shards = { logs = 1, metrics = 1 }\n";

/// Creates the data folder and settings of a single process with all roles. `settings` are added to those that all
/// tests share.
fn new_home(settings: &str) -> ProgramHome {
    ProgramHome::with_settings(PROGRAM, settings)
}

/// Creates a cluster without starting it.
fn new_cluster(shape: ClusterSpec<'_>) -> ProcessCluster {
    ProcessCluster::new(PROGRAM, shape)
}
