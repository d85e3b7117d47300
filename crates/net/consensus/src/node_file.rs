//! Binds a directory to a node id. A node that ran on another node's directory could vote twice in a term.
//!
//! The file `node` has the id. A damaged digit would give another valid id, so `node.check` repeats it with a checksum.

use crate::error::ConsensusError;
use crate::state_machine::NodeId;
use std::fs;
use std::io;
use std::path::Path;

const ID_FILE: &str = "node";
const CHECK_FILE: &str = "node.check";

/// The node that a directory belongs to; `None` if no host has opened it. Fails if both copies of the id are damaged.
pub fn read_node_id(dir: &Path) -> io::Result<Option<NodeId>> {
    let parse = |text: &str| text.split_whitespace().next()?.parse().ok().map(NodeId);
    let checked = fs::read_to_string(dir.join(CHECK_FILE)).unwrap_or_default();
    if let Some(node) = parse(&checked).filter(|node| checked == text_with_checksum(*node)) {
        return Ok(Some(node));
    }
    match fs::read_to_string(dir.join(ID_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        text => parse(&text?).map(Some).ok_or_else(|| io::Error::other("the file `node` does not contain a node id")),
    }
}

/// Fails if the directory belongs to another node.
pub(crate) fn check_owner(dir: &Path, me: NodeId) -> Result<(), ConsensusError> {
    match read_node_id(dir).map_err(|error| ConsensusError::io("read", dir, &error))? {
        Some(found) if found != me => Err(ConsensusError::WrongNode { dir: dir.to_owned(), found, me }),
        _ => Ok(()),
    }
}

/// Writes the files that are missing or damaged.
pub(crate) fn claim_directory(dir: &Path, me: NodeId) -> Result<(), ConsensusError> {
    check_owner(dir, me)?;
    ensure_content(dir, ID_FILE, &format!("{me}\n"))?;
    // A node must start on a full disk, to free it.
    if let Err(error) = ensure_content(dir, CHECK_FILE, &text_with_checksum(me)) {
        tracing::warn!(%error, "the node id has no second copy until the next start");
    }
    Ok(())
}

fn text_with_checksum(node: NodeId) -> String {
    format!("{node} {:08x}\n", crc32c::crc32c(&node.0.to_le_bytes()))
}

fn ensure_content(dir: &Path, name: &str, text: &str) -> Result<(), ConsensusError> {
    let path = dir.join(name);
    if fs::read(&path).is_ok_and(|stored| stored == text.as_bytes()) {
        return Ok(());
    }
    journal::replace_file(&path, &dir.join("node.tmp"), text.as_bytes())
        .map_err(|error| ConsensusError::io("write", &path, &error))
}
