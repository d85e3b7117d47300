//! What the handlers of all APIs take from a request.

use crate::api::request_params::RequestParams;
use crate::error::QueryError;
use crate::execution::request_scope::{RequestOrigin, set_request_origin};
use crate::querier::Querier;
use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, MatchedPath, RawPathParams, Request};
use axum::handler::Handler;
use axum::http::{HeaderMap, StatusCode, Version, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use futures::future::BoxFuture;
use http_server::{GET, POST};
use model::TenantId;
use std::sync::Arc;
use telemetry::traces::REQUEST_ID_HEADER;
use tenancy::{ReadAccess, RequestCaller, TenantAccess};

/// Longer parts of a request are cut off in the log.
const MAX_LOGGED_BYTES: usize = 2048;

pub struct ApiRequest {
    pub querier: Querier,
    pub caller: RequestCaller,
    pub params: RequestParams,
    pub version: Version,
    pub headers: HeaderMap,
    pub body: Bytes,
    /// The value of `{name}` in the route, if it has one.
    pub path_name: String,
    route: Option<MatchedPath>,
}

pub const GET_OR_POST: MethodFilter = GET.or(POST);

/// A handler. All have this one type, so that the parsing of requests is compiled once.
#[derive(Clone)]
pub struct ApiEndpoint(Arc<dyn Fn(ApiRequest) -> BoxFuture<'static, Response> + Send + Sync>);

pub fn endpoint<R, F>(handler: impl Fn(R) -> F + Send + Sync + 'static) -> ApiEndpoint
where
    R: From<ApiRequest> + 'static,
    F: Future<Output = Response> + Send + 'static,
{
    ApiEndpoint(Arc::new(move |request| Box::pin(handler(request.into()))))
}

impl Handler<ApiRequest, Querier> for ApiEndpoint {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, querier: Querier) -> Self::Future {
        Box::pin(async move {
            match ApiRequest::from_request(request, &querier).await {
                Ok(request) => (self.0)(request).await,
                Err(rejection) => rejection,
            }
        })
    }
}

impl FromRequest<Querier> for ApiRequest {
    type Rejection = Response;

    async fn from_request(request: Request, querier: &Querier) -> Result<ApiRequest, Response> {
        let (mut parts, body) = request.into_parts();
        let caller = RequestCaller::take_from(&mut parts.extensions);
        let caller = caller
            .map_err(|error| (transport::status::http_status(error.reason()), error.to_string()).into_response())?;
        let path = RawPathParams::from_request_parts(&mut parts, querier).await.map_err(IntoResponse::into_response)?;
        let path_name = path.iter().map(|(_, value)| value).collect();
        let route = parts.extensions.get().cloned();
        let headers = std::mem::take(&mut parts.headers);
        let uri = parts.uri.clone();
        let version = parts.version;
        let body = Bytes::from_request(Request::from_parts(parts, body), querier)
            .await
            .map_err(IntoResponse::into_response)?;
        let params = RequestParams::parse(uri.query(), &headers, &body)
            .map_err(|error| (StatusCode::BAD_REQUEST, error.text).into_response())?;
        let request = ApiRequest { querier: querier.clone(), caller, params, version, headers, body, path_name, route };
        set_request_origin(request.describe_origin());
        Ok(request)
    }
}

impl ApiRequest {
    /// Returns a request without parameters, for a tenant that is already admitted.
    pub(crate) fn for_tenant(querier: Querier, tenant: &TenantId) -> ApiRequest {
        ApiRequest {
            querier,
            caller: RequestCaller::trusted_for(tenant.as_str()),
            params: RequestParams::default(),
            version: Version::default(),
            headers: HeaderMap::new(),
            body: Bytes::new(),
            path_name: String::new(),
            route: None,
        }
    }

    /// Checks that the caller may read every tenant of the request.
    pub fn admit_tenants(&self) -> Result<Vec<TenantAccess<ReadAccess>>, QueryError> {
        Ok(tenancy::admit_reads(&self.querier.state.limits, &self.caller)?)
    }

    /// Sets the parameters of a request that has them in a message of its own.
    pub fn set_params(&mut self, params: RequestParams) {
        self.params = params;
        set_request_origin(self.describe_origin());
    }

    /// Whether `Cache-Control: no-store` forbids cached results.
    pub fn forbids_cached_results(&self) -> bool {
        let values = self.headers.get_all(header::CACHE_CONTROL).iter().filter_map(|value| value.to_str().ok());
        values.flat_map(|value| value.split(',')).any(|word| word.trim().eq_ignore_ascii_case("no-store"))
    }

    fn describe_origin(&self) -> RequestOrigin {
        let shorten = |text: &str| text[..text.floor_char_boundary(MAX_LOGGED_BYTES)].to_owned();
        let header = |name: &str| self.headers.get(name)?.to_str().ok().map(shorten);
        let times = ["time", "start", "end", "since", "step"].into_iter();
        let range: Vec<_> = times.filter_map(|name| Some([name, self.params.get(name)?].join("="))).collect();
        RequestOrigin {
            caller: self.caller.credential().map(|credential| credential.name.clone()),
            request_id: header(REQUEST_ID_HEADER),
            dashboard: header("x-dashboard-uid"),
            route: self.route.clone(),
            query: ["query", "match[]", "q", "tags"].into_iter().find_map(|name| self.params.get(name)).map(shorten),
            range: shorten(&range.join("&")),
        }
    }
}
