//! A server without free file descriptors recovers. This is the only test in its file, because the limit applies to the
//! whole process.

use ouro_http_server::{HttpServer, HttpSettings};
use rustix::process::{Resource, Rlimit, setrlimit};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn connections_are_accepted_again_once_there_are_files() {
    const CLIENTS: u64 = 30;
    let settings = HttpSettings { max_connections: Some(1000), ..HttpSettings::default() };
    let server = HttpServer::bind(SocketAddr::from(([127, 0, 0, 1], 0)), &settings).await.expect("a port");
    let address = server.local_addr().expect("an address");
    let metrics = server.metrics();
    // The kernel completes these connections before the server accepts them.
    let mut clients: Vec<TcpStream> =
        (0..CLIENTS).map(|_| TcpStream::connect(address).expect("a connection")).collect();
    for client in &mut clients {
        client.write_all(b"GET / HTTP/1.1\r\nHost: localhost").expect("sent");
    }
    let open = std::fs::read_dir("/proc/self/fd").expect("a list").count() as u64;
    let limit = Rlimit { current: Some(open + 5), maximum: Some(open + 5) };
    setrlimit(Resource::Nofile, limit).expect("a lower limit");

    let routes = axum::Router::new().route("/", axum::routing::get(async || "here"));
    tokio::spawn(server.serve(routes, std::future::pending()));
    // The connection that is accepted last sends a complete request.
    let mut last = clients.pop().expect("a client");
    last.write_all(b"\r\nConnection: close\r\n\r\n").expect("sent");
    last.set_nonblocking(true).expect("a socket");
    let mut answer = Vec::new();
    // With the paused clock this takes little real time.
    for _ in 0..1200 {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let _ = last.read_to_end(&mut answer);
    }
    assert!(answer.ends_with(b"here"), "{}", String::from_utf8_lossy(&answer));
    let mut out = telemetry::Exposition::default();
    metrics.write(&mut out);
    let errors =
        out.metrics().iter().find(|meter| meter.name == "ouro_http_accept_errors_total").expect("a counter").value;
    // One error per attempt, and attempts are a tenth of a second apart.
    assert!((1.0..1000.0).contains(&errors), "{errors} errors");
}
