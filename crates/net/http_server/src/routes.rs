//! Builds routers whose handlers and middleware all have one type.
//!
//! axum compiles its router again for each type of state, and its services again for each handler and middleware.

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request};
use axum::handler::Handler;
use axum::middleware::{Next, from_fn};
use axum::response::Response;
use axum::routing::{MethodFilter, on};
use futures::future::BoxFuture;
use std::sync::Arc;

pub const GET: MethodFilter = MethodFilter::GET;
pub const POST: MethodFilter = MethodFilter::POST;
pub const PUT: MethodFilter = MethodFilter::PUT;
pub const DELETE: MethodFilter = MethodFilter::DELETE;

type ResponseFuture = BoxFuture<'static, Response>;
type BoxedHandler = Arc<dyn Fn(Request) -> ResponseFuture + Send + Sync>;
type BoxedMiddleware = Arc<dyn Fn(Request, Next) -> ResponseFuture + Send + Sync>;

/// Routes whose handlers share a state. A path can be added once for each method.
pub struct RouteTable<S> {
    state: S,
    router: Router,
}

impl<S: Clone + Send + Sync + 'static> RouteTable<S> {
    pub fn new(state: S) -> RouteTable<S> {
        RouteTable { state, router: Router::new() }
    }

    pub fn route<T>(
        self,
        path: &str,
        methods: MethodFilter,
        handler: impl Handler<T, S, Future = ResponseFuture>,
    ) -> Self {
        let state = self.state.clone();
        let handler: BoxedHandler = Arc::new(move |request| Handler::call(handler.clone(), request, state.clone()));
        RouteTable { state: self.state, router: add_route(self.router, methods, path, handler) }
    }

    pub fn into_router(self) -> Router {
        self.router
    }
}

fn add_route(router: Router, methods: MethodFilter, path: &str, handler: BoxedHandler) -> Router {
    // Without `with_state`, axum would build the route again for each request.
    Router::route(router, path, on(methods, move |request: Request| handler(request)).with_state(()))
}

/// Passes the requests that match one of `routes` through `middleware`.
///
/// # Panics
/// There are no routes.
pub fn wrap_routes<F>(routes: Router, middleware: impl Fn(Request, Next) -> F + Send + Sync + 'static) -> Router
where
    F: Future<Output = Response> + Send + 'static,
{
    wrap_boxed(routes, Arc::new(move |request, next| Box::pin(middleware(request, next))))
}

fn wrap_boxed(routes: Router, middleware: BoxedMiddleware) -> Router {
    routes.route_layer(from_fn(move |request: Request, next: Next| middleware(request, next)))
}

/// Sets how much of a body the extractors of `routes` accept.
pub fn limit_bodies(routes: Router, limit: DefaultBodyLimit) -> Router {
    wrap_routes(routes, move |mut request, next| {
        limit.apply(&mut request);
        next.run(request)
    })
}
