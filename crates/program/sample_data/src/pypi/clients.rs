//! The machines that install packages: their addresses, and what their installers say of them.

use crate::hashing::hash_parts;
use crate::random::CorpusRng;

const ADDRESS_COUNT: f64 = 200_000.0;
const ENVIRONMENT_COUNT: f64 = 20_000.0;
const NETWORK_COUNT: usize = 9000;
const IPV6_SHARE: f64 = 0.12;
const US_SHARE: f64 = 0.6;
const PIP_SHARE: f64 = 0.58;
const UV_SHARE: f64 = 0.32;

const MIRROR_AGENT: &str = "bandersnatch/6.5.0 (cpython 3.12.4-final0, Linux x86_64)";
const TLS_1_2: &str = "TLSv1.2|ECDHE-RSA-AES128-GCM-SHA256";
const TLS_1_3: &str = "TLSv1.3|TLS_AES_128_GCM_SHA256";

// Each list begins with its most frequent entries.
const OTHER_COUNTRIES: [&str; 26] = [
    "IE", "DE", "SG", "CN", "JP", "GB", "IN", "NL", "FR", "AU", "CA", "KR", "BR", "SE", "HK", "CH", "PL", "ES", "IL",
    "FI", "TW", "IT", "BE", "NO", "ZA", "MX",
];
const PYTHON_MINORS: [u32; 8] = [11, 12, 10, 13, 9, 8, 14, 7];
const OPERATING_SYSTEMS: [OperatingSystem; 8] = [
    linux("Ubuntu", "22.04", "jammy", "2.35", "3.0.2 15 Mar 2022", ("6.8.0-10", "-azure")),
    linux("Debian GNU/Linux", "12", "bookworm", "2.36", "3.0.15 3 Sep 2024", ("5.10.2", "-219.884.amzn2.x86_64")),
    linux("Ubuntu", "24.04", "noble", "2.39", "3.0.13 30 Jan 2024", ("6.11.0-10", "-azure")),
    linux("Amazon Linux", "2023", "Amazon Linux", "2.34", "3.2.2 4 Jun 2024", ("6.1.1", "-155.222.amzn2023.x86_64")),
    linux("Debian GNU/Linux", "13", "trixie", "2.41", "3.5.1 1 Jul 2025", ("6.6.", "+")),
    linux("Ubuntu", "20.04", "focal", "2.31", "1.1.1f  31 Mar 2020", ("5.15.0-10", "-aws")),
    OperatingSystem { name: "macOS", version: "15.5", linux: None, openssl: "3.5.0 8 Apr 2025", kernel: ("24.", ".0") },
    linux("Red Hat Enterprise Linux", "9.4", "Plow", "2.34", "3.0.7 1 Nov 2022", ("5.14.0-427.", ".1.el9_4.x86_64")),
];

#[derive(Debug, Default)]
pub struct IndexClient {
    pub address: String,
    pub country: &'static str,
    /// The protocol and the cipher, as two fields.
    pub tls: &'static str,
    pub user_agent: String,
    /// With a backslash before each quote.
    pub escaped_user_agent: String,
    /// Other programs than installers read the JSON API.
    pub reads_simple_api: bool,
    pub native_wheel_tag: String,
}

struct OperatingSystem {
    name: &'static str,
    version: &'static str,
    /// The code name, and the version of glibc.
    linux: Option<(&'static str, &'static str)>,
    openssl: &'static str,
    /// The kernel's release has a number between these texts.
    kernel: (&'static str, &'static str),
}

/// One installed Python.
struct PythonEnvironment {
    system: &'static OperatingSystem,
    kernel_name: &'static str,
    kernel_release: String,
    cpu: &'static str,
    minor: u32,
    version: String,
    /// As JSON.
    is_ci: &'static str,
}

const fn linux(
    name: &'static str,
    version: &'static str,
    code_name: &'static str,
    glibc: &'static str,
    openssl: &'static str,
    kernel: (&'static str, &'static str),
) -> OperatingSystem {
    OperatingSystem { name, version, linux: Some((code_name, glibc)), openssl, kernel }
}

impl IndexClient {
    /// Addresses and environments are chosen independently. Both have a long tail.
    pub fn draw(seed: u64, is_mirror: bool, rng: &mut CorpusRng) -> IndexClient {
        let mut of_address = CorpusRng::new(hash_parts(&[seed, 1, draw_rank(ADDRESS_COUNT, 50.0, rng)]));
        let address = invent_address(seed, &mut of_address);
        let is_in_us = of_address.next_fraction() < US_SHARE;
        let country = if is_in_us { "US" } else { *of_address.pick_skewed(&OTHER_COUNTRIES) };

        let mut of_environment = CorpusRng::new(hash_parts(&[seed, 2, draw_rank(ENVIRONMENT_COUNT, 20.0, rng)]));
        let environment = PythonEnvironment::invent(&mut of_environment);
        let tls = if of_environment.below(12) == 0 { TLS_1_2 } else { TLS_1_3 };
        let installer = of_environment.next_fraction();
        let user_agent = if is_mirror {
            MIRROR_AGENT.to_owned()
        } else if installer < PIP_SHARE {
            environment.pip_agent(&mut of_environment)
        } else if installer < PIP_SHARE + UV_SHARE {
            environment.uv_agent(&mut of_environment)
        } else {
            environment.other_agent(&mut of_environment)
        };

        IndexClient {
            address,
            country,
            tls,
            escaped_user_agent: user_agent.replace('"', "\\\""),
            user_agent,
            reads_simple_api: is_mirror || installer < PIP_SHARE + UV_SHARE,
            native_wheel_tag: environment.native_wheel_tag(),
        }
    }
}

/// The frequency of a rank is inverse to the rank plus `offset`, so the first ranks are about equally frequent.
fn draw_rank(count: f64, offset: f64, rng: &mut CorpusRng) -> u64 {
    (offset * ((1.0 + count / offset).powf(rng.next_fraction()) - 1.0)) as u64
}

/// Addresses are from private ranges and from the range for documentation.
fn invent_address(seed: u64, rng: &mut CorpusRng) -> String {
    if rng.next_fraction() < IPV6_SHARE {
        return format!("2001:db8:{}:{}::{}", rng.hex_digits(4), rng.hex_digits(4), rng.hex_digits(3));
    }
    let network = hash_parts(&[seed, 3, rng.skewed_index(NETWORK_COUNT) as u64]).to_le_bytes();
    let first = if network[0] < 128 { 10 } else { 100 };
    format!("{first}.{}.{}.{}", 64 + network[1] % 64, network[2], rng.below(256))
}

impl PythonEnvironment {
    fn invent(rng: &mut CorpusRng) -> PythonEnvironment {
        let system = rng.pick_skewed(&OPERATING_SYSTEMS);
        let minor = *rng.pick_skewed(&PYTHON_MINORS);
        let linux_cpu = if rng.below(8) == 0 { "aarch64" } else { "x86_64" };
        PythonEnvironment {
            system,
            kernel_name: if system.linux.is_some() { "Linux" } else { "Darwin" },
            kernel_release: format!("{}{}{}", system.kernel.0, 10 + rng.skewed_index(80), system.kernel.1),
            cpu: if system.linux.is_some() { linux_cpu } else { "arm64" },
            minor,
            version: format!("3.{minor}.{}", 19 - rng.skewed_index(20)),
            is_ci: if rng.below(3) == 0 { "true" } else { "null" },
        }
    }

    fn native_wheel_tag(&self) -> String {
        let PythonEnvironment { minor, cpu, .. } = self;
        match self.system.linux {
            Some(_) => format!("cp3{minor}-cp3{minor}-manylinux_2_17_{cpu}.manylinux2014_{cpu}"),
            None => format!("cp3{minor}-cp3{minor}-macosx_11_0_{cpu}"),
        }
    }

    /// pip sorts the keys, and leaves out what it does not know.
    fn pip_agent(&self, rng: &mut CorpusRng) -> String {
        let PythonEnvironment { kernel_name, kernel_release, cpu, version: python, is_ci, .. } = self;
        let OperatingSystem { name, version, linux, openssl, .. } = self.system;
        let pip = format!("{}.{}{}", 25 - rng.skewed_index(6), rng.below(4), rng.pick_item(&["", ".1", ".2"]));

        let mut agent = format!(r#"pip/{pip} {{"ci":{is_ci},"cpu":"{cpu}","distro":{{"#);
        if let Some((code_name, glibc)) = linux {
            agent += &format!(r#""id":"{code_name}","libc":{{"lib":"glibc","version":"{glibc}"}},"#);
        }
        agent += &format!(r#""name":"{name}","version":"{version}"}},"#);
        agent += &format!(r#""implementation":{{"name":"CPython","version":"{python}"}},"#);
        agent += &format!(r#""installer":{{"name":"pip","version":"{pip}"}},"#);
        agent += &format!(r#""openssl_version":"OpenSSL {openssl}","python":"{python}","#);
        if rng.below(5) == 0 {
            agent += &format!(r#""rustc_version":"1.{}.0","#, 75 + rng.below(15));
        }
        if self.minor < 12 {
            agent += &format!(r#""setuptools_version":"{}.{}.0","#, 80 - rng.skewed_index(40), rng.below(6));
        }
        agent + &format!(r#""system":{{"name":"{kernel_name}","release":"{kernel_release}"}}}}"#)
    }

    /// uv has its own order of keys, and writes `null` for what it does not know.
    fn uv_agent(&self, rng: &mut CorpusRng) -> String {
        let PythonEnvironment { kernel_name, kernel_release, cpu, version: python, is_ci, .. } = self;
        let OperatingSystem { name, version, linux, .. } = self.system;
        let uv = format!("0.{}.{}", 9 - rng.skewed_index(5), rng.below(24));
        let subcommand = rng.pick_item(&[r#"["sync"]"#, r#"["pip","install"]"#, r#"["run"]"#]);

        let mut agent = format!(r#"uv/{uv} {{"installer":{{"name":"uv","version":"{uv}","subcommand":{subcommand}}},"#);
        agent += &format!(r#""python":"{python}","implementation":{{"name":"CPython","version":"{python}"}},"#);
        agent += &format!(r#""distro":{{"name":"{name}","version":"{version}","#);
        match linux {
            Some((id, glibc)) => agent += &format!(r#""id":"{id}","libc":{{"lib":"glibc","version":"{glibc}"}}}},"#),
            None => agent += r#""id":null,"libc":null},"#,
        }
        agent += &format!(r#""system":{{"name":"{kernel_name}","release":"{kernel_release}"}},"cpu":"{cpu}","#);
        agent + &format!(r#""openssl_version":null,"setuptools_version":null,"rustc_version":null,"ci":{is_ci}}}"#)
    }

    fn other_agent(&self, rng: &mut CorpusRng) -> String {
        let PythonEnvironment { kernel_name, kernel_release, minor, version: python, .. } = self;
        let release = rng.below(8);
        match rng.below(10) {
            0 => format!("python-requests/2.{}.0", 25 + release),
            1 => format!("Nexus/3.{}.0-01 (OSS; {kernel_name}; {kernel_release}; amd64; 17.0.12)", 70 + release),
            2 => format!("Bazel/release 7.{release}.0"),
            3 => format!("Python-urllib/3.{minor}"),
            4 => format!("Mozilla/5.0 (X11; Linux x86_64; rv:13{release}.0) Gecko/20100101 Firefox/13{release}.0"),
            5 => "(null)".to_owned(),
            _ => format!("poetry/2.{}.{} CPython/{python} {kernel_name}/{kernel_release}", release / 4, release % 4),
        }
    }
}
