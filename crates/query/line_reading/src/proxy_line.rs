//! Reads the common log format, HAProxy's, Squid's, IIS's and the table's access lines by position. Their users, targets
//! and headers are a client's choice, and can look like a request, a status or a site. A search of the whole line would let
//! a stranger lower a site's figures.

use crate::access_line::{RequestWords, add_duration};
use crate::field_role::{FieldRole, KnownField, TimeUnit, is_status};
use crate::format_table::FORMATS;
use crate::line_fields::LineFields;
use crate::text_search::split_at_space;
use encoding::json_scanner::find_closing_quote;

/// HAProxy's manual and nearly all configurations name its own pages so.
const HAPROXY_STATISTICS: &str = "stats";

/// Returns the part of the line that can have pairs such as `rt=0.1`, or `None` if it has another format.
pub fn read_proxy_line<'l>(line: &'l str, fields: &mut LineFields<'l>) -> Option<&'l str> {
    if let [_, _, _, _, _, _, _, _, _, _, b'.', _, _, _, b' ', ..] = line.as_bytes()
        && read_squid_line(line, fields).is_some()
    {
        return Some("");
    }
    if FORMATS.records.find(line).is_some() {
        return Some("");
    }
    if let Some(pairs) = read_common_line(line, fields) {
        return Some(pairs);
    }
    if let Some(layout) = FORMATS.access_lines.find(line) {
        layout.read(line, |role, value| add_column(role, value, fields));
        return Some("");
    }
    if let [_, _, _, _, b'-', _, _, b'-', _, _, b' ', _, _, b':', _, _, b':', _, _, b' ', .., b'0'..=b'9'] =
        line.as_bytes()
        && read_iis_line(line, fields).is_some()
    {
        return Some("");
    }
    read_json_access_line(line, fields).or_else(|| read_haproxy_line(line, fields))
}

/// Reads a value such as `GET /cart HTTP/1.1`. Fields for the method and the path win over it.
#[inline(never)]
pub fn add_request_line<'l>(role: FieldRole, value: &'l str, fields: &mut LineFields<'l>) {
    let Some((method, rest)) = split_at_space(value) else { return };
    let Some((target, protocol)) = rest.rsplit_once(' ') else { return };
    if protocol.starts_with("HTTP/") {
        let role = FieldRole { is_general: true, ..role };
        fields.add_value(FieldRole { field: KnownField::Method, ..role }, method);
        add_column(FieldRole { field: KnownField::Path, ..role }, target, fields);
    }
}

/// A load balancer logs a whole URL as the path.
fn add_column<'l>(role: FieldRole, mut value: &'l str, fields: &mut LineFields<'l>) {
    if role.field == KnownField::Path
        && !value.starts_with('/')
        && let Some((_, url)) = value.split_once("://")
    {
        let host;
        (host, value) = url.split_at(url.find('/').unwrap_or(url.len()));
        fields.add_value(FieldRole::new(KnownField::Site), host);
    }
    fields.add_value(role, value);
}

/// Reads `time level logger message {fields}`, with tabs between them.
fn read_json_access_line<'l>(line: &'l str, fields: &mut LineFields<'l>) -> Option<&'l str> {
    if !line.ends_with('}') || !FORMATS.json_access_lines.iter().any(|layout| layout.matches(line)) {
        return None;
    }
    fields.read_json(&line[line.find("\t{")?..]);
    Some("")
}

/// Reads `client - user [time] "request" status`, and what follows.
fn read_common_line<'l>(line: &'l str, fields: &mut LineFields<'l>) -> Option<&'l str> {
    let (request, response) = split_request(&line[find_request_quote(line)?..])?;
    let mut words = response.strip_prefix(' ')?.split_ascii_whitespace();
    let status = words.next()?;
    if !is_status(status) || words.next().and_then(TimeUnit::parse).is_some() {
        return None;
    }
    let Some(request) = RequestWords::find(request).filter(RequestWords::is_served) else { return Some("") };
    add_request(&request, status, fields);

    if let Some((router, millis)) = read_traefik_end(&response[1 + status.len()..]) {
        fields.add_value(FieldRole::new(KnownField::Router), router);
        fields.add_value(FieldRole::duration_in(TimeUnit::Millis), millis);
        return Some("");
    }
    let mut add = |role, value| fields.add_value(role, value);
    if let Some(layout) = FORMATS.requests.iter().find(|layout| layout.has_details && layout.matches(line)) {
        layout.read(line, &mut add);
    }
    add_duration(line, response, add);
    Some(skip_to_pairs(response))
}

/// The first quote must follow the time. Before it, Apache escapes those of a user, and writes `""` for an empty one.
fn find_request_quote(line: &str) -> Option<usize> {
    let bytes = line.as_bytes();
    for at in memchr::memchr_iter(b'"', bytes) {
        match bytes[..at] {
            [.., b']', b' '] => return Some(at),
            [.., b'\\' | b'"'] => {}
            _ if bytes.get(at + 1) == Some(&b'"') => {}
            _ => return None,
        }
    }
    None
}

/// Splits a text that begins with a quoted request after that.
fn split_request(text: &str) -> Option<(&str, &str)> {
    let mut end = find_closing_quote(text.as_bytes(), 1)?;
    // Traefik does not escape the quotes of a target, but a target has no spaces.
    let rest = &text[end + 1..];
    if !rest.starts_with(' ') || rest.starts_with(" HTTP/") {
        let protocol = text.find(" HTTP/")?;
        end = protocol + text[protocol..].find('"')?;
    }
    Some(text.split_at(end + 1))
}

fn add_request<'l>(request: &RequestWords<'l>, status: &'l str, fields: &mut LineFields<'l>) {
    fields.add_value(FieldRole::new(KnownField::Status), status);
    fields.add_value(FieldRole::new(KnownField::Method), request.method);
    fields.add_value(FieldRole::new(KnownField::Path), request.path);
}

/// Returns the router and the milliseconds of `"agent" 7 "router" "server" 12ms`. Traefik does not escape headers, so
/// only the end of its line can be trusted.
fn read_traefik_end(text: &str) -> Option<(&str, &str)> {
    let is_number = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit());
    let (rest, millis) = text.trim_ascii_end().strip_suffix("ms")?.rsplit_once(' ')?;
    let mut parts = rest.strip_suffix('"')?.rsplit('"');
    let [_server, gap, router, number] = [parts.next()?, parts.next()?, parts.next()?, parts.next()?];
    let is_traefik = is_number(millis) && gap == " " && is_number(number.trim_ascii()) && parts.next().is_some();
    if is_traefik { Some((router, millis)) } else { None }
}

/// Skips the quoted headers before the first pair.
fn skip_to_pairs(mut rest: &str) -> &str {
    if !rest.contains('=') {
        return "";
    }
    while let Some(at) = memchr::memchr2(b'"', b'=', rest.as_bytes()) {
        if rest.as_bytes()[at] == b'=' {
            return rest;
        }
        let Some(end) = find_closing_quote(rest.as_bytes(), at + 1) else { break };
        rest = &rest[end + 1..];
    }
    ""
}

/// Reads `client [time] frontend backend/server 0/0/0/2/3 status … {headers} "request"`. HAProxy escapes the quotes of
/// headers, and cuts long lines off.
fn read_haproxy_line<'l>(line: &'l str, fields: &mut LineFields<'l>) -> Option<&'l str> {
    let bytes = line.as_bytes();
    let time_end = memchr::memchr_iter(b']', bytes).find(|at| bytes.get(at + 1) == Some(&b' '))?;
    // Most other lines with a bracket have no timers.
    memchr::memchr_iter(b'/', &bytes[time_end..]).nth(1)?;
    let mut words = line[time_end + 2..].splitn(5, ' ');
    let frontend = words.next()?.trim_end_matches('~');
    let (backend, server) = words.next()?.split_once('/')?;
    let timers = words.next()?;
    if timers.split('/').count() != 5 || !timers.split('/').all(|timer| timer.parse::<i64>().is_ok()) {
        return None;
    }
    let status = words.next()?;
    let rest = words.next()?;

    let quoted = rest.find('"').map_or("", |at| &rest[at..]);
    let (request, after) = split_request(quoted).unwrap_or((quoted, ""));
    if !is_status(status) {
        return Some("");
    }
    let Some(request) = RequestWords::find(request) else { return Some("") };
    add_request(&request, status, fields);
    fields.add_value(FieldRole::duration_in(TimeUnit::Millis), timers.rsplit('/').next().unwrap_or(timers));

    // The frontend stands in for a backend that was not chosen. A `listen` section has both names too, but passes the
    // request on to its own backend, which sets the first timer.
    let is_unrouted = frontend == backend && server == "<NOSRV>" && timers.starts_with("-1/");
    let is_own_page =
        matches!(server, "<STATS>" | "<PROMEX>") || (backend == HAPROXY_STATISTICS && server == "<NOSRV>");
    if is_unrouted || is_own_page {
        fields.is_for_no_site = true;
    } else {
        fields.add_value(FieldRole::new(KnownField::Backend), backend);
    }
    Some(skip_to_pairs(after))
}

/// Reads `1798995470.168 10 client TCP_MISS/200 bytes method target …`, whose second number is milliseconds.
fn read_squid_line<'l>(line: &'l str, fields: &mut LineFields<'l>) -> Option<()> {
    let mut words = line.split_ascii_whitespace();
    let millis = words.nth(1)?;
    let (result, status) = words.nth(1)?.split_once('/')?;
    let method = words.nth(1)?;
    let target = words.next()?;
    if !result.starts_with(|c: char| c.is_ascii_uppercase()) || status.len() != 3 || millis.parse::<u64>().is_err() {
        return None;
    }
    // The status is 000 if the client has left before the answer.
    if !is_status(status) {
        return Some(());
    }

    fields.add_value(FieldRole::new(KnownField::Status), status);
    if method == "CONNECT" {
        // A tunnel lasts as long as its client likes, so its time is no duration of a request.
        fields.add_value(FieldRole::new(KnownField::Method), method);
        fields.add_value(FieldRole::new(KnownField::Site), target);
        return Some(());
    }
    fields.add_value(FieldRole::duration_in(TimeUnit::Millis), millis);
    // The target of a malformed request is the name of an error.
    if target.contains('/') {
        fields.add_value(FieldRole::new(KnownField::Method), method);
        fields.add_value(FieldRole::new(KnownField::Path), target);
    }
    Some(())
}

/// Reads `date time server method path query port … status substatus code milliseconds`. The columns between these
/// vary with the settings. A search from the path on would take the port 443 for the status.
fn read_iis_line<'l>(line: &'l str, fields: &mut LineFields<'l>) -> Option<()> {
    let mut last_words = line.split_ascii_whitespace().rev();
    let mut next_number = || last_words.next().filter(|word| word.bytes().all(|byte| byte.is_ascii_digit()));
    let [millis, _code, _substatus, status] = [next_number()?, next_number()?, next_number()?, next_number()?];

    let mut words = line.split(' ').skip(3);
    let [method, path, query, port] = [words.next()?, words.next()?, words.next()?, words.next()?];
    let is_method = method.bytes().all(|byte| byte.is_ascii_uppercase());
    if !is_status(status) || !is_method || !path.starts_with('/') || port.parse::<u16>().is_err() {
        return None;
    }

    fields.add_value(FieldRole::new(KnownField::Status), status);
    fields.add_value(FieldRole::new(KnownField::Method), method);
    fields.add_value(FieldRole::new(KnownField::Path), path);
    fields.add_value(FieldRole::new(KnownField::Query), query);
    fields.add_value(FieldRole::duration_in(TimeUnit::Millis), millis);
    if let Some(agent) = words.skip(2).find(|word| !word.starts_with("HTTP/")) {
        fields.add_value(FieldRole::new(KnownField::Agent), agent);
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use crate::{LineReader, stored_values};

    /// Compares the level, the kind, the status, the backend and the router.
    fn check(line: &str, expected: &str) {
        let mut reader = LineReader::default();
        reader.read_line(line, None, None);
        assert_eq!(stored_values(&reader).join(" ").trim_end(), expected, "{line}");
    }

    #[test]
    fn a_client_chooses_neither_the_status_nor_the_site() {
        for text in [
            "curl/8.5.0",
            "Apache/2.4.62 (Debian)",
            "GET /a 503 ",
            r#"x" 1 "victim@file" "http://a" 0ms"#,
            r#"x" "y" 1 "victim@file" "z"#,
            r#"x" 9 0.1 [victim] [] a"#,
            r#"a [x] "GET /a HTTP/1.1" 503 1"#,
            "a [x] web victim/a 0/0/0/0/0 503 1",
            "a ServiceName=victim RouterName=victim",
            r"a\",
        ] {
            let time = "[01/Mar/2026:10:00:00 +0000]";
            for target in ["/", r#"/?a=""#, r#"/?a="b"c"#] {
                let request = format!(r#"192.0.2.7 - - {time} "GET {target} HTTP/1.1" 200 2"#);
                let traefik = format!(r#"{request} "{text}" "{text}" 5 "www@file" "http://10.0.0.9" 0ms"#);
                check(&traefik, "info request 200  www@file");
            }

            let of_nginx = text.replace('\\', r"\x5C").replace('"', r"\x22");
            let of_apache = text.replace('\\', r"\\").replace('"', r#"\""#);
            let combined = |user: &str, header: &str| {
                format!(r#"192.0.2.7 - {user} {time} "GET / HTTP/1.1" 200 2 "{header}" "{header}""#)
            };
            for (user, header) in [(&*of_nginx, &of_nginx), (&*of_apache, &of_apache), (r#""""#, &of_apache)] {
                check(&combined(user, header), "info request 200");
            }
            let ingress = combined(&of_nginx, &of_nginx) + " 53 0.001 [shop] [] 10.0.0.9:80 2 0.001 200 9c1f";
            check(&ingress, "info request 200 shop");

            let captured = text.replace('"', "#22");
            let haproxy = format!("::1:80 {time} web shop/a 0/0/0/0/0 200 9 - - ---- 1/1/0/0/0 0/0 {{|{captured}}}");
            for request in [r#""GET / HTTP/1.1""#, r#""GET /cut-off"#, r#""GET https://shop.example.org/cut-off"#] {
                check(&format!("{haproxy} {request}"), "info request 200 shop");
            }
        }
    }

    #[test]
    fn an_odd_request_has_the_status_of_its_server() {
        for (request, status, expected) in [
            ("OPTIONS * HTTP/1.1", 200, "info request 200"),
            ("GET /a 503 HTTP/1.1", 400, "info request 400"),
            ("get / HTTP/1.1", 400, "info message"),
            (r"\x16\x03\x01", 400, "info message"),
            ("", 400, "info message"),
        ] {
            let agent = "GET /a 503 path=/a status=503";
            check(&format!(r#"::1 - - [01/Mar/2026:10:00:00 +0000] "{request}" {status} 9 "-" "{agent}""#), expected);
        }
        check(r#"INFO:     127.0.0.1:5 - "OPTIONS * HTTP/1.1" 200 OK"#, "info request 200");
        check(
            r#"::1 - - [x] "OPTIONS * HTTP/1.0" 200 9 "-" "Apache/2.4 (internal dummy connection)""#,
            "info check 200",
        );
    }

    #[test]
    fn only_a_site_of_haproxy_can_fail() {
        for (route, expected) in [
            ("web shop/<NOSRV> 0/-1/-1/-1/0 503", "error request 503 shop"),
            // A `listen` section.
            ("wiki wiki/<NOSRV> 0/-1/-1/-1/0 503", "error request 503 wiki"),
            ("wiki wiki/a 0/0/0/0/+0 200", "info request 200 wiki"),
            // An unknown host.
            ("web web/<NOSRV> -1/-1/-1/-1/0 503", "warning check 503"),
            ("web~ web/<NOSRV> -1/-1/-1/-1/0 503", "warning check 503"),
            ("admin admin/<STATS> 0/0/0/0/0 200", "info check 200"),
            ("stats stats/<NOSRV> 0/-1/-1/-1/0 503", "warning check 503"),
            ("web shop/a 0/0/0/-1/9 -1", "info message"),
        ] {
            let request = r#"217 - - SC-- 1/1/0/0/0 0/0 "GET / HTTP/1.1""#;
            check(&format!("haproxy[7]: 127.0.0.1:44288 [03/Jan/2027:13:23:24.960] {route} {request}"), expected);
        }
    }
}
