//! Certificates and authorities that change while connections are open.

use crate::fixture::{
    CLUSTER, TestAuthority, TestCertificate, TestFiles, any_peer, connect, exchange_messages, member, settings_in,
};
use model::Role;
use ouro_identity::{OwnIdentity, ReloadResult};
use std::os::unix::fs::symlink;
use std::time::Duration;

const FIRST: &str = "spiffe://ouro/ingester/first";
const SECOND: &str = "spiffe://ouro/ingester/second";

#[tokio::test]
async fn new_connections_use_the_new_certificate() {
    let ca = TestAuthority::new();
    let files = TestFiles::new(&ca.pem, &ca.member(FIRST));
    let ingester = files.open(Role::Ingester);
    let acceptor = ingester.acceptor();
    let querier = member(&ca, Role::Querier, "q").connector();

    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let watched = ingester.clone();
    let watch = tokio::spawn(async move { watched.watch(async { drop(stopped.await) }).await });

    let (near, far) = connect(&querier, &acceptor, any_peer()).await;
    let mut near = near.unwrap();
    let mut far = far.unwrap();
    assert_eq!(near.1.to_string(), FIRST);

    files.write_pair(&ca.member(SECOND));
    while ingester.stats().reloads == 0 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let (new, _) = connect(&querier, &acceptor, any_peer()).await;
    assert_eq!(new.unwrap().1.to_string(), SECOND);
    assert_eq!(ingester.own_peer().to_string(), SECOND);
    exchange_messages(&mut near, &mut far).await;

    stop.send(()).unwrap();
    watch.await.unwrap();
    assert_eq!(ingester.stats().failed_reloads, 0);
}

#[test]
fn a_partly_written_rotation_is_completed_later() {
    let ca = TestAuthority::new();
    let files = TestFiles::new(&ca.pem, &ca.member(FIRST));
    let ingester = files.open(Role::Ingester);
    let look = || (ingester.reload_files(), ingester.own_peer().name, ingester.stats().failed_reloads);
    let first = |look, failed| (look, "first".to_owned(), failed);
    let next = ca.member(SECOND);
    assert_eq!(look(), first(ReloadResult::Unchanged, 0));

    // First a part of the certificate, then all of it with the old key, then both.
    files.write("tls.crt", &next.certificate[..200]);
    assert_eq!(look(), first(ReloadResult::Incomplete, 0));
    files.write("tls.crt", &next.certificate);
    assert_eq!(look(), first(ReloadResult::Incomplete, 0));
    files.write("tls.key", &next.key);
    assert_eq!(look(), (ReloadResult::Loaded, "second".into(), 0));
    assert_eq!(look(), (ReloadResult::Unchanged, "second".into(), 0));
    assert_eq!(ingester.stats().reloads, 1);
}

#[test]
fn invalid_files_are_reported_once() {
    let ca = TestAuthority::new();
    let other = TestAuthority::new();
    let good = ca.member(FIRST);
    let files = TestFiles::new(&ca.pem, &good);
    let ingester = files.open(Role::Ingester);
    let look = || (ingester.reload_files(), ingester.stats().failed_reloads);
    let mut failed = 0;
    let stranger = other.member(FIRST);
    for bad in [
        ca.member("spiffe://ouro2/ingester/first"),
        ca.member("spiffe://ouro/querier/first"),
        stranger.clone(),
        TestCertificate { certificate: good.certificate.clone(), key: ca.member(FIRST).key },
    ] {
        files.write_pair(&bad);
        assert_eq!(look(), (ReloadResult::Incomplete, failed));
        failed += 1;
        assert_eq!(look(), (ReloadResult::Invalid, failed));
        assert_eq!(look(), (ReloadResult::Invalid, failed));
    }
    std::fs::remove_file(files.path("tls.key")).unwrap();
    assert_eq!(look(), (ReloadResult::Incomplete, failed));
    assert_eq!(look(), (ReloadResult::Invalid, failed + 1));
    assert_eq!(look(), (ReloadResult::Invalid, failed + 1));
    assert_eq!((ingester.own_peer().to_string().as_str(), ingester.stats().reloads), (FIRST, 0));

    // Restoring the old files is not a change. Writing the same invalid files again is a new one.
    for again in [2, 3] {
        files.write_pair(&stranger);
        assert_eq!(look(), (ReloadResult::Incomplete, failed + again - 1));
        assert_eq!(look(), (ReloadResult::Invalid, failed + again));
        if again == 2 {
            files.write_pair(&good);
            assert_eq!(look(), (ReloadResult::Unchanged, failed + again));
        }
    }
    // Rejected files are loaded as soon as they are valid.
    files.write("ca.crt", &other.pem);
    assert_eq!(look(), (ReloadResult::Loaded, failed + 3));
}

/// Kubernetes mounts a directory with links through `..data`, and replaces that link atomically.
#[test]
fn a_swapped_folder_of_links_is_seen() {
    let ca = TestAuthority::new();
    let mount = tempfile::tempdir().unwrap();
    let place = |generation: &str, pair: &TestCertificate| {
        let dir = mount.path().join(generation);
        std::fs::create_dir(&dir).unwrap();
        for (name, text) in [("ca.crt", &ca.pem), ("tls.crt", &pair.certificate), ("tls.key", &pair.key)] {
            std::fs::write(dir.join(name), text).unwrap();
        }
        symlink(generation, mount.path().join("..tmp")).unwrap();
        std::fs::rename(mount.path().join("..tmp"), mount.path().join("..data")).unwrap();
    };
    place("..1", &ca.member(FIRST));
    for name in ["ca.crt", "tls.crt", "tls.key"] {
        symlink(format!("..data/{name}"), mount.path().join(name)).unwrap();
    }
    let ingester = OwnIdentity::open(&settings_in(mount.path()), CLUSTER, Role::Ingester).unwrap();
    assert_eq!(ingester.reload_files(), ReloadResult::Unchanged);
    place("..2", &ca.member(SECOND));
    std::fs::remove_dir_all(mount.path().join("..1")).unwrap();
    assert_eq!(ingester.reload_files(), ReloadResult::Loaded);
    assert_eq!(ingester.own_peer().to_string(), SECOND);
}

/// All members stay connected in each step: trust both authorities, use new certificates, trust only the new authority.
#[tokio::test]
async fn an_authority_is_replaced_without_a_gap() {
    let old = TestAuthority::new();
    let new = TestAuthority::new();
    let both = format!("{}{}", old.pem, new.pem);
    let members = ["spiffe://ouro/ingester/a", "spiffe://ouro/ingester/b"];
    let files = members.map(|uri| TestFiles::new(&old.pem, &old.member(uri)));
    let identities = [files[0].open(Role::Ingester), files[1].open(Role::Ingester)];
    let connected = async || {
        for (from, to) in [(0, 1), (1, 0)] {
            let (near, far) = connect(&identities[from].connector(), &identities[to].acceptor(), any_peer()).await;
            assert_eq!(near.unwrap().1.to_string(), members[to]);
            assert_eq!(far.unwrap().1.to_string(), members[from]);
        }
    };
    connected().await;
    for at in [0, 1] {
        files[at].write("ca.crt", &both);
        assert_eq!(identities[at].reload_files(), ReloadResult::Loaded);
        connected().await;
    }
    for at in [0, 1] {
        files[at].write_pair(&new.member(members[at]));
        assert_eq!(identities[at].reload_files(), ReloadResult::Loaded);
        connected().await;
    }
    for at in [0, 1] {
        files[at].write("ca.crt", &new.pem);
        assert_eq!(identities[at].reload_files(), ReloadResult::Loaded);
        connected().await;
    }
    // A member that still uses the old authority is rejected.
    let late = TestFiles::new(&both, &old.member("spiffe://ouro/querier/late")).open(Role::Querier);
    let (_, far) = connect(&late.connector(), &identities[0].acceptor(), any_peer()).await;
    assert_eq!(far.map(|(_, peer)| peer), Err(ouro_identity::PeerRejection::UnknownAuthority));
}
