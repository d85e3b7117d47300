//! Creates certificate authorities and member certificates, for development and for small installations without an
//! issuer of their own.

use crate::args::{CertsSubcommand, IssueArgs};
use anyhow::Context;
use identity::{CertificateAuthority, OwnIdentity};
use model::Role;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// Validity of the certificates of `ouro dev`, in days.
const DEV_CERTIFICATE_DAYS: u32 = 30;
const DAY: Duration = Duration::from_secs(24 * 3600);

pub fn run_certs_command(command: &CertsSubcommand) -> anyhow::Result<()> {
    match command {
        CertsSubcommand::Init { dir, cluster } => {
            if let Ok(authority) = CertificateAuthority::open(dir) {
                let path = dir.join("ca.crt");
                let of = authority.cluster();
                anyhow::ensure!(of == cluster, "{} exists and is the authority of cluster {of:?}", path.display());
                println!("{} exists and is the authority of cluster {cluster:?}", path.display());
                return Ok(());
            }
            CertificateAuthority::init(dir, cluster)?;
            println!(
                "created {}, the authority of cluster {cluster:?}; keep ca.key secret",
                dir.join("ca.crt").display()
            );
            println!("  next           ouro certs issue ingester ingester-0 --dir {}", dir.display());
        }
        CertsSubcommand::Issue(IssueArgs { role, name, dir, days, hosts }) => {
            let authority = CertificateAuthority::open(dir)
                .with_context(|| format!("no authority; create one with `ouro certs init --dir {}`", dir.display()))?;
            let path = dir.join(format!("{name}.crt"));
            if let Some((existing, left)) = find_valid_certificate(dir, authority.cluster(), name) {
                anyhow::ensure!(existing == *role, "{} exists and is valid for the role {existing}", path.display());
                // Certificates that expire soon are renewed, so that this command can run before every start.
                if left > DAY * *days / 3 {
                    let left = left.as_secs() / DAY.as_secs();
                    println!("{} exists and is valid for {left} more days", path.display());
                    return Ok(());
                }
            }
            authority.issue(*role, name, *days, hosts)?.write(dir)?;
            println!(
                "created {}, valid for {days} days: {role} {name} of cluster {:?}",
                path.display(),
                authority.cluster()
            );
        }
    }
    Ok(())
}

/// Returns role and remaining validity of a member's certificate, if other members of the cluster would accept it now.
fn find_valid_certificate(dir: &Path, cluster: &str, name: &str) -> Option<(Role, Duration)> {
    let [ca, certificate, key] = ["ca.crt", &format!("{name}.crt"), &format!("{name}.key")].map(|file| dir.join(file));
    let settings = identity::TlsSettings { ca, certificate, key, ..identity::TlsSettings::default() };
    let open =
        |role: Role| OwnIdentity::open(&settings, cluster, role).ok().filter(|opened| opened.own_peer().name == name);
    let opened = Role::ALL.into_iter().find_map(open)?;
    Some((opened.own_peer().role, opened.expires_at().duration_since(SystemTime::now()).ok()?))
}

/// Opens the authority in a folder, or creates it, and issues certificates for the members.
pub fn issue_dev_certificates<'a>(
    dir: &Path,
    cluster: &str,
    members: impl Iterator<Item = (Role, &'a str)>,
) -> anyhow::Result<()> {
    let authority = match dir.join("ca.crt").exists() {
        true => CertificateAuthority::open(dir)?,
        false => CertificateAuthority::init(dir, cluster)?,
    };
    for (role, name) in members {
        authority.issue(role, name, DEV_CERTIFICATE_DAYS, &[])?.write(dir)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn init(dir: &Path, cluster: &str) -> anyhow::Result<()> {
        run_certs_command(&CertsSubcommand::Init { dir: dir.to_owned(), cluster: cluster.to_owned() })
    }

    fn issue(dir: &Path, role: Role, days: u32) -> anyhow::Result<()> {
        let name = "m".to_owned();
        let dir = dir.to_owned();
        run_certs_command(&CertsSubcommand::Issue(IssueArgs { role, name, dir, days, hosts: Vec::new() }))
    }

    #[test]
    fn valid_certificates_are_kept() {
        let folder = tempfile::tempdir().expect("a folder");
        let dir = folder.path();
        let all = || ["ca.crt", "ca.key", "m.crt", "m.key"].map(|name| fs::read(dir.join(name)).expect("a file"));
        init(dir, "ouro").expect("made");
        issue(dir, Role::Querier, 3).expect("made");
        let made = all();
        init(dir, "ouro").expect("kept");
        issue(dir, Role::Querier, 3).expect("kept");
        let other = init(dir, "other").expect_err("of another cluster").to_string();
        assert!(other.contains("\"ouro\"") && other.contains("ca.crt"), "{other}");
        let other = issue(dir, Role::Ruler, 3).expect_err("of another role").to_string();
        assert!(other.contains("querier") && other.contains("m.crt"), "{other}");
        assert_eq!(all(), made);
        issue(dir, Role::Querier, 30).expect("renewed, since it lasts for less than a third of that");
        assert_ne!(all(), made);
    }

    #[test]
    fn damaged_certificates_are_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let dir = folder.path();
        init(dir, "ouro").expect("made");
        fs::write(dir.join("m.crt"), "torn").expect("written");
        issue(dir, Role::Querier, 3).expect("made");
        assert_eq!(find_valid_certificate(dir, "ouro", "m").map(|(role, _)| role), Some(Role::Querier));
        fs::remove_file(dir.join("ca.key")).expect("removed");
        let half = init(dir, "ouro").expect_err("an incomplete authority is not replaced").to_string();
        assert!(half.contains("ca.crt"), "{half}");
    }
}
