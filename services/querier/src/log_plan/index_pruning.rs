//! Drops the objects and row groups that period indexes rule out.

use crate::error::QueryError;
use crate::log_plan::scan_plan::{MAX_WAITING_UNITS, ObjectSet, ScanUnit, UnitScope};
use crate::log_plan::search_order::ScopedObject;
use crate::read_control::parallel_reads::map_on_threads;
use model::TenantId;
use std::collections::HashMap;

/// The rule for scans. Blocks.
pub fn prune_object_set(scope: UnitScope, mut set: ObjectSet) -> Result<Vec<ScanUnit>, QueryError> {
    let candidates = scope.tenant.find_candidates(set.objects.iter().map(|object| &object.name))?;
    set.objects.retain_mut(|object| object.keep_candidates(&candidates));
    Ok(scope.object_units(set))
}

/// The rule for searches, whose objects are of any tenants and keep their order. Blocks.
pub fn prune_searched_objects(mut objects: Vec<ScopedObject>) -> Result<Vec<ScopedObject>, QueryError> {
    let mut by_tenant: HashMap<&TenantId, Vec<&ScopedObject>> = HashMap::new();
    for object in &objects {
        by_tenant.entry(&object.scope.tenant.rows.tenant).or_default().push(object);
    }

    let tenants: Vec<Vec<&ScopedObject>> = by_tenant.into_values().collect();
    let may_wait = |own: &Vec<&ScopedObject>| own[0].scope.tenant.selection.hints.condition.is_some();
    let found = map_on_threads(MAX_WAITING_UNITS, &tenants, may_wait, |own| {
        let tenant = &own[0].scope.tenant;
        Ok((tenant.rows.tenant.clone(), tenant.find_candidates(own.iter().map(|own| &own.object.name))?))
    })?;

    let candidates: HashMap<_, _> = found.into_iter().collect();
    objects.retain_mut(|own| own.object.keep_candidates(&candidates[&own.scope.tenant.rows.tenant]));
    Ok(objects)
}
