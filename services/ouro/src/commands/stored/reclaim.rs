//! `ouro catalog reclaim`: makes the objects of gaps readable again, or gives them up.

use crate::args::CatalogReclaimArgs;
use crate::output::table::format_table;
use client::http::ApiClient;
use integrity::reclaim_messages::{ReclaimPlan, ReclaimStep};
use printing::format_seconds;
use reqwest::Method;

const ROUTE: &str = "/compactor/reclaim";
const DELETED_ROWS_WARNING: &str = "Deleted rows may return: only the catalog that listed these objects knew their \
    delete requests. Repeat the requests for these tenants and times afterwards.\n\
    The gaps of segments that were merged close too. If the bucket has also lost blocks, answers will not warn of that.\n\
    This installation's retention applies to the rows.";

pub async fn reclaim_objects(args: CatalogReclaimArgs) -> anyhow::Result<()> {
    let client = ApiClient::new(&args.server)?;
    let plan: ReclaimPlan = client.get_json(ROUTE, &[]).await?;
    print_plan(&plan);
    if plan.reclaimable.is_empty() && plan.other_gaps == 0 {
        return Ok(());
    }

    println!("\n{}", if args.discard { "These rows will be lost for good." } else { DELETED_ROWS_WARNING });
    if !args.force {
        println!("To go on, add --force.");
        return Ok(());
    }

    let ReclaimStep { closed_gaps, failures, .. } = close_gaps(&client, args.discard).await?;
    println!("\n{}: {closed_gaps}", if args.discard { "gaps given up" } else { "objects reclaimed" });
    anyhow::ensure!(
        failures.is_empty(),
        "these gaps stay open; mend the cause, and run the command again:\n{}",
        failures.join("\n")
    );
    print_plan(&client.get_json(ROUTE, &[]).await?);
    Ok(())
}

/// Returns the sum of all steps.
async fn close_gaps(client: &ApiClient, discard: bool) -> anyhow::Result<ReclaimStep> {
    let mut total = ReclaimStep::default();
    let mut after = String::new();
    loop {
        // Names of objects have no characters that end the value of a parameter.
        let path = format!("{ROUTE}?discard={discard}&after={after}");
        let step: ReclaimStep = serde_json::from_str(&client.change(Method::POST, &path, String::new()).await?)?;
        total.closed_gaps += step.closed_gaps;
        total.failures.extend(step.failures);

        let Some(last) = step.continue_after else { return Ok(total) };
        eprintln!("{} done, up to {last}", total.closed_gaps);
        after = last;
    }
}

fn print_plan(plan: &ReclaimPlan) {
    let mut table = Vec::new();
    for rows in &plan.reclaimable {
        let [from, to] = [rows.min_ms, rows.max_ms].map(|millis| format_seconds(millis.div_euclid(1000)));
        table.push(vec![rows.tenant.to_string(), rows.signal.to_string(), rows.objects.to_string(), from, to]);
    }
    if !table.is_empty() {
        print!("{}", format_table(&["tenant", "signal", "objects", "from", "to"], &table));
    }

    if plan.other_gaps > 0 {
        println!("gaps without a readable object: {}; `ouro doctor` names them", plan.other_gaps);
    } else if table.is_empty() {
        println!("the catalog has no gaps");
    }
}
