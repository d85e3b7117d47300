//! Finds mistakes in a store's endpoint before the first request.

use object_store::ClientConfigKey::AllowHttp;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use settings::redact_url;
use url::{Host, Url};

pub const OMITTED_BUCKET_ADVICE: &str = "the endpoint does not name the bucket; set \
    objects.options.virtual_hosted_style_request to \"false\", or begin the endpoint's host name with the bucket";

/// The endpoint that a client will use, whether it comes from the settings or from the environment.
pub struct StoreEndpoint {
    /// `None` for the provider's own.
    url: Option<String>,
    allows_http: bool,
    /// Set if requests in virtual-hosted style go to an endpoint without the bucket's name. The client does not add it.
    pub omits_bucket: bool,
}

impl StoreEndpoint {
    pub fn of_s3(builder: &AmazonS3Builder, store: &Url) -> StoreEndpoint {
        let get = |key| builder.get_config_value(&key);
        let url = get(AmazonS3ConfigKey::S3Endpoint).or_else(|| get(AmazonS3ConfigKey::Endpoint));
        let bucket = store.host_str().unwrap_or_default();
        let omits_bucket = is_on(get(AmazonS3ConfigKey::VirtualHostedStyleRequest))
            && url.as_ref().is_some_and(|url| !url.contains(&format!("/{bucket}")));
        StoreEndpoint { url, allows_http: is_on(get(AmazonS3ConfigKey::Client(AllowHttp))), omits_bucket }
    }

    pub fn of_azure(builder: &MicrosoftAzureBuilder) -> StoreEndpoint {
        let get = |key| builder.get_config_value(&key);
        // With `use_emulator`, the client ignores the endpoint.
        let url = get(AzureConfigKey::Endpoint).filter(|_| !is_on(get(AzureConfigKey::UseEmulator)));
        StoreEndpoint { url, allows_http: is_on(get(AzureConfigKey::Client(AllowHttp))), omits_bucket: false }
    }

    pub fn of_google(builder: &GoogleCloudStorageBuilder) -> StoreEndpoint {
        let get = |key| builder.get_config_value(&key);
        let url = get(GoogleConfigKey::BaseUrl);
        StoreEndpoint { url, allows_http: is_on(get(GoogleConfigKey::Client(AllowHttp))), omits_bucket: false }
    }

    /// Refuses an endpoint with which no request can succeed.
    pub(crate) fn check(&self) -> Result<(), String> {
        let Some(text) = &self.url else { return Ok(()) };
        let shown = redact_url(text);
        // The parser of URLs drops line breaks and spaces at the ends, on which the client panics.
        if text.contains(char::is_whitespace) {
            return Err(format!("the endpoint {shown:?} has a space or a line break; remove it"));
        }
        let Some(url) = Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme())) else {
            return Err(format!("the endpoint {shown:?} must be a URL that begins with https:// or http://"));
        };
        if url.scheme() == "http" && !self.allows_http {
            return Err(format!(
                "the endpoint {shown} is not encrypted; to use it anyway, set objects.options.allow_http to \"true\""
            ));
        }
        // A full domain name may be an alias of the bucket.
        let may_be_alias = matches!(url.host(), Some(Host::Domain(name)) if name.contains('.'));
        if self.omits_bucket && !may_be_alias {
            return Err(OMITTED_BUCKET_ADVICE.to_owned());
        }
        Ok(())
    }
}

/// Reads a boolean option as the client does.
pub fn is_on(value: Option<String>) -> bool {
    value.is_some_and(|value| ["1", "true", "on", "yes", "y"].contains(&value.to_ascii_lowercase().as_str()))
}

#[cfg(test)]
mod tests {
    use crate::client::{KeySyntax, open_client};

    /// Options are words of the form `name=value`. An empty `want` means that they are accepted.
    #[track_caller]
    fn check(url: &str, options: &str, want: &str) {
        let keys = "access_key_id=a secret_access_key=b account_name=a account_key=YQ== bearer_token=t";
        let pairs = keys.split(' ').chain(options.split(' ')).filter_map(|pair| pair.split_once('='));
        let all = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let error = open_client(&url.parse().expect("a URL"), &all, KeySyntax::Strict)
            .err()
            .map(|e| e.to_string())
            .unwrap_or_default();
        assert!(error.contains(want) && error.is_empty() == want.is_empty(), "{options}: {error}");
    }

    #[test]
    fn plain_http_must_be_allowed() {
        for (url, name, allow) in [
            ("s3://b", "endpoint", "allow_http=true"),
            ("s3://b", "aws_endpoint_url_s3", "aws_allow_http=1"),
            ("az://b", "azure_storage_endpoint", "AZURE_ALLOW_HTTP=True"),
            ("az://b", "endpoint", "use_emulator=true"),
            ("gs://b", "google_base_url", "allow_http=yes"),
        ] {
            check(url, &format!("{name}=http://store.test"), "objects.options.allow_http to \"true\"");
            check(url, &format!("{name}=HTTP://store.test allow_http=false"), "objects.options.allow_http");
            check(url, &format!("{name}=http://store.test {allow}"), "");
            check(url, &format!("{name}=https://store.test"), "");
        }
    }

    #[test]
    fn endpoints_must_be_urls() {
        for endpoint in ["minio:9000", "127.0.0.1:9000", "store.test", "s3://b", "https://", ""] {
            check("s3://b", &format!("endpoint={endpoint}"), "begins with https:// or http://");
        }
    }

    #[test]
    fn line_breaks_are_refused() {
        check("s3://b", "endpoint=https://store.test\n", "line break");
        check("s3://b", "access_key_id=a\n", "the value of access_key_id has a line break");
    }

    #[test]
    fn virtual_hosted_style_needs_the_bucket_in_the_endpoint() {
        for (host, want) in [
            ("minio:9000", "virtual_hosted_style_request to \"false\""),
            ("127.0.0.1", "virtual_hosted_style_request to \"false\""),
            ("logs.store.test", ""),
            ("minio:9000/logs", ""),
            ("alias.test", ""),
        ] {
            check("s3://logs", &format!("endpoint=https://{host} virtual_hosted_style_request=true"), want);
        }
    }
}
