//! The arguments by which commands reach a server.

use anyhow::Context;
use std::path::PathBuf;

pub const DEFAULT_ADDRESS: &str = "http://127.0.0.1:3100";
/// There is no flag for the token itself, because process lists would show it.
const TOKEN_VARIABLE: &str = "OURO_TOKEN";

/// The server, the tenant and the credential.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct ConnectionArgs {
    /// URL of the Ouro server.
    #[arg(long, default_value = DEFAULT_ADDRESS, env = "OURO_ADDRESS")]
    pub address: String,
    /// Tenant [default: that of the token; without a token, anonymous].
    #[arg(long)]
    pub tenant: Option<String>,
    /// File with the token [default: the token in the variable OURO_TOKEN].
    #[arg(long, value_name = "FILE", env = "OURO_TOKEN_FILE")]
    pub token_file: Option<PathBuf>,
    /// PEM file with the server's certificate authority, if it is not a public one.
    #[arg(long, value_name = "FILE", env = "OURO_CA_FILE")]
    pub ca_file: Option<PathBuf>,
    /// PEM file with a client certificate and its key.
    #[arg(long, value_name = "FILE", env = "OURO_CERT_FILE")]
    pub cert_file: Option<PathBuf>,
}

impl ConnectionArgs {
    pub fn read_token(&self) -> anyhow::Result<Option<String>> {
        // The error omits the path, which may be a token by mistake.
        let text =
            self.token_file.as_ref().map(std::fs::read_to_string).transpose().context("cannot read --token-file")?;
        Ok(text.or_else(token_variable).map(|text| text.trim_start_matches('\u{feff}').trim().to_owned()))
    }

    /// `None` if the server takes the tenant from the token.
    pub fn tenant_name(&self) -> Option<&str> {
        let has_token = self.token_file.is_some() || token_variable().is_some();
        self.tenant.as_deref().or((!has_token).then_some(model::tenant::ANONYMOUS))
    }

    /// The tenant as the subject of a sentence.
    pub fn describe_tenant(&self) -> String {
        self.tenant_name().map_or("the token's tenant".into(), |name| format!("tenant {name:?}"))
    }

    /// Returns a shell command that queries the same server and tenant.
    pub fn client_command(&self, command: &str, argument: &str) -> String {
        let quote = |text: &str| format!("'{}'", text.replace('\'', r"'\''"));
        let mut line = format!("ouro {command} {}", quote(argument));
        if let Some(tenant) = &self.tenant {
            line += &format!(" --tenant {}", if tenant.contains('|') { quote(tenant) } else { tenant.clone() });
        }
        if self.address != DEFAULT_ADDRESS && std::env::var("OURO_ADDRESS").as_ref() != Ok(&self.address) {
            line += &format!(" --address {}", self.address);
        }
        for (flag, file) in [("token", &self.token_file), ("ca", &self.ca_file), ("cert", &self.cert_file)] {
            line.extend(file.iter().map(|file| format!(" --{flag}-file {}", quote(&file.to_string_lossy()))));
        }
        line
    }
}

fn token_variable() -> Option<String> {
    std::env::var(TOKEN_VARIABLE).ok().filter(|token| !token.is_empty())
}
