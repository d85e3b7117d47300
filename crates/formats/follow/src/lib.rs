//! Follows a log file as it grows and is rotated.
//!
//! A [`LogFollower`] yields the text of one log across its files, and never waits, so one thread can serve thousands.
//! Its [`LogPosition`] lets a later process continue, also if the log was rotated meanwhile.
//!
//! - `log_file` and `open_file` read plain and compressed files.
//! - `position` has the marks by which files are recognized after they were renamed, copied or compressed.
//! - `rotation` lists the rotated files of a log, with a `folder_cache`.
//! - `copies` tells copies from files with equal lines.
//! - `file_queue` has the files that are still to be read, and `search` finds them on disk.
//! - `follower` reads them in turn with a `file_reader`, and searches again when the `path_stamp` changes.
//! - `foreign_offset` takes over where another program has stopped.

mod copies;
mod file_queue;
mod file_reader;
mod folder_cache;
mod follower;
mod foreign_offset;
mod log_file;
mod open_file;
mod path_stamp;
mod position;
mod rotation;
mod search;

pub use copies::PreviousFile;
pub use file_queue::{FileClaim, FileEnd, FollowLoss, LossCause};
pub use folder_cache::FolderCache;
pub use follower::{CurrentFile, FollowEvent, LogFollower, MissingLogPolicy};
pub use log_file::{FileIdentity, LogFile};
pub use open_file::{FollowError, OpenFile};
pub use position::LogPosition;
pub use rotation::{has_files, is_compressed_name, live_names};
pub use search::OtherClaims;
