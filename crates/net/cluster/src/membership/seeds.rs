//! Resolves the seeds.

use std::collections::BTreeSet;
use std::time::Duration;

/// Timeout for one name. Names are resolved one after the other while gossip continues.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// All current addresses of the seeds, except those of `own`.
pub async fn resolve_seeds(seeds: Vec<String>, own: String) -> Vec<String> {
    let mut found = BTreeSet::new();
    for seed in &seeds {
        let addresses = resolve_name(seed).await;
        if addresses.is_empty() {
            tracing::warn!(seed, "seed has no address");
        }
        found.extend(addresses);
    }
    if !found.is_empty() {
        for address in resolve_name(&own).await {
            found.remove(&address);
        }
        found.remove(&own);
    }
    found.into_iter().collect()
}

async fn resolve_name(name: &str) -> Vec<String> {
    match tokio::time::timeout(LOOKUP_TIMEOUT, tokio::net::lookup_host(name)).await {
        Ok(Ok(addresses)) => addresses.map(|address| address.to_string()).collect(),
        Ok(Err(error)) => {
            tracing::debug!(name, %error, "name resolution failed");
            Vec::new()
        }
        Err(_) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_own_address_is_not_a_seed() {
        let seeds = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:1", "no port"].map(str::to_owned).to_vec();
        assert_eq!(resolve_seeds(seeds, "127.0.0.1:1".to_owned()).await, ["127.0.0.1:2"]);
    }
}
