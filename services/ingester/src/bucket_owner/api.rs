//! `POST /catalog/adopt`: makes this installation the owner of the bucket at its `objects.url`.

use super::claims::BucketClaims;
use crate::error::IngesterError;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use http_server::{POST, RouteTable};

impl BucketClaims {
    pub fn router(&self) -> Router {
        RouteTable::new(self.clone()).route("/catalog/adopt", POST, adopt_bucket).into_router()
    }
}

/// Returns 200, 409 while another owner runs, or 503.
async fn adopt_bucket(State(claims): State<BucketClaims>) -> (StatusCode, String) {
    let store = claims.store().describe();
    match claims.adopt().await {
        Ok(Some(id)) => (StatusCode::OK, format!("{store} now belongs to this installation, with the id {id}\n")),
        Ok(None) => (StatusCode::OK, format!("{store} belongs to this installation already\n")),
        Err(error @ IngesterError::OwnerRunning { .. }) => (StatusCode::CONFLICT, format!("{error}\n")),
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, format!("cannot adopt {store}: {error}\n")),
    }
}
