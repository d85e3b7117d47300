//! The settings of a member's certificate: the section `tls`.

use crate::dns_pattern::DnsPattern;
use crate::error::IdentityError;
use model::{InvalidSetting, Role};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;

const MIN_RELOAD: Duration = Duration::from_millis(10);
const MAX_RELOAD: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsSettings {
    /// `tls.ca`: PEM file with the authorities that may issue certificates of members. It may have several while one
    /// replaces another.
    pub ca: PathBuf,
    /// `tls.certificate`: PEM file with this member's certificate, followed by intermediate certificates if there are
    /// any.
    pub certificate: PathBuf,
    /// `tls.key`: PEM file with the private key of the certificate.
    pub key: PathBuf,
    /// `tls.names`: rules that identify members by DNS names, for certificates without the URI
    /// `spiffe://CLUSTER/ROLE/NAME`. The first matching rule applies. Such certificates count as members of this
    /// cluster, so clusters that share an authority need rules that do not overlap.
    pub names: Vec<NameSettings>,
    /// `tls.reload`: how often the files are checked for new certificates, 10ms to 1d.
    #[serde(with = "settings::duration")]
    pub reload: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NameSettings {
    /// A DNS name. `*` matches one or more characters within a label: `ouro-ingester-*.ouro.svc`.
    pub dns: String,
    /// The role of members with a matching name.
    pub role: Role,
}

impl Default for TlsSettings {
    fn default() -> TlsSettings {
        TlsSettings {
            ca: PathBuf::new(),
            certificate: PathBuf::new(),
            key: PathBuf::new(),
            names: Vec::new(),
            reload: Duration::from_secs(30),
        }
    }
}

impl TlsSettings {
    /// Validates the settings, and checks that the files can be opened. [`OwnIdentity::open`](crate::OwnIdentity::open)
    /// checks their content.
    pub fn check(&self) -> Result<(), IdentityError> {
        for (key, path) in self.paths() {
            if path.as_os_str().is_empty() {
                return Err(InvalidSetting::new(key, "is not set: it names a PEM file").into());
            }
            std::fs::File::open(path).map_err(|source| IdentityError::Read { key, path: path.to_owned(), source })?;
        }
        if !(MIN_RELOAD..=MAX_RELOAD).contains(&self.reload) {
            let why = format!("is {}, the range is 10ms to 1d", settings::duration::format(self.reload));
            return Err(InvalidSetting::new("tls.reload", why).into());
        }
        self.patterns().map(|_| ())
    }

    /// The paths of the three files with their settings keys.
    pub(crate) fn paths(&self) -> [(&'static str, &Path); 3] {
        [("tls.ca", &self.ca), ("tls.certificate", &self.certificate), ("tls.key", &self.key)]
    }

    pub(crate) fn patterns(&self) -> Result<Vec<(DnsPattern, Role)>, IdentityError> {
        let rule = |rule: &NameSettings| match DnsPattern::parse(&rule.dns) {
            Ok(pattern) => Ok((pattern, rule.role)),
            Err(why) => Err(InvalidSetting::new("tls.names", format!("{:?} {why}", rule.dns)).into()),
        };
        self.names.iter().map(rule).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Valid settings with existing files.
    fn good(dir: &Path) -> TlsSettings {
        let [ca, certificate, key] = ["ca.crt", "tls.crt", "tls.key"].map(|name| dir.join(name));
        for path in [&ca, &certificate, &key] {
            std::fs::write(path, "").expect("written");
        }
        TlsSettings { ca, certificate, key, ..TlsSettings::default() }
    }

    #[test]
    fn the_table_is_read_and_printed() {
        let text = "ca = \"a\"\ncertificate = \"b\"\nkey = \"c\"\nreload = \"1m\"\n\
                    [[names]]\ndns = \"ouro-ingester-*.ouro.svc\"\nrole = \"ingester\"\n";
        let read: TlsSettings = toml::from_str(text).expect("reads");
        assert_eq!(read.names, [NameSettings { dns: "ouro-ingester-*.ouro.svc".into(), role: Role::Ingester }]);
        assert_eq!(read.reload, Duration::from_secs(60));
        assert_eq!(toml::from_str::<TlsSettings>(&toml::to_string(&read).expect("prints")).expect("reads"), read);
        assert!(toml::from_str::<TlsSettings>("cert = \"b\"").is_err());
    }

    #[test]
    fn errors_name_the_key_and_the_file() {
        let dir = tempfile::tempdir().expect("a folder");
        let good = good(dir.path());
        assert!(good.check().is_ok());
        let rule = |dns: &str| vec![NameSettings { dns: dns.into(), role: Role::Querier }];
        for (settings, words) in [
            (TlsSettings { ca: PathBuf::new(), ..good.clone() }, &["tls.ca", "not set"][..]),
            (TlsSettings { key: "/nowhere/tls.key".into(), ..good.clone() }, &["tls.key", "/nowhere/tls.key"]),
            (TlsSettings { reload: Duration::ZERO, ..good.clone() }, &["tls.reload", "0s", "10ms to 1d"]),
            (TlsSettings { names: rule("a..b"), ..good.clone() }, &["tls.names", "a..b", "DNS name"]),
            (TlsSettings { names: rule("*"), ..good.clone() }, &["tls.names", "accepts every name"]),
        ] {
            let error = settings.check().expect_err("refused").to_string();
            for word in words {
                assert!(error.contains(word), "{word:?} is not in {error:?}");
            }
        }
    }
}
