//! Finds the credentials of a person who leaves, and all that was created with them.

use crate::accounts::creator::{trace_caller, trace_record, trace_text};
use crate::accounts::creator_text::{describe_holder, parse_name};
use crate::gate::{AccessError, CredentialTable, credential_noun};
use control::credentials::{CreatorChain, CreatorId, CredentialKind, CredentialPurpose, CredentialRecord, SecretToken};
use control::document_records::DocumentOwner;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use tenancy::{TenantRight, VerifiedCredential};

/// The response header for each of [`FoundCreations::warnings`]. The body lists only what ends.
pub const DEPARTURE_WARNING_HEADER: &str = "x-ouro-warning";
/// Proxies limit the size of headers.
const MAX_IDS_IN_WARNING: usize = 20;

/// A credential or a public link.
#[derive(Debug, Serialize, Deserialize)]
pub struct CreationSummary {
    pub kind: String,
    pub id: String,
    pub name: String,
    pub created_by: String,
    /// Unix seconds. Not recorded for links.
    pub last_used: Option<u64>,
}

impl CreationSummary {
    pub fn of(record: &CredentialRecord) -> CreationSummary {
        CreationSummary {
            kind: credential_noun(record),
            id: record.id.clone(),
            name: record.name.clone(),
            created_by: describe_origin(record),
            last_used: record.last_used,
        }
    }
}

/// Identifies a document that is served without a credential.
pub enum PublicDocument {
    Link { owner: DocumentOwner, id: String },
    StatusPage { id: String },
}

/// A public link or a status page that the caller manages.
pub struct ManagedLink {
    pub document: PublicDocument,
    pub summary: CreationSummary,
    /// `None` for one that was stored without a chain.
    pub creators: Option<CreatorChain>,
}

/// What the caller can end.
#[derive(Default)]
pub struct FoundCreations {
    /// Each comes after its creators.
    pub credentials: Vec<CredentialRecord>,
    pub links: Vec<ManagedLink>,
    /// What may still give the person access when all of these have ended. In ASCII.
    pub warnings: Vec<String>,
}

impl FoundCreations {
    pub fn is_empty(&self) -> bool {
        self.credentials.is_empty() && self.links.is_empty()
    }

    pub fn into_summaries(self) -> Vec<CreationSummary> {
        let links = self.links.into_iter().map(|link| link.summary);
        self.credentials.iter().map(CreationSummary::of).chain(links).collect()
    }
}

enum AccessEntry<'t> {
    Credential(&'t CredentialRecord),
    Link(ManagedLink),
}

struct TracedEntry<'t> {
    entry: AccessEntry<'t>,
    /// The creators, and for a credential also itself.
    chain: Vec<CreatorId>,
}

impl TracedEntry<'_> {
    fn id(&self) -> &str {
        match &self.entry {
            AccessEntry::Credential(record) => &record.id,
            AccessEntry::Link(link) => &link.summary.id,
        }
    }

    fn is_managed_by(&self, caller: &VerifiedCredential) -> bool {
        match self.entry {
            AccessEntry::Credential(record) if record.kind() == CredentialKind::Session => caller.grants.admin,
            AccessEntry::Credential(record) => record.scope.is_managed_by(&caller.grants),
            AccessEntry::Link(_) => true,
        }
    }
}

/// Can be repeated while its results are ended.
pub struct DepartureSearch {
    /// A person's name, their subject at a provider, or the id of a credential.
    person: String,
    kept_ids: BTreeSet<String>,
    /// The ids of the person, and of the credentials found so far. Empty before the first search.
    leaving_ids: BTreeSet<String>,
}

impl DepartureSearch {
    /// A kept person keeps what they have created. A kept token does not, because the leaving person knows its secret.
    pub fn new(person: String, kept_ids: BTreeSet<String>) -> DepartureSearch {
        DepartureSearch { person, kept_ids, leaving_ids: BTreeSet::new() }
    }

    /// Searches the credentials and `links`.
    ///
    /// # Errors
    /// Several people have the name.
    pub fn find_creations(
        &mut self,
        table: &CredentialTable,
        links: Vec<ManagedLink>,
        caller: &VerifiedCredential,
    ) -> Result<FoundCreations, AccessError> {
        let (managed, others): (Vec<_>, Vec<_>) =
            trace_entries(table, links).into_iter().partition(|traced| traced.is_managed_by(caller));
        let mut found = FoundCreations::default();
        if self.leaving_ids.is_empty() {
            self.leaving_ids = resolve_person(&self.person, &managed)?;
            add_first_keys(&mut self.leaving_ids, &managed);
            add_first_keys(&mut self.kept_ids, &managed);
            found.warnings = self.spare_caller(&trace_caller(table, caller).unwrap_or_default());
        }

        let (mut ending, staying): (Vec<_>, Vec<_>) = managed.into_iter().partition(|traced| self.is_ending(traced));
        // A caller who manages nothing of the person must not learn what the person has elsewhere.
        if !ending.is_empty() {
            found.warnings.extend(self.describe_lasting_access(&others, caller));
        }
        found.warnings.extend(describe_untraced(&staying));

        ending.sort_by_key(|traced| traced.chain.len());
        for traced in ending {
            match traced.entry {
                AccessEntry::Credential(record) => {
                    self.leaving_ids.insert(record.id.clone());
                    found.credentials.push(record.clone());
                }
                AccessEntry::Link(link) => found.links.push(link),
            }
        }
        Ok(found)
    }

    fn is_ending(&self, traced: &TracedEntry<'_>) -> bool {
        if self.kept_ids.contains(traced.id()) {
            return false;
        }
        for creator in traced.chain.iter().rev() {
            if is_among(creator, &self.leaving_ids) {
                return true;
            }
            if creator.is_person() && is_among(creator, &self.kept_ids) {
                return false;
            }
        }
        false
    }

    /// Keeps a caller whom the person has invited. Returns the warning about that.
    fn spare_caller(&mut self, chain: &[CreatorId]) -> Vec<String> {
        let is_leaving = |creator: &CreatorId| is_among(creator, &self.leaving_ids);
        let holder = chain.iter().rfind(|creator| creator.is_person()).or(chain.first());
        let own = Vec::from_iter(holder.into_iter().chain(chain.last()));
        if !chain.iter().any(is_leaving) || own.iter().copied().any(is_leaving) {
            return Vec::new();
        }

        self.kept_ids.extend(own.into_iter().filter_map(CreatorId::id).map(str::to_owned));
        vec!["your own access comes from this person, and stays".into()]
    }

    fn describe_lasting_access(&self, unmanaged: &[TracedEntry<'_>], caller: &VerifiedCredential) -> Vec<String> {
        let mut warnings = Vec::new();
        let count = unmanaged.iter().filter(|traced| self.is_ending(traced)).count();
        if count > 0 {
            warnings.push(format!("credentials that you do not manage stay valid: {count}; ask the administrator"));
        }
        if !caller.grants.allows_everywhere(TenantRight::Manage) {
            warnings.push("public links were searched only in the tenants that you manage".into());
        }
        if self.leaving_ids.iter().any(|id| !SecretToken::is_id(id)) {
            warnings.push("access through a provider or the settings lasts until you remove it there".into());
        }
        warnings
    }
}

fn trace_entries(table: &CredentialTable, links: Vec<ManagedLink>) -> Vec<TracedEntry<'_>> {
    let state = &table.stored;
    let mut entries = Vec::new();
    for record in state.records.values() {
        // The session of a token ends with the token.
        if !matches!(record.purpose, CredentialPurpose::TokenSession(_)) {
            entries.push(TracedEntry { entry: AccessEntry::Credential(record), chain: trace_record(state, record) });
        }
    }
    for link in links {
        let chain = match &link.creators {
            Some(creators) => creators.to_vec(),
            None => trace_text(state, &link.summary.created_by),
        };
        entries.push(TracedEntry { entry: AccessEntry::Link(link), chain });
    }
    entries
}

/// Returns the ids that `person` stands for. An id takes precedence, so that nobody can hide behind their name.
fn resolve_person(person: &str, entries: &[TracedEntry<'_>]) -> Result<BTreeSet<String>, AccessError> {
    let creators = || entries.iter().flat_map(|traced| &traced.chain);
    if creators().any(|creator| creator.id() == Some(person)) {
        return Ok(BTreeSet::from([person.to_owned()]));
    }

    let mut ids = BTreeSet::new();
    for creator in creators() {
        if let CreatorId::Person { id, name } = creator
            && name == person
        {
            ids.insert(id.clone());
        }
    }
    if ids.len() > 1 {
        let ids = Vec::from_iter(ids).join(", ");
        return Err(AccessError::BadInput(format!("several people have this name; use one of their ids: {ids}")));
    }

    // The person could come back with an open invitation.
    for traced in entries {
        if let AccessEntry::Credential(record) = traced.entry
            && record.kind() != CredentialKind::Token
            && record.name == person
        {
            ids.insert(record.id.clone());
        }
    }

    // Lists show creators as `person Ada (3f9c0a1b2d4e5f60)`.
    if ids.is_empty() {
        let listed = parse_name(person);
        let id = listed.as_ref().and_then(CreatorId::id);
        ids.extend(creators().filter_map(CreatorId::id).find(|known| Some(*known) == id).map(str::to_owned));
    }
    Ok(ids)
}

/// Lists show a person with the id of their present key, and chains have that of their first.
fn add_first_keys(ids: &mut BTreeSet<String>, entries: &[TracedEntry<'_>]) {
    for traced in entries {
        if let AccessEntry::Credential(record) = traced.entry
            && let Some(first_key) = &record.first_key
            && ids.contains(&record.id)
        {
            ids.insert(first_key.id.clone());
        }
    }
}

fn describe_untraced(entries: &[TracedEntry<'_>]) -> Option<String> {
    let untraced = entries.iter().filter(|traced| traced.chain.contains(&CreatorId::Unknown));
    let mut ids = Vec::from_iter(untraced.map(TracedEntry::id));
    let count = ids.len();
    if count == 0 {
        return None;
    }
    if count > MAX_IDS_IN_WARNING {
        ids.truncate(MAX_IDS_IN_WARNING);
        ids.push("...");
    }
    Some(format!("entries whose origin an older release has lost, and which stay: {count} ({})", ids.join(" ")))
}

fn is_among(creator: &CreatorId, ids: &BTreeSet<String>) -> bool {
    creator.id().is_some_and(|id| ids.contains(id))
}

fn describe_origin(record: &CredentialRecord) -> String {
    // The list shows a person's name beside their subject.
    let person = record.purpose.subject().and_then(|_| describe_holder(record));
    person.unwrap_or_else(|| record.purpose.creator_text().to_owned())
}

#[cfg(test)]
mod tests;
