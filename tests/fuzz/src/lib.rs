//! Fuzz targets for all parsers of input from outside.
//!
//! A target is a file with a function `run` and its `SEEDS`, listed in the `TARGETS` of its folder. `cargo test` gives
//! each a few inputs. The script `run` beside this crate's manifest drives them with libFuzzer.

mod agent;
mod documents;
mod imports;
mod pushes;
mod query;
mod requests;
mod store;
mod target;

pub use target::FuzzTarget;

pub fn all_targets() -> impl Iterator<Item = &'static FuzzTarget> {
    [
        agent::TARGETS,
        documents::TARGETS,
        imports::TARGETS,
        pushes::TARGETS,
        query::TARGETS,
        requests::TARGETS,
        store::TARGETS,
    ]
    .into_iter()
    .flatten()
}

#[cfg(test)]
mod tests {
    /// Returns the seed, and copies that are cut off or damaged at its start, middle and end.
    fn vary(seed: &[u8]) -> Vec<Vec<u8>> {
        let mut inputs = vec![seed.to_vec()];
        for position in [0, seed.len() / 2, seed.len() - 1] {
            let mut damaged = seed.to_vec();
            damaged[position] ^= 0x55;
            inputs.extend([damaged, seed[..position].to_vec()]);
        }
        inputs
    }

    #[test]
    fn targets_pass_with_their_seeds() {
        let mut failures = Vec::new();
        for target in super::all_targets() {
            assert!(!target.seeds.is_empty(), "{} has no seeds", target.module);
            for input in target.seeds.iter().flat_map(|seed| vary(seed)) {
                if std::panic::catch_unwind(|| (target.run)(&input)).is_err() {
                    failures.push(format!("{}: {}", target.module, input.escape_ascii()));
                }
            }
        }
        assert!(failures.is_empty(), "{}", failures.join("\n"));
    }
}
