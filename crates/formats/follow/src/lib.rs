//! Follows log files as they grow and are rotated. Each byte that is appended to one is read once, whatever the file
//! is called.
//!
//! A *log* is a path, with all files that have been there. A [`LogSet`] gives each file to one log. The log's
//! [`LogFollower`] yields their text and never waits, so one thread can serve thousands. Its [`LogPosition`] lets a
//! later process continue.
//!
//! - `log_file` and `open_file` read plain and compressed files.
//! - A `file_mark` recognizes a file after it was renamed, copied or compressed. A `position` has those of a log.
//! - A `tracked_file` notices by its `path_stamp` that it has grown, moved or was truncated.
//! - `follower` reads the files of a log with a `file_reader`, and yields `events`. `upkeep` checks and closes them.
//! - `rotation` lists files with related names, through a `folder_cache`.
//! - `search` decides what such files are: known ones, `copies`, or new text.
//! - `log_set` starts the searches.
//! - `foreign_offset` takes over where another program has stopped.

mod copies;
mod events;
mod file_mark;
mod file_reader;
mod folder_cache;
mod follower;
mod foreign_offset;
mod log_file;
mod log_set;
mod open_file;
mod options;
mod path_stamp;
mod position;
mod rotation;
mod search;
mod tracked_file;
mod upkeep;

pub use copies::PreviousFile;
pub use events::{FileEnd, FileId, FollowEvent, FollowLoss, LossCause};
pub use folder_cache::FolderCache;
pub use follower::{CurrentFile, LogFollower};
pub use log_file::{FileIdentity, LogFile};
pub use log_set::{LogId, LogSet, LogSetChanges};
pub use open_file::FollowError;
pub use options::{FollowOptions, LogKind, PathSelection};
pub use position::{LogMarks, LogNotes, LogPosition};
pub use rotation::has_files;
