//! The check that every request passes before its handler runs.

use crate::gate::cost::CostGuard;
use crate::gate::credential_store::CredentialStore;
use crate::gate::credential_table::KnownCredential;
use crate::gate::error::AccessError;
use crate::gate::failures::{FailingClient, FailureTracker};
use crate::gate::file_watcher::AccessFileWatcher;
use crate::gate::presented::{CookiePolicy, PresentedCredential};
use crate::gate::providers::{IdentityProviders, SignedIdentity};
use crate::gate::request_origin::{find_client_address, matched_route};
use crate::gate::route_policy::{AccessPolicy, RoutePolicy, RouteWork, is_sentry_route};
use crate::gate::sentry_key::check_sentry_request;
use crate::gate::settings::{AccessMode, AccessSettings};
use axum::Router;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use control::credentials::{CredentialKind, SecretHash, SecretToken};
use http::request::Parts;
use http_server::{ClientConnection, wrap_routes};
use model::InvalidSetting;
use model::clock::unix_seconds;
use node::{ComputePools, ProcessNode};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::SystemTime;
use telemetry::Exposition;
use tenancy::{LimitTable, ProviderAccount, RefusalLog, RequestCaller, TenantRight, VerifiedCredential};
use transport::ServiceLink;

const FIRST_LIMITS_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

/// Lets every caller act for the tenant that it names. For routes that only Ouro itself can reach, and for the mode
/// `open`.
pub fn trust_callers(routes: Router) -> Router {
    routes.layer(tower::util::MapRequestLayer::new(|mut request: Request| {
        let caller = RequestCaller::trusted(request.headers());
        request.extensions_mut().insert(caller);
        request
    }))
}

/// Access control of one process.
pub struct AccessGate {
    /// As they were at the start. `store` has the current tokens and groups.
    pub settings: AccessSettings,
    pub store: CredentialStore,
    pub providers: IdentityProviders,
    pub refusals: Arc<RefusalLog>,
    /// The setting `web.notice`, for the sign-in page.
    pub(crate) server_notice: String,
    pub(super) failures: FailureTracker,
    pub(super) compute: ComputePools,
    costs: Arc<CostGuard>,
    has_https_url: bool,
}

impl AccessGate {
    /// Starts to follow the settings file, and the control group. Puts stored limits and the groups' templates
    /// into `limits`, and notes refused pushes in `refusals`.
    ///
    /// # Errors
    /// The URL or certificate authority of an identity provider is invalid.
    pub fn start(
        settings: &AccessSettings,
        server_notice: &str,
        control: ServiceLink,
        limits: Arc<LimitTable>,
        refusals: Arc<RefusalLog>,
        node: &ProcessNode,
    ) -> Result<Arc<AccessGate>, InvalidSetting> {
        let providers = IdentityProviders::new(settings)?;
        let costs =
            CostGuard::new(limits.clone(), refusals.clone(), node.compute().clone(), settings.trusted_proxies.clone());
        let store = CredentialStore::new(settings, control, limits);
        // Groups give templates to tenants in the mode `open` too.
        if settings.mode == AccessMode::Tokens || node.sources().file_path().is_some() {
            let watcher = AccessFileWatcher::new(node.sources().clone(), settings.clone(), store.clone());
            node.spawn_until_stop("access: files", watcher.run());
        }
        node.spawn_until_stop("access: control group", store.clone().follow_control_group(refusals.clone()));
        if settings.mode == AccessMode::Tokens {
            node.spawn_until_stop("access: last use", store.clone().report_uses());
        }
        let failures = FailureTracker::new(settings.max_failures_per_minute);
        let has_https_url = settings.public_origin().is_some_and(|origin| origin.starts_with("https:"));
        Ok(Arc::new(AccessGate {
            settings: settings.clone(),
            store,
            providers,
            refusals,
            server_notice: server_notice.to_owned(),
            failures,
            compute: node.compute().clone(),
            costs,
            has_https_url,
        }))
    }

    pub fn is_open(&self) -> bool {
        self.settings.mode == AccessMode::Open
    }

    /// Wraps all routes of the HTTP port.
    pub fn protect(self: &Arc<Self>, routes: Router) -> Router {
        let routes = self.costs.protect(routes);
        let gate = self.clone();
        if self.is_open() {
            trust_callers(wrap_routes(routes, move |request, next| check_open_request(gate.clone(), request, next)))
        } else {
            wrap_routes(routes, move |request, next| check_request(gate.clone(), request, next))
        }
    }

    /// Wraps routes that Ouro calls for a tenant, such as for its rules. These calls need no credential, and have shares
    /// of their own.
    pub fn protect_internal(&self, routes: Router) -> Router {
        trust_callers(self.costs.with_own_shares().protect(routes))
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        self.costs.write_metrics(out);
        out.gauge("ouro_access_open", "1 if requests need no credential (access.mode).", &[], self.is_open().into());
        if !self.is_open() {
            self.failures.write_metrics(out);
            let help = "Time since the control group confirmed this member's copy of tokens and sessions.";
            out.gauge("ouro_access_copy_age_seconds", help, &[], self.store.age().as_secs_f64());
        }
    }

    pub fn cookie_policy(&self, request: &Parts) -> CookiePolicy {
        CookiePolicy {
            is_secure: self.has_https_url
                || request.extensions.get::<ClientConnection>().is_some_and(|client| client.is_tls),
        }
    }

    /// Counts and logs a refused request. Returns the error for the client.
    pub fn record_failure(&self, request: &Parts, error: AccessError) -> AccessError {
        self.failures.record(self.identify_client(request), matched_route(request), error)
    }

    /// Finds a credential, which may have expired. Another member may just have created it, so it is unknown only once
    /// the control group confirms that.
    pub async fn find_credential(
        &self,
        request: &Parts,
        kind: CredentialKind,
        token: &SecretToken,
    ) -> Result<Arc<KnownCredential>, AccessError> {
        let known = self.find_by_hash(request, kind, &token.hash()).await?;
        known.ok_or_else(|| AccessError::Unknown(format!("{kind} {}", token.id())))
    }

    /// As [`Self::find_credential`], but `None` if it is unknown.
    pub async fn find_by_hash(
        &self,
        request: &Parts,
        kind: CredentialKind,
        hash: &SecretHash,
    ) -> Result<Option<Arc<KnownCredential>>, AccessError> {
        let known = self.store.table().find(kind, hash);
        if known.is_some() || self.failures.is_limited(self.identify_client(request)) {
            return Ok(known);
        }
        Ok(self.store.current_table().await?.find(kind, hash))
    }

    /// Looks behind `access.trusted_proxies`.
    pub fn client_address(&self, request: &Parts) -> IpAddr {
        find_client_address(request, &self.settings.trusted_proxies)
    }

    pub(super) fn identify_client(&self, request: &Parts) -> FailingClient {
        let presented = PresentedCredential::from_headers(&request.headers, self.cookie_policy(request));
        let has_session = matches!(presented, Ok(PresentedCredential::Session(_)));
        FailingClient {
            address: self.client_address(request),
            is_browser: has_session || matched_route(request).starts_with("/auth/"),
        }
    }

    async fn authorize(&self, request: &Parts, policy: AccessPolicy) -> Result<RequestCaller, AccessError> {
        let (kind, token, user) =
            match PresentedCredential::from_headers(&request.headers, self.cookie_policy(request))? {
                PresentedCredential::Token { token, user } => (CredentialKind::Token, token, user),
                PresentedCredential::Session(token) => (CredentialKind::Session, token, None),
                // Boxed, so that the state of an HTTP client does not enlarge the future of every push.
                PresentedCredential::Signed(token) => {
                    return Box::pin(self.authorize_signed(request, policy, token)).await;
                }
            };
        let known = self.find_credential(request, kind, &token).await?;
        self.authorize_known(request, policy, &known, user.as_deref())
    }

    pub(super) fn authorize_known(
        &self,
        request: &Parts,
        policy: AccessPolicy,
        known: &KnownCredential,
        user: Option<&str>,
    ) -> Result<RequestCaller, AccessError> {
        let now = unix_seconds();
        let caller = self.known_caller(request, known, user);
        let checked = if known.has_expired(now) {
            Err(AccessError::Expired(caller.name().to_owned()))
        } else {
            policy.check(&caller)
        };
        match &checked {
            Ok(()) => known.unrecorded_uses(now).for_each(|id| self.store.record_use(id)),
            Err(error) if policy == AccessPolicy::Tenant(TenantRight::Write) => {
                self.record_refused_push(known, &caller, error)
            }
            _ => {}
        }
        checked.map(|()| caller)
    }

    fn known_caller(&self, request: &Parts, known: &KnownCredential, user: Option<&str>) -> RequestCaller {
        let store = self.store.clone();
        let kind = known.record.kind();
        let hash = known.record.hash;
        let lookup = move || {
            let current = store.table().find(kind, &hash).filter(|known| !known.has_expired(unix_seconds()));
            current.map(|known| known.verified.clone())
        };
        RequestCaller::verified(known.verified.clone(), Arc::new(lookup), &request.headers, user)
    }

    async fn authorize_signed(
        &self,
        request: &Parts,
        policy: AccessPolicy,
        token: &str,
    ) -> Result<RequestCaller, AccessError> {
        let SignedIdentity { name, subject, groups, expires, .. } = self.providers.verify(token).await?;
        let store = self.store.clone();
        let lookup = move || {
            let credential = VerifiedCredential {
                name: format!("user {name} ({subject})"),
                grants: store.table().grants_of(&groups),
                token_expires: Some(expires.saturating_sub(crate::oidc::CLOCK_SKEW_SECONDS)),
                account: Some(ProviderAccount { subject: subject.clone(), name: name.clone() }),
            };
            (unix_seconds() <= expires).then(|| Arc::new(credential))
        };
        let credential = lookup().ok_or_else(|| AccessError::Expired("the signed token".into()))?;
        let caller = RequestCaller::verified(credential, Arc::new(lookup), &request.headers, None);
        policy.check(&caller).map(|()| caller)
    }

    /// Only for the credential's own tenants: others must not be able to write into a tenant's list.
    fn record_refused_push(&self, known: &KnownCredential, caller: &RequestCaller, error: &AccessError) {
        let tenants = caller.requested_tenants(TenantRight::Write).unwrap_or_default();
        if let [tenant] = &*tenants
            && known.verified.grants.covers(tenant)
        {
            self.refusals.record(tenant, "access_denied", 0, &error.to_string(), SystemTime::now());
        }
    }
}

/// Under the default limits, a push could be stored without its redaction, or be refused as too old.
async fn wait_for_limits(gate: &AccessGate, request: Request) -> Result<Request, Response> {
    let (parts, body) = request.into_parts();
    let is_push = RoutePolicy::for_route(matched_route(&parts), &parts.method).cost.work == RouteWork::Push;
    if is_push && tokio::time::timeout(FIRST_LIMITS_TIMEOUT, gate.store.wait_for_limits()).await.is_err() {
        return Err(AccessError::ControlUnavailable.respond_to(&parts));
    }
    Ok(Request::from_parts(parts, body))
}

async fn check_open_request(gate: Arc<AccessGate>, mut request: Request, next: Next) -> Response {
    if !gate.store.has_limits() {
        request = match Box::pin(wait_for_limits(&gate, request)).await {
            Ok(request) => request,
            Err(refusal) => return refusal,
        };
    }
    if !is_sentry_route(request.uri().path()) {
        return next.run(request).await;
    }
    let (parts, body) = request.into_parts();
    Box::pin(check_sentry_request(&gate, parts, body, next)).await
}

async fn check_request(gate: Arc<AccessGate>, mut request: Request, next: Next) -> Response {
    if !gate.store.has_limits() {
        request = match Box::pin(wait_for_limits(&gate, request)).await {
            Ok(request) => request,
            Err(refusal) => return refusal,
        };
    }
    let (mut parts, body) = request.into_parts();
    match RoutePolicy::for_route(matched_route(&parts), &parts.method).access {
        AccessPolicy::Public => {}
        AccessPolicy::SentryKey => return Box::pin(check_sentry_request(&gate, parts, body, next)).await,
        AccessPolicy::OwnMetrics if gate.settings.public_metrics => {}
        policy => match gate.authorize(&parts, policy).await {
            Ok(caller) => drop(parts.extensions.insert(caller)),
            Err(error) => return gate.record_failure(&parts, error).respond_to(&parts),
        },
    }
    next.run(Request::from_parts(parts, body)).await
}
