//! The troubles of a host, by the metrics of node exporter.

use model::Labels;

/// Writes begin to fail before the last block is taken, and the kernel thrashes before the last page is.
const FULL_DISK_FRACTION: f64 = 0.01;
const EXHAUSTED_MEMORY_FRACTION: f64 = 0.03;

/// A series has points only while there is reason for doubt. The gravest comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum HostSignal {
    /// 1 for a file system that was writable.
    ReadOnly,
    /// The fraction that is free, as for the next two.
    DiskSpace,
    Inodes,
    Memory,
    /// 1 for the systemd unit in the label `name`.
    FailedUnit,
}

impl HostSignal {
    pub(super) fn is_bad(self, value: f64) -> bool {
        match self {
            HostSignal::ReadOnly | HostSignal::FailedUnit => value > 0.0,
            HostSignal::DiskSpace | HostSignal::Inodes => value < FULL_DISK_FRACTION,
            HostSignal::Memory => value < EXHAUSTED_MEMORY_FRACTION,
        }
    }

    pub(super) fn describe(self, labels: &Labels, value: f64) -> String {
        let host = labels.get("node").or(labels.get("instance")).unwrap_or("the host");
        let disk = format!("the disk {} of {host}", labels.value("mountpoint"));
        let used = format!("{:.0}%", 100.0 * (1.0 - value));
        match (self, self.is_bad(value)) {
            (HostSignal::ReadOnly, _) => format!("{disk} has turned read-only"),
            (HostSignal::DiskSpace, true) => format!("{disk} is full"),
            (HostSignal::DiskSpace, false) => format!("{disk} is {used} full"),
            (HostSignal::Inodes, true) => format!("{disk} has run out of inodes"),
            (HostSignal::Inodes, false) => format!("{disk} uses {used} of its inodes"),
            (HostSignal::Memory, true) => format!("{host} has run out of memory"),
            (HostSignal::Memory, false) => format!("{host} uses {used} of its memory"),
            (HostSignal::FailedUnit, _) => format!("{} has failed on {host}", labels.value("name")),
        }
    }
}
