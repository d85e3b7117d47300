//! The keys of `global`, and those of a job that say how its targets are scraped.

mod defaults;
mod limits;
mod protocol;
mod scrape_settings;

pub use defaults::ScrapeDefaults;
pub use limits::ScrapeLimits;
pub use protocol::{NameEscaping, ScrapeProtocol};
pub use scrape_settings::ScrapeSettings;
pub(crate) use scrape_settings::{MAX_INTERVAL, MIN_INTERVAL};
