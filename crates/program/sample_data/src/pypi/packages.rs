//! The packages of the index, and their files. They are the same for all seeds.

use super::popular_names::PACKAGES;
use crate::hashing::mix_bits;
use crate::random::CorpusRng;

pub const PACKAGE_COUNT: u64 = 750_000;
pub const PURE_WHEEL_TAG: &str = "py3-none-any";

const LOMAX_SCALE: f64 = 60.0;
const LOMAX_SHAPE: f64 = 0.6;
const NEWEST_VERSION_SHARE: f64 = 0.45;
const PATCHES_PER_MINOR: u64 = 3;
const MAX_VERSIONS: u64 = 60;
const COMPILED_SHARE: f64 = 0.15;
const SOURCE_ARCHIVE_SHARE: f64 = 0.04;

const NAME_PREFIXES: [&str; 10] =
    ["py", "aio", "python-", "django-", "flask-", "pytest-", "types-", "sphinx-", "google-cloud-", "azure-mgmt-"];
pub const NAME_WORDS: [&str; 40] = [
    "client", "api", "utils", "core", "tools", "data", "sdk", "lib", "cli", "config", "auth", "cloud", "test",
    "parser", "http", "json", "sql", "log", "async", "yaml", "model", "plugin", "server", "text", "image", "graph",
    "cache", "stream", "file", "web", "net", "time", "search", "schema", "queue", "storage", "agent", "plot", "mock",
    "docs",
];
/// Without `q`, with which planted names begin.
const CONSONANTS: &[u8] = b"bcdfghjklmnprstvwxz";

pub struct IndexPackage {
    pub name: String,
    major: u64,
    patch_count: u64,
    is_compiled: bool,
    listing_bytes: u64,
}

/// One file of one version of a package.
#[derive(Debug, Default)]
pub struct PackageFile {
    pub name: String,
    pub version: String,
    /// 64 hexadecimal digits.
    digest: String,
    pub path: String,
    pub package_type: &'static str,
    /// The size of the page that lists the package's files.
    pub listing_bytes: u64,
}

/// Draws from a Lomax distribution. The first package gets 1 % of the requests, the first 100 get 44 %, and the first
/// 15,000 get 96 %.
pub fn draw_popular_rank(rng: &mut CorpusRng) -> u64 {
    let survival = 1.0 - rng.next_fraction() * (1.0 - share_from(PACKAGE_COUNT));
    ((LOMAX_SCALE * (survival.powf(-1.0 / LOMAX_SHAPE) - 1.0)) as u64).min(PACKAGE_COUNT - 1)
}

/// The chance that [`draw_popular_rank`] returns this rank.
pub fn popular_share(rank: u64) -> f64 {
    (share_from(rank) - share_from(rank + 1)) / (1.0 - share_from(PACKAGE_COUNT))
}

fn share_from(rank: u64) -> f64 {
    (1.0 + rank as f64 / LOMAX_SCALE).powf(-LOMAX_SHAPE)
}

impl IndexPackage {
    pub fn new(rank: u64) -> IndexPackage {
        let mut rng = CorpusRng::new(rank);
        let major = *rng.pick_item(&[0, 0, 1, 1, 2, 3, 25]);
        let patch_count = (1 + rng.below(40)) * PATCHES_PER_MINOR;
        let is_compiled = rng.next_fraction() < COMPILED_SHARE;
        let listing_bytes = rng.log_normal(9.0, 1.3) as u64;
        let name = match PACKAGES.get(rank as usize) {
            Some(name) => (*name).to_owned(),
            None => invent_name(&mut rng),
        };
        IndexPackage { name, major, patch_count, is_compiled, listing_bytes }
    }

    /// Returns the versions, newest first, each with the chance that [`PackageFile::draw`] chooses it.
    pub fn version_shares(&self) -> impl Iterator<Item = (String, f64)> {
        let count = self.version_count();
        (0..count).map(move |age| {
            let skewed = (1.0 + 1.0 / (age + 1) as f64).log((count + 1) as f64) * (1.0 - NEWEST_VERSION_SHARE);
            (self.version(age), if age == 0 { NEWEST_VERSION_SHARE + skewed } else { skewed })
        })
    }

    fn version_count(&self) -> usize {
        self.patch_count.min(MAX_VERSIONS) as usize
    }

    fn version(&self, age: usize) -> String {
        let patch = self.patch_count - 1 - age as u64;
        format!("{}.{}.{}", self.major, patch / PATCHES_PER_MINOR, patch % PATCHES_PER_MINOR)
    }
}

impl PackageFile {
    /// Chooses a file of the package with this rank. `native_wheel_tag` applies if the package is compiled.
    pub fn draw(rank: u64, native_wheel_tag: &str, rng: &mut CorpusRng) -> PackageFile {
        let package = IndexPackage::new(rank);
        let is_newest = rng.next_fraction() < NEWEST_VERSION_SHARE;
        let version = package.version(if is_newest { 0 } else { rng.skewed_index(package.version_count()) });
        let IndexPackage { name, is_compiled, listing_bytes, .. } = package;

        let wheel_tag = if rng.next_fraction() < SOURCE_ARCHIVE_SHARE {
            None
        } else if is_compiled {
            Some(native_wheel_tag)
        } else {
            Some(PURE_WHEEL_TAG)
        };
        PackageFile::new(name, version, wheel_tag, listing_bytes)
    }

    /// A file without a tag is a source archive.
    pub fn new(name: String, version: String, wheel_tag: Option<&str>, listing_bytes: u64) -> PackageFile {
        let stem = name.replace('-', "_");
        let (file_name, package_type) = match wheel_tag {
            Some(tag) => ([&stem, "-", &version, "-", tag, ".whl"].concat(), "bdist_wheel"),
            None => ([&stem, "-", &version, ".tar.gz"].concat(), "sdist"),
        };
        let hash = file_name.bytes().fold(0, |hash, byte| mix_bits(hash ^ u64::from(byte)));
        let digest = CorpusRng::new(hash).hex_digits(64);
        let path = ["/packages/", &digest[..2], "/", &digest[2..4], "/", &digest[4..], "/", &file_name].concat();
        PackageFile { name, version, digest, path, package_type, listing_bytes }
    }

    /// The part of the digest that the path has in one piece.
    pub fn hash_in_path(&self) -> &str {
        &self.digest[4..]
    }
}

fn invent_name(rng: &mut CorpusRng) -> String {
    let mut name = String::with_capacity(40);
    let parts = *rng.pick_item(&[1, 2, 2, 2, 3]);
    if rng.below(4) == 0 {
        name.push_str(rng.pick_item::<&str>(&NAME_PREFIXES));
    }
    for part in 0..parts {
        if part > 0 && rng.below(3) > 0 {
            name.push('-');
        }
        // A common word alone would be the name of thousands of packages.
        if parts > 1 && rng.next_fraction() < 0.55 {
            name.push_str(rng.pick_item::<&str>(&NAME_WORDS));
            continue;
        }
        for letter in 0..3 + rng.below(6) {
            name.push(char::from(*rng.pick_item(if letter % 2 == 0 { CONSONANTS } else { b"aeiou" })));
        }
    }
    name
}
