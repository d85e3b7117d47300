//! The names of objects in the bucket. A name is never reused: its term or epoch includes the id of a history.

use model::{ShardId, Signal, TenantId};
use std::fmt;

/// The folders of segments and blocks. Derived objects lie among the blocks, where older releases ignore them.
pub const OBJECT_FOLDERS: [&str; 2] = ["segments", "blocks"];
/// The most bytes of a tenant in a name. Longer ones are cut; epoch and serial number still make the name unique.
const MAX_TENANT_BYTES: usize = 100;

/// Returns how the names of a tenant's blocks and derived objects begin. Very long tenants can have the same prefix.
pub fn block_prefix(tenant: &TenantId) -> String {
    format!("blocks/{}/", tenant_folder(tenant))
}

pub fn segment_folder(shard: ShardId) -> String {
    format!("segments/{shard}")
}

pub fn is_derived(name: &str) -> bool {
    matches!(ObjectName::parse(name), Some(ObjectName::Derived { .. }))
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ObjectName {
    /// A segment with the log entries `after < index <= through` of a shard, written by the leader of `term`.
    Segment { shard: ShardId, after: u64, through: u64, term: u64 },
    /// A block, written under the lease of `epoch`, whose holder counts `serial`. The tenant is encoded by
    /// `tenant_folder`.
    Block { tenant: String, signal: Signal, epoch: u64, serial: u32 },
    /// A derived object, the only one that was written under the lease of `epoch`.
    Derived { tenant: String, signal: Signal, kind: String, epoch: u64 },
}

impl ObjectName {
    pub fn block(tenant: &TenantId, signal: Signal, epoch: u64, serial: u32) -> ObjectName {
        ObjectName::Block { tenant: tenant_folder(tenant), signal, epoch, serial }
    }

    pub fn derived(tenant: &TenantId, signal: Signal, kind: &str, epoch: u64) -> ObjectName {
        ObjectName::Derived { tenant: tenant_folder(tenant), signal, kind: kind.to_owned(), epoch }
    }

    /// Parses a name. Returns None if it is no segment, block or derived object.
    pub fn parse(text: &str) -> Option<ObjectName> {
        let parts: Vec<&str> = text.split('/').collect();
        let hex = |text: &str| u64::from_str_radix(text, 16).ok();
        match parts[..] {
            ["segments", shard, file] => {
                let (signal, index) = shard.rsplit_once('-')?;
                let shard = ShardId::new(Signal::from_name(signal)?, index.parse().ok()?);
                let mut numbers = file.strip_suffix(".seg")?.splitn(3, '-').map(hex);
                let after = numbers.next()??;
                let through = numbers.next()??;
                let term = numbers.next()??;
                Some(ObjectName::Segment { shard, after, through, term })
            }
            ["blocks", tenant, signal, file] if file.ends_with(".drv") => {
                let (epoch, kind) = file.strip_suffix(".drv")?.split_once('.')?;
                let epoch = hex(epoch)?;
                let signal = Signal::from_name(signal)?;
                Some(ObjectName::Derived { tenant: tenant.to_owned(), signal, kind: kind.to_owned(), epoch })
            }
            ["blocks", tenant, signal, file] => {
                let (epoch, serial) = file.strip_suffix(".blk")?.split_once('-')?;
                let epoch = hex(epoch)?;
                let serial = u32::from_str_radix(serial, 16).ok()?;
                Some(ObjectName::Block { tenant: tenant.to_owned(), signal: Signal::from_name(signal)?, epoch, serial })
            }
            _ => None,
        }
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ObjectName::Segment { shard, after, through, term } => {
                write!(f, "{}/{after:016x}-{through:016x}-{term:x}.seg", segment_folder(*shard))
            }
            ObjectName::Block { tenant, signal, epoch, serial } => {
                write!(f, "blocks/{tenant}/{signal}/{epoch:016x}-{serial:08x}.blk")
            }
            ObjectName::Derived { tenant, signal, kind, epoch } => {
                write!(f, "blocks/{tenant}/{signal}/{epoch:016x}.{kind}.drv")
            }
        }
    }
}

/// Encodes a tenant as a path component: all bytes but letters, digits, `-` and `_` become `=XX`, so that no store or
/// file system interprets them. Cut after `MAX_TENANT_BYTES`.
pub(crate) fn tenant_folder(tenant: &TenantId) -> String {
    let mut out = String::new();
    for byte in tenant.as_str().bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' => out.push(char::from(byte)),
            other => out.push_str(&format!("={other:02X}")),
        }
    }
    out.truncate(MAX_TENANT_BYTES); // ASCII only, so this cannot split a character
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_back() {
        let shard = ShardId::new(Signal::Metrics, 12);
        let segment = ObjectName::Segment { shard, after: 5, through: u64::MAX, term: 31 };
        assert_eq!(segment.to_string(), "segments/metrics-12/0000000000000005-ffffffffffffffff-1f.seg");
        let tenant = TenantId::new("Team_7-a.b*c'(d)!").expect("a name");
        let block = ObjectName::block(&tenant, Signal::Logs, 10, 255);
        let want = "blocks/Team_7-a=2Eb=2Ac=27=28d=29=21/logs/000000000000000a-000000ff.blk";
        assert_eq!(block.to_string(), want);
        let long = ObjectName::block(&TenantId::new(&"(".repeat(150)).expect("a name"), Signal::Logs, 1, 1);
        assert!(long.to_string().len() < 200, "a file name has at most 255 bytes");
        for name in [segment, block, long, ObjectName::derived(&tenant, Signal::Logs, "index1", 10)] {
            assert_eq!(ObjectName::parse(&name.to_string()), Some(name));
        }
        for foreign in ["", "segments", "segments/logs-0/readme", "segments/spans-0/1-2-3.seg", "blocks/a/logs/1.blk"] {
            assert_eq!(ObjectName::parse(foreign), None, "{foreign}");
        }
    }
}
