//! An immutable list of the cluster's members.

use crate::member::ClusterMember;
use crate::member_identity::MemberIdentity;
use model::Role;
use serde::Serialize;
use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// Each change creates a new list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct MemberList {
    /// Live members including this process, sorted by name.
    live: Vec<Arc<ClusterMember>>,
    down: Vec<LostMember>,
    conflicts: Vec<MemberConflict>,
    #[serde(skip)]
    unsupported: Vec<Arc<ClusterMember>>,
    /// Positions in `live`, by id.
    #[serde(skip)]
    ids: Vec<(u64, usize)>,
}

/// A member that was lost or left within the last minutes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LostMember {
    pub member: Arc<ClusterMember>,
    /// Unix time in milliseconds at which this process noticed it.
    pub since: u64,
}

/// Two live members that claim the same name, address or id. This is normal for some seconds after a member returned
/// with another name or id; otherwise one of them is misconfigured.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MemberConflict {
    /// The one with the higher incarnation, which is in the list.
    pub kept: Arc<ClusterMember>,
    /// The other one, which is not in the list.
    pub hidden: Arc<ClusterMember>,
}

impl LostMember {
    /// Whether it left deliberately.
    pub fn has_left(&self) -> bool {
        self.member.draining
    }
}

impl MemberList {
    /// The live members, sorted by name.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Arc<ClusterMember>> {
        self.live.iter()
    }

    pub fn len(&self) -> usize {
        self.live.len()
    }

    pub fn is_empty(&self) -> bool {
        self.live.is_empty()
    }

    pub fn by_name(&self, name: &str) -> Option<&Arc<ClusterMember>> {
        let at = self.live.binary_search_by(|member| member.name.as_str().cmp(name)).ok()?;
        self.live.get(at)
    }

    pub fn by_id(&self, id: u64) -> Option<&Arc<ClusterMember>> {
        let at = self.ids.binary_search_by_key(&id, |(id, _)| *id).ok()?;
        self.live.get(self.ids.get(at)?.1)
    }

    /// The live members with this role, sorted by name.
    pub fn with_role(&self, role: Role) -> impl Iterator<Item = &Arc<ClusterMember>> {
        self.live.iter().filter(move |member| member.role == role)
    }

    /// The members lost within the last minutes, sorted by name.
    pub fn down(&self) -> &[LostMember] {
        &self.down
    }

    /// The running members that were refused for their version.
    pub fn unsupported(&self) -> &[Arc<ClusterMember>] {
        &self.unsupported
    }

    pub(crate) fn with_unsupported(self, unsupported: Vec<Arc<ClusterMember>>) -> MemberList {
        MemberList { unsupported, ..self }
    }

    pub fn conflicts(&self) -> &[MemberConflict] {
        &self.conflicts
    }

    /// The process that replaces `member` in the list, because it claims the same name, address or id and started
    /// later.
    pub fn rival_of(&self, member: &ClusterMember) -> Option<&Arc<ClusterMember>> {
        let is = |hidden: &ClusterMember| {
            (hidden.id, &hidden.name, &hidden.address) == (member.id, &member.name, &member.address)
        };
        self.conflicts.iter().find(|conflict| is(&conflict.hidden)).map(|conflict| &conflict.kept)
    }

    /// If members share an address or id, only the winner is listed. So a member that returns with another name
    /// replaces its earlier entry before that one is detected as lost.
    ///
    /// `down` has the time since the Unix epoch at which each member was lost.
    pub(crate) fn new(
        live: Vec<MemberIdentity>,
        down: impl Iterator<Item = (MemberIdentity, Duration)>,
        rival: Option<MemberConflict>,
    ) -> MemberList {
        let mut conflicts: Vec<MemberConflict> = rival.into_iter().collect();
        let live = resolve_conflicts(live, |member| member.address.clone(), &mut conflicts);
        let mut live = resolve_conflicts(live, |member| member.id, &mut conflicts);
        live.sort_unstable_by(|a, b| a.member().name.cmp(&b.member().name));
        let live: Vec<Arc<ClusterMember>> = live.iter().map(|identity| identity.member().clone()).collect();
        let mut ids: Vec<(u64, usize)> = live.iter().enumerate().map(|(at, member)| (member.id, at)).collect();
        ids.sort_unstable();
        let mut down: Vec<LostMember> = down
            .map(|(identity, since)| {
                let since = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
                LostMember { member: identity.member().clone(), since }
            })
            .collect();
        down.sort_by(|a, b| a.member.name.cmp(&b.member.name));
        MemberList { live, down, conflicts, unsupported: Vec::new(), ids }
    }
}

fn resolve_conflicts<K: std::hash::Hash + Eq>(
    identities: Vec<MemberIdentity>,
    key: impl Fn(&ClusterMember) -> K,
    conflicts: &mut Vec<MemberConflict>,
) -> Vec<MemberIdentity> {
    let mut kept: HashMap<K, MemberIdentity> = HashMap::with_capacity(identities.len());
    let mut hidden = Vec::new();
    for identity in identities {
        let key = key(identity.member());
        match kept.get_mut(&key) {
            Some(held) if identity.wins_over(held) => hidden.push((key, std::mem::replace(held, identity))),
            Some(_) => hidden.push((key, identity)),
            None => _ = kept.insert(key, identity),
        }
    }
    for (key, identity) in hidden {
        if let Some(winner) = kept.get(&key) {
            conflicts.push(MemberConflict { kept: winner.member().clone(), hidden: identity.member().clone() });
        }
    }
    kept.into_values().collect()
}

impl MemberConflict {
    /// The property that both claim, for messages.
    pub fn shared_property(&self) -> &'static str {
        match (self.kept.name.cmp(&self.hidden.name), self.kept.address.cmp(&self.hidden.address)) {
            (Ordering::Equal, _) => "name",
            (_, Ordering::Equal) => "address",
            _ => "id",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity(id: u64, name: &str, address: &str, role: Role, incarnation: u64) -> MemberIdentity {
        MemberIdentity::new(ClusterMember {
            id,
            name: name.to_owned(),
            role,
            zone: "a".to_owned(),
            address: address.to_owned(),
            version: "1".to_owned(),
            incarnation,
            draining: false,
        })
    }

    fn names<'a>(members: impl Iterator<Item = &'a Arc<ClusterMember>>) -> Vec<&'a str> {
        members.map(|member| member.name.as_str()).collect()
    }

    #[test]
    fn members_are_found_by_name_id_and_role() {
        let members = MemberList::new(
            vec![
                identity(3, "q", "h:1", Role::Querier, 1),
                identity(9, "b", "h:2", Role::Ingester, 1),
                identity(1, "a", "h:3", Role::Ingester, 1),
            ],
            [(identity(4, "gone", "h:4", Role::Ruler, 1), Duration::from_millis(5))].into_iter(),
            None,
        );
        assert_eq!(names(members.iter()), ["a", "b", "q"]);
        assert_eq!(names(members.with_role(Role::Ingester)), ["a", "b"]);
        assert_eq!(members.by_name("q").map(|member| member.id), Some(3));
        assert_eq!(members.by_id(9).map(|member| member.name.as_str()), Some("b"));
        assert_eq!((members.by_name("gone"), members.by_id(4)), (None, None));
        assert_eq!(members.down()[0].since, 5);
        let json = serde_json::to_value(&members).expect("JSON");
        assert_eq!(json["live"][0]["name"], "a");
        assert_eq!(json["down"][0]["member"]["name"], "gone");
        assert_eq!(json["ids"], serde_json::Value::Null);
    }

    #[test]
    fn the_later_member_wins_an_address_or_id() {
        let live = vec![
            identity(1, "old", "h:1", Role::Ingester, 1),
            identity(2, "new", "h:1", Role::Ingester, 2),
            identity(3, "copied", "h:3", Role::Ingester, 7),
            identity(3, "original", "h:4", Role::Ingester, 6),
        ];
        let members = MemberList::new(live, std::iter::empty(), None);
        assert_eq!(names(members.iter()), ["copied", "new"]);
        let mut claims: Vec<_> =
            members.conflicts().iter().map(|c| (c.shared_property(), c.hidden.name.as_str())).collect();
        claims.sort_unstable();
        assert_eq!(claims, [("address", "old"), ("id", "original")]);
        for conflict in members.conflicts() {
            assert_eq!(members.rival_of(&conflict.hidden), Some(&conflict.kept));
            assert_eq!(members.rival_of(&conflict.kept), None);
        }
    }
}
