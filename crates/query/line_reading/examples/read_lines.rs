//! Measures how long the reading of a line takes: `cargo run --release --example read_lines FILE...`

use ouro_line_reading::RowReader;
use std::hint::black_box;
use std::time::Instant;

const ROUNDS: usize = 20;

fn main() -> std::io::Result<()> {
    let level_fields = ["level".to_owned()];
    let mut reader = RowReader::new(&level_fields);
    for path in std::env::args().skip(1) {
        let text = std::fs::read_to_string(&path)?;
        let lines: Vec<&str> = text.lines().collect();
        let measure = |_| {
            let start = Instant::now();
            for line in &lines {
                black_box(reader.read_row(line, &[], None));
            }
            start.elapsed()
        };

        let best = (0..ROUNDS).map(measure).min().unwrap_or_default();
        println!("{path}: {} ns a line", best.as_nanos() / lines.len().max(1) as u128);
    }
    Ok(())
}
