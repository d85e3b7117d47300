//! The text that a server prints at its start: where to send data, and how to query it.

use crate::settings::OuroSettings;
use access::gate::AccessGate;
use axum::Router;
use axum::body::Body;
use client::DEFAULT_ADDRESS;
use cluster::ClusterMember;
use model::Role;
use node::ProcessNode;
use std::io::IsTerminal;
use std::time::Duration;
use tower::ServiceExt;

/// How often a member checks whether it has become ready.
const READY_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Prints that a member has started, and that it is ready once `/ready` of its routes says so.
pub fn announce_member(me: &ClusterMember, url: &str, routes: Router, node: &ProcessNode) {
    let member = format!("{} {}", me.role, me.name);
    let addresses = format!("{} {url}, members reach it at {}", api_purpose(me.role), me.address);
    println!("{member} has started: {addresses}");
    node.spawn_until_stop("ready line", async move {
        while !is_ready(routes.clone()).await {
            tokio::time::sleep(READY_CHECK_INTERVAL).await;
        }
        println!("{member} is ready: {addresses}");
    });
}

async fn is_ready(routes: Router) -> bool {
    let mut request = http::Request::new(Body::empty());
    *request.uri_mut() = http::Uri::from_static("/ready");
    let Ok(response) = routes.oneshot(request).await;
    response.status().is_success()
}

/// What users do at the HTTP API of a member.
fn api_purpose(role: Role) -> &'static str {
    match role {
        Role::Distributor => "push to",
        Role::Querier => "query",
        Role::Ruler => "rules and alerts",
        Role::Ingester | Role::Compactor => "status at",
    }
}

pub async fn print_banner(settings: &OuroSettings, url: &str, gate: &AccessGate, took: Duration) {
    let data = settings.data.display();
    println!("ouro {} is ready after {:.2} s, data in {data}", env!("CARGO_PKG_VERSION"), took.as_secs_f64());
    let program = std::env::args().next().unwrap_or_else(|| "ouro".to_owned());
    print!("{}", format_instructions(&program, url));
    print!("\n{}", settings.describe_access());
    if gate.is_open() {
        return;
    }
    let login = format!("{program} login --data {data}");
    match first_link(gate, url).await {
        Some(link) => {
            println!("  sign in        {link}\n                 (works once, within an hour; for another: {login})")
        }
        None => println!("  sign in        {login}"),
    }
    println!("  for commands   export OURO_TOKEN=$({login} --print-token)");
    println!("                 (this token is for all tenants, so commands need --tenant NAME)");
}

/// Returns a sign-in link as long as nobody has access. Only for a terminal: other output usually ends in a stored log.
async fn first_link(gate: &AccessGate, url: &str) -> Option<String> {
    // Process 1 is that of a container, whose terminal is logged too.
    let is_private = std::io::stdout().is_terminal() && std::process::id() != 1;
    let is_wanted = is_private && gate.store.current_table().await.ok()?.is_unused();
    if is_wanted { access::accounts::issue_link(gate, url).await.ok() } else { None }
}

/// Formats commands that work as they are, with the path of this program and the address of this server.
fn format_instructions(program: &str, url: &str) -> String {
    let address = if url == DEFAULT_ADDRESS { String::new() } else { format!(" --address {url}") };
    format!(
        "
Send your data
  push logs      {url}/loki/api/v1/push (agents for Loki)
  push metrics   {url}/api/v1/push (remote_write of Prometheus)
  OpenTelemetry  {url}/otlp
  a log file     {program} push access.log --label job=nginx{address}
  a program      some-program 2>&1 | {program} push --label job=worker{address}

Look at it
  in a browser   {url}/
  in Grafana     Loki {url}, Prometheus {url}/prometheus, Tempo {url}/tempo
  what is wrong  {program} errors{address}
  lines          {program} query '{{job=\"nginx\"}}'{address}
  Ouro itself    {program} query '{{service=\"ouro\"}}' --tenant ouro{address}
"
    )
}

#[cfg(test)]
mod tests {
    use super::format_instructions;

    #[test]
    fn commands_name_an_address_that_the_client_does_not_guess() {
        let usual = format_instructions("target/release/ouro", "http://127.0.0.1:3100");
        assert!(usual.contains("\n  what is wrong  target/release/ouro errors\n"), "{usual}");
        assert!(usual.contains("http://127.0.0.1:3100/loki/api/v1/push"), "{usual}");
        let other = format_instructions("ouro", "http://127.0.0.1:3200");
        assert!(other.contains("ouro query '{job=\"nginx\"}' --address http://127.0.0.1:3200\n"), "{other}");
    }
}
