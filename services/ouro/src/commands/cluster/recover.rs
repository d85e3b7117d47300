//! `ouro recover`: lets shards continue whose majority is lost for good, and says what that may cost.

use anyhow::Context;
use client::ConnectionArgs;
use client::http::ApiClient;
use ingester::{GroupRecovery, RecoveryPlan};
use model::GroupId;
use reqwest::Method;

#[derive(Debug, clap::Args)]
pub struct RecoverArgs {
    /// The ingesters that are lost for good. If others are absent too, nothing is done [default: all absent ones].
    #[arg(value_name = "MEMBER")]
    members: Vec<String>,
    /// Recover. Without this flag, only shows the plan and what may be lost.
    #[arg(long, conflicts_with = "tenant")]
    yes: bool,
    #[command(flatten)]
    server: ConnectionArgs,
}

pub async fn recover_groups(args: RecoverArgs) -> anyhow::Result<()> {
    let members = model::percent::encode_query(&args.members.join(","));
    let query = if args.members.is_empty() { String::new() } else { format!("give_up={members}") };
    let method = if args.yes { Method::POST } else { Method::GET };
    let path = format!("/ring/recover?{query}");
    let text = ApiClient::new(&args.server)?.change(method, &path, String::new()).await?;
    let plan = serde_json::from_str(&text).context("--address must be that of a querier or an ingester")?;
    print!("{}", describe_plan(&plan, args.yes));
    Ok(())
}

fn describe_plan(plan: &RecoveryPlan, is_done: bool) -> String {
    if plan.groups.is_empty() {
        return "all shards and the control group have a majority; there is nothing to recover\n".to_owned();
    }
    let mut paragraphs = Vec::new();
    let mut groups: Vec<&GroupRecovery> = plan.groups.iter().collect();
    groups.sort_by_key(|group| describe_loss(group));
    for alike in groups.chunk_by(|a, b| describe_loss(a) == describe_loss(b)) {
        let sources: String = alike.iter().map(|group| describe_source(group)).collect();
        paragraphs.push(format!("{sources}  {}", describe_loss(alike[0])));
    }
    if !plan.given_up.is_empty() {
        let names = plan.given_up.join(", ");
        paragraphs
            .push(format!("Given up: the disks of {names}.\nAn ingester that returns with one of them starts empty."));
    }
    let members: String = plan.given_up.iter().map(|name| format!(" {name}")).collect();
    let begins_anew = plan.groups.iter().any(|group| is_control(group) && !group.has_replica);
    paragraphs.push(match is_done {
        true if begins_anew => {
            "Recovered. The shards begin once the catalog is read from the object store, which can take \
             a minute.\nPushes fail until `ouro shards` lists them."
                .to_owned()
        }
        true => "Recovered. `ouro shards` shows how the replicas are restored.".to_owned(),
        false => format!(
            "Nothing was changed. If the ingesters can start with their disks, start them, and nothing is lost.\n\
             Otherwise run: ouro recover --yes{members}"
        ),
    });
    paragraphs.join("\n\n") + "\n"
}

fn describe_source(group: &GroupRecovery) -> String {
    match group.has_replica {
        true => format!("{} continues from the replica on {}\n", group.name, group.ingester),
        false => format!("{} has no replica left, and continues from the object store\n", group.name),
    }
}

fn is_control(group: &GroupRecovery) -> bool {
    group.name == GroupId::CONTROL.to_string()
}

fn describe_loss(group: &GroupRecovery) -> &'static str {
    match (is_control(group), group.has_replica) {
        (true, true) => "May be lost: changes of tokens, rules and delete requests of the last seconds. Repeat them.",
        (true, false) => {
            "Lost, unless the cluster stopped cleanly: all unflushed rows, and changes of the last seconds."
        }
        (false, true) => {
            "May be lost: acknowledged rows that had reached only the other replicas, and were not flushed."
        }
        (false, false) => "Lost: all rows since the last flush, which is up to ingester.flush.age ago.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn groups_are_listed_with_their_loss() {
        let group =
            |name: &str, has_replica: bool| json!({"name": name, "ingester": "i-0", "has_replica": has_replica});
        let groups = [group("logs-0", true), group("logs-1", false), group("logs-2", true)];
        let plan = serde_json::from_value(json!({"groups": groups, "given_up": ["i-3", "i-4"]})).expect("a plan");
        let text = describe_plan(&plan, false);
        for part in [
            "logs-1 has no replica left, and continues from the object store\n  Lost: all rows",
            "logs-0 continues from the replica on i-0\nlogs-2 continues from the replica on i-0\n  May be lost:",
            "Otherwise run: ouro recover --yes i-3 i-4\n",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }

    #[test]
    fn a_new_control_group_announces_the_wait_for_shards() {
        for has_replica in [true, false] {
            let control = json!({"name": "control", "ingester": "i-0", "has_replica": has_replica});
            let plan = serde_json::from_value(json!({"groups": [control], "given_up": []})).expect("a plan");
            assert_eq!(describe_plan(&plan, true).contains("Pushes fail until"), !has_replica);
        }
    }
}
