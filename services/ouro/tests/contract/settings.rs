//! The settings of the built program: checks, error messages, and that messages and docs name existing keys.

mod lost_output;
mod named_keys;
mod reference_page;

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Output, Stdio};

const ROLES: [&str; 5] = ["distributor", "ingester", "querier", "compactor", "ruler"];

fn ouro(folder: &Path, args: &[&str], variables: &[(&str, &str)]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ouro"));
    command.current_dir(folder).args(args).env_clear().envs(variables.iter().copied());
    command
}

/// Returns the exit code, and the output on both streams.
fn run(folder: &Path, args: &[&str], variables: &[(&str, &str)]) -> (i32, String) {
    let Output { status, stdout, stderr } = ouro(folder, args, variables).output().expect("the program runs");
    let text = [stdout, stderr].concat();
    (status.code().unwrap_or(-1), String::from_utf8_lossy(&text).into_owned())
}

#[track_caller]
fn check(folder: &Path, args: &[&str], variables: &[(&str, &str)], code: i32, words: &[&str]) {
    let (got, text) = run(folder, args, variables);
    assert_eq!(got, code, "{args:?} {variables:?}: {text}");
    for word in words {
        assert!(text.contains(word), "{word:?} is not in what {args:?} {variables:?} says: {text}");
    }
}

/// Settings that every member needs.
const MEMBER_VARIABLES: [(&str, &str); 2] =
    [("OURO_CLUSTER__MEMBER", "m-0"), ("OURO_CLUSTER__ADVERTISE", "127.0.0.1:4100")];

/// Returns the effective settings of the single process and of each role.
fn print_settings(folder: &Path) -> BTreeMap<&'static str, toml::Table> {
    let control = ("OURO_INGESTER__PLACEMENT__CONTROL", "[m-0]");
    let all = ROLES.map(|role| {
        let member =
            if role == "ingester" { [&MEMBER_VARIABLES[..], &[control]].concat() } else { MEMBER_VARIABLES.to_vec() };
        (role, ouro(folder, &["run", role, "--print-settings"], &member).output().expect("the program runs").stdout)
    });
    // Only printed if it is set.
    let optional = [("OURO_HTTP__MAX_CONNECTIONS", "1000")];
    let whole = ouro(folder, &["--print-settings"], &optional).output().expect("the program runs").stdout;
    let read = |text: Vec<u8>| toml::from_str(&String::from_utf8_lossy(&text)).expect("settings in TOML");
    all.into_iter().chain([("", whole)]).map(|(role, text)| (role, read(text))).collect()
}

#[test]
fn a_limit_of_zero_is_refused() {
    let dir = tempfile::tempdir().expect("a folder");
    let words = ["limits.max_series", "write `unlimited`"];
    check(dir.path(), &["--check"], &[("OURO_LIMITS__MAX_SERIES", "0")], 64, &words);
}

#[test]
fn only_misspelled_variables_stop_the_start() {
    let dir = tempfile::tempdir().expect("a folder");
    let kubernetes = [
        ("OURO_ADDRESS", "http://ouro:3100"),
        ("OURO_SERVICE_HOST", "10.0.0.1"),
        ("OURO_PORT", "tcp://10.0.0.1:3100"),
        ("OURO_PORT_3100_TCP", "tcp://10.0.0.1:3100"),
    ];
    let (code, text) = run(dir.path(), &["--check"], &kubernetes);
    assert_eq!((code, text.as_str()), (0, "the settings are good\n"));
    let hint = "did you mean OURO_LIMITS__MAX_SERIES?";
    check(dir.path(), &["--check"], &[("OURO_LIMITS__MAX_SERIE", "5")], 64, &[hint]);
    check(dir.path(), &["--check"], &[("OURO_URL", "5")], 0, &["warning", "are good"]);
    let querier = ["run", "querier", "--print-settings"];
    let variables = [&MEMBER_VARIABLES[..], &kubernetes, &[("OURO_LIMIT__MAX_SERIES", "5")]].concat();
    check(dir.path(), &querier, &variables, 64, &[hint]);
    check(
        dir.path(),
        &["--check"],
        &[("OURO_SHARDS__LOGS", "many")],
        64,
        &["OURO_SHARDS__LOGS=\"many\"", "default is 4"],
    );
    check(dir.path(), &["--check"], &[("OURO_LOG", "debug")], 64, &["(OURO_LOG)", "section", "level"]);
}

#[test]
fn check_finds_what_would_fail_at_the_start() {
    let dir = tempfile::tempdir().expect("a folder");
    std::fs::write(dir.path().join("file"), "").expect("written");
    for (variable, words) in [
        (("OURO_DATA", "file"), &["data", "file"][..]),
        (("OURO_LISTEN", "localhost"), &["OURO_LISTEN=\"localhost\"", "127.0.0.1:3100"]),
        (("OURO_OBJECTS__URL", "ftp://host/x"), &["objects.url", "ftp://host/x"]),
        (("OURO_RULER__FOLDER", "no-rules"), &["ruler.folder", "no-rules"]),
        (("OURO_INGESTER__CONSENSUS__JOURNAL__MAX_SIZE", "1MiB"), &["ingester.consensus.journal.max_size"]),
        (("OURO_INGESTER__CONSENSUS__APPLY_THREADS", "0"), &["ingester.consensus.apply_threads"]),
        (("OURO_LOG__LEVEL", "loud"), &["log.level", "error, warn, info"]),
    ] {
        check(dir.path(), &["--check"], &[variable], 64, words);
    }
    check(dir.path(), &["--check", "--log", "warning"], &[], 0, &["are good"]);
    let certificates = [("OURO_TLS__CA", "ca.crt"), ("OURO_TLS__CERTIFICATE", "m-0.crt"), ("OURO_TLS__KEY", "m-0.key")];
    let variables = [&MEMBER_VARIABLES[..], &certificates].concat();
    for role in ROLES.into_iter().filter(|role| *role != "ingester") {
        check(dir.path(), &["run", role, "--check"], &variables, 64, &["tls.ca", "ca.crt"]);
    }
}

#[test]
fn secrets_are_neither_printed_nor_quoted_in_errors() {
    let dir = tempfile::tempdir().expect("a folder");
    let key = "OURO_OBJECTS__OPTIONS__SECRET_ACCESS_KEY";
    let managers = "OURO_RULER__ALERTMANAGERS";
    for (file, variable, want) in [
        ("", (key, "0987654"), "secret_access_key = \"<hidden>\""),
        ("", ("OURO_TRACES__HEADERS__TEAM", "987654"), "team = \"<hidden>\""),
        ("", (managers, "[{url=\"http://me:987654@localhost\"}]"), "me:<hidden>@localhost"),
        ("", (managers, "[{url=\"ftp://me:987654@localhost\"}]"), "alertmanagers"),
        ("", (managers, "[{headers={team=987654}"), managers),
        ("", ("OURO_TRACES__URL", "me:987654@localhost"), "traces.url"),
        ("", ("OURO_OBJECTS__OPTIONS", "{token=987654}"), "in quotes"),
        ("", ("OURO_TENANTS__A__HA__CLUSTER_LABEL", "true"), "cluster_label = \"true\""),
        ("ruler.alertmanagers = [{url='http://a', http_config.bearer_token='987654'}]", (key, "a"), "http_config = "),
        ("ruler.alertmanagers = [{url='http://a', http_config.basic_auth='987654'}]", (key, "a"), "basic_auth"),
        ("ruler.alertmanagers = [{url='http://a', user='u', http_config={}}]", (key, "a"), "only there"),
        ("", ("OURO_ACCESS__TOKENS__A__SHA256", "x987654"), "OURO_ACCESS__TOKENS__A__SHA256"),
        ("", ("OURO_RULER__NOTIFICATIONS", "x987654"), "expected a section"),
        ("", ("OURO_OBSERVE__PUSH_URL", "me:987654@localhost"), "(OURO_OBSERVE__PUSH_URL)"),
        ("access.oidc.scopes = 'client_secret:987654'", (key, "a"), "access.oidc.scopes"),
        ("access.oidc.'client_secret:987654' = 1", (key, "a"), "unknown field"),
        ("access.tokens.a = '987654'", (key, "a"), "access.tokens.a: expected a section"),
        ("objects.options.token = 987654", (key, "a"), "objects.options.token: expected a string"),
        ("\nobjects.options.token = '987654", (key, "a"), "line 2"),
    ] {
        std::fs::write(dir.path().join("s.toml"), file).expect("written");
        let (_, text) = run(dir.path(), &["--config", "s.toml", "--print-settings"], &[variable]);
        assert!(text.contains(want) && !text.contains("987654"), "{file} {variable:?}: {text}");
    }
}

/// A server on a free port. It is killed when dropped.
struct OuroServer {
    child: Child,
    /// What the server prints after its first line.
    output: BufReader<ChildStdout>,
    first: String,
}

impl OuroServer {
    fn start(folder: &Path) -> OuroServer {
        let args = ["--listen", "127.0.0.1:0", "--log", "error"];
        let mut child = ouro(folder, &args, &[]).stdout(Stdio::piped()).spawn().expect("the program runs");
        let mut output = BufReader::new(child.stdout.take().expect("its output"));
        let mut first = String::new();
        output.read_line(&mut first).expect("it is ready");
        OuroServer { child, output, first }
    }
}

impl Drop for OuroServer {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

#[test]
fn only_one_server_but_any_number_of_readers_use_a_folder() {
    let dir = tempfile::tempdir().expect("a folder");
    let server = OuroServer::start(dir.path());
    assert!(server.first.contains("is ready"), "{}", server.first);
    let second = ["--listen", "127.0.0.1:0"];
    check(
        dir.path(),
        &second,
        &[],
        1,
        &["another ouro uses data", &format!("process {}", server.child.id()), "--data"],
    );
    check(dir.path(), &["verify"], &[], 1, &["there are no segments and no blocks"]);
    check(dir.path(), &["--check"], &[], 0, &["are good"]);
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = taken.local_addr().expect("its address").to_string();
    check(dir.path(), &["--data", "other", "--listen", &address], &[], 1, &[&address, "listen"]);
    drop(server);
    OuroServer::start(dir.path());
}

#[test]
fn messages_name_existing_keys() {
    let dir = tempfile::tempdir().expect("a folder");
    let wrong = named_keys::find_unknown_keys(&print_settings(dir.path()).into_values().collect::<Vec<_>>());
    assert!(wrong.is_empty(), "these settings do not exist:\n{}", wrong.join("\n"));
}
