//! The servers that rows go to: the main one, and the endpoints that Promtail's and Prometheus's files name.

use crate::args::{AgentArgs, VariableLookup};
use agent_core::config::ConfigValue;
use agent_core::outbox::{Destination, DestinationUrl};
use model::TenantId;
use outbound::{ConnectionConfig, HttpAuthorization, SecretSource, TlsClientConfig};
use reqwest::Url;
use reqwest::header::HeaderName;

/// The names of destinations are stored with waiting bodies.
pub const MAIN_DESTINATION: &str = "main";
const DEFAULT_ADDRESS: &str = "http://127.0.0.1:3100";
/// A commit has a body for each destination, and must stay below `agent_core::outbox::MAX_BODY_BYTES`.
const MAX_ENDPOINTS: usize = 3;
/// The agent cannot use these, but needs none of them if its address replaces the endpoint.
const CLOUD_CREDENTIALS: [&str; 3] = ["sigv4", "azuread", "google_iam"];
/// What Promtail and Prometheus print for the password of a URL.
const HIDDEN_PASSWORDS: [&str; 3] = ["********", "%2A%2A%2A%2A%2A%2A%2A%2A", "xxxxx"];

/// The Ouro of `--address`.
pub struct MainServer {
    /// `None` if neither the arguments nor the own file give one.
    address: Option<String>,
    tenant: Option<TenantId>,
    http: ConnectionConfig,
}

/// An item of `clients` or `remote_write`.
pub struct FileEndpoint<'f> {
    pub section: ConfigValue<'f>,
    pub destination: Destination,
    /// Whether the file gives it a tenant, which then holds for all namespaces.
    pub names_tenant: bool,
}

impl MainServer {
    /// Arguments win over the keys of the own file.
    pub fn read(root: &ConfigValue<'_>, args: &AgentArgs, variable: VariableLookup<'_>) -> MainServer {
        let file = |argument: &Option<_>, key| argument.clone().or(root.get(key).path()).map(SecretSource::File);
        let key = root.get("address");
        let in_file = key.non_empty_text();
        let in_arguments = args.address.as_deref().filter(|address| !address.is_empty());
        let refuse_address = |why: &str| match in_arguments {
            Some(_) => root.error(format!("--address or OURO_ADDRESS: {why}")),
            None => key.error(why),
        };
        let token_variable = variable("OURO_TOKEN").filter(|token| !token.is_empty());
        let token = file(&args.token_file, "token_file")
            .or(token_variable.map(|token| SecretSource::Text(token.trim().into())));
        let cert = file(&args.cert_file, "cert_file");
        let tls = TlsClientConfig {
            ca: file(&args.ca_file, "ca_file"),
            key: cert.clone(),
            cert,
            ..TlsClientConfig::default()
        };
        MainServer {
            address: in_arguments
                .or(in_file)
                .and_then(|address| normalize_address(address).map_err(refuse_address).ok()),
            tenant: args.tenant.clone().or(root.get("tenant").tenant()),
            http: ConnectionConfig {
                authorization: token.map(HttpAuthorization::bearer),
                tls,
                proxy_from_environment: true,
                ..ConnectionConfig::default()
            },
        }
    }

    /// Whether an address was given, and not only assumed.
    pub fn is_given(&self) -> bool {
        self.address.is_some()
    }

    /// `tenant` wins over the server's own.
    pub fn destination(&self, name: &str, tenant: Option<TenantId>) -> Destination {
        let url = DestinationUrl::Server(self.address.as_deref().unwrap_or(DEFAULT_ADDRESS).to_owned());
        Destination::new(name, url, tenant.or(self.tenant.clone()), self.http.clone())
    }

    /// Reads the endpoints of a file. A given address replaces their URLs and credentials, and then only the first one
    /// counts. `tenant_key` is the key that names a tenant, besides the header.
    pub fn read_endpoints<'f>(
        &self,
        kind: &str,
        sections: Vec<ConfigValue<'f>>,
        tenant_key: Option<&str>,
    ) -> Vec<FileEndpoint<'f>> {
        let mut endpoints = Vec::new();
        let is_single = sections.len() == 1 || self.is_given();
        for (index, section) in sections.into_iter().enumerate() {
            if index > 0 && self.is_given() {
                section.warn(
                    "ignored: this destination gets nothing, as --address replaces all; omit that to send to each",
                );
                section.skip();
            } else if index >= MAX_ENDPOINTS {
                section.refuse(format!("the agent sends to at most {MAX_ENDPOINTS} endpoints"));
            } else {
                let name = if is_single { kind.to_owned() } else { name_endpoint(kind, &section, tenant_key) };
                if endpoints.iter().any(|other: &FileEndpoint<'_>| *other.destination.name == name) {
                    section.get("url").error("another item has the same URL and tenant; give each a `name`");
                }
                endpoints.push(self.read_endpoint(&name, section, tenant_key));
            }
        }
        endpoints
    }

    fn read_endpoint<'f>(&self, name: &str, section: ConfigValue<'f>, tenant_key: Option<&str>) -> FileEndpoint<'f> {
        section.get("name").text();
        let mut http = section.connection();
        let in_header = read_headers(&section.get("headers"), &mut http);
        let tenant = tenant_key.and_then(|key| section.get(key).tenant()).or(in_header);
        let names_tenant = tenant.is_some();
        let url = section.get("url");
        let destination = if self.is_given() {
            url.ignore("the agent's address replaces it");
            CLOUD_CREDENTIALS.iter().for_each(|key| section.get(key).ignore("the agent's credentials replace it"));
            self.destination(name, tenant)
        } else {
            if self.http.authorization.is_some() && http.authorization.is_none() {
                url.warn("the agent's token is not sent here; add --address, or credentials to this section");
            }
            let text = url.required_text().and_then(|_| url.convert(check_url)).unwrap_or_default();
            if Url::parse(text)
                .is_ok_and(|url| url.password().is_some_and(|password| HIDDEN_PASSWORDS.contains(&password)))
            {
                url.warn("the password was hidden when this file was printed; set the real value");
            }
            Destination::new(name, DestinationUrl::Endpoint(text.to_owned()), tenant.or(self.tenant.clone()), http)
        };
        FileEndpoint { section, destination, names_tenant }
    }
}

/// Names one of several endpoints so that its waiting bodies never go to another, whatever is added or removed.
fn name_endpoint(kind: &str, section: &ConfigValue<'_>, tenant_key: Option<&str>) -> String {
    if let Some(name) = section.get("name").non_empty_text() {
        return format!("{kind}-{name}");
    }
    let tenant = tenant_key.and_then(|key| section.get(key).tenant());
    let tenant = tenant.or_else(|| read_headers(&section.get("headers"), &mut ConnectionConfig::default()));
    let url = DestinationUrl::Endpoint(section.get("url").text().unwrap_or_default().to_owned()).redacted();
    format!("{kind} {url} {}", tenant.as_ref().map_or("", TenantId::as_str)).trim_end().to_owned()
}

/// Adds the headers to `http`, except for that of the tenant, which it returns.
fn read_headers(section: &ConfigValue<'_>, http: &mut ConnectionConfig) -> Option<TenantId> {
    let mut tenant = None;
    for (name, value) in section.entries() {
        match name.parse::<HeaderName>() {
            Ok(name) if name == tenancy::TENANT_HEADER => tenant = value.tenant(),
            Ok(name) => http.headers.push((name, SecretSource::Text(value.text().unwrap_or_default().to_owned()))),
            Err(_) => value.refuse("this is not the name of a header"),
        }
    }
    tenant
}

/// The default scheme is HTTP.
fn normalize_address(address: &str) -> Result<String, &'static str> {
    let address = address.trim().trim_end_matches('/');
    let url = if address.contains("://") { address.to_owned() } else { format!("http://{address}") };
    if Url::parse(&url).is_ok_and(|url| url.path().ends_with("/push")) {
        return Err("write the server's address without the path for pushes, such as http://127.0.0.1:3100");
    }
    check_url(&url).map(str::to_owned)
}

/// The errors omit the URL, which may have a password.
fn check_url(url: &str) -> Result<&str, &'static str> {
    match Url::parse(url) {
        _ if url.contains("${") => Err("the URL has a variable; start the agent with --expand-env"),
        Ok(parsed) if matches!(parsed.scheme(), "http" | "https") && parsed.has_host() => Ok(url),
        _ => Err("expected a URL that begins with http:// or https://"),
    }
}
