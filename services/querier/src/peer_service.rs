//! The gRPC service with which other queriers start tasks on this one.

use crate::backends::QueryBackends;
use crate::error::QueryError;
use crate::log_rows::log_task::evaluate_log_task;
use crate::metric_rows::series_task::evaluate_series_task;
use crate::pushdown::served_task::ServedTask;
use model::{ByteSize, Reason};
use node::ComputePools;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use transport::status;
use transport::v1::slices_server::Slices;
use transport::v1::{LogTaskRequest, PeerTaskReply, SeriesTaskRequest};

/// The number of replies that wait for the caller.
const MAX_PENDING_REPLIES: usize = 8;

type TaskReplies = ReceiverStream<Result<PeerTaskReply, Status>>;

#[derive(Clone)]
pub struct PeerTaskService {
    pub backends: Arc<QueryBackends>,
    pub compute: ComputePools,
}

impl PeerTaskService {
    /// Fails at once if no permit is free: two queriers that waited for each other would block forever. The task stops
    /// when the caller disconnects, which it does at the query's deadline.
    fn start_task(
        &self,
        tenant: String,
        max_held: ByteSize,
        max_read: ByteSize,
        evaluate: impl FnOnce(&QueryBackends, &ServedTask) -> Result<(), QueryError> + Send + 'static,
    ) -> Result<Response<TaskReplies>, Status> {
        let Some(permit) = self.compute.read_permits().try_acquire(&tenant) else {
            return Err(status::grpc_status(Reason::Unavailable, "this querier has no free read permit"));
        };
        let PeerTaskService { backends, compute } = self.clone();
        let (sender, receiver) = mpsc::channel(MAX_PENDING_REPLIES);
        tokio::task::spawn_blocking(move || {
            let _permit = permit;
            let task = ServedTask::new(&tenant, max_held, max_read, &compute, sender.clone());
            if let Err(error) = task.and_then(|task| evaluate(&backends, &task)) {
                // Sending fails if the caller has disconnected.
                let _ = sender.blocking_send(Err(status::grpc_status(error.reason, error.text)));
                return;
            }
            backends.pushdown_counters.answered.fetch_add(1, Relaxed);
        });
        Ok(Response::new(ReceiverStream::new(receiver)))
    }
}

#[tonic::async_trait]
impl Slices for PeerTaskService {
    type FoldStream = TaskReplies;
    type FoldLinesStream = TaskReplies;

    async fn fold(&self, request: Request<SeriesTaskRequest>) -> Result<Response<TaskReplies>, Status> {
        let request = request.into_inner();
        self.start_task(
            request.tenant.clone(),
            ByteSize(request.max_bytes),
            ByteSize(request.max_read),
            |backends, task| evaluate_series_task(backends, task, request),
        )
    }

    async fn fold_lines(&self, request: Request<LogTaskRequest>) -> Result<Response<TaskReplies>, Status> {
        let request = request.into_inner();
        self.start_task(
            request.tenant.clone(),
            ByteSize(request.max_bytes),
            ByteSize(request.max_read),
            move |backends, task| evaluate_log_task(backends, task, &request),
        )
    }
}
