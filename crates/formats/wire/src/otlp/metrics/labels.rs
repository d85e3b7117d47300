//! The labels of series, from the resource, the scope and the data point.

use super::{MetricTranslation, ReusedBuffers};
use crate::otlp::names::{push_escaped, push_label};
use crate::otlp::symbols::{SymbolIndex, SymbolInterner};
use crate::otlp::value::read_attribute;
use encoding::error::DecodeError;
use encoding::protobuf::ProtobufField;

/// The precedence of a label if there are several of the same name. The lowest rank wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LabelRank {
    /// Labels set by the translation, such as `__name__`, `le` and `job`.
    Own,
    /// From the data point.
    Attribute,
    /// From the resource or the scope.
    Inherited,
}

#[derive(Debug, Clone, Copy)]
pub struct RankedLabel {
    pub name: SymbolIndex,
    pub rank: LabelRank,
    pub value: SymbolIndex,
}

impl MetricTranslation<'_> {
    /// Adds `job`, `instance`, and the resource attributes that the tenant wants as labels of every series.
    pub(super) fn read_resource(&mut self, field: &ProtobufField<'_>) -> Result<(), DecodeError> {
        let mut service = String::new();
        let mut namespace = String::new();
        let mut instance = String::new();
        for part in field.message()?.with_number(1) {
            let part = part?;
            let (key, value) = read_attribute(&part)?;
            let own = match key {
                "service.name" => Some(&mut service),
                "service.namespace" => Some(&mut namespace),
                "service.instance.id" => Some(&mut instance),
                _ => None,
            };
            if let Some(own) = own {
                own.clear();
                value.write_text(own)?;
            }
            let settings = self.settings;
            if settings.promote_all_resource_attributes
                || settings.promote_resource_attributes.iter().any(|name| name == key)
            {
                let label = self.attribute_label(&part, LabelRank::Inherited)?;
                self.inherited.push(label);
            }
        }
        if !service.is_empty() {
            let job = if namespace.is_empty() { service } else { format!("{namespace}/{service}") };
            self.add_inherited_label("job", &job, LabelRank::Own);
        }
        self.add_inherited_label("instance", &instance, LabelRank::Own);
        Ok(())
    }

    pub(super) fn read_scope(&mut self, field: &ProtobufField<'_>) -> Result<(), DecodeError> {
        for part in field.message()? {
            let part = part?;
            match part.number {
                1 => self.add_inherited_label("otel_scope_name", part.text()?, LabelRank::Inherited),
                2 => self.add_inherited_label("otel_scope_version", part.text()?, LabelRank::Inherited),
                3 => {
                    let label = self.prefixed_attribute_label("otel_scope_", &part, LabelRank::Inherited)?;
                    self.inherited.push(label);
                }
                _ => {}
            }
        }
        Ok(())
    }

    pub(super) fn add_inherited_label(&mut self, name: &str, value: &str, rank: LabelRank) {
        if !value.is_empty() {
            self.inherited.push(RankedLabel {
                name: self.symbols.intern(name),
                rank,
                value: self.symbols.intern(value),
            });
        }
    }

    pub(super) fn attribute_label(
        &mut self,
        field: &ProtobufField<'_>,
        rank: LabelRank,
    ) -> Result<RankedLabel, DecodeError> {
        self.prefixed_attribute_label("", field, rank)
    }

    pub(super) fn prefixed_attribute_label(
        &mut self,
        prefix: &str,
        field: &ProtobufField<'_>,
        rank: LabelRank,
    ) -> Result<RankedLabel, DecodeError> {
        let (key, value) = read_attribute(field)?;
        let ReusedBuffers { name, text, .. } = &mut self.buffers;
        name.clear();
        name.push_str(prefix);
        match self.settings.naming.has_escaping() {
            true if prefix.is_empty() => push_label(name, key),
            true => push_escaped(name, key),
            false => name.push_str(key),
        }
        text.clear();
        value.write_text(text)?;
        Ok(RankedLabel { name: self.symbols.intern(name), rank, value: self.symbols.intern(text) })
    }

    /// Sets `sorted` of the buffers to the labels by name, without duplicates and empty values. If several attributes
    /// have the same converted name, their values are joined.
    pub(super) fn sort_labels(&mut self) {
        let MetricTranslation { symbols, labels, buffers, .. } = self;
        let sorted = &mut buffers.sorted;
        sorted.clear();
        sorted.extend(
            labels.iter().filter(|label| label.value != SymbolInterner::EMPTY && label.name != SymbolInterner::EMPTY),
        );
        sorted.sort_by(|a, b| symbols.text(a.name).cmp(symbols.text(b.name)).then(a.rank.cmp(&b.rank)));
        sorted.dedup_by(|next, kept| {
            if next.name != kept.name {
                return false;
            }
            if kept.rank == LabelRank::Attribute && next.rank == LabelRank::Attribute && next.value != kept.value {
                let joined = format!("{};{}", symbols.text(kept.value), symbols.text(next.value));
                kept.value = symbols.intern(&joined);
            }
            true
        });
    }
}
