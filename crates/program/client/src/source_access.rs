//! The credentials for the system that Ouro replaces.

use crate::connection::ConnectionArgs;
use crate::http::ApiClient;
use anyhow::{Context, ensure};
use encoding::base64::encode_base64;
use reqwest::header::{AUTHORIZATION, CACHE_CONTROL, HeaderMap, HeaderValue};
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct SourceAccessArgs {
    /// File with the old system's bearer token, or with the password of --source-user.
    #[arg(long, value_name = "FILE")]
    pub source_token_file: Option<PathBuf>,
    /// User for the old system's basic authentication.
    #[arg(long, value_name = "NAME", requires = "source_token_file")]
    pub source_user: Option<String>,
    /// PEM file with the old system's certificate authority.
    #[arg(long, value_name = "FILE")]
    pub source_ca_file: Option<PathBuf>,
    /// PEM file with a client certificate for the old system, and its key.
    #[arg(long, value_name = "FILE")]
    pub source_cert_file: Option<PathBuf>,
}

impl SourceAccessArgs {
    /// The client does not have Ouro's token. An empty tenant is not sent.
    pub(crate) fn connect(&self, url: &str, tenant: &str) -> anyhow::Result<ApiClient> {
        let parsed = reqwest::Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let parsed = parsed.context("the source must be a URL that begins with http:// or https://")?;
        ensure!(parsed.password().is_none(), "give the source's password with --source-user and --source-token-file");

        let files = ConnectionArgs {
            ca_file: self.source_ca_file.clone(),
            cert_file: self.source_cert_file.clone(),
            ..ConnectionArgs::default()
        };
        let builder = outbound::client_builder_with(&files.tls_config());
        let builder = builder.context("cannot use --source-ca-file or --source-cert-file")?;
        let http = builder.default_headers(self.headers(tenant)?).build()?;
        Ok(ApiClient::from_parts(http, url.trim_end_matches('/').to_owned()))
    }

    fn headers(&self, tenant: &str) -> anyhow::Result<HeaderMap> {
        let mut headers = HeaderMap::new();
        // Loki's cached answers lack the lines that arrived late.
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
        if !tenant.is_empty() {
            headers.insert(tenancy::TENANT_HEADER, tenant.parse().context("invalid --source-tenant")?);
        }
        if let Some(file) = &self.source_token_file {
            let secret = std::fs::read_to_string(file).context("cannot read --source-token-file")?;
            let text = match &self.source_user {
                Some(user) => format!("Basic {}", encode_base64(format!("{user}:{}", secret.trim()).as_bytes())),
                None => format!("Bearer {}", secret.trim()),
            };
            let mut value = HeaderValue::try_from(text).context("the source's token must be a single line")?;
            value.set_sensitive(true);
            headers.insert(AUTHORIZATION, value);
        }
        Ok(headers)
    }
}
