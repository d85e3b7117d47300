//! The headers that `http_config` adds to each request.

use super::oauth2::AccessTokenSource;
use super::prepared::{PreparedRequest, configured_header, header_value};
use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::http_config::{AuthorizationConfig, BasicAuthConfig, HeaderValuesConfig, HttpClientConfig};
use crate::notifications::shared_fields::{ConfigContext, ConfigSource, SecretField};
use reqwest::header::HeaderName;

pub struct EndpointCredentials {
    login: Option<EndpointLogin>,
    headers: Vec<(HeaderName, SecretField)>,
}

enum EndpointLogin {
    Basic { user: SecretField, password: SecretField },
    Scheme { scheme: String, credentials: SecretField },
    OAuth2(Box<AccessTokenSource>),
}

impl EndpointCredentials {
    pub fn new(config: &HttpClientConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        let basic = config.basic_auth.as_ref().map(|auth| basic_login(auth, context)).transpose()?;
        let tokens = config.oauth2.as_ref().map(|oauth2| AccessTokenSource::new(oauth2, context)).transpose();
        let tokens = tokens.or_else(|error| invalid(format!("oauth2: {error}")))?;
        let tokens = tokens.map(|tokens| EndpointLogin::OAuth2(tokens.into()));
        let mut logins = [basic, scheme_login(config, context)?, tokens].into_iter().flatten();
        let login = logins.next();
        if logins.next().is_some() {
            return invalid("set only one of basic_auth, authorization and oauth2");
        }
        Ok(EndpointCredentials { login, headers: build_headers(config, context)? })
    }

    pub fn token_source(&self) -> Option<&AccessTokenSource> {
        match &self.login {
            Some(EndpointLogin::OAuth2(tokens)) => Some(tokens),
            _ => None,
        }
    }

    /// Adds all but the token of OAuth 2.
    pub async fn add_to(&self, request: &mut PreparedRequest) -> Result<(), NotificationError> {
        for (name, value) in &self.headers {
            request.append_header(name, &value.read().await?)?;
        }
        match &self.login {
            Some(EndpointLogin::Basic { user, password }) => {
                request.set_basic_auth(&user.read().await?, &password.read().await?)
            }
            Some(EndpointLogin::Scheme { scheme, credentials }) => {
                request.set_authorization(scheme, &credentials.read().await?)
            }
            Some(EndpointLogin::OAuth2(_)) | None => Ok(()),
        }
    }
}

fn basic_login(config: &BasicAuthConfig, context: &ConfigContext<'_>) -> Result<EndpointLogin, NotificationError> {
    let empty = || SecretField::Text(String::new());
    Ok(EndpointLogin::Basic {
        user: context.secret("username", &config.username, &config.username_file)?.unwrap_or_else(empty),
        password: context.secret("password", &config.password, &config.password_file)?.unwrap_or_else(empty),
    })
}

fn scheme_login(
    config: &HttpClientConfig,
    context: &ConfigContext<'_>,
) -> Result<Option<EndpointLogin>, NotificationError> {
    let AuthorizationConfig { r#type, credentials, credentials_file, .. } = &config.authorization;
    let credentials = context.secret("credentials", credentials, credentials_file)?;
    let bearer_token = context.secret("bearer_token", &config.bearer_token, &config.bearer_token_file)?;
    let scheme = r#type.as_deref().unwrap_or("Bearer").trim().to_owned();
    Ok(credentials.or(bearer_token).map(|credentials| EndpointLogin::Scheme { scheme, credentials }))
}

fn build_headers(
    config: &HttpClientConfig,
    context: &ConfigContext<'_>,
) -> Result<Vec<(HeaderName, SecretField)>, NotificationError> {
    let count = |header: &HeaderValuesConfig| header.values.len() + header.secrets.len() + header.files.len();
    let value_count = config.http_headers.values().map(count).sum();
    let mut headers = Vec::new();
    for (name, header) in &config.http_headers {
        let name = configured_header("http_headers", name, value_count)?;
        let HeaderValuesConfig { values, secrets, files } = header;
        for text in values.iter().chain(secrets) {
            header_value(&name, text)?;
            headers.push((name.clone(), SecretField::Text(text.clone())));
        }
        if !files.is_empty() && !matches!(context.source, ConfigSource::Operator { .. }) {
            return invalid("http_headers: files: only the operator's configuration can name files; set secrets");
        }
        for file in files {
            let file = context.secret("http_headers", &None, &Some(file.clone()))?;
            headers.extend(file.map(|file| (name.clone(), file)));
        }
    }
    Ok(headers)
}
