//! The core hours and memory hours of each service, step by step.

use super::ResourceFigures;
use crate::declaration::ServiceDeclarations;
use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use counts::figures::{FigureQuery, FigureStep, TenantFigures};
use model::{QueryMemory, TenantId};
use querier::QueryError;
use serde::Serialize;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use tenancy::{ReadAccess, TenantAccess};

/// A step in memory and as text.
const STEP_BYTES: usize = 160;

#[derive(Serialize)]
pub struct ServiceResources {
    tenant: TenantId,
    service: String,
    total: ResourceFigures,
    steps: Vec<ResourceFigures>,
}

impl ServiceDirectory {
    /// Lists the services that declare resources. The list and its text are charged to `memory`.
    pub async fn list_resources(
        &self,
        admitted: &[TenantAccess<ReadAccess>],
        query: &FigureQuery,
        memory: &QueryMemory,
    ) -> Result<Vec<ServiceResources>, ServiceError> {
        let view = self.documents.current().await?;
        let mut listed = Vec::new();
        for access in admitted {
            let mut declarations = self.decode_with_resources(&view, access.tenant()).await?;
            if let Some(names) = &query.applications {
                declarations.retain(|name, _| names.contains(name));
            }

            let all_steps = self.read_resource_steps(&declarations, query, memory).await?;
            // The coverage of a period does not follow from that of its steps, which may have other namespaces.
            let mut totals = BTreeMap::new();
            if query.step != FigureStep::Whole {
                let whole = FigureQuery::new(query.start_ms, query.end_ms, FigureStep::Whole);
                totals = self.read_resource_steps(&declarations, &whole, memory).await?;
            }

            for (service, steps) in all_steps {
                let total = totals.get(&service).unwrap_or(&steps)[0];
                listed.push(ServiceResources { tenant: access.tenant().clone(), service, total, steps });
            }
        }
        Ok(listed)
    }

    /// Has an entry for each service that declares resources. Reads each tenant once.
    pub(super) async fn read_resource_steps(
        &self,
        declarations: &ServiceDeclarations,
        query: &FigureQuery,
        memory: &QueryMemory,
    ) -> Result<BTreeMap<String, Vec<ResourceFigures>>, ServiceError> {
        let mut sources = BTreeMap::new();
        let mut all = BTreeMap::new();
        for (name, declaration) in declarations {
            let Some(choice) = &declaration.resources else { continue };
            let source = match sources.entry(&choice.tenant) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(self.read_source(&choice.tenant, query).await?),
            };

            let TenantFigures { start_ms, end_ms, step_ms, .. } = source.limits;
            let count = ((end_ms - start_ms) / step_ms) as usize;
            memory.charge((count * STEP_BYTES) as u64).map_err(QueryError::from)?;
            let mut steps = vec![ResourceFigures::default(); count];
            for key in source.steps.by_key.keys().filter(|key| choice.matches(key)) {
                for (step, sum) in steps.iter_mut().enumerate() {
                    sum.add(&ResourceFigures::of_key(source, key, step));
                }
            }
            all.insert(name.clone(), steps);
        }
        Ok(all)
    }
}
