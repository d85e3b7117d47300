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

pub use rollout::RolloutArgs;

use futures::future::LocalBoxFuture;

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

#[inline(never)]
pub fn roll_out(args: RolloutArgs) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    Box::pin(rollout::roll_out(args))
}

/// Returns a boxed future, so that the hooks are compiled here and not in the program's crate.
#[inline(never)]
pub fn run_kubernetes_command(command: KubernetesSubcommand) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    match command {
        KubernetesSubcommand::Prepare(args) => Box::pin(prepare::prepare_revision(args)),
        KubernetesSubcommand::Renew(args) => Box::pin(certificates::renew_certificates(args)),
        KubernetesSubcommand::Flush(args) => Box::pin(flush::flush_release(args)),
        KubernetesSubcommand::Supervise(args) => Box::pin(supervisor::supervise_ingesters(args)),
        KubernetesSubcommand::Test(args) => Box::pin(round_trip::test_round_trip(args)),
        KubernetesSubcommand::Owner(args) => Box::pin(prepare::print_bucket_owner(args)),
    }
}
