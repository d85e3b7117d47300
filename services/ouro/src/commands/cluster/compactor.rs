//! `ouro compactor`: shows the work of the compactor and expired objects, and deletes tenants.

use crate::args::{CompactorSubcommand, ConnectionArgs, DeleteTenantArgs, ExpiredArgs, ShowArgs};
use crate::output::json_output::{array_items, fetch_or_print, format_value};
use crate::output::table::format_table;
use client::http::ApiClient;
use model::ByteSize;
use reqwest::Method;
use serde_json::Value;
use std::time::Duration;

pub async fn run_compactor_command(command: CompactorSubcommand) -> anyhow::Result<()> {
    match command {
        CompactorSubcommand::Status(show) => show_status(show).await,
        CompactorSubcommand::Expired(expired) if expired.confirm => confirm_expiry(expired).await,
        CompactorSubcommand::Expired(expired) => show_expired(expired).await,
        CompactorSubcommand::DeleteTenant(delete) => delete_tenant(delete).await,
    }
}

async fn show_status(args: ShowArgs) -> anyhow::Result<()> {
    let Some(status) = fetch_or_print::<Value>(&args, "/compactor/status").await? else { return Ok(()) };
    // A querier lists all compactors. A compactor answers only for itself.
    match status["compactors"].as_array() {
        Some(all) => all.iter().for_each(|compactor| print_work(&format_value(&compactor["name"]), compactor)),
        None => print_work("this compactor", &status),
    }
    println!("current merges of all compactors: {}", format_value(&status["merges"]));
    let rows: Vec<Vec<String>> = array_items(&status["objects"])
        .map(|kind| {
            let mut row: Vec<String> = ["signal", "kind", "objects", "rows"].map(|key| format_value(&kind[key])).into();
            row.extend(["raw_bytes", "bytes"].map(|key| format_size(&kind[key])));
            row
        })
        .collect();
    print!("{}", format_table(&["signal", "kind", "objects", "rows", "before encoding", "bytes"], &rows));
    Ok(())
}

fn print_work(name: &str, status: &Value) {
    if let Some(why) = status["error"].as_str() {
        return println!("{name} has not answered: {why}");
    }
    match status["leads"].as_bool() {
        Some(true) => println!("{name} merges objects and maintains the bucket"),
        _ => println!("{name} merges objects; another one maintains the bucket, or this one has just started"),
    }
    let merge = &status["merge"];
    if !merge.is_null() {
        println!(
            "  merging {} {} of level {}, tenant {}: {} of {} done in {} s",
            format_value(&merge["inputs"]),
            format_value(&merge["signal"]),
            format_value(&merge["level"]),
            format_value(&merge["tenant"]),
            format_size(&merge["raw_bytes_done"]),
            format_size(&merge["raw_bytes"]),
            format_value(&merge["seconds"]),
        );
    }
    let done = &status["done"];
    println!(
        "  since the start: {} merges of {} objects into {} blocks ({}), {} expired objects, {} orphans removed ({}), \
         {} damaged blocks rebuilt, {} failures",
        format_value(&done["merges"]),
        format_value(&done["inputs"]),
        format_value(&done["blocks"]),
        format_size(&done["bytes"]),
        format_value(&done["expired"]),
        format_value(&done["swept"]),
        format_size(&done["swept_bytes"]),
        format_value(&done["mended"]),
        format_value(&done["failures"]),
    );
}

async fn show_expired(args: ExpiredArgs) -> anyhow::Result<()> {
    let client = ApiClient::new(&args.show.server)?;
    let tenant = Vec::from_iter(args.of.map(|tenant| ("tenant", tenant.to_string())));
    let periods = [("logs", args.logs), ("metrics", args.metrics), ("traces", args.traces)];
    let periods = Vec::from_iter(periods.into_iter().filter_map(|(name, value)| Some((name, value?))));
    let text = client.get("/compactor/expired", &[&periods[..], &tenant].concat()).await?;
    if args.show.json {
        printing::print_json(&text);
        return Ok(());
    }
    print_expired_objects(&serde_json::from_str(&text)?);
    if !periods.is_empty() {
        println!("This retention would also remove the old rows of objects that have newer ones.");
        return Ok(());
    }

    let held: Vec<Value> = serde_json::from_str(&client.get("/compactor/held", &tenant).await?)?;
    if !held.is_empty() {
        println!("\nThese rows expire sooner than before, and wait to be destroyed:");
        print_held_rows(&held);
        println!("To keep them, correct the settings or the clock. To end the wait, add --confirm --of TENANT.");
    }
    Ok(())
}

async fn confirm_expiry(args: ExpiredArgs) -> anyhow::Result<()> {
    let query = match args.of {
        Some(tenant) => format!("tenant={tenant}"),
        None => format!("clock={}&all_tenants={}", args.clock, args.all_tenants),
    };
    let client = ApiClient::new(&args.show.server)?;
    let text = client.change(Method::POST, &format!("/compactor/confirm?{query}"), String::new()).await?;

    let released: Vec<Value> = serde_json::from_str(&text)?;
    if args.show.json {
        printing::print_json(&text);
    } else if released.is_empty() {
        println!("no stored rows were waiting for a confirmation");
    } else {
        print_held_rows(&released);
        println!("confirmed; objects without other rows go at the compactor's next run, and the rest with merges");
    }
    Ok(())
}

fn print_held_rows(held: &[Value]) {
    let to_row = |held: &Value| {
        let minutes = held["remaining_seconds"].as_u64().unwrap_or(0).div_ceil(60);
        let mut row: Vec<String> = ["tenant", "signal", "rows"].map(|key| format_value(&held[key])).into();
        row.push(format_size(&held["bytes"]));
        row.push(settings::duration::format(Duration::from_mins(minutes)));
        row.push(Vec::from_iter(array_items(&held["causes"]).map(format_value)).join("; "));
        row
    };
    let rows = Vec::from_iter(held.iter().map(to_row));
    print!("{}", format_table(&["tenant", "signal", "rows at most", "bytes", "wait", "cause"], &rows));
}

fn print_expired_objects(all: &Value) {
    let rows: Vec<Vec<String>> = array_items(all)
        .map(|object| {
            let tenants: Vec<String> = array_items(&object["tenants"]).map(format_value).collect();
            vec![
                format_value(&object["name"]),
                format_value(&object["rows"]),
                format_size(&object["bytes"]),
                tenants.join(", "),
            ]
        })
        .collect();
    if rows.is_empty() {
        println!("nothing has passed its retention as a whole: no object holds only expired rows");
        return;
    }
    print!("{}", format_table(&["object", "rows", "bytes", "tenants"], &rows));
    let bytes = array_items(all).filter_map(|object| object["bytes"].as_u64()).sum();
    println!("{} objects, {}", rows.len(), ByteSize(bytes));
}

async fn delete_tenant(args: DeleteTenantArgs) -> anyhow::Result<()> {
    let client = ApiClient::new(&ConnectionArgs { tenant: Some(args.name.clone()), ..args.show.server })?;
    if args.yes {
        client.change(Method::POST, "/compactor/delete_tenant", String::new()).await?;
    }
    let text = client.get("/compactor/delete_tenant_status", &[]).await?;
    if args.show.json {
        printing::print_json(&text);
        return Ok(());
    }
    let status: Value = serde_json::from_str(&text)?;
    let is = |key: &str| status[key].as_bool() == Some(true);
    let [rows, segments, blocks] = ["rows", "segments", "blocks"].map(|key| format_value(&status[key]));
    let has =
        format!("{} has {rows} rows in {segments} segments and {blocks} blocks, and possibly recent rows", args.name);
    if is("blocks_deleted") {
        println!(
            "all rows of {0} are deleted; after compactor.grace, check with `ouro verify --without {0}`",
            args.name
        );
    } else if status["asked"].is_null() {
        println!("{has}; delete them with --yes");
    } else if is("processed") {
        println!("{has}, which arrived after the request; delete them too with --yes");
    } else {
        println!("{has}; they are hidden, and removed after compactor.delete_delay and any upgrade in progress");
    }
    Ok(())
}

fn format_size(value: &Value) -> String {
    value.as_u64().map_or_else(|| "-".to_owned(), |bytes| ByteSize(bytes).to_string())
}
