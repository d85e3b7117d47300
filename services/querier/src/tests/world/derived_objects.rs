//! Builds derived objects as the compactor would.

use super::*;
use control::catalog::DerivedEntry;
use control::catalog::repeats::{FoundRepeats, PartRepeats};
use logs::repeats::{ComparedPart, settle_parts};

impl TestWorld {
    /// Adds an object of a kind for all segments and blocks that have none. Returns its name.
    pub fn derive_object(&self, kind: &str) -> Option<String> {
        self.derive_tenant_object(&tenant(), kind)
    }

    pub fn derive_tenant_object(&self, tenant: &TenantId, kind: &str) -> Option<String> {
        let kinds = builtin_signals::default_registry().get(self.signal).expect("a signal").derived_kinds();
        let format = kinds.iter().find(|format| format.profile().name == kind)?;
        let catalog = &mut self.ingesters.lock().catalog;
        let segments = catalog.segments().filter(|segment| segment.tenant(tenant).is_some());
        let segments = segments.map(|segment| segment.name.clone());
        let mut sources: Vec<String> = segments.chain(catalog.blocks().map(|block| block.name.clone())).collect();
        for entry in catalog.derived_objects(tenant, self.signal, kind) {
            sources.retain(|name| !entry.sources.contains(name));
        }
        if sources.is_empty() {
            return None;
        }

        let _within = RUNTIME.enter();
        let open = |name: &String| SegmentReader::open(self.store.object(name)).expect("opens");
        let mut parts = sources.iter().map(|name| Ok(open(name).tenant_sections(tenant).expect("a part")));
        let mut data = Vec::new();
        format.build(&mut parts, &[], &std::env::temp_dir(), &mut data).expect("builds");

        let name = ObjectName::derived(tenant, self.signal, kind, catalog.version()).to_string();
        let entry = DerivedEntry {
            name: name.clone(),
            tenant: tenant.clone(),
            signal: self.signal,
            kind: kind.to_owned(),
            level: 0,
            bytes: data.len() as u64,
            checksum: 0,
            min: i64::MIN,
            max: i64::MAX,
            sources,
        };
        self.write_object(&name, data.into());
        let command = CatalogCommand::ReplaceDerived { epoch: EPOCH, removed: Vec::new(), added: Some(entry) };
        assert!(matches!(catalog.apply(&command.encode()), CatalogReply::Done { .. }));
        self.backends.catalog.expire();
        Some(name)
    }

    /// Records the repeats of the objects with lines for which `choose` returns true.
    pub fn settle_objects(&self, mut choose: impl FnMut() -> bool) {
        let tenant = tenant();
        let catalog = &mut self.ingesters.lock().catalog;
        let chosen = catalog.count_sources(&tenant, Signal::Logs).filter(|_| choose());
        let names = Vec::from_iter(chosen.map(|source| source.name.to_owned()));
        let mut compared = Vec::new();
        for source in catalog.compared_sources(&tenant, &names) {
            let name = source.name.to_owned();
            compared.push(ComparedPart { is_wanted: names.contains(&name), name, times: source.times });
        }

        let _within = RUNTIME.enter();
        let found = settle_parts(&compared, model::ByteSize::mib(4), &|name| {
            let object = SegmentReader::open(self.store.object(name))?;
            logs::LogPartReader::open(object.tenant_sections(&tenant).expect("a part"))
        });
        let wanted = compared.into_iter().zip(found.expect("compares")).filter(|(part, _)| part.is_wanted);
        let parts = wanted.map(|(part, positions)| (part.name, PartRepeats::new(&positions))).collect();
        let found = FoundRepeats { comparison: catalog.comparison_id(&tenant, &names), tenant, parts };
        assert!(matches!(catalog.apply(&CatalogCommand::RecordRepeats { found }.encode()), CatalogReply::Done { .. }));
        self.backends.catalog.expire();
    }

    /// Flips a bit of an object, at a position modulo its size.
    pub fn damage_object(&self, name: &str, position: usize) {
        let _within = RUNTIME.enter();
        let object = self.store.object(name);
        let mut data = object.read(0..object.size().expect("a size")).expect("reads").to_vec();
        let position = position % data.len();
        data[position] ^= 1;
        self.lose_object(name);
        self.write_object(name, data.into());
    }

    /// Removes an object from the store, but not from the catalog.
    pub fn lose_object(&self, name: &str) {
        RUNTIME.block_on(self.store.delete(name)).expect("deleted");
    }
}
