//! What an answer lacks because shards have no leader or objects cannot be read. The client gets an error, or warnings
//! if it accepts a partial answer.

use crate::error::QueryError;
use model::{Reason, ShardId, lock};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use tokio::time::Instant;

/// The shards and objects that one query skipped.
#[derive(Debug, Default)]
pub struct PartialResponse {
    /// Whether the client wants an error instead of a partial answer.
    pub require_complete: bool,
    /// Whether the rows of a head may end where a backlog of the encoders begins, as if the rest had not arrived.
    pub skips_backlog: bool,
    /// Whether only the rows of heads are read.
    pub skips_objects: bool,
    /// The last log index of each head when the query began to wait for a backlog. Its further reads end there too, or
    /// it would wait for as long as the tenant sends.
    pub head_ends: Mutex<BTreeMap<ShardId, u64>>,
    /// When the query began to wait for its permit.
    pub arrival: Option<Instant>,
    is_default_choice: bool,
    allows_gaps: bool,
    needs_heads: bool,
    missing_shards: Mutex<BTreeMap<ShardId, String>>,
    unreadable_objects: Mutex<BTreeMap<String, UnreadableObject>>,
    lasting_gaps: Mutex<BTreeSet<String>>,
}

#[derive(Debug)]
struct UnreadableObject {
    /// The name under which its remaining rows are read, if it has any.
    alias: Option<String>,
    /// Describes the rows that it lacks, if any.
    loss: Option<String>,
    failed_reads: usize,
}

impl PartialResponse {
    pub fn new(require_complete: bool) -> PartialResponse {
        PartialResponse { require_complete, arrival: Some(Instant::now()), ..PartialResponse::default() }
    }

    /// See [`crate::QueryOptions::is_default_choice`].
    pub fn by_default(self, is_default_choice: bool) -> PartialResponse {
        PartialResponse { is_default_choice, ..self }
    }

    /// With `true`, a gap of the catalog is only a warning, even if the answer must be complete.
    pub fn allow_gaps(self, allows_gaps: bool) -> PartialResponse {
        PartialResponse { allows_gaps, ..self }
    }

    /// With `true`, no shard is skipped.
    pub fn need_heads(self, needs_heads: bool) -> PartialResponse {
        PartialResponse { needs_heads, ..self }
    }

    pub fn skip_backlog(self, skips_backlog: bool) -> PartialResponse {
        PartialResponse { skips_backlog, ..self }
    }

    pub fn skip_objects(self, skips_objects: bool) -> PartialResponse {
        PartialResponse { skips_objects, ..self }
    }

    /// Skips a shard whose leader cannot be reached. Returns the error if the answer must be complete, or if a retry
    /// would not help.
    pub fn skip_shard(&self, shard: ShardId, error: QueryError) -> Result<(), QueryError> {
        if self.needs_heads || !error.is_transient() {
            return Err(error);
        }
        if self.require_complete {
            return Err(self.refuse(error.reason, &error.text));
        }
        lock(&self.missing_shards).insert(shard, error.text);
        Ok(())
    }

    /// Reads an alias, or nothing, in place of a segment or block. Returns an error if that loses rows and the answer must
    /// be complete.
    pub fn replace_object(&self, name: &str, alias: Option<String>, loss: Option<String>) -> Result<(), QueryError> {
        if let Some(loss) = loss.as_ref().filter(|_| self.require_complete) {
            return Err(self.refuse(Reason::Unavailable, loss));
        }
        let failed_reads = self.failed_reads(name) + 1;
        lock(&self.unreadable_objects).insert(name.to_owned(), UnreadableObject { alias, loss, failed_reads });
        Ok(())
    }

    /// Notes a loss that the operator has chosen in the settings. Returns an error only if the client has asked for one.
    pub fn add_accepted_loss(&self, why: &str) -> Result<(), QueryError> {
        if self.require_complete && !self.is_default_choice {
            return Err(QueryError::new(Reason::Unprocessable, why));
        }
        lock(&self.lasting_gaps).insert(why.to_owned());
        Ok(())
    }

    /// Notes a gap of the catalog. Returns an error if the answer must be complete, unless it allows gaps.
    pub fn add_catalog_gap(&self, why: String) -> Result<(), QueryError> {
        if self.require_complete && !self.allows_gaps {
            return Err(self.refuse(Reason::Unavailable, &why));
        }
        lock(&self.lasting_gaps).insert(why);
        Ok(())
    }

    fn refuse(&self, reason: Reason, why: &str) -> QueryError {
        if !self.is_default_choice {
            return QueryError::new(reason, why);
        }
        let advice = "to get the rest, add partial_response=true, or --partial to a command";
        QueryError::new(reason, format!("the answer would be incomplete: {why}; {advice}"))
    }

    /// How often an object was replaced.
    pub fn failed_reads(&self, name: &str) -> usize {
        lock(&self.unreadable_objects).get(name).map_or(0, |object| object.failed_reads)
    }

    /// Returns the name under which an object is read, or `None` if it is skipped.
    pub fn readable_name(&self, name: String) -> Option<String> {
        if self.skips_objects {
            return None;
        }
        lock(&self.unreadable_objects).get(&name).map_or(Some(name), |object| object.alias.clone())
    }

    /// Whether anything was skipped or replaced.
    pub fn is_partial(&self) -> bool {
        self.skips_objects
            || !lock(&self.missing_shards).is_empty()
            || !lock(&self.unreadable_objects).is_empty()
            || !lock(&self.lasting_gaps).is_empty()
    }

    /// Returns the skipped shards.
    pub fn skipped_shards(&self) -> Vec<ShardId> {
        lock(&self.missing_shards).keys().copied().collect()
    }

    /// Returns a warning for each skipped shard and object.
    pub fn warnings(&self) -> Vec<String> {
        let warning = |(shard, why): (&ShardId, &String)| {
            format!("the answer is partial: rows of shard {shard} since its last known flush are missing: {why}")
        };
        let unreadable = |why: &String| format!("the answer is partial: rows of one object are missing: {why}");
        let losses: Vec<String> = lock(&self.unreadable_objects).values().filter_map(|own| own.loss.clone()).collect();
        let gaps = Vec::from_iter(lock(&self.lasting_gaps).iter().map(|why| format!("the answer is partial: {why}")));
        lock(&self.missing_shards).iter().map(warning).chain(losses.iter().map(unreadable)).chain(gaps).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Signal;

    #[test]
    fn skipped_shards_are_named_and_only_unavailable_ones_can_be_skipped() {
        let shard = ShardId::new(Signal::Logs, 3);
        let away = QueryError::new(Reason::Unavailable, "no leader");
        let partial = PartialResponse::new(false);
        assert_eq!(partial.warnings(), [""; 0]);
        partial.skip_shard(shard, away.clone()).expect("goes on");
        partial.skip_shard(shard, away.clone()).expect("goes on");
        let warnings = partial.warnings();
        assert!(warnings.len() == 1 && warnings[0].contains("logs-3") && warnings[0].contains("no leader"));
        assert!(partial.skip_shard(shard, QueryError::bad_input("too much")).is_err());
        assert!(PartialResponse::new(false).need_heads(true).skip_shard(shard, away.clone()).is_err());
        assert_eq!(PartialResponse::new(true).skip_shard(shard, away.clone()), Err(away));
    }

    #[test]
    fn by_default_only_an_accepted_loss_is_a_warning() {
        let partial = PartialResponse::new(true).by_default(true);
        for refused in [
            partial.skip_shard(ShardId::new(Signal::Logs, 3), QueryError::new(Reason::Unavailable, "the cause")),
            partial.replace_object("a.seg", None, Some("the cause".into())),
            partial.add_catalog_gap("the cause".into()),
        ] {
            let error = refused.expect_err("rows are missing");
            assert!(error.text.contains("the cause") && error.text.contains("partial_response=true"), "{error}");
        }

        partial.add_accepted_loss("sampling").expect("goes on");
        assert_eq!(partial.warnings(), ["the answer is partial: sampling"]);
        assert!(PartialResponse::new(true).add_accepted_loss("sampling").is_err());
    }
}
