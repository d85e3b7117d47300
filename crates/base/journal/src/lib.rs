//! The log on disk that all Raft groups of a node share.
//!
//! A [`Journal`] has one owner. It appends a [`JournalRound`], which holds records of any groups, and syncs once per
//! round. Records are stored in preallocated, recycled files; memory holds only the position and term of each entry. A
//! [`JournalReader`] reads entries from other threads. An [`EntryHandle`] keeps one entry readable for as long as it
//! exists. [`Journal::reclaim_space`] frees files that only a few entries keep.
//!
//! After a crash, the last round is either complete or absent, and every acknowledged round is present. Bytes that are
//! invalid anywhere else cause [`JournalError::Corrupt`], never a silently shorter log. A [`JournalSurvey`] reads
//! what is left of such a journal. ARCHITECTURE.md describes the format and its reasons.

mod damage;
mod disk_space;
mod durable_file;
mod entry_handle;
mod error;
#[doc(hidden)]
pub mod faults;
mod file_index;
mod file_pool;
mod file_recycler;
mod group_log;
mod index;
mod journal;
mod journal_dir;
mod journal_file;
mod last_file;
mod open;
mod reader;
mod record;
mod round;
mod settings;

pub use damage::entries::{EntryDamage, EntryRemains};
pub use damage::flipped_bit::correct_flipped_bit;
pub use damage::survey::{JournalGap, JournalSurvey};
pub use disk_space::DiskSpace;
pub use durable_file::replace_file;
pub use entry_handle::EntryHandle;
pub use error::JournalError;
pub use journal::{Journal, JournalCounters};
pub use open::{GroupLog, OpenedJournal};
pub use reader::{JournalEntry, JournalReader};
pub use round::JournalRound;
pub use settings::JournalSettings;
