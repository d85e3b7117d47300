//! `ouro dev`: runs a cluster on this machine, with one process for each member, mutual TLS, zones, and a folder as
//! bucket.

mod member;
mod monitoring;

use super::certs;
use crate::args::DevArgs;
use anyhow::{Context, bail};
use client::InterruptSignals;
use member::{CLUSTER_NAME, ClusterPlan, MemberProcess};
use model::Role;
use serde_json::json;
use std::path::Path;
use std::time::{Duration, Instant};

/// Maximum time until the cluster accepts pushes and queries.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time for members to exit.
const STOP_TIMEOUT: Duration = Duration::from_secs(40);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts all members, prints their addresses, and stops them on Ctrl-C or SIGTERM.
pub async fn run_cluster(args: DevArgs) -> anyhow::Result<()> {
    let plan = ClusterPlan::new(&args)?;
    std::fs::create_dir_all(&args.data).with_context(|| format!("cannot create {}", args.data.display()))?;
    let data = args.data.canonicalize()?;
    let names = plan.members.iter().map(|member| (member.role, member.name.as_str()));
    certs::issue_dev_certificates(&data.join("certs"), CLUSTER_NAME, names)?;
    let program = std::env::current_exe().context("cannot find this program")?;
    let mut members = Vec::new();
    for planned in &plan.members {
        planned.write_settings(&data, &plan)?;
        members.push(MemberProcess::start(&program, &data, planned)?);
    }
    // From here on, all members are stopped in any case.
    let mut signals = InterruptSignals::listen()?;
    let result = tokio::select! {
        result = watch_members(&args, &plan, &data, &program, &mut members) => result,
        () = signals.wait() => Ok(()),
    };
    if !args.json {
        println!("stopping all members");
    }
    stop_members(members).await;
    result
}

async fn watch_members(
    args: &DevArgs,
    plan: &ClusterPlan,
    data: &Path,
    program: &Path,
    members: &mut [MemberProcess],
) -> anyhow::Result<()> {
    let started = Instant::now();
    while !plan.is_ready().await {
        if let Some(message) = members.iter_mut().find_map(MemberProcess::report_exit) {
            bail!("{message}; see its log in {}", data.display());
        }
        if started.elapsed() > READY_TIMEOUT {
            bail!("the cluster is not ready after {} s; see the logs in {}", READY_TIMEOUT.as_secs(), data.display());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    match args.json {
        true => println!("{}", describe_cluster(plan, data, program, members)),
        false => {
            monitoring::save_dashboard(&plan.url(Role::Querier)).await;
            print_banner(plan, data, program, started.elapsed(), members);
        }
    }
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        for member in members.iter_mut() {
            if let Some(message) = member.report_exit() {
                eprintln!("ouro: {message}");
            }
        }
    }
}

/// Returns the JSON for `--json`.
fn describe_cluster(plan: &ClusterPlan, data: &Path, program: &Path, members: &[MemberProcess]) -> serde_json::Value {
    let members: Vec<_> = plan
        .members
        .iter()
        .zip(members)
        .map(|(planned, member)| {
            json!({
                "role": planned.role, "name": planned.name, "zone": planned.zone, "pid": member.pid(),
                "address": format!("127.0.0.1:{}", planned.member_port), "http": planned.url(),
                "command": planned.command(program, data),
            })
        })
        .collect();
    json!({ "push": plan.url(Role::Distributor), "query": plan.url(Role::Querier), "members": members })
}

fn print_banner(plan: &ClusterPlan, data: &Path, program: &Path, took: Duration, members: &[MemberProcess]) {
    let push = plan.url(Role::Distributor);
    let query = plan.url(Role::Querier);
    println!(
        "a cluster of {} members is ready after {:.1} s, data in {}",
        members.len(),
        took.as_secs_f64(),
        data.display()
    );
    println!("  push logs      {push}/loki/api/v1/push");
    println!("  push metrics   {push}/api/v1/push");
    println!("  in a browser   {query}/");
    println!("  in Grafana     Loki {query}, Prometheus {query}/prometheus, Tempo {query}/tempo");
    println!("  ring           {query}/ring, or ouro shards --address {query}");
    println!("  own metrics    tenant ouro has the members' metrics, logs, traces, alerts and a dashboard");
    for (planned, member) in plan.members.iter().zip(members) {
        let name = &planned.name;
        let zone = &planned.zone;
        let url = planned.url();
        println!("  {name:<14} zone {zone}, pid {:>7}, {url}", member.pid());
    }
    if let Some(first) = plan.members.first() {
        println!("  restart one    {}", first.command(program, data).join(" "));
        println!("  drain one      ouro drain {} --address {query} (needs --ingesters 4 or more)", first.name);
    }
}

/// Stops distributors and queriers before ingesters, so that the ingesters receive all pending rows.
async fn stop_members(mut members: Vec<MemberProcess>) {
    members.iter().filter(|member| member.role != Role::Ingester).for_each(MemberProcess::terminate);
    wait_for_exit(&mut members, |member| member.role != Role::Ingester).await;
    members.iter().for_each(MemberProcess::terminate);
    wait_for_exit(&mut members, |_| true).await;
    members.into_iter().for_each(MemberProcess::kill);
}

async fn wait_for_exit(members: &mut [MemberProcess], which: impl Fn(&MemberProcess) -> bool) {
    let started = Instant::now();
    while started.elapsed() < STOP_TIMEOUT
        && members.iter_mut().filter(|member| which(member)).any(|member| member.is_running())
    {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
