//! Lets a reload tell which sources have changed.

use agent_core::config::ConfigValue;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Deref;
use std::path::Path;

/// A source, and a hash of what it was read from. Comments, layout and the order of keys do not count.
pub struct Fingerprinted<T> {
    pub source: T,
    pub fingerprint: u64,
}

impl<T> Fingerprinted<T> {
    pub fn new(source: T, section: &ConfigValue<'_>) -> Fingerprinted<T> {
        Fingerprinted { source, fingerprint: section.fingerprint() }
    }

    /// Reads a source that may be turned off.
    pub fn read(section: Option<ConfigValue<'_>>, read: fn(&ConfigValue<'_>) -> T) -> Option<Fingerprinted<T>> {
        section.map(|section| Fingerprinted::new(read(&section), &section))
    }

    pub fn including(self, input: impl Hash) -> Fingerprinted<T> {
        let mut hasher = DefaultHasher::new();
        (self.fingerprint, input).hash(&mut hasher);
        Fingerprinted { fingerprint: hasher.finish(), ..self }
    }

    /// Includes the content of each file that a value of the section names.
    pub fn including_files(self, section: &ConfigValue<'_>) -> Fingerprinted<T> {
        let paths = section.entries().into_iter().filter_map(|(_, value)| value.text().map(Path::new));
        let contents: Vec<_> = paths.filter(|path| path.is_file()).map(|path| std::fs::read(path).ok()).collect();
        self.including(contents)
    }
}

impl<T> Deref for Fingerprinted<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.source
    }
}
