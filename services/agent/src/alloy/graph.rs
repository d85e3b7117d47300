//! Follows the references between components.

use super::conversion::{AlloyComponent, AlloyComponents};
use super::report::{AlloyResult, fail};
use super::schema::ComponentRole::{self, *};
use super::value::{AlloyContent, AlloyValue};
use std::cell::Cell;

const MAX_PATH_LENGTH: usize = 32;
/// Paths multiply at each fork, and each has a copy of its components.
const MAX_EXPANDED_BYTES: usize = 16 << 20;
const LINK_BYTES: usize = 256;

/// Targets of one origin, and the components that they pass before a source.
pub struct TargetPath<'g> {
    pub origin: TargetOrigin<'g>,
    pub steps: Vec<&'g AlloyComponent>,
}

pub enum TargetOrigin<'g> {
    Listed(Vec<&'g AlloyValue>),
    Component(&'g AlloyComponent),
}

/// The components that rows pass after a source, and the writers that all get the result.
pub struct ForwardPath<'g> {
    pub steps: Vec<&'g AlloyComponent>,
    pub writers: Vec<&'g AlloyComponent>,
}

pub struct ComponentGraph<'g> {
    components: &'g AlloyComponents,
    expanded_bytes: Cell<usize>,
}

/// The relabeling rules of these components, in order.
pub fn rules_of(steps: &[&AlloyComponent]) -> Vec<AlloyValue> {
    steps.iter().flat_map(|step| step.settings.items_of("rules")).cloned().collect()
}

impl<'g> ComponentGraph<'g> {
    pub fn new(components: &'g AlloyComponents) -> ComponentGraph<'g> {
        ComponentGraph { components, expanded_bytes: Cell::new(0) }
    }

    pub fn target_paths(&self, component: &'g AlloyComponent, depth: usize) -> AlloyResult<Vec<TargetPath<'g>>> {
        let key = if component.role == FileMatch { "path_targets" } else { "targets" };
        let mut paths = Vec::new();
        let mut listed = Vec::new();
        for link in self.required_links(component, key, depth)? {
            if matches!(link.content, AlloyContent::Object(_)) && link.find_reference().is_none() {
                listed.push(link);
                continue;
            }
            let (other, export) = self.resolve(link)?;
            match (other.role, export) {
                (Refused, _) => {}
                (Discovery(_) | HostExporter | OwnExporter | ContainerExporter | ProbeExporter, "targets") => {
                    paths.push(TargetPath { origin: TargetOrigin::Component(other), steps: Vec::new() });
                }
                (TargetRules, "output") | (FileMatch, "targets") => {
                    for mut path in self.target_paths(other, depth + 1)? {
                        path.steps.push(other);
                        paths.push(path);
                    }
                }
                _ => return fail(link.line, format!("{}.{export} is not a list of targets", other.id)),
            }
        }

        if !listed.is_empty() {
            paths.push(TargetPath { origin: TargetOrigin::Listed(listed), steps: Vec::new() });
        }
        Ok(paths)
    }

    pub fn forward_paths(&self, component: &'g AlloyComponent, depth: usize) -> AlloyResult<Vec<ForwardPath<'g>>> {
        let receivers: &[ComponentRole] = match component.role {
            Scrape | SampleRules | SeriesExporter | RemoteWriteSource => &[SampleRules, SampleWriter],
            _ => &[LogStages, LogRules, LogWriter],
        };
        let mut paths = Vec::new();
        let mut writers = Vec::new();
        for link in self.required_links(component, "forward_to", depth)? {
            let (other, export) = self.resolve(link)?;
            match other.role {
                Refused | Unneeded(_) => {}
                role if export != "receiver" || !receivers.contains(&role) => {
                    return fail(link.line, format!("{}.{export} does not receive these rows", other.id));
                }
                LogWriter | SampleWriter => writers.push(other),
                _ => {
                    for mut path in self.forward_paths(other, depth + 1)? {
                        path.steps.insert(0, other);
                        paths.push(path);
                    }
                }
            }
        }

        if !writers.is_empty() {
            paths.push(ForwardPath { steps: Vec::new(), writers });
        }
        Ok(paths)
    }

    /// The rules that the `relabel_rules` of a source refer to.
    pub fn source_rules(&self, source: &AlloyComponent) -> AlloyResult<Vec<AlloyValue>> {
        let mut rules = Vec::new();
        for link in source.links.get("relabel_rules").map(as_list).unwrap_or_default() {
            let (other, export) = self.resolve(link)?;
            if export != "rules" || !matches!(other.role, TargetRules | LogRules | SampleRules) {
                return fail(link.line, format!("{}.{export} is not a list of rules", other.id));
            }
            self.charge(other.settings.memory_bytes(), link.line)?;
            rules.extend(rules_of(&[other]));
        }
        Ok(rules)
    }

    /// Counts memory or work against the limit for the whole file.
    pub fn charge(&self, bytes: usize, line: u32) -> AlloyResult<()> {
        self.expanded_bytes.update(|total| total.saturating_add(bytes));
        if self.expanded_bytes.get() > MAX_EXPANDED_BYTES {
            return fail(
                line,
                format!("the paths through the components take more than {} MiB", MAX_EXPANDED_BYTES >> 20),
            );
        }
        Ok(())
    }

    fn required_links(&self, component: &'g AlloyComponent, key: &str, depth: usize) -> AlloyResult<&'g [AlloyValue]> {
        let Some(value) = component.links.get(key) else {
            return fail(component.links.line, format!("{key} is required"));
        };
        self.follow_links(value, key, depth)
    }

    /// The components that get one signal from an `otelcol` component.
    pub fn output_links(
        &self,
        component: &'g AlloyComponent,
        signal: &str,
        depth: usize,
    ) -> AlloyResult<&'g [AlloyValue]> {
        let Some(output) = component.settings.get("output") else {
            return fail(component.settings.line, "output is required");
        };
        output.get(signal).map_or(Ok(&[]), |value| self.follow_links(value, signal, depth))
    }

    fn follow_links(&self, value: &'g AlloyValue, key: &str, depth: usize) -> AlloyResult<&'g [AlloyValue]> {
        if depth > MAX_PATH_LENGTH {
            return fail(
                value.line,
                format!("{key} leads in a circle, or through more than {MAX_PATH_LENGTH} components"),
            );
        }
        self.charge(as_list(value).len() * LINK_BYTES + value.memory_bytes(), value.line)?;
        Ok(as_list(value))
    }

    /// Returns the component, and the name of its export.
    pub fn resolve<'l>(&self, link: &'l AlloyValue) -> AlloyResult<(&'g AlloyComponent, &'l str)> {
        let AlloyContent::Reference(path) = &link.content else {
            return fail(link.line, "expected the export of a component, or a target with fixed labels");
        };
        let found = path.rsplit_once('.').and_then(|(id, export)| Some((self.components.get(id)?, export)));
        found.map_or_else(|| fail(link.line, format!("no component exports {path}")), Ok)
    }
}

fn as_list(value: &AlloyValue) -> &[AlloyValue] {
    if value.is_zero() || !value.items().is_empty() { value.items() } else { std::slice::from_ref(value) }
}
