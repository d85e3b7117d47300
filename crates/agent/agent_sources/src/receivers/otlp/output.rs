//! What a pipeline does with the requests of one signal.

use super::attribute_action::AttributeAction;
use super::body_check::{CheckedBody, compress_for_queue};
use super::budget::CheckTurn;
use super::error::OtlpError;
use super::instance_id::add_instance_ids;
use super::line_format::{lines_of_push, lines_of_records};
use super::remote_write::split_rows;
use super::series_format::{ConvertedSeries, SeriesFormat};
use crate::logs::pushed::{PushedLine, PushedLogHandle, PushedLogJob};
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use agent_core::outbox::{BodyFormat, OutboxCommit, OverflowPolicy, RequestBody, RequestEncoding};
use encoding::error::DecodeError;
use model::{ByteSize, Labels, TenantId};
use std::sync::Arc;
use wire::otlp::OtlpSignal;

/// Each line or series repeats the attributes of its resource.
const MAX_CONVERTED_SIZE: ByteSize = ByteSize::mib(32);
/// Each copies the request.
const MAX_ACTIONS: usize = 100;

#[derive(Debug, Clone)]
pub struct ReceiverOutput {
    /// `None` for Loki's pushes and for remote write.
    signal: Option<OtlpSignal>,
    is_pipeline: bool,
    actions: Vec<AttributeAction>,
    format: OutputFormat,
}

#[derive(Debug, Clone)]
enum OutputFormat {
    Otlp,
    Lines(PushedLogJob),
    Series(SeriesFormat),
}

pub enum ConvertedRows {
    Otlp(Vec<u8>),
    Lines(Vec<PushedLine>),
    Series(ConvertedSeries),
}

pub struct RunningOutput {
    settings: Arc<ReceiverOutput>,
    context: SourceContext,
    log_task: Option<PushedLogHandle>,
}

impl ReceiverOutput {
    /// An output of the section `otlp`.
    pub(super) fn built_in(signal: OtlpSignal) -> ReceiverOutput {
        ReceiverOutput { signal: Some(signal), is_pipeline: false, actions: Vec::new(), format: OutputFormat::Otlp }
    }

    /// Reads `signal`, `attributes`, and `logs` or `series`.
    pub fn read(pipeline: &ConfigValue<'_>) -> ReceiverOutput {
        let (format, names): (_, &[&str]) = if pipeline.get("logs").is_written() {
            let jobs = pipeline.get("logs").items();
            if jobs.len() != 1 {
                pipeline.get("logs").error("a pipeline with a receiver has one job");
            }
            (OutputFormat::Lines(PushedLogJob::read(jobs.first().unwrap_or(pipeline))), &["logs", "loki"])
        } else if pipeline.get("remote_write").is_written() {
            (OutputFormat::Series(SeriesFormat::read(&pipeline.get("series"))), &["metrics", "prometheus"])
        } else {
            (OutputFormat::Otlp, &["logs", "metrics", "traces"])
        };

        let name = pipeline.get("signal").text().unwrap_or_default();
        if !names.contains(&name) {
            pipeline.get("signal").error(format!("expected {}", names.join(" or ")));
        }
        let signal = match name {
            "logs" => OtlpSignal::Logs,
            "metrics" => OtlpSignal::Metrics,
            "traces" => OtlpSignal::Traces,
            _ => return ReceiverOutput { signal: None, is_pipeline: true, actions: Vec::new(), format },
        };

        let actions: Vec<_> = pipeline.get("attributes").items().iter().map(AttributeAction::read).collect();
        if actions.len() > MAX_ACTIONS {
            pipeline.get("attributes").error(format!("a pipeline has at most {MAX_ACTIONS} actions"));
        }
        ReceiverOutput { signal: Some(signal), is_pipeline: true, actions, format }
    }

    pub(super) fn start(self, context: &SourceContext) -> RunningOutput {
        let log_task = if let OutputFormat::Lines(job) = &self.format { Some(job.start(context)) } else { None };
        RunningOutput { settings: Arc::new(self), context: context.clone(), log_task }
    }

    fn convert(
        &self,
        checked: &CheckedBody,
        sender_name: &str,
        external_labels: &Labels,
    ) -> Result<ConvertedRows, OtlpError> {
        let request = checked.to_protobuf(self.signal)?;
        // An id that an action deletes stays deleted, and an external label stays in force.
        let needs_ids = checked.lacks_instance_ids && external_labels.get("instance").is_none();
        let converted = if self.is_pipeline {
            self.convert_protobuf(request, needs_ids.then_some(sender_name), external_labels)
        } else {
            add_instance_ids(&request, sender_name, MAX_CONVERTED_SIZE.as_usize()).map(ConvertedRows::Otlp)
        };
        match converted {
            Ok(ConvertedRows::Otlp(request)) => Ok(ConvertedRows::Otlp(compress_for_queue(&request)?)),
            Ok(rows) => Ok(rows),
            Err(DecodeError::TooLarge { .. }) => {
                Err(OtlpError::TooLarge { limit: MAX_CONVERTED_SIZE, state: "once converted" })
            }
            Err(error) => Err(OtlpError::Malformed(error.to_string())),
        }
    }

    fn changes_requests(&self) -> bool {
        !self.actions.is_empty() || !matches!(self.format, OutputFormat::Otlp)
    }

    /// With `sender_name`, the metrics that have no instance id after the actions get one.
    pub fn convert_protobuf(
        &self,
        mut request: Vec<u8>,
        sender_name: Option<&str>,
        external_labels: &Labels,
    ) -> Result<ConvertedRows, DecodeError> {
        let max_bytes = MAX_CONVERTED_SIZE.as_usize();
        let Some(signal) = self.signal else {
            return Ok(match self.format {
                OutputFormat::Series(_) => ConvertedRows::Series(split_rows(&request, external_labels, max_bytes)?),
                _ => ConvertedRows::Lines(lines_of_push(&request, max_bytes)?),
            });
        };

        request = wire::otlp::sanitize(&request, signal)?;
        for action in &self.actions {
            request = action.apply(&request, signal, max_bytes)?;
        }
        if let Some(sender_name) = sender_name {
            request = add_instance_ids(&request, sender_name, max_bytes)?;
        }
        Ok(match &self.format {
            OutputFormat::Otlp => ConvertedRows::Otlp(request),
            OutputFormat::Lines(_) => ConvertedRows::Lines(lines_of_records(&request, max_bytes)?),
            OutputFormat::Series(format) => {
                ConvertedRows::Series(format.convert(&request, external_labels, max_bytes)?)
            }
        })
    }
}

impl RunningOutput {
    pub fn input_format(&self) -> BodyFormat {
        match self.settings.signal {
            None if matches!(self.settings.format, OutputFormat::Series(_)) => BodyFormat::RemoteWrite,
            None => BodyFormat::LokiPush,
            Some(OtlpSignal::Logs) => BodyFormat::OtlpLogs,
            Some(OtlpSignal::Metrics) => BodyFormat::OtlpMetrics,
            Some(OtlpSignal::Traces) => BodyFormat::OtlpTraces,
        }
    }

    pub fn sends_to(&self, destination: &str) -> bool {
        self.context.routes.iter().any(|route| &*route.destination == destination)
    }

    pub fn is_pipeline(&self) -> bool {
        self.settings.is_pipeline
    }

    pub fn converts(&self, checked: &CheckedBody) -> bool {
        checked.lacks_instance_ids || self.settings.changes_requests()
    }

    pub fn has_room(&self, tenant: Option<&TenantId>) -> bool {
        if let Some(task) = &self.log_task
            && !task.blocking_tenants(tenant).iter().all(|chosen| self.has_room_in_queues(chosen.as_ref()))
        {
            return false;
        }
        self.has_room_in_queues(tenant)
    }

    fn has_room_in_queues(&self, tenant: Option<&TenantId>) -> bool {
        let format = match self.settings.format {
            OutputFormat::Otlp => self.input_format(),
            OutputFormat::Lines(_) => BodyFormat::LokiPush,
            // A full queue of samples drops its oldest.
            OutputFormat::Series(_) => return true,
        };
        let SourceContext { routes, outbox, .. } = &self.context;
        routes.iter().all(|route| outbox.has_room(&route.queue(tenant, format, OverflowPolicy::PauseSource)))
    }

    /// Returns when the rows are on disk, with the number of those that the output's format cannot hold.
    pub async fn store(
        &self,
        tenant: Option<&TenantId>,
        sender_name: &str,
        checked: CheckedBody,
        turn: Option<Arc<CheckTurn>>,
    ) -> Result<u64, OtlpError> {
        let rows = checked.rows.valid;
        if !self.converts(&checked) {
            self.queue_body(tenant, checked.body, checked.encoding, rows).await?;
            return Ok(0);
        }

        // The turn lasts as long as the converted rows, which the budget does not count.
        let settings = Arc::clone(&self.settings);
        let external_labels = self.context.external_labels.clone();
        let sender_name = sender_name.to_owned();
        let converting =
            tokio::task::spawn_blocking(move || (settings.convert(&checked, &sender_name, &external_labels), turn));
        let (converted, _turn) = converting.await.map_err(|_| OtlpError::Stopping)?;

        match converted? {
            ConvertedRows::Otlp(body) => self.queue_body(tenant, body, RequestEncoding::GzipProtobuf, rows).await?,
            ConvertedRows::Lines(lines) => self.queue_lines(tenant, lines).await?,
            ConvertedRows::Series(converted) => {
                self.queue_series(tenant, converted.series).await?;
                return Ok(converted.refused_points);
            }
        }
        Ok(0)
    }

    async fn queue_body(
        &self,
        tenant: Option<&TenantId>,
        body: Vec<u8>,
        encoding: RequestEncoding,
        rows: u64,
    ) -> Result<(), OtlpError> {
        let SourceContext { routes, outbox, .. } = &self.context;
        for (route, bytes) in routes.iter().zip(std::iter::repeat_n(body, routes.len())) {
            let queue = route.queue(tenant, self.input_format(), OverflowPolicy::PauseSource);
            let bodies = vec![RequestBody { queue, encoding, rows, bytes }];
            outbox.commit(OutboxCommit { bodies, positions: Vec::new() }).await.map_err(|_| OtlpError::Stopping)?;
        }
        Ok(())
    }

    async fn queue_lines(&self, tenant: Option<&TenantId>, lines: Vec<PushedLine>) -> Result<(), OtlpError> {
        let task = self.log_task.as_ref().ok_or(OtlpError::Stopping)?;
        task.store(tenant, lines).await.map_err(|_| OtlpError::Stopping)
    }

    async fn queue_series(&self, tenant: Option<&TenantId>, series: Vec<Vec<u8>>) -> Result<(), OtlpError> {
        for field in series {
            self.context.samples.write(tenant, &field, 1).await;
        }
        self.context.samples.flush().await;
        // The writer does not report a queue that has ended.
        self.context.outbox.commit(OutboxCommit::default()).await.map_err(|_| OtlpError::Stopping)
    }
}
