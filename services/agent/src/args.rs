//! Arguments of `ouro agent`.

use model::TenantId;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

const AFTER_HELP: &str = "\
Without a file, the agent sends this host's journal, the logs of its Docker containers, and its metrics.
SIGHUP or POST /-/reload reads the files again. Exit code: 64 if a file has errors, 1 after another failure.";

/// Looks up an environment variable.
pub type VariableLookup<'v> = &'v dyn Fn(&str) -> Option<String>;

#[derive(Debug, Default, clap::Args)]
#[command(after_help = AFTER_HELP)]
pub struct AgentArgs {
    /// The agent's own settings and jobs, in YAML.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Promtail's configuration. Its positions are taken over.
    #[arg(long, value_name = "FILE")]
    pub promtail: Option<PathBuf>,
    /// Prometheus's configuration.
    #[arg(long, value_name = "FILE")]
    pub prometheus: Option<PathBuf>,
    /// Alloy's configuration: a file or a folder. Its positions are taken over.
    #[arg(long, value_name = "FILE")]
    pub alloy: Option<PathBuf>,
    /// Alloy's --storage.path, with its positions [default: data-alloy if that exists, else /var/lib/alloy/data].
    #[arg(long, value_name = "FOLDER", requires = "alloy")]
    pub alloy_storage: Option<PathBuf>,
    /// Print Alloy's configuration as a file for --config, without its secrets, and exit.
    #[arg(long, requires = "alloy", conflicts_with_all = ["check", "dry_run"])]
    pub print: bool,
    /// Replace ${NAME} in the files by environment variables; in Promtail's, as its -config.expand-env does.
    #[arg(long)]
    pub expand_env: bool,
    /// Folder for positions and for rows that wait [default: ~/.local/state/ouro/agent].
    #[arg(long, value_name = "FOLDER")]
    pub data: Option<PathBuf>,
    /// URL of the Ouro server. It replaces those in the files [default: theirs, else http://127.0.0.1:3100].
    #[arg(long, env = "OURO_ADDRESS")]
    pub address: Option<String>,
    /// Tenant of all that has no Kubernetes namespace [default: that of the token; without a token, anonymous].
    #[arg(long, value_parser = TenantId::new)]
    pub tenant: Option<TenantId>,
    /// File with the token [default: the token in the variable OURO_TOKEN].
    #[arg(long, value_name = "FILE", env = "OURO_TOKEN_FILE")]
    pub token_file: Option<PathBuf>,
    /// PEM file with the server's certificate authority, if it is not a public one.
    #[arg(long, value_name = "FILE", env = "OURO_CA_FILE")]
    pub ca_file: Option<PathBuf>,
    /// PEM file with a client certificate and its key.
    #[arg(long, value_name = "FILE", env = "OURO_CERT_FILE")]
    pub cert_file: Option<PathBuf>,
    /// Address of the status page and /metrics [default: 127.0.0.1:3110].
    #[arg(long, value_name = "ADDRESS")]
    pub listen: Option<SocketAddr>,
    /// Name invalid keys, missing files and what a switch to the agent changes, and exit.
    #[arg(long, conflicts_with = "dry_run")]
    pub check: bool,
    #[command(flatten)]
    pub preview: PreviewArgs,
}

#[derive(Debug, Default, clap::Args)]
#[command(next_help_heading = "Dry run")]
pub struct PreviewArgs {
    /// Print what lines or a target would become, and send nothing. Lines come from --line or standard input. Without
    /// any, shows the targets that the files list.
    #[arg(long)]
    pub dry_run: bool,
    /// A line of a log; may be repeated.
    #[arg(long = "line", value_name = "TEXT", requires = "dry_run", allow_hyphen_values = true)]
    pub lines: Vec<String>,
    /// The address of a target to scrape.
    #[arg(long, value_name = "HOST:PORT", requires = "dry_run", conflicts_with = "lines")]
    pub target: Option<String>,
    /// A label as discovery would give it, such as __meta_kubernetes_namespace=shop; may be repeated.
    #[arg(long = "label", short = 'l', value_name = "NAME=VALUE", requires = "dry_run", value_parser = parse_label)]
    pub labels: Vec<(String, String)>,
    /// Only the job with this name.
    #[arg(long, value_name = "NAME", requires = "dry_run")]
    pub job: Option<String>,
}

fn parse_label(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(name, value)| (name.into(), value.into())).ok_or("expected name=value")
}

impl AgentArgs {
    /// Whether the file of another program is given.
    pub fn has_imports(&self) -> bool {
        self.promtail.is_some() || self.prometheus.is_some() || self.alloy.is_some()
    }

    /// `--alloy-storage`, else Alloy's default, else that of its packages.
    pub fn alloy_storage_folder(&self) -> PathBuf {
        let folder = self.alloy_storage.as_deref().or(Some(Path::new("data-alloy")).filter(|folder| folder.is_dir()));
        folder.and_then(|folder| std::path::absolute(folder).ok()).unwrap_or_else(|| "/var/lib/alloy/data".into())
    }

    /// `--data`, else the folder of the service manager, else that of the user.
    pub fn data_folder(&self, variable: VariableLookup<'_>) -> PathBuf {
        let folder = |name| variable(name).filter(|value| value.starts_with('/'));
        let of_service = || Some(PathBuf::from(folder("STATE_DIRECTORY")?.split(':').next()?));
        let of_user = || {
            let in_home = || Some(Path::new(&folder("HOME")?).join(".local/state"));
            Some(folder("XDG_STATE_HOME").map(PathBuf::from).or_else(in_home)?.join("ouro/agent"))
        };
        self.data.clone().or_else(of_service).or_else(of_user).unwrap_or_else(|| "/var/lib/ouro-agent".into())
    }
}
