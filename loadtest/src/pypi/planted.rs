//! Installations whose file hash, package name and address occur in no other line. Searches must find exactly their lines.

use super::WHOLE_FETCH;
use sample_data::pypi::clients::IndexClient;
use sample_data::pypi::formats::{HttpDate, LineFormat};
use sample_data::pypi::packages::{PURE_WHEEL_TAG, PackageFile};
use sample_data::random::CorpusRng;

/// The last number of an address has three digits, so that no address is the beginning of another.
const FIRST_HOST: u32 = 100;
const HOSTS_PER_NETWORK: u32 = 150;

/// What a search looks for.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum PlantedId {
    FileHash,
    ShortName,
    Address,
}

pub struct PlantedInstallation {
    client: IndexClient,
    file: PackageFile,
    rng: CorpusRng,
}

impl PlantedId {
    /// The number of lines of an installation that have this id.
    pub fn line_count(self) -> usize {
        match self {
            Self::FileHash | Self::Address => 1,
            Self::ShortName => 2,
        }
    }
}

impl PlantedInstallation {
    pub fn new(number: u32) -> PlantedInstallation {
        let mut rng = CorpusRng::new(number.into());
        // 198.18.0.0/15 is reserved for benchmarks.
        let network = number / HOSTS_PER_NETWORK;
        let address =
            format!("198.{}.{}.{}", 18 + network / 256, network % 256, FIRST_HOST + number % HOSTS_PER_NETWORK);
        let client = IndexClient { address, reads_simple_api: true, ..IndexClient::draw(0, false, &mut rng) };
        let file = PackageFile::new(short_name(number), "1.0.0".to_owned(), Some(PURE_WHEEL_TAG), 1234);
        PlantedInstallation { client, file, rng }
    }

    /// The text that a user would search for.
    pub fn searched_text(&self, id: PlantedId) -> String {
        match id {
            PlantedId::FileHash => self.file.hash_in_path().to_owned(),
            PlantedId::ShortName => format!("/{}/", self.file.name),
            PlantedId::Address => self.client.address.clone(),
        }
    }

    pub fn into_lines(mut self, unix_seconds: i64) -> Vec<(LineFormat, String)> {
        let mut date = HttpDate::default();
        let mut lines = Vec::new();
        for event in WHOLE_FETCH {
            let mut line = String::new();
            event.write_line(&mut line, date.format(unix_seconds), &self.client, &self.file, &mut self.rng);
            lines.push((event.format(), line));
        }
        lines
    }
}

/// `qz`, followed by the number in letters. The first 676 names have at most four letters.
fn short_name(mut number: u32) -> String {
    let mut name = "qz".to_owned();
    while number > 0 {
        name.push(char::from(b'a' + (number % 26) as u8));
        number /= 26;
    }
    name
}
