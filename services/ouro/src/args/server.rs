//! The arguments of a server or a member of a cluster.

use model::Role;
use settings::SettingsSources;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct ServeArgs {
    /// Settings file, .toml or .yaml.
    #[arg(long)]
    config: Option<PathBuf>,
    /// Start from this file if that of --config is invalid, or has another cluster.name or ingester.placement.control.
    /// If it does not exist, start from the last valid settings in the data folder, or with the limits of a seed.
    #[arg(long, value_name = "FILE", requires = "config")]
    pub fallback_config: Option<PathBuf>,
    /// Data folder [default: ./data].
    #[arg(long)]
    data: Option<String>,
    /// Address of the HTTP API [default: 127.0.0.1:3100; members of a cluster: 3101 to 3105].
    #[arg(long)]
    listen: Option<String>,
    /// open: anyone can act as any tenant; tokens: requests need a token or a sign-in [default: open on a
    /// loopback address; any other needs it].
    #[arg(long, value_name = "MODE")]
    access: Option<String>,
    /// Log level (error, warn, info, debug, trace, off) or a filter directive of `tracing`.
    #[arg(long)]
    log: Option<String>,
    /// Print the effective settings and exit.
    #[arg(long)]
    pub print_settings: bool,
    /// Check the settings and the files and folders that they name, and exit.
    #[arg(long)]
    pub check: bool,
}

impl ServeArgs {
    /// Returns the sources of the settings. Later ones override earlier ones: defaults, file, `OURO_…` variables,
    /// flags.
    pub fn sources(&self) -> SettingsSources {
        SettingsSources::default()
            .with_file(self.config.as_deref())
            .with_environment()
            .with_flag("data", self.data.clone())
            .with_flag("listen", self.listen.clone())
            .with_flag("access.mode", self.access.clone())
            .with_flag("log.level", self.log.clone())
    }
}

#[derive(Debug, clap::Args)]
pub struct RunArgs {
    /// distributor, ingester, querier, compactor or ruler.
    pub role: Role,
    #[command(flatten)]
    pub serve: ServeArgs,
}
