//! The hooks of the Helm chart: `ouro kubernetes …` and `ouro rollout`.
//!
//! Argo CD runs the hooks of an install and of an upgrade at every sync, and its templates cannot look at the cluster.
//! The hooks therefore decide from the objects that exist, keep no state, and can be run again at any time.
//!
//! - `api` calls Kubernetes, and `object` reads the objects that it returns.
//! - `server_access` has what a hook needs to call Ouro itself.
//! - `certificates` issues and renews the members' certificates.
//! - `prepare` runs before an install, upgrade or rollback, `rollout` after one, and `flush` before an uninstall.
//! - `supervisor` runs at all times, for changes that no hook sees.
//! - `round_trip` is `helm test`.

#[macro_use]
extern crate printing;

mod api;
mod certificates;
mod flush;
mod object;
mod prepare;
mod rollout;
mod round_trip;
mod server_access;
mod supervisor;

pub use rollout::{RolloutArgs, roll_out};

#[derive(Debug, clap::Subcommand)]
pub enum KubernetesSubcommand {
    /// Check a new revision of a release, create its certificates and token, and drain the ingesters that it removes.
    Prepare(prepare::PrepareArgs),
    /// Renew the members' certificates that are due.
    Renew(certificates::RenewArgs),
    /// Write all rows to the object store, if any ingester is ready.
    Flush(flush::FlushHookArgs),
    /// Keep restarting outdated ingesters one by one, and start those whose volumes the cluster needs.
    Supervise(supervisor::SuperviseArgs),
    /// Push a line and a sample to the tenant ouro, and read them back.
    Test(round_trip::RoundTripArgs),
    /// Print the installation that owns a bucket. `prepare` runs it with the variables of a pod.
    #[command(hide = true)]
    Owner(prepare::BucketOwnerArgs),
}

pub async fn run_kubernetes_command(command: KubernetesSubcommand) -> anyhow::Result<()> {
    match command {
        KubernetesSubcommand::Prepare(args) => prepare::prepare_revision(args).await,
        KubernetesSubcommand::Renew(args) => certificates::renew_certificates(args).await,
        KubernetesSubcommand::Flush(args) => flush::flush_release(args).await,
        KubernetesSubcommand::Supervise(args) => supervisor::supervise_ingesters(args).await,
        KubernetesSubcommand::Test(args) => round_trip::test_round_trip(args).await,
        KubernetesSubcommand::Owner(args) => prepare::print_bucket_owner(args).await,
    }
}
