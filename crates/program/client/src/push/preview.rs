//! `ouro push --dry-run`: prints how lines are read.

use super::args::PushArgs;
use follow::LogFile;
use jiff::Timestamp;
use model::clock::unix_nanos;
use std::fs::File;
use std::io::{BufWriter, Write, stdout};
use wire::lines::{LineDecoder, LineEntry};

/// Prints each entry with its time, or `-` if it has none.
pub fn preview_lines(args: &PushArgs, file: File) -> anyhow::Result<()> {
    let mut log = LogFile::new(file)?;
    let mut decoder = LineDecoder::new(args.line_options()?, unix_nanos());
    let mut entries = Vec::new();
    let mut out = BufWriter::new(stdout().lock());
    loop {
        let text = log.read()?;
        decoder.check_text(&text)?;
        match text.is_empty() {
            true => decoder.finish(&mut entries),
            false => decoder.feed(&text, &mut entries),
        }
        for entry in entries.drain(..) {
            print_entry(&mut out, &entry)?;
        }
        if text.is_empty() {
            break;
        }
    }
    out.flush()?;
    decoder.take_notices().iter().for_each(|notice| eprintln!("ouro: {notice}"));
    Ok(())
}

fn print_entry(out: &mut impl Write, entry: &LineEntry) -> std::io::Result<()> {
    match entry.time.and_then(|time| Timestamp::from_nanosecond(time.into()).ok()) {
        Some(time) => write!(out, "{time}  {}", entry.line)?,
        None => write!(out, "-  {}", entry.line)?,
    }
    entry.metadata.iter().try_for_each(|(name, value)| write!(out, "  {name}={value:?}"))?;
    writeln!(out)
}
