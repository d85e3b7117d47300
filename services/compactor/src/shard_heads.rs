//! Asks the leaders of all shards whether their heads have rows that must be deleted.

use crate::error::CompactorError;
use control::deletes::DeleteRequest;
use mesh::ShardDirectory;
use model::{Matcher, ShardCounts, ShardId, TenantId};
use signals::SignalRegistry;
use std::time::Duration;
use tokio::time::Instant;
use tonic::Status;
use transport::v1::{SelectKind, SelectRequest, read_client::ReadClient, select_reply::Reply};
use transport::{ServiceLink, link::MAX_MESSAGE_BYTES, rows};

/// How long to look for a shard's leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(8);

/// Returns the shards that readers query, or an error while the placement is not known.
pub fn known_shards(directory: &ShardDirectory) -> Result<ShardCounts, CompactorError> {
    let shards = directory.table().readable();
    if shards.total() == 0 {
        return Err(Status::unavailable("no shard is known yet").into());
    }
    Ok(shards)
}

/// Whether no head has streams or series that a request selects within its range.
///
/// # Errors
/// A shard cannot be reached, so the answer is not known.
pub async fn no_head_has_rows(
    signals: &SignalRegistry,
    directory: &ShardDirectory,
    tenant: &TenantId,
    request: &DeleteRequest,
) -> Result<bool, CompactorError> {
    let failed = |source| CompactorError::Delete { tenant: tenant.clone(), source };
    let signal = signals.get(request.signal).map_err(CompactorError::UnknownSignal)?;
    let matchers = signal.parse_selector(&logql::disambiguate(&request.query)).map_err(failed)?;
    for shard in known_shards(directory)?.shards(request.signal) {
        if !head_has_no_rows(directory, shard, tenant, &matchers, request).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

async fn head_has_no_rows(
    directory: &ShardDirectory,
    shard: ShardId,
    tenant: &TenantId,
    matchers: &[Matcher],
    request: &DeleteRequest,
) -> Result<bool, CompactorError> {
    let select = SelectRequest {
        tenant: tenant.to_string(),
        shard: Some(rows::encode_shard(shard)),
        kind: SelectKind::Series.into(),
        matchers: rows::encode_matchers(matchers),
        min_time: request.start,
        max_time: request.end,
        max_bytes: u64::MAX,
        ..SelectRequest::default()
    };
    let call = |link: ServiceLink| {
        let select = select.clone();
        async move {
            let mut messages =
                ReadClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES).select(select).await?;
            while let Some(message) = messages.get_mut().message().await? {
                if !matches!(message.reply, Some(Reply::Position(_))) {
                    return Ok(false);
                }
            }
            Ok(true)
        }
    };
    Ok(directory.call_leader(shard, Instant::now() + LEADER_TIMEOUT, call).await?)
}
