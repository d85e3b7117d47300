//! Serves the report in which a member describes itself for `ouro doctor`.
//!
//! The port for members opens before the service has started, so the source of the report is set later.

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use http_server::{GET, RouteTable};
use std::sync::{Arc, OnceLock, Weak};

/// Returns the encoded report. It may block.
pub type ReportEncoder = dyn Fn() -> Vec<u8> + Send + Sync;

/// The reference is weak, because the encoder itself holds the `Mesh`.
#[derive(Clone, Default)]
pub(crate) struct OwnReport(Arc<OnceLock<Weak<ReportEncoder>>>);

impl OwnReport {
    pub fn set_encoder(&self, encoder: &Arc<ReportEncoder>) {
        self.0.get_or_init(|| Arc::downgrade(encoder));
    }

    pub fn router(&self) -> Router {
        RouteTable::new(self.clone()).route("/doctor/report", GET, send_report).into_router()
    }
}

/// Answers 503 while the member starts or stops.
async fn send_report(State(report): State<OwnReport>) -> Result<Vec<u8>, StatusCode> {
    let encoder = report.0.get().and_then(Weak::upgrade).ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    tokio::task::spawn_blocking(move || encoder()).await.map_err(|_| StatusCode::SERVICE_UNAVAILABLE)
}
