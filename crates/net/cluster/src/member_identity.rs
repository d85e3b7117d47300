//! A member's identity in `foca`: its encoded bytes and a hash of its name, which is the same for all runs of the
//! member.

use crate::member::ClusterMember;
use model::Role;
use std::fmt;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// Maximum length of an encoded member in bytes, with space for fields of later versions.
pub(crate) const MAX_MEMBER_BYTES: usize = 360;
/// Above any clock, and far below the overflow of additions.
const MAX_INCARNATION: u64 = 1 << 62;
const DRAINING_FLAG: u8 = 1;

/// The hash of a member's name. The chance that two of ten thousand names collide is 1 in 10^11. `foca` uses it as the
/// address, so one name is one member, whatever its id, host or port.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct NameHash(u64);

impl NameHash {
    /// Assigns each name to one of `count` parts.
    pub(crate) fn part(self, count: usize) -> usize {
        self.0 as usize % count
    }
}

/// Cheap to clone and compare. Two identities are equal if their bytes are.
#[derive(Clone)]
pub(crate) struct MemberIdentity {
    name: NameHash,
    inner: Arc<MemberIdentityData>,
}

struct MemberIdentityData {
    member: Arc<ClusterMember>,
    /// The bytes as received. Fields that later versions append are kept and passed on.
    bytes: Box<[u8]>,
    digest: u64,
}

impl MemberIdentity {
    /// The texts of `member` must be valid.
    pub(crate) fn new(member: ClusterMember) -> MemberIdentity {
        let bytes = encode(&member);
        MemberIdentity::from_parts(member, bytes.into_boxed_slice())
    }

    /// Returns `None` if the bytes are not a valid member.
    pub(crate) fn decode(bytes: &[u8]) -> Option<MemberIdentity> {
        Some(MemberIdentity::from_parts(decode(bytes)?, bytes.into()))
    }

    fn from_parts(member: ClusterMember, bytes: Box<[u8]>) -> MemberIdentity {
        let name = NameHash(xxh3_64(member.name.as_bytes()));
        let digest = xxh3_64(&bytes);
        MemberIdentity { name, inner: Arc::new(MemberIdentityData { member: Arc::new(member), bytes, digest }) }
    }

    /// The same process with a new draining state, and an incarnation above its own and `floor`.
    pub(crate) fn renewed(&self, floor: u64, draining: bool) -> MemberIdentity {
        let incarnation = self.incarnation().max(floor).saturating_add(1).min(MAX_INCARNATION);
        MemberIdentity::new(ClusterMember { incarnation, draining, ..ClusterMember::clone(self.member()) })
    }

    pub(crate) fn name(&self) -> NameHash {
        self.name
    }

    pub(crate) fn member(&self) -> &Arc<ClusterMember> {
        &self.inner.member
    }

    pub(crate) fn address(&self) -> &str {
        &self.inner.member.address
    }

    pub(crate) fn incarnation(&self) -> u64 {
        self.inner.member.incarnation
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.inner.bytes
    }

    /// A hash of the bytes.
    pub(crate) fn digest(&self) -> u64 {
        self.inner.digest
    }

    /// Decides which of two identities wins that claim one name, address or id. All members decide equally.
    pub(crate) fn wins_over(&self, other: &MemberIdentity) -> bool {
        let key = |identity: &MemberIdentity| (identity.incarnation(), identity.inner.member.id);
        key(self).cmp(&key(other)).then_with(|| self.bytes().cmp(other.bytes())).is_gt()
    }
}

impl PartialEq for MemberIdentity {
    fn eq(&self, other: &MemberIdentity) -> bool {
        self.name == other.name && (Arc::ptr_eq(&self.inner, &other.inner) || self.bytes() == other.bytes())
    }
}

impl Eq for MemberIdentity {}

impl fmt::Debug for MemberIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ClusterMember { name, incarnation, .. } = &*self.inner.member;
        write!(f, "{name}@{incarnation}")
    }
}

impl foca::Identity for MemberIdentity {
    type Addr = NameHash;

    /// Only `Gossip` creates new identities, after it has checked the current owner of the name.
    fn renew(&self) -> Option<MemberIdentity> {
        None
    }

    fn addr(&self) -> NameHash {
        self.name
    }

    fn win_addr_conflict(&self, adversary: &MemberIdentity) -> bool {
        self.wins_over(adversary)
    }
}

/// The encoding: `id` and `incarnation` (8 bytes each, little-endian), role, flags (a byte each), then name, zone,
/// address and version (a length byte and the text), then any fields of later versions.
fn encode(member: &ClusterMember) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(96);
    bytes.extend(member.id.to_le_bytes());
    bytes.extend(member.incarnation.to_le_bytes());
    bytes.extend([role_byte(member.role), if member.draining { DRAINING_FLAG } else { 0 }]);
    for text in [&member.name, &member.zone, &member.address, &member.version] {
        bytes.push(text.len() as u8);
        bytes.extend(text.as_bytes());
    }
    bytes
}

fn decode(bytes: &[u8]) -> Option<ClusterMember> {
    if bytes.len() > MAX_MEMBER_BYTES {
        return None;
    }
    let (id, rest) = bytes.split_first_chunk()?;
    let (incarnation, rest) = rest.split_first_chunk()?;
    let ([role, flags], mut rest) = rest.split_first_chunk()?;
    let mut text = || {
        let (length, after) = rest.split_first()?;
        let (text, after) = after.split_at_checked(usize::from(*length))?;
        rest = after;
        std::str::from_utf8(text).ok().map(str::to_owned)
    };
    let member = ClusterMember {
        id: u64::from_le_bytes(*id),
        incarnation: u64::from_le_bytes(*incarnation),
        role: role_of(*role)?,
        draining: flags & DRAINING_FLAG != 0,
        name: text()?,
        zone: text()?,
        address: text()?,
        version: text()?,
    };
    (member.incarnation <= MAX_INCARNATION && member.check().is_ok()).then_some(member)
}

fn role_byte(role: Role) -> u8 {
    match role {
        Role::Distributor => 1,
        Role::Ingester => 2,
        Role::Querier => 3,
        Role::Compactor => 4,
        Role::Ruler => 5,
    }
}

fn role_of(byte: u8) -> Option<Role> {
    Role::ALL.into_iter().find(|role| role_byte(*role) == byte)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::{ADDRESS_LIMIT, NAME_LIMIT, VERSION_LIMIT, ZONE_LIMIT};

    fn member(name: &str, incarnation: u64) -> ClusterMember {
        ClusterMember {
            id: 7,
            name: name.to_owned(),
            role: Role::Ingester,
            zone: "a".to_owned(),
            address: "10.0.0.1:4100".to_owned(),
            version: "0.1.0".to_owned(),
            incarnation,
            draining: true,
        }
    }

    #[test]
    fn members_decode_as_encoded() {
        for role in Role::ALL {
            let member = ClusterMember { role, ..member("ingester-0", 1_800_000_000_000) };
            let identity = MemberIdentity::new(member.clone());
            assert_eq!(
                MemberIdentity::decode(identity.bytes()).map(|read| read.member().clone()),
                Some(Arc::new(member))
            );
        }
        let address = format!("{}:4100", "h".repeat(ADDRESS_LIMIT - 5));
        let zone = "z".repeat(ZONE_LIMIT);
        let version = "v".repeat(VERSION_LIMIT);
        let longest =
            MemberIdentity::new(ClusterMember { address, zone, version, ..member(&"n".repeat(NAME_LIMIT), 1) });
        assert_eq!(longest.bytes().len(), 274);
        assert!(MemberIdentity::decode(longest.bytes()).is_some());
    }

    #[test]
    fn fields_of_a_later_version_are_kept() {
        let bytes = [encode(&member("a", 1)), b"more".to_vec()].concat();
        let identity = MemberIdentity::decode(&bytes).expect("a member");
        assert_eq!(identity.bytes(), bytes);
        assert_ne!(identity, MemberIdentity::new(member("a", 1)));
    }

    #[test]
    fn truncated_and_invalid_members_are_rejected() {
        let bytes = encode(&member("a", 1));
        for cut in 0..bytes.len() {
            assert!(MemberIdentity::decode(&bytes[..cut]).is_none(), "{cut} bytes");
        }
        assert!(MemberIdentity::decode(&encode(&member("", 1))).is_none());
        assert!(MemberIdentity::decode(&encode(&member("a", u64::MAX))).is_none());
        assert!(MemberIdentity::decode(&[encode(&member("a", 1)), vec![0; MAX_MEMBER_BYTES]].concat()).is_none());
        let mut role = bytes;
        role[16] = 9;
        assert!(MemberIdentity::decode(&role).is_none());
    }

    #[test]
    fn the_higher_incarnation_wins() {
        let old = MemberIdentity::new(member("a", 1));
        let new = MemberIdentity::new(member("a", 2));
        assert!(new.wins_over(&old) && !old.wins_over(&new) && !old.wins_over(&old.clone()));
        let renewed = old.renewed(5, false);
        assert_eq!((renewed.incarnation(), renewed.member().draining), (6, false));
        assert!(renewed.wins_over(&new));
        let twin = MemberIdentity::new(ClusterMember { id: 8, ..member("a", 1) });
        assert!(twin.wins_over(&old) && !old.wins_over(&twin));
    }
}
