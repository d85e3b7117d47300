//! The names of the packages that requests ask for.

use crate::seed::SeededRng;
use sample_data::pypi::popular_names::PACKAGES;
use std::borrow::Cow;

const LONG_TAIL_NAMES: f64 = 600_000.0;
/// Rare names consist of common parts, so their grams rule out nothing.
const NAME_PARTS: [&str; 32] = [
    "py", "django", "flask", "aio", "test", "data", "cloud", "auth", "json", "http", "sql", "lib", "tools", "client",
    "api", "core", "utils", "graph", "torch", "async", "cli", "config", "log", "parse", "web", "types", "cache", "net",
    "image", "text", "sdk", "plugin",
];

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum PackageNames {
    /// 77 names.
    Popular,
    /// 600,000 names. The frequency of each is inverse to its rank.
    LongTail,
}

impl PackageNames {
    pub fn draw(self, rng: &mut SeededRng) -> Cow<'static, str> {
        name_of_rank(match self {
            PackageNames::Popular => rng.skewed_index(PACKAGES.len()),
            PackageNames::LongTail => LONG_TAIL_NAMES.powf(rng.next_fraction()) as usize - 1,
        })
    }
}

fn name_of_rank(rank: usize) -> Cow<'static, str> {
    if let Some(name) = PACKAGES.get(rank).copied() {
        return Cow::Borrowed(name);
    }
    // An odd factor permutes the numbers of 20 bits.
    let digits = rank.wrapping_mul(648_055);
    let [a, b, c, d] = [0, 5, 10, 15].map(|shift: u32| NAME_PARTS[(digits >> shift) % NAME_PARTS.len()]);
    Cow::Owned(format!("{a}{b}-{c}{d}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn the_tail_is_long() {
        let mut rng = SeededRng::new(&[1]);
        let names: BTreeSet<_> = (0..10_000).map(|_| PackageNames::LongTail.draw(&mut rng)).collect();
        assert!((4000..6000).contains(&names.len()), "{}", names.len());
        // logs/scale_data.py searches for these. The second one is never drawn.
        assert_eq!([100_000, 700_001].map(name_of_rank), ["pyaio-textsql", "parseutils-testpy"]);
    }
}
