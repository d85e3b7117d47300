//! A block that keeps a part which this program cannot decode, after the object that had the part was rewritten.
//!
//! It has the sections byte for byte, so a release that can decode them reads it like any other block.

use control::catalog::ObjectName;

/// Set in the serial number of such a block's name, so that the catalog shows which blocks need a closer look.
pub const CARRIED_SERIAL_BIT: u32 = 1 << 30;

pub fn is_carried_block(name: &str) -> bool {
    matches!(ObjectName::parse(name), Some(ObjectName::Block { serial, .. }) if serial & CARRIED_SERIAL_BIT != 0)
}
