//! The fields of the lines that PyPI's CDN writes for its statistics. The formats and the names of installers are those
//! of `pypi/linehaul-cloud-function`.
//!
//! ```text
//! download|DATE|COUNTRY|PATH|TLS|CIPHER|PROJECT|VERSION|TYPE|AGENT
//! download|DATE|COUNTRY|PATH|TLS|CIPHER|PROJECT|VERSION|TYPE|METHOD|STATUS|BYTES|RANGE|AGENT
//! simple|DATE|COUNTRY|/simple/PROJECT/|TLS|CIPHER||||AGENT
//! ```

use crate::masking::WILDCARD;
use serde::Deserialize;
use std::borrow::Cow;

pub const DOWNLOAD_PREFIX: &str = "download_";
/// The labels that need no user agent.
const FILE_LABELS: [&str; 5] =
    ["download_kind", "download_project", "download_version", "download_type", "download_country"];
/// Fastly writes it for a missing header.
const MISSING: &str = "(null)";
/// Anyone can send any user agent, and its values may be published.
const MAX_AGENT_VALUE_BYTES: usize = 40;

/// The first word of a user agent, and the name of its installer.
const INSTALLERS: [(&str, &str); 21] = [
    ("pip", "pip"),
    ("uv", "uv"),
    ("poetry", "poetry"),
    ("pdm", "pdm"),
    ("python-requests", "requests"),
    ("bandersnatch", "bandersnatch"),
    ("Nexus", "Nexus"),
    ("Artifactory", "Artifactory"),
    ("devpi-server", "devpi"),
    ("pep381client", "pep381client"),
    ("pep381client-proxy", "pep381client"),
    ("z3c.pypimirror", "z3c.pypimirror"),
    ("Bazel", "Bazel"),
    ("conda", "conda"),
    ("setuptools", "setuptools"),
    ("distribute", "distribute"),
    ("Homebrew", "Homebrew"),
    ("maturin", "maturin"),
    ("pex", "pex"),
    ("twine", "twine"),
    ("Hatch", "hatch"),
];
const MIRRORS: [&str; 6] = ["bandersnatch", "Nexus", "Artifactory", "devpi", "pep381client", "z3c.pypimirror"];
/// In lower case. They have no version.
const BROWSERS: [&str; 7] = ["mozilla", "safari", "wget", "curl", "opera", "aria2", "lynx"];
const SYSTEM_TOOLS: [&str; 5] = ["fetch libfetch/", "libfetch/", "OpenBSD ftp", "MacPorts/", "NetBSD-ftp/"];

/// What pip and uv write after their name.
#[derive(Default, Deserialize)]
struct AgentDetails<'l> {
    #[serde(borrow)]
    installer: Option<NamedVersion<'l>>,
    #[serde(borrow)]
    system: Option<NamedVersion<'l>>,
    python: Option<Cow<'l, str>>,
    ci: Option<bool>,
}

#[derive(Default, Deserialize)]
struct NamedVersion<'l> {
    name: Option<Cow<'l, str>>,
    version: Option<Cow<'l, str>>,
}

/// Whether a label of this name needs the user agent, which is most of the work.
pub fn needs_user_agent(label: &str) -> bool {
    !FILE_LABELS.contains(&label)
}

/// Calls `add` with each label of such a line. Values are never empty.
pub fn add_download_labels(line: &str, reads_agent: bool, add: &mut impl FnMut(&'static str, &str)) {
    let line = line.trim_ascii_start();
    if !line.starts_with("download") && !line.starts_with("simple") {
        return;
    }
    let Some(([record, date, country, path, _, _, project, version, file_type], mut agent)) = split_fields(line) else {
        return;
    };
    let (mut kind, project) = match record {
        _ if !date.ends_with(" GMT") || !path.starts_with('/') => return,
        "download" => ("file", project),
        "simple" => ("listing", path.split('/').nth(2).unwrap_or_default()),
        _ => return,
    };
    // A user agent can have bars too, so the fields of the response must have their form.
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if kind == "file"
        && let Some(([method, status, bytes, _], rest)) = split_fields(agent)
        && !method.is_empty()
        && status.len() == 3
        && is_number(status)
        && is_number(bytes)
    {
        agent = rest;
        kind = if (method, status) == ("GET", "200") { "file" } else { "other" };
    }

    let project = normalize_project(project);
    for (name, value) in FILE_LABELS.into_iter().zip([kind, &project, version, file_type, country]) {
        if !matches!(value, "" | "-" | MISSING | WILDCARD) {
            add(name, value);
        }
    }
    if reads_agent {
        add_agent_labels(agent.trim_ascii(), add);
    }
}

/// Returns the first fields, and what follows them.
fn split_fields<const COUNT: usize>(mut text: &str) -> Option<([&str; COUNT], &str)> {
    let mut fields = [""; COUNT];
    for field in &mut fields {
        let end = memchr::memchr(b'|', text.as_bytes())?;
        *field = text[..end].trim_ascii();
        text = &text[end + 1..];
    }
    Some((fields, text))
}

/// As in PEP 503: lower case, with one `-` for each run of `-`, `_` and `.`.
pub fn normalize_project(name: &str) -> Cow<'_, str> {
    if !name.bytes().any(|byte| byte.is_ascii_uppercase() || byte == b'_' || byte == b'.') && !name.contains("--") {
        return Cow::Borrowed(name);
    }
    let mut normalized = String::with_capacity(name.len());
    for letter in name.chars() {
        if !matches!(letter, '-' | '_' | '.') {
            normalized.push(letter.to_ascii_lowercase());
        } else if !normalized.ends_with('-') {
            normalized.push('-');
        }
    }
    Cow::Owned(normalized)
}

fn add_agent_labels(agent: &str, add: &mut impl FnMut(&'static str, &str)) {
    let (words, json) = agent.split_at(memchr::memchr(b'{', agent.as_bytes()).unwrap_or(agent.len()));
    let details: AgentDetails<'_> = serde_json::from_str(json).unwrap_or_default();
    let products = || words.split(' ').filter_map(|word| word.split_once('/'));
    let version_of = |names: &[&str]| products().find(|(name, _)| names.contains(name)).map(|(_, version)| version);

    let stated = details.installer.unwrap_or_default();
    let (installer, version) = match stated.name.as_deref().and_then(find_installer) {
        Some(name) => (name, stated.version.as_deref().unwrap_or_default()),
        None => read_installer(words),
    };
    let python = details.python.as_deref().or_else(|| version_of(&["CPython", "Python-urllib"])).unwrap_or_default();
    let system = details.system.unwrap_or_default().name;
    let named_system =
        || products().map(|(name, _)| name).find(|name| ["Linux", "Darwin", "Windows", "FreeBSD"].contains(name));

    for (name, value) in [
        ("download_installer", installer),
        ("download_installer_version", version),
        ("download_python", minor_version(python)),
        ("download_system", system.as_deref().or_else(named_system).unwrap_or_default()),
        ("download_ci", if details.ci == Some(true) { "true" } else { "false" }),
        ("download_mirror", if MIRRORS.contains(&installer) { "true" } else { "false" }),
    ] {
        let is_plain = value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" ._+-".contains(&byte));
        if is_plain && value != "-" && (1..=MAX_AGENT_VALUE_BYTES).contains(&value.len()) {
            add(name, value);
        }
    }
}

fn find_installer(product: &str) -> Option<&'static str> {
    INSTALLERS.into_iter().find(|(word, _)| *word == product).map(|(_, name)| name)
}

/// Returns its name and version, or empty texts.
fn read_installer(words: &str) -> (&'static str, &str) {
    // Old releases of setuptools put the library first.
    let own = if words.starts_with("Python-urllib/") { words.split_once(' ').unwrap_or_default().1 } else { words };
    let (product, rest) = own.split_once('/').unwrap_or((own, ""));
    match find_installer(product) {
        Some("Bazel") => ("Bazel", rest.strip_prefix("release ").unwrap_or(rest)),
        Some(name) => (name, rest.split(' ').next().unwrap_or_default()),
        None if BROWSERS.iter().any(|browser| product.eq_ignore_ascii_case(browser)) => ("Browser", ""),
        None if SYSTEM_TOOLS.iter().any(|tool| words.starts_with(tool)) => ("OS", ""),
        None => ("", ""),
    }
}

/// `3.12` for `3.12.4` or `3.12rc1`. Empty for another form.
fn minor_version(version: &str) -> &str {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    match version.split_once('.') {
        Some((major, rest)) if major.len() == 1 && digits(major) == 1 && (1..=2).contains(&digits(rest)) => {
            &version[..2 + digits(rest)]
        }
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: &str = "|Tue, 29 Dec 2026 16:06:25 GMT|NZ|/packages/ab/cd/a-1.0.tar.gz|TLSv1.3|AES|";

    fn labels_of(line: &str) -> String {
        let mut labels = Vec::new();
        add_download_labels(line, true, &mut |name, value| {
            assert!(crate::CLASSIFIED_LABELS.contains(&name), "{name}");
            if value != "false" {
                labels.push(format!("{}={value}", &name[DOWNLOAD_PREFIX.len()..]));
            }
        });
        labels.join(" ")
    }

    #[test]
    fn each_format_names_its_file() {
        let file = "project=zope-sql version=1.0 type=sdist country=NZ";
        for (end, expected) in [
            ("Zope._SQL|1.0|sdist|(null)", format!("kind=file {file}")),
            ("zope-sql | 1.0 | sdist |\r\n", format!("kind=file {file}")),
            ("(null)|(null)|(null)|", "kind=file country=NZ".into()),
            (
                "zope-sql|1.0|sdist|GET|200|512|(null)|pex/2.1",
                format!("kind=file {file} installer=pex installer_version=2.1"),
            ),
            ("zope-sql|1.0|sdist|GET|206|512|bytes=0-511|", format!("kind=other {file}")),
            ("zope-sql|1.0|sdist|HEAD|200|0||", format!("kind=other {file}")),
            ("zope-sql|1.0|sdist|Wget/1.2 | a | b | c | d", format!("kind=file {file} installer=Browser")),
            ("zope-sql|1.0", String::new()),
        ] {
            assert_eq!(labels_of(&format!("download{START}{end}")), expected, "{end}");
        }
        let listing = "simple|Tue, 29 Dec 2026 16:06:25 GMT||/simple/Six/|(null)|(null)||||(null)";
        assert_eq!(labels_of(listing), "kind=listing project=six");
        assert_eq!(labels_of("download|a|b|c|d|e|f|g|h|i"), "");
    }

    #[test]
    fn each_user_agent_names_its_installer() {
        for (agent, expected) in [
            (
                r#"pip/25.1 {"ci":true,"installer":{"name":"pip","version":"25.1"},"python":"3.13.0rc1","system":{"name":"Linux"}}"#,
                "installer=pip installer_version=25.1 python=3.13 system=Linux ci=true",
            ),
            (
                r#"uv/0.9.1 {"installer":{"name":"uv","version":"0.9.1","subcommand":["sync"]},"python":null,"system":null,"ci":null}"#,
                "installer=uv installer_version=0.9.1",
            ),
            (r#"pip/25.1 {"python":"3.12.1","sys"#, "installer=pip installer_version=25.1"),
            (r#"pip/1 {"system":{"name":"<b>"},"python":"x.1"}"#, "installer=pip installer_version=1"),
            (
                "poetry/2.1.3 CPython/3.9.2 Darwin/24.1.0",
                "installer=poetry installer_version=2.1.3 python=3.9 system=Darwin",
            ),
            (
                "bandersnatch/6.5.0 (cpython 3.12.4-final0, Linux x86_64)",
                "installer=bandersnatch installer_version=6.5.0 mirror=true",
            ),
            ("Python-urllib/3.6 setuptools/39.0", "installer=setuptools installer_version=39.0 python=3.6"),
            ("Python-urllib/3.11", "python=3.11"),
            ("Bazel/release 7.1.0", "installer=Bazel installer_version=7.1.0"),
            ("Mozilla/5.0 (X11; Linux x86_64)", "installer=Browser"),
            ("something/else", ""),
        ] {
            let labels = labels_of(&format!("download{START}a|1|sdist|{agent}"));
            assert_eq!(labels.split_once("country=NZ").expect(&labels).1.trim_start(), expected, "{agent}");
        }
    }
}
