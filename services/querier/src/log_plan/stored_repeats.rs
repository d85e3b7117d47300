//! Gives objects the repeats that the catalog has recorded, so that these objects are not compared.

use crate::log_plan::scan_plan::{ScanUnit, UnitSource};

/// The unit must still have all objects of its tenant.
pub fn use_stored_repeats(mut unit: ScanUnit) -> Vec<ScanUnit> {
    if let UnitSource::Objects(set) = &mut unit.source {
        let tenant = &unit.scope.tenant;
        let names = set.objects.iter().map(|object| object.name.as_str()).collect();
        let mut usable = tenant.catalog.usable_repeats(&tenant.rows.tenant, unit.scope.range, &names);
        let all = Vec::from_iter(set.objects.iter().map(|object| usable.remove(object.name.as_str())));
        for (object, repeats) in set.objects.iter_mut().zip(all) {
            object.repeats = repeats;
        }
    }
    vec![unit]
}
