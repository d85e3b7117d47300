//! Sends a request within the address policy, and follows its redirects.

use super::clients::ConnectionPlan;
use super::prepared::{PreparedRequest, header_value};
use super::proxy::ProxyChoice;
use super::response::EndpointResponse;
use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::http_config::{ProxyKeys, ReceiverTlsConfig};
use crate::notifications::integration::tls::{LoadedTls, ReceiverTls, connection_error};
use crate::notifications::network::AddressPolicy;
use crate::notifications::shared_fields::ConfigContext;
use reqwest::header::{CONTENT_TYPE, HOST, HeaderMap, HeaderValue, LOCATION};
use reqwest::{Response, StatusCode};
use rustls::pki_types::ServerName;
use url::{Host, Position, Url};

const MAX_REDIRECTS: usize = 10;

pub struct EndpointConnector {
    tls: ReceiverTls,
    proxy: ProxyChoice,
    follows_redirects: bool,
}

impl EndpointConnector {
    pub fn new(
        tls: &ReceiverTlsConfig,
        proxy: ProxyKeys<'_>,
        follows_redirects: bool,
        context: &ConfigContext<'_>,
    ) -> Result<EndpointConnector, NotificationError> {
        let tls = ReceiverTls::new(tls, context)?;
        Ok(EndpointConnector { tls, proxy: ProxyChoice::new(proxy, context.source)?, follows_redirects })
    }

    pub async fn send(
        &self,
        mut request: PreparedRequest,
        policy: AddressPolicy<'_>,
    ) -> Result<EndpointResponse, NotificationError> {
        let mut tls = self.tls.load().await?;
        for _ in 0..=MAX_REDIRECTS {
            request.secrets.add_url(&request.url);
            let response = self.send_once(&mut request, tls.clone(), policy).await?;
            let response = EndpointResponse::read(response, request.secrets.clone()).await;
            let Some(target) = self.redirect_target(&request, &response)? else { return Ok(response) };
            if !is_same_server(&request.url, &target) {
                request.headers.clear();
                tls.identity = None;
                tls.server_name = None;
            }
            request.url = target;
        }
        Err(NotificationError::Refused(format!("the receiver has redirected more than {MAX_REDIRECTS} times")))
    }

    /// Other redirects than 307 and 308 ask for a GET, which would succeed and notify nobody.
    fn redirect_target(
        &self,
        request: &PreparedRequest,
        response: &EndpointResponse,
    ) -> Result<Option<Url>, NotificationError> {
        let url = &request.url;
        let status = response.status;
        let location = response.headers.get(LOCATION).and_then(|location| url.join(location.to_str().ok()?).ok());
        let Some(target) = location.filter(|_| status.is_redirection()) else { return Ok(None) };
        let obstacle = if !self.follows_redirects {
            "follow_redirects is false"
        } else if !matches!(status, StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT) {
            "it would drop the notification; configure the final URL"
        } else if target.scheme() != "https" && target.scheme() != url.scheme() {
            "it does not lead to https"
        } else if request.has_secret_content && !is_same_server(url, &target) {
            "it would take credentials to another server"
        } else {
            return Ok(Some(target));
        };
        let origin = target.origin().ascii_serialization();
        let reason = format!("status {status}: the redirect to {origin:.300} is not followed: {obstacle}");
        Err(NotificationError::Refused(reason))
    }

    async fn send_once(
        &self,
        request: &mut PreparedRequest,
        tls: LoadedTls,
        policy: AddressPolicy<'_>,
    ) -> Result<Response, NotificationError> {
        let mut url = request.url.clone();
        let mut headers = request.headers.clone();
        if let Some(content_type) = request.content_type {
            headers.entry(CONTENT_TYPE).or_insert(HeaderValue::from_static(content_type));
        }
        let plan = self.plan_connection(&url, tls, policy).await?;
        if let Some(proxy) = &plan.proxy {
            request.secrets.add_url(&proxy.url);
            proxy.headers.iter().flat_map(|(_, value)| value.to_str()).for_each(|value| request.secrets.add(value));
        } else if let Some(name) = &plan.tls.server_name {
            announce_server_name(name, &mut url, &mut headers)?;
        }
        let builder = plan.client()?.request(request.method.clone(), url).headers(headers).body(request.body.clone());
        builder.send().await.map_err(|error| connection_error(error.without_url(), "write http, and not https"))
    }

    /// Applies the policy to each request, also if its connection is open already.
    async fn plan_connection(
        &self,
        url: &Url,
        tls: LoadedTls,
        policy: AddressPolicy<'_>,
    ) -> Result<ConnectionPlan, NotificationError> {
        let host = url.host_str().unwrap_or_default();
        let proxy = self.proxy.choose(url)?;
        let addresses = match &proxy {
            None => policy.resolve(host, 0).await?,
            Some(proxy) => {
                policy.check_proxied(host).await?;
                policy.resolve(proxy.url.host_str().unwrap_or_default(), 0).await?
            }
        };
        Ok(ConnectionPlan { origin: url.origin(), proxy, addresses, tls })
    }
}

/// reqwest announces the host of the URL in the handshake. Replacing it by a name does not change where the client
/// connects; an address would, and is never announced.
fn announce_server_name(
    name: &ServerName<'_>,
    url: &mut Url,
    headers: &mut HeaderMap,
) -> Result<(), NotificationError> {
    let (Ok(Host::Domain(name)), "https") = (Host::parse(&name.to_str()), url.scheme()) else { return Ok(()) };
    headers.insert(HOST, header_value(&HOST, &url[Position::BeforeHost..Position::AfterPort])?);
    url.set_host(Some(&name)).or_else(|error| invalid(format!("tls_config: server_name: {error}")))
}

/// Includes the step from http to https on the default ports.
fn is_same_server(url: &Url, target: &Url) -> bool {
    url.host() == target.host() && url.port() == target.port()
}
