//! What a selector means for each tenant of a query.

use crate::error::QueryError;
use crate::rows::signal_reader::SignalReader;
use crate::rows::tenant_reads::map_tenants;
use eval::tenant_label::SplitMatchers;
use model::{Labels, Matcher, TimeRange};

/// The tenants that a selector can match. A query of one tenant is a list of one, whose rows get no label.
pub struct TenantSelection<'r, R> {
    readers: Vec<&'r R>,
    pub split: SplitMatchers,
    pub adds_label: bool,
}

impl<'r, R: SignalReader> TenantSelection<'r, R> {
    pub fn new(all: &'r [R], matchers: &[Matcher]) -> TenantSelection<'r, R> {
        let adds_label = all.len() > 1;
        let split = if adds_label { SplitMatchers::new(matchers) } else { SplitMatchers::all_stored(matchers) };
        let readers = all.iter().filter(|reader| split.may_match_tenant(&reader.rows().tenant)).collect();
        TenantSelection { readers, split, adds_label }
    }

    pub fn readers(&self) -> &[&'r R] {
        &self.readers
    }

    pub fn stored_matchers(&self) -> &[Matcher] {
        &self.split.stored
    }

    /// See [`map_tenants`].
    pub fn map<T: Send>(
        &self,
        range: TimeRange,
        read: impl Fn(&'r R) -> Result<T, QueryError> + Sync,
    ) -> Result<Vec<T>, QueryError> {
        map_tenants(&self.readers, R::rows, range, read)
    }

    /// Returns the labels that the query sees for a stored series, if they match the selector.
    pub fn label_if_matching(&self, stored: Labels, reader: &R) -> Option<Labels> {
        if self.adds_label { self.split.label_if_matching(&stored, &reader.rows().tenant) } else { Some(stored) }
    }
}
