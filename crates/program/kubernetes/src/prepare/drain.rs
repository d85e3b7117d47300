//! Moves all replicas away from the ingesters that a revision removes.

use super::revision::NewRevision;
use crate::object::pod_names;
use crate::server_access::ServerAccess;
use anyhow::{Context, ensure};
use std::path::Path;
use std::process::Command;

pub struct PlannedDrain {
    pub ingesters: Vec<String>,
    address: String,
    access: ServerAccess,
}

impl PlannedDrain {
    /// Returns `None` if there is nothing to drain, and an error if the running queriers would refuse the hook.
    pub fn for_revision(revision: &NewRevision, namespace: &str) -> anyhow::Result<Option<PlannedDrain>> {
        let staying: Vec<String> = revision.new_sets().flat_map(pod_names).collect();
        let live: Vec<String> = revision.live_sets.iter().flat_map(pod_names).collect();
        let ingesters: Vec<String> = live.iter().filter(|pod| !staying.contains(pod)).cloned().collect();
        if ingesters.is_empty() || !revision.plan.drain {
            return Ok(None);
        }
        let advice = format!(
            "cannot drain {}. First upgrade with ingester.replicas={}, and lower it once all pods are replaced",
            ingesters.join(", "),
            live.len()
        );
        let access = find_access(revision).context(advice)?;
        let address = access.url(&format!("{}.{namespace}.svc", revision.plan.query_service));
        Ok(Some(PlannedDrain { ingesters, address, access }))
    }

    /// Runs `ouro drain`, which prints its progress.
    pub fn run(&self, scratch: &Path) -> anyhow::Result<()> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["drain", "--allow-absent", "--address", &self.address]).args(&self.ingesters).env_clear();
        command.envs(self.access.token.iter().map(|token| ("OURO_TOKEN", token)));
        if let Some(authorities) = &self.access.authorities {
            let file = scratch.join("ca.crt");
            std::fs::write(&file, authorities).context("cannot write to --scratch")?;
            command.arg("--ca-file").arg(file);
        }
        let status = command.status().context("cannot start `ouro drain`")?;
        ensure!(
            status.success(),
            "this revision is refused, because {} still have replicas",
            self.ingesters.join(", ")
        );
        Ok(())
    }
}

fn find_access(revision: &NewRevision) -> anyhow::Result<ServerAccess> {
    let querier = revision.ready_pod("querier");
    let querier = querier.context("no querier is ready; if the ingesters never ran, set hooks.drain=false")?;
    let access = ServerAccess::for_pod(querier, &revision.plan.admin_tokens, &revision.objects)?;
    let needs_token = revision.settings_of(querier, "").is_some_and(|settings| settings["access"]["mode"] == "tokens");
    ensure!(access.token.is_some() || !needs_token, "the running pods do not know the token of the hooks yet");
    Ok(access)
}
