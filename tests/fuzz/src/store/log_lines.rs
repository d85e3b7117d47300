//! Encodes arbitrary lines, each several times, and compares what is read back.

pub const SEEDS: &[&[u8]] = &[b"level=info took=12ms path=/a/b/c\x01{\"status\":200,\"from\":\"10.0.0.1\"}"];

pub fn run(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else { return };
    let lines: Vec<&str> = text.split('\u{1}').collect();
    // Enough copies to learn templates and to exceed the size below which lines are stored whole.
    let copies = 8 + 20_000 / (text.len() + 1);
    super::log_part::encode(&["{app=\"fuzz\"}"], &lines.repeat(copies), 64);
}
