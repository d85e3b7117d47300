//! `ouro salvage`: saves what is readable of a stopped server's damaged journal, and says what is lost.

use super::object_location::data_folder;
use crate::args::SalvageArgs;
use ingester::IngesterSalvage;
use printing::format_millis;
use wire::batch::BatchHeader;

pub fn salvage_journal(args: &SalvageArgs) -> anyhow::Result<()> {
    let salvage = IngesterSalvage::plan(&data_folder(&args.store)?)?;
    let losses = salvage.losses();

    // The losses come first, because a repeated run no longer finds them.
    for loss in &losses {
        println!("{}", loss.text);
        loss.batches.iter().for_each(|batch| println!("{}", format_batch(batch)));
    }
    if losses.is_empty() {
        println!("Nothing is lost.");
    }
    if args.dry_run {
        return Ok(());
    }

    if let Some(originals) = salvage.apply()?.originals {
        println!("Saved all that is readable. The original files are in {}.", originals.display());
    }
    println!("The server can start.");
    Ok(())
}

fn format_batch(batch: &BatchHeader) -> String {
    let signal = batch.format.signal();
    let BatchHeader { tenant, rows, times, .. } = batch;
    let unit = if *rows == 1 { "row" } else { "rows" };
    format!(
        "  {rows} {unit} of {signal} of tenant {tenant}, from {} to {}",
        format_millis(times.min / signal.units_per_milli()),
        format_millis(times.max / signal.units_per_milli())
    )
}
