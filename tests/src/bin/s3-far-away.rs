//! An S3 server with a fixed latency, for benchmarks. It serves the files of a folder as objects, and keeps changes in
//! memory. It prints its URL, bucket and keys, and runs until its standard input is closed.
//!
//! For each line of input, it prints the GETs and bytes that were read of the folder's segments, blocks and derived
//! objects since the line before.

use clap::Parser;
use ouro_tests::s3::{ACCESS_KEY, BUCKET, FaultRule, S3Fault, S3Server, SECRET_KEY};
use std::path::{Path, PathBuf};
use std::time::Duration;

#[derive(Parser)]
struct S3ServerArgs {
    /// Delay of each response, in milliseconds.
    #[arg(long, default_value_t = 20)]
    latency: u64,
    /// A folder whose files become objects, named by their paths within it.
    #[arg(long)]
    objects: Option<PathBuf>,
}

fn main() -> std::io::Result<()> {
    let args = S3ServerArgs::parse();
    let s3 = S3Server::start();
    if let Some(folder) = &args.objects {
        load_folder(&s3, folder, folder)?;
    }
    s3.inject(FaultRule::always(S3Fault::Latency(Duration::from_millis(args.latency))));
    println!("{} {BUCKET} {ACCESS_KEY} {SECRET_KEY}", s3.url);

    for line in std::io::stdin().lines() {
        line?;
        let reads = s3.take_file_reads();
        println!("{} {}", reads.requests, reads.bytes);
    }
    Ok(())
}

fn load_folder(s3: &S3Server, root: &Path, folder: &Path) -> std::io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            load_folder(s3, root, &path)?;
        } else {
            let key = path.strip_prefix(root).map_err(std::io::Error::other)?;
            // These never change, and may be larger than the memory.
            if key.starts_with("segments") || key.starts_with("blocks") {
                s3.add_file(BUCKET, &key.to_string_lossy(), &path)?;
            } else {
                s3.replace(BUCKET, &key.to_string_lossy(), std::fs::read(&path)?);
            }
        }
    }
    Ok(())
}
