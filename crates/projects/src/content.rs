//! Checks the content of an item, and brings it into the form in which it is compared with the present one.

use crate::decoding::{decode, parse_dashboard};
use crate::editor::ProjectEditor;
use crate::error::ProjectError;
use crate::item::ItemKey;
use crate::kind::ItemKind;
use crate::record::ProjectRecord;
use access::accounts::declared::TenantRights;
use control::credentials::StoredLimits;
use serde_json::{Value, to_value};
use services::ServiceDeclaration;
use status_pages::PageDefinition;

impl ProjectEditor<'_> {
    /// Makes the checks that need no other item, and that hold for an unchanged item too.
    pub(crate) fn normalize(
        &self,
        key: &ItemKey,
        content: &Value,
        present: Option<&Value>,
    ) -> Result<Value, ProjectError> {
        if let Some((_, check)) = key.kind.rules().document {
            return check(&key.id, content);
        }
        match key.kind {
            ItemKind::Project => {
                documents::check_id(&key.id)?;
                let present = present.map(decode::<ProjectRecord>).transpose()?;
                Ok(to_value(decode::<ProjectRecord>(content)?.restrict_to_rights(&self.grants, present.as_ref())?)?)
            }
            ItemKind::Limits => {
                let own: StoredLimits = decode(content)?;
                let limits = self.gate.store.limits().check_stored(key.own_tenant()?, &own);
                limits.and_then(|limits| (self.check_limits)(&limits)).map_err(|why| {
                    ProjectError::InvalidAt(why.text, why.key.split('.').map(str::to_owned).collect())
                })?;
                Ok(content.clone())
            }
            ItemKind::Groups | ItemKind::People => {
                if key.id.trim() != key.id {
                    return Err(ProjectError::Invalid("a name cannot begin or end with a space".into()));
                }
                Ok(to_value(decode::<TenantRights>(content)?)?)
            }
            ItemKind::Services => {
                let declaration: ServiceDeclaration = decode(content)?;
                declaration.check(&key.id)?;
                Ok(to_value(declaration)?)
            }
            ItemKind::Dashboards => {
                documents::check_id(&key.id)?;
                Ok(serde_json::from_slice(&parse_dashboard(content)?.json)?)
            }
            ItemKind::StatusPages => Ok(to_value(decode::<PageDefinition>(content)?)?),
            _ => Err(ProjectError::Invalid(format!("{key} cannot be saved here"))),
        }
    }
}
