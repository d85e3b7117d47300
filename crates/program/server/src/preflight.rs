//! `--check`: checks that the folders, files and stores that the settings name are usable on this machine. Creates and
//! changes nothing, and does not use the network.

use crate::settings::OuroSettings;
use identity::OwnIdentity;
use model::Role;
use objects::ObjectStorage;
use rustix::fs::Access;
use std::path::Path;

/// The result of a check.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PreflightFindings {
    /// Problems that would make the start fail, or disable a configured feature.
    pub problems: Vec<String>,
    /// Flaws that do not prevent the start.
    pub warnings: Vec<String>,
    /// Paths that were not checked, because the settings seem to be for another machine.
    pub skipped: Vec<String>,
}

/// Checks the settings of a cluster member with this role, or of a single process.
pub fn check_resources(settings: &OuroSettings, role: Option<Role>) -> PreflightFindings {
    let mut findings = PreflightFindings::default();
    if role.is_none_or(|role| matches!(role, Role::Ingester | Role::Compactor)) {
        findings.check_folder("data", &settings.data);
    }
    if role.is_none_or(|role| matches!(role, Role::Ingester | Role::Compactor | Role::Querier)) {
        findings.check_store(settings);
    }
    if role.is_none_or(|role| role == Role::Ruler) {
        findings.check_rules(&settings.ruler);
    }
    findings.problems.extend(settings.http.tls.check_files().err().map(|error| error.to_string()));
    findings.problems.extend(access::gate::check_access_files(&settings.access));
    if let Some(role) = role {
        findings.check_certificate(settings, role);
    }
    findings
}

impl PreflightFindings {
    fn add_problem(&mut self, key: &str, why: impl std::fmt::Display) {
        self.problems.push(format!("{key}: {why}"));
    }

    /// Checks a folder that must be writable, and that the server creates if it does not exist.
    fn check_folder(&mut self, key: &str, folder: &Path) {
        let whole = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
        let Some(existing) = whole.ancestors().find(|path| path.exists()) else { return };
        let verb = if existing == whole { "write to" } else { "create" };
        let outcome = match existing.is_dir() {
            true => rustix::fs::access(existing, Access::WRITE_OK | Access::EXEC_OK).map_err(|e| e.to_string()),
            false => Err(format!("{} is not a folder", existing.display())),
        };
        match outcome {
            Ok(()) => {}
            Err(_) if existing.parent().is_none() => self.add_skipped(key, folder),
            Err(why) => self.add_problem(key, format_args!("cannot {verb} {}: {why}", folder.display())),
        }
    }

    fn check_store(&mut self, settings: &OuroSettings) {
        let url = &settings.objects.url;
        match url.strip_prefix("file://") {
            Some(folder) if folder.starts_with('/') => self.check_folder("objects.url", Path::new(folder)),
            _ if url.is_empty() => self.check_folder("data", &settings.data.join("objects")),
            // Opening the store creates a client, which does not connect yet.
            _ => self
                .problems
                .extend(ObjectStorage::open(&settings.objects, &settings.data).err().map(|e| e.to_string())),
        }
    }

    fn check_rules(&mut self, ruler: &ruler::RulerSettings) {
        if !ruler.folder.as_os_str().is_empty()
            && let Err(why) = std::fs::read_dir(&ruler.folder)
        {
            self.add_problem("ruler.folder", format_args!("cannot read {}: {why}", ruler.folder.display()));
        }
        self.problems.extend(ruler::check_folder(&ruler.folder, ruler.interval));
        match ruler::read_operator_config(&ruler.notifications.file) {
            Ok(config) => self.warnings.extend(ruler::find_operator_warnings(&ruler.notifications.file, &config)),
            Err(error) => self.problems.push(error.to_string()),
        }
        let key_file = &ruler.notifications.encryption_key_file;
        match is_elsewhere(key_file) {
            true => self.add_skipped("ruler.notifications.encryption_key_file", key_file),
            false => {
                self.problems.extend(ruler::ConfigKeyring::read(&ruler.notifications).err().map(|e| e.to_string()))
            }
        }
        for alertmanager in &ruler.alertmanagers {
            if let Err(why) = reqwest::Url::parse(&alertmanager.url) {
                self.add_problem(
                    "ruler.alertmanagers",
                    format_args!("{:?} is not a URL: {why}", alertmanager.shown_url()),
                );
            }
            for file in
                [&alertmanager.password_file, &alertmanager.ca].into_iter().filter(|f| !f.as_os_str().is_empty())
            {
                if let Err(why) = std::fs::File::open(file) {
                    self.add_problem("ruler.alertmanagers", format_args!("cannot read {}: {why}", file.display()));
                }
            }
        }
    }

    fn check_certificate(&mut self, settings: &OuroSettings, role: Role) {
        let tls = &settings.tls;
        let mut missing = [("tls.ca", &tls.ca), ("tls.certificate", &tls.certificate), ("tls.key", &tls.key)]
            .into_iter()
            .filter(|(_, file)| is_elsewhere(file))
            .peekable();
        if missing.peek().is_some() {
            missing.for_each(|(key, file)| self.add_skipped(key, file));
            return;
        }
        match OwnIdentity::open(tls, &settings.cluster.name, role) {
            Err(error) => self.problems.push(error.to_string()),
            // Other members identify this one by the name in its certificate.
            Ok(identity) if tls.names.is_empty() => {
                let certified = identity.own_peer().name;
                let member = settings.cluster.member_name().unwrap_or_default();
                if certified != member {
                    self.add_problem(
                        "cluster.member",
                        format_args!("is {member:?}, but the certificate is for {certified:?}"),
                    );
                }
            }
            Ok(_) => {}
        }
    }

    fn add_skipped(&mut self, key: &str, path: &Path) {
        let folder = path.parent().unwrap_or(path).display();
        self.skipped.push(format!(
            "{key}: {} was not checked, because {folder} does not exist on this machine",
            path.display()
        ));
    }
}

/// Settings for containers are often checked on machines without their volumes.
fn is_elsewhere(file: &Path) -> bool {
    file.parent().is_some_and(|at| at.is_absolute() && !at.exists())
}

#[cfg(test)]
mod tests {
    use super::*;
    use identity::CertificateAuthority;

    fn check_problems(settings: &OuroSettings, role: Option<Role>) -> String {
        check_resources(settings, role).problems.join("\n")
    }

    #[test]
    fn problems_of_a_start_are_found() {
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("file");
        let missing = dir.path().join("missing");
        std::fs::write(&file, "").expect("written");
        let good = OuroSettings { data: missing.join("data"), ..OuroSettings::default() };
        assert_eq!(check_resources(&good, None), PreflightFindings::default());
        assert!(!missing.exists(), "checking creates nothing");
        let with = |change: &dyn Fn(&mut OuroSettings)| {
            let mut named = good.clone();
            change(&mut named);
            check_problems(&named, None)
        };
        let text = with(&|named| named.data = file.join("data"));
        assert!(text.starts_with("data: cannot create") && text.contains("is not a folder"), "{text}");
        let text = with(&|named| named.objects.url = "ftp://bucket/prefix".into());
        assert!(text.contains("objects.url") && text.contains("ftp://bucket/prefix"), "{text}");
        let text = with(&|named| named.objects.url = format!("file://{}/x", file.display()));
        assert!(text.starts_with("objects.url: cannot create"), "{text}");
        let text = with(&|named| named.ruler.folder = missing.clone());
        assert!(text.starts_with("ruler.folder: cannot read"), "{text}");
        let rules = dir.path().join("rules");
        std::fs::create_dir_all(rules.join("a")).expect("created");
        std::fs::write(rules.join("a/r.yaml"), "groups: [{name: g, rules: [{record: r, expr: 'sum('}]}]")
            .expect("written");
        let text = with(&|named| named.ruler.folder = rules.clone());
        assert!(text.contains("rule file r.yaml of a"), "{text}");
        let text = with(&|named| {
            let url = "http://alert manager:9093".into();
            let settings = ruler::AlertmanagerSettings { url, password_file: missing.clone(), ..Default::default() };
            named.ruler.alertmanagers = vec![settings];
        });
        assert!(text.contains("is not a URL") && text.contains("ruler.alertmanagers: cannot read"), "{text}");
    }

    #[test]
    fn failing_templates_are_warnings() {
        let dir = tempfile::tempdir().expect("a folder");
        let mut named = OuroSettings { data: dir.path().join("data"), ..OuroSettings::default() };
        named.ruler.notifications.file = dir.path().join("alertmanager.yml");
        let receiver = "{name: r, slack_configs: [{api_url: 'http://unused', text: '{{ template \"t\" . }}'}]}";
        std::fs::write(&named.ruler.notifications.file, format!("route: {{receiver: r}}\nreceivers: [{receiver}]"))
            .expect("written");
        let findings = check_resources(&named, None);
        assert!(findings.problems.is_empty() && findings.warnings.concat().contains("[0].text"), "{findings:?}");
    }

    #[test]
    fn certificates_are_checked() {
        let dir = tempfile::tempdir().expect("a folder");
        let at = |name: &str| dir.path().join(name);
        let authority = CertificateAuthority::init(dir.path(), "ouro").expect("an authority");
        for (role, name) in [(Role::Querier, "q-0"), (Role::Querier, "q-1"), (Role::Ruler, "r-0")] {
            authority.issue(role, name, 1, &[]).and_then(|issued| issued.write(dir.path())).expect("a certificate");
        }
        let mut named = OuroSettings { data: at("data"), ..OuroSettings::default() };
        named.tls.ca = at("ca.crt");
        named.cluster.member = "q-0".into();
        let mut check = |certificate: &str, key: &str, want: &[&str]| {
            named.tls.certificate = at(certificate);
            named.tls.key = at(key);
            let text = check_problems(&named, Some(Role::Querier));
            assert_eq!(text.is_empty(), want.is_empty(), "{text}");
            assert!(want.iter().all(|word| text.contains(word)), "{text}");
        };
        check("q-0.crt", "q-0.key", &[]);
        check("missing.crt", "q-0.key", &["tls.certificate", "missing.crt"]);
        check("q-0.crt", "q-1.key", &["key"]);
        check("r-0.crt", "r-0.key", &["ruler"]);
        check("q-1.crt", "q-1.key", &["cluster.member", "q-0", "q-1"]);
        named.tls.certificate = "/nowhere/certs/m.crt".into();
        let findings = check_resources(&named, Some(Role::Querier));
        assert_eq!((findings.problems.len(), findings.skipped.len()), (0, 1), "{findings:?}");
    }
}
