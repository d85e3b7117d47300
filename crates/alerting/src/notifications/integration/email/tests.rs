//! Sends mail to a scripted server on a local port.

use crate::notifications::integration::test_certificates::{acceptor, describe_handshake, pem_texts};
use crate::notifications::{ConfigSource, NotificationConfig, SendOptions, plan_test_notifications, send_notification};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

/// A line that begins with the first text gets the second as its reply. Others get 250.
type SmtpScript<'a> = &'a [(&'a str, &'a str)];

const PLAIN: &str = "to: b@x.test, require_tls: false";

/// Returns `Some` after STARTTLS, and `None` after a mail or when the client has left.
async fn converse(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    greeting: &str,
    script: SmtpScript<'_>,
    transcript: &mut String,
) -> Option<()> {
    let mut stream = BufReader::new(stream);
    stream.write_all(greeting.as_bytes()).await.ok()?;
    let mut is_in_data = false;
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await.ok().filter(|count| *count > 0)?;
        transcript.push_str(&line);
        if is_in_data && line != ".\r\n" {
            continue;
        }
        let mut replies = script.iter().chain(&[("DATA", "354 go on"), ("STARTTLS", "220 go on")]);
        let reply = replies.find(|(start, _)| line.starts_with(start)).map_or("250 ok", |(_, reply)| reply);
        stream.write_all(format!("{reply}\r\n").as_bytes()).await.ok()?;
        match line.as_str() {
            "STARTTLS\r\n" => return Some(()),
            ".\r\n" => return None,
            _ => is_in_data = line == "DATA\r\n",
        }
    }
}

async fn serve(
    listener: TcpListener,
    is_implicit: bool,
    script: SmtpScript<'_>,
    transcript: &mut String,
) -> Option<()> {
    let (mut stream, _) = listener.accept().await.ok()?;
    if !is_implicit {
        converse(&mut stream, "220 hello\r\n", script, transcript).await?;
    }
    let stream = acceptor().accept(stream).await.ok()?;
    transcript.push_str(&describe_handshake(stream.get_ref().1));
    converse(stream, if is_implicit { "220 hello\r\n" } else { "" }, script, transcript).await
}

/// Returns the outcome, and then all that the server has received. The label `app` is hostile.
async fn send(tenant: &str, fields: &str, script: SmtpScript<'_>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let folder = tempfile::tempdir().expect("a folder");
    pem_texts().iter().for_each(|(name, text)| std::fs::write(folder.path().join(name), text).expect("written"));
    let text = format!(
        "global: {{smtp_from: 'Ouro <a@x.test>', smtp_smarthost: '{}', smtp_tls_config: {{ca_file: ca, server_name: \
        receiver.test}}}}\nroute: {{receiver: r}}\nreceivers: [{{name: r, email_configs: [{{{fields}}}]}}]",
        listener.local_addr().expect("an address")
    );
    let config = NotificationConfig::parse(&text, ConfigSource::Operator { folder: folder.path() }).expect(fields);
    let labels = [("app".into(), "<b>\r\nBcc: e@x.test\r.\r\n.dot".into())].into();
    let planned = plan_test_notifications(&config, "r", labels, 1).remove(0);
    let options = SendOptions { tenant, external_url: "", allowed_networks: &[], timeout: Duration::from_secs(60) };
    let mut transcript = String::new();
    let server = async {
        serve(listener, fields.contains("force_implicit_tls: true"), script, &mut transcript).await;
        std::future::pending().await
    };
    let outcome = tokio::select! {
        outcome = send_notification(&config, &planned, options) => format!("{outcome:?}"),
        never = server => never,
    };
    assert!(!outcome.contains("hush"), "{outcome}");
    format!("{outcome}\n{transcript}")
}

/// Words with `!` before them must be absent.
async fn check(fields: &str, script: SmtpScript<'_>, words: &[&str]) {
    let got = send("shop", fields, script).await;
    for word in words {
        assert!(word.strip_prefix('!').map_or(got.contains(word), |word| !got.contains(word)), "{word:?}: {got}");
    }
    assert!(got.lines().all(|line| line.len() <= 998 && !line.contains('\r')), "{got}");
}

#[tokio::test]
async fn headers_are_only_for_display() {
    let fields = "require_tls: false, to: 'b@x.test, Cy <c@x.test>,', headers: {to: On call, FROM: 'Jörg <j@x.test>', \
        Cc: d@x.test, Bcc: e@x.test, subject: Größe, Message-Id: <1@x>, date: today, Content-Type: a/b}";
    let envelope = "MAIL FROM:<a@x.test>\r\nRCPT TO:<b@x.test>\r\nRCPT TO:<c@x.test>\r\nDATA\r\n";
    let shown = "FROM: =?utf-8?b?SsO2cmc=?= <j@x.test>\r\nto: On call\r\nsubject: =?utf-8?b?R3LDtsOfZQ==?=\r\n\
        date: today\r\nMessage-Id: <1@x>\r\n";
    check(fields, &[], &["Ok", envelope, shown, "Cc: d@x.test", "MIME-Version: 1.0", "!a/b", "!Date:"]).await;
    let many = format!("require_tls: false, to: '{}'", "someone@example.org,".repeat(60));
    check(&many, &[], &["Ok", "From: Ouro <a@x.test>\r\nTo: someone@example.org,\r\n someone", "\nDate: "]).await;
}

#[tokio::test]
async fn alerts_cannot_add_headers_recipients_or_markup() {
    let app = "'{{ .CommonLabels.app }}'";
    let fields = format!("{PLAIN}, headers: {{Subject: {app}}}, text: {app}");
    check(&fields, &[], &["Subject: <b>  Bcc: e@x.test .  .dot\r\n", "e@x.test\r\n..\r\n..dot\r\n.\r\n"]).await;
    check(&format!("{PLAIN}, text: '', html: {app}"), &[], &["text/html", "&lt;b&gt;", "!multipart"]).await;
    check(&format!("{PLAIN}, html: {}", "a".repeat(2000)), &[], &["Ok", "text/html", "!multipart"]).await;
    check("to: 'b@x.test{{ .CommonLabels.app }}'", &[], &["not a list of mail addresses", "!EHLO"]).await;
}

#[tokio::test]
async fn ids_and_threads_belong_to_a_tenant() {
    let header = async |tenant: &str, name: &str| {
        let mail = send(tenant, &format!("{PLAIN}, threading: {{enabled: true}}"), &[]).await;
        mail.lines().find_map(|line| line.strip_prefix(name)).expect(name).to_owned()
    };
    for name in ["Message-ID:", "References:", "In-Reply-To:"] {
        assert_eq!(header("shop", name).await, header("shop", name).await);
        assert_ne!(header("shop", name).await, header("blog", name).await);
    }
    check(&format!("{PLAIN}, threading: {{enabled: true}}"), &[], &["-1970-01-01.ouro@x.test>"]).await;
    check(&format!("{PLAIN}, threading: {{enabled: true, thread_by_date: none}}"), &[], &["<group-", "!-1970-"]).await;
}

#[tokio::test]
async fn the_server_chooses_the_login() {
    let login = format!("{PLAIN}, auth_username: tim, auth_password: hush");
    check(&login, &[], &["Ok", "!AUTH"]).await;
    let all = ("EHLO", "250-h\r\n250 auth XOAUTH2 CRAM-MD5 PLAIN LOGIN");
    check(&format!("{login}, auth_identity: i"), &[all], &["Ok", "AUTH PLAIN aQB0aW0AaHVzaA==\r\n"]).await;
    check(&login, &[all, ("AUTH", "535 not hush")], &["Refused", "the login: 535 not <hidden>", "!MAIL"]).await;
    check(&format!("{PLAIN}, auth_username: tim"), &[all], &["Refused", "auth_password is missing"]).await;
    check(&format!("{PLAIN}, auth_username: ''"), &[all], &["Ok", "!AUTH"]).await;
    let script = [("EHLO", "250-h\r\n250 AUTH=LOGIN"), ("AUTH", "334 VXNlcg=="), ("dGlt", "334 UGFzcw==")];
    check(&login, &script, &["Ok", "AUTH LOGIN\r\ndGlt\r\naHVzaA==\r\n"]).await;
    // The example of RFC 2195.
    let script = [all, ("AUTH", "334 PDE4OTYuNjk3MTcwOTUyQHBvc3RvZmZpY2UucmVzdG9uLm1jaS5uZXQ+")];
    let response = "dGltIGI5MTNhNjAyYzdlZGE3YTQ5NWI0ZTZlNzMzNGQzODkw";
    check(&format!("{login}, auth_secret: tanstaaftanstaaf"), &script, &["Ok", response]).await;
}

#[tokio::test]
async fn tls_is_required_by_default() {
    let offer = ("EHLO", "250-h\r\n250 STARTTLS");
    check("to: b@x.test", &[], &["Refused", "require_tls", "!MAIL"]).await;
    check(PLAIN, &[offer], &["Ok", "!STARTTLS"]).await;
    let injected = ("STARTTLS", "220 go on\r\n550 injected");
    check("to: b@x.test", &[offer, injected], &["Ok", "TLSv1_3 to receiver.test from an anonymous clientEHLO"]).await;
    check("to: b@x.test, tls_config: {ca_file: ca}", &[offer], &["is not for 127.0.0.1", "!MAIL"]).await;
    let tls = "tls_config: {insecure_skip_verify: true, cert_file: cert, key_file: key, max_version: TLS12}";
    check(&format!("to: b@x.test, force_implicit_tls: true, {tls}"), &[], &["Ok", "TLSv1_2", "a known client"]).await;
}

#[tokio::test]
async fn failures_have_the_words_of_the_server() {
    let unknown = [("RCPT", "550-no such\r\n550 user")];
    check(PLAIN, &unknown, &["Refused", "the recipient b@x.test: 550 no such user", "!DATA"]).await;
    check(PLAIN, &[(".", "451 greylisted")], &["Undelivered", "the mail: 451 greylisted"]).await;
    check(PLAIN, &[("EHLO", "502 what")], &["Ok", "HELO localhost"]).await;
    check(PLAIN, &[("EHLO", "HTTP/1.1 400")], &["Undelivered", "does not speak SMTP"]).await;
    check(PLAIN, &[("EHLO", &"250-more\r\n".repeat(7000))], &["Undelivered", "too long a reply"]).await;
    check("to: '${TO}'", &[], &["is not a list of mail addresses"]).await;
    check("to: b@x.test, smarthost: 'localhost:${PORT}'", &[], &["port of smarthost"]).await;
}
