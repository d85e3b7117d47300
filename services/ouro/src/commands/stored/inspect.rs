//! `ouro inspect`: shows the contents of an object and the size of each part.

use super::object_location;
use crate::args::InspectArgs;
use crate::output::table::format_table;
use anyhow::Context;
use control::catalog::object_name::is_derived;
use integrity::{ObjectInspection, PartInspection};
use model::ByteSize;
use printing::format_seconds;

/// Without `--all`, the smallest parts beyond this number are summed up.
const MAX_CONTENT_LINES: usize = 20;

pub async fn inspect_object(args: InspectArgs) -> anyhow::Result<()> {
    let found = object_location::locate_object(&args.object, &args.store)?;
    if found.name.as_deref().is_some_and(is_derived) {
        anyhow::bail!("{} is a derived object; only segments and blocks can be inspected", args.object);
    }

    let object = found.object;
    let signals = builtin_signals::default_registry();
    let inspection = tokio::task::spawn_blocking(move || integrity::inspect_object(object, &signals)).await?;
    let inspection = inspection.with_context(|| args.object.clone())?;
    if args.json {
        printing::print_json(&serde_json::to_string_pretty(&inspection)?);
    } else {
        print!("{}", format_inspection(&inspection, if args.all { usize::MAX } else { MAX_CONTENT_LINES }));
    }
    Ok(())
}

fn format_inspection(all: &ObjectInspection, lines: usize) -> String {
    let mut out = format!("{}\n  {}, written {}\n", all.name, all.origin, format_seconds(all.created.div_euclid(1000)));
    let raw = ByteSize(all.raw_bytes);
    let bytes = ByteSize(all.bytes);
    let ratio = all.raw_bytes as f64 / all.bytes.max(1) as f64;
    let [series, what] = match all.signal {
        "logs" => ["streams", "lines"],
        "traces" => ["trace fragments", "spans"],
        _ => ["series", "samples"],
    };
    out.push_str(&format!("  {} {what}, {raw} before encoding, {bytes} here ({ratio:.1} : 1)\n\n", all.rows));
    let header = ["tenant", series, what, "bytes", "ratio", "from", "to"];
    out.push_str(&format_table(&header, &all.parts.iter().map(|part| part_row(part, all.signal)).collect::<Vec<_>>()));
    for part in &all.parts {
        let shown = part.contents.iter().take(lines).map(|content| (content.what.clone(), content.bytes));
        let rest: Vec<u64> = part.contents.iter().skip(lines).map(|content| content.bytes).collect();
        let rest = (!rest.is_empty()).then(|| (format!("{} others (--all)", rest.len()), rest.iter().sum()));
        let rows: Vec<Vec<String>> = shown
            .chain(rest)
            .map(|(what, bytes)| {
                let share = bytes as f64 * 100.0 / part.bytes.max(1) as f64;
                let each = bytes as f64 / part.rows.max(1) as f64;
                vec![bytes.to_string(), format!("{share:.1}"), format!("{each:.3}"), what.escape_debug().to_string()]
            })
            .collect();
        out.push_str(&format!("\n{}\n", part.tenant));
        out.push_str(&format_table(&["bytes", "%", "a row", "what"], &rows));
    }
    out
}

fn part_row(part: &PartInspection, signal: &str) -> Vec<String> {
    let per_second = if signal == "metrics" { 1000 } else { 1_000_000_000 };
    let (from, to) = match part.times {
        Some((from, to)) => (format_seconds(from.div_euclid(per_second)), format_seconds(to.div_euclid(per_second))),
        None => ("-".into(), "-".into()),
    };
    let ratio = format!("{:.1}", part.raw_bytes as f64 / part.bytes.max(1) as f64);
    let numbers = [part.series, part.rows, part.bytes].map(|number| number.to_string());
    std::iter::once(part.tenant.to_string()).chain(numbers).chain([ratio, from, to]).collect()
}
