//! The proxy as a function meets it: over a socket.
//!
//! Lookups and connections are injected, so these tests reach only their own servers, even if the policy check fails.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::task::AbortOnDropHandle;

use super::dialer::{self, Connect, Dialer, LookUp};
use super::limits::Limits;
use super::{Policy, proxy};

/// What none of these tests should ever wait for.
const PATIENCE: Duration = Duration::from_secs(20);

/// The servers that these tests have started.
static SERVERS: Mutex<Vec<SocketAddr>> = Mutex::new(Vec::new());

struct Proxy {
    address: SocketAddr,
    /// Every address that the proxy has tried to connect to.
    dialed: Arc<Mutex<Vec<SocketAddr>>>,
    _serving: AbortOnDropHandle<()>,
}

async fn start(hosts: &[&str], limits: Limits, look_up: Arc<LookUp>) -> Proxy {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let policy = Policy {
        doors: Vec::new(),
        refused: vec!["8.8.8.8/32".parse().unwrap()],
        allowed: vec!["127.0.0.0/8".parse().unwrap()],
    };
    let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    let dialed = Arc::new(Mutex::new(Vec::new()));
    let recorded = Arc::clone(&dialed);
    let connect: Arc<Connect> = Arc::new(move |address| {
        recorded.lock().push(address);
        if SERVERS.lock().contains(&address) {
            return dialer::connect(address);
        }
        Box::pin(async { Err(ErrorKind::NetworkUnreachable.into()) })
    });
    let dialer = Dialer::new(Arc::new(policy), &hosts, limits, look_up, connect);
    let serving = tokio::spawn(proxy::serve(listener, Arc::new(dialer), crate::activity::Activity::new(true)));
    Proxy { address, dialed, _serving: AbortOnDropHandle::new(serving) }
}

/// Every name has these addresses.
fn all_at(addresses: &'static [&str]) -> Arc<LookUp> {
    Arc::new(|_, port| {
        let addresses = addresses.iter().map(|address| SocketAddr::new(address.parse().unwrap(), port));
        Ok(addresses.collect())
    })
}

fn local(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

/// Answers each request with its head.
async fn mirror() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    SERVERS.lock().push(local(port));
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                while let Some(head) = head(&mut stream).await {
                    let answer = format!(
                        "HTTP/1.1 200 OK\r\nconnection: x-hop\r\nx-hop: 1\r\ncontent-length: {}\r\n\r\n{head}",
                        head.len()
                    );
                    stream.write_all(answer.as_bytes()).await.unwrap();
                }
            });
        }
    });
    port
}

/// Up to the empty line.
async fn head(stream: &mut TcpStream) -> Option<String> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await.ok()?);
    }
    Some(String::from_utf8(head).unwrap())
}

/// Asks, and gives the head and the body of the answer.
async fn ask(stream: &mut TcpStream, request: &str) -> (String, String) {
    let asked = async {
        stream.write_all(request.as_bytes()).await.unwrap();
        let head = head(stream).await.expect("an answer").to_lowercase();
        let length = head.split("content-length: ").nth(1).and_then(|rest| rest.lines().next());
        let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
        stream.read_exact(&mut body).await.unwrap();
        (head, String::from_utf8(body).unwrap())
    };
    tokio::time::timeout(PATIENCE, asked).await.unwrap()
}

async fn ask_once(proxy: &Proxy, request: &str) -> (String, String) {
    ask(&mut TcpStream::connect(proxy.address).await.unwrap(), request).await
}

/// Waits until the other side closes the connection.
async fn is_closed(stream: &mut TcpStream) -> bool {
    let mut rest = Vec::new();
    // Closed in the midst of something is closed too.
    let read = tokio::time::timeout(PATIENCE, stream.read_to_end(&mut rest)).await;
    read.is_ok()
}

#[tokio::test]
async fn a_tunnel_leads_to_the_address_that_was_checked() {
    let port = mirror().await;
    let lookups = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&lookups);
    // The second lookup returns a link-local address.
    let look_up: Arc<LookUp> = Arc::new(move |_, port| {
        let addresses = [[127, 0, 0, 1], [169, 254, 255, 1]];
        Ok(vec![SocketAddr::from((addresses[counted.fetch_add(1, Ordering::SeqCst)], port))])
    });
    let proxy = start(&["*.example.com"], Limits::default(), look_up).await;
    let mut stream = TcpStream::connect(proxy.address).await.unwrap();
    let (answer, _) = ask(&mut stream, &format!("CONNECT api.example.com:{port} HTTP/1.1\r\n\r\n")).await;
    assert!(answer.starts_with("http/1.1 200"), "{answer}");
    for _ in 0..2 {
        let (_, body) = ask(&mut stream, "anything\r\n\r\n").await;
        assert_eq!(body, "anything\r\n\r\n");
    }
    assert_eq!(lookups.load(Ordering::SeqCst), 1);
    let (answer, why) = ask_once(&proxy, &format!("CONNECT api.example.com:{port} HTTP/1.1\r\n\r\n")).await;
    assert!(answer.starts_with("http/1.1 403") && why.contains("169.254.255.1"), "{answer}{why}");
    assert_eq!(*proxy.dialed.lock(), [local(port)]);
}

#[tokio::test]
async fn an_allowed_address_is_reached_only_through_the_injected_step() {
    let unregistered = TcpListener::bind("127.0.0.2:0").await.unwrap();
    let address = unregistered.local_addr().unwrap();
    let proxy = start(&[], Limits::default(), all_at(&[])).await;
    let (answer, _) = ask_once(&proxy, &format!("CONNECT {address} HTTP/1.1\r\n\r\n")).await;
    assert!(answer.starts_with("http/1.1 502"), "{answer}");
    assert_eq!(*proxy.dialed.lock(), [address]);
}

#[tokio::test]
async fn plain_requests_are_forwarded_one_after_the_other() {
    let port = mirror().await;
    // The first address is refused, so the second is taken.
    let proxy = start(&[], Limits::default(), all_at(&["10.0.0.1", "127.0.0.1"])).await;
    let mut stream = TcpStream::connect(proxy.address).await.unwrap();
    for path in ["/a?b=c", "/d"] {
        let request = format!(
            "GET http://me:secret@api.test:{port}{path} HTTP/1.1\r\nHost: other.test\r\nProxy-Authorization: x\r\n\
             Connection: x-mine\r\nX-Mine: 1\r\nX-Theirs: 2\r\n\r\n"
        );
        let (answer, seen) = ask(&mut stream, &request).await;
        assert!(answer.starts_with("http/1.1 200") && !answer.contains("x-hop"), "{answer}");
        assert!(seen.starts_with(&format!("GET {path} HTTP/1.1\r\n")), "{seen}");
        let seen = seen.to_lowercase();
        assert!(seen.contains(&format!("host: api.test:{port}\r\n")), "{seen}");
        assert!(seen.contains("x-theirs: 2"), "{seen}");
        for gone in ["other.test", "x-mine", "secret", "authorization"] {
            assert!(!seen.contains(gone), "{gone}: {seen}");
        }
    }
    assert_eq!(*proxy.dialed.lock(), [local(port); 2]);
}

#[tokio::test]
async fn a_refusal_names_the_host_the_rule_and_the_way_out() {
    let hosts = ["good.test", "mail.test", "post.test:25", "169.254.255.1", "::1"];
    let proxy = start(&hosts, Limits::default(), all_at(&["8.8.8.8"])).await;
    for (request, status, parts) in [
        ("CONNECT bad.test:443", 403, ["bad.test:443", "add \"bad.test\""]),
        ("CONNECT good.test:443", 403, ["8.8.8.8, which is an address of the cluster", "adding 8.8.8.8/32 to"]),
        ("CONNECT mail.test:25", 403, ["port 25", "add \"mail.test:25\""]),
        ("CONNECT post.test:25", 403, ["post.test:25", "of the cluster"]),
        ("GET http://169.254.255.1/", 403, ["169.254.255.1:80", "link-local"]),
        ("GET http://[::1]:8080/", 403, ["[::1]:8080", "loopback"]),
        ("CONNECT good.test", 400, ["host", "port"]),
        ("GET /", 400, ["proxy", "http://"]),
        ("GET https://good.test/", 400, ["proxy", "CONNECT"]),
    ] {
        let (head, why) = ask_once(&proxy, &format!("{request} HTTP/1.1\r\nHost: a\r\n\r\n")).await;
        assert!(head.starts_with(&format!("http/1.1 {status} ")), "{request}: {head}");
        assert!(parts.iter().all(|part| why.contains(part)), "{request}: {why}");
        assert!(head.contains(&why.trim().to_lowercase()), "{head}");
        assert!(proxy.dialed.lock().is_empty(), "{request}");
    }
}

#[tokio::test]
async fn a_connection_ends_when_idle_when_it_carried_too_much_and_with_its_worker() {
    let port = mirror().await;
    let connect = format!("CONNECT a.test:{port} HTTP/1.1\r\n\r\n");
    let short = Limits { idle_max: Duration::from_millis(50), ..Limits::default() };
    let small = Limits { bytes_max: 2000, ..Limits::default() };
    for limits in [short, small] {
        let proxy = start(&[], limits, all_at(&["127.0.0.1"])).await;
        let mut stream = TcpStream::connect(proxy.address).await.unwrap();
        // What goes through the tunnel is never answered, since no empty line follows.
        let sent = [connect.as_bytes(), &[b'a'; 3000]].concat();
        let _ = stream.write_all(&sent).await;
        assert!(is_closed(&mut stream).await);
    }
    let proxy = start(&[], Limits::default(), all_at(&["127.0.0.1"])).await;
    let mut stream = TcpStream::connect(proxy.address).await.unwrap();
    ask(&mut stream, &connect).await;
    drop(proxy);
    assert!(is_closed(&mut stream).await);
}

#[tokio::test]
async fn a_connection_too_many_waits_and_is_then_told_why() {
    let port = mirror().await;
    let limits = Limits { connections_max: 1, wait_max: Duration::from_millis(200), ..Limits::default() };
    let proxy = start(&[], limits, all_at(&["127.0.0.1"])).await;
    let connect = format!("CONNECT a.test:{port} HTTP/1.1\r\n\r\n");
    let mut first = TcpStream::connect(proxy.address).await.unwrap();
    ask(&mut first, &connect).await;
    let (answer, why) = ask_once(&proxy, &connect).await;
    assert!(answer.starts_with("http/1.1 503") && why.contains("limit of 1 open connections"), "{answer}{why}");
    drop(first);
    // When the proxy has seen that there is room again.
    for _ in 0..50 {
        if ask_once(&proxy, &connect).await.0.starts_with("http/1.1 200") {
            return;
        }
    }
    panic!("the place of a closed connection stays taken");
}

#[tokio::test]
async fn slow_lookups_keep_few_threads_and_end_in_an_answer() {
    let asked = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&asked);
    let (release, held) = std::sync::mpsc::channel::<()>();
    let held = Mutex::new(held);
    let slow: Arc<LookUp> = Arc::new(move |_, _| {
        counted.fetch_add(1, Ordering::SeqCst);
        // Until the test is over.
        let _ = held.lock().recv();
        Ok(Vec::new())
    });
    let limits = Limits { lookups_max: 1, connect_max: Duration::from_millis(100), ..Limits::default() };
    let proxy = start(&[], limits, slow).await;
    let requests = (0..3).map(|_| ask_once(&proxy, "CONNECT a.test:443 HTTP/1.1\r\n\r\n"));
    for (answer, _) in futures::future::join_all(requests).await {
        assert!(answer.starts_with("http/1.1 504"), "{answer}");
    }
    while asked.load(Ordering::SeqCst) == 0 {
        tokio::task::yield_now().await;
    }
    assert_eq!(asked.load(Ordering::SeqCst), 1);
    drop(release);
}

#[tokio::test]
async fn a_resolved_address_is_allowed_where_its_name_is() {
    let (port, other) = (mirror().await, mirror().await);
    let entry = format!("db.test:{port}");
    let proxy = start(&[&entry], Limits::default(), all_at(&["127.0.0.1"])).await;
    let status = async |request: String| {
        let (head, _) = ask_once(&proxy, &format!("{request} HTTP/1.1\r\n\r\n")).await;
        head.split(' ').nth(1).unwrap().to_owned()
    };
    assert_eq!(status("GET /addresses/other.test".into()).await, "403");
    assert_eq!(status(format!("CONNECT 127.0.0.1:{port}")).await, "403");
    let (_, body) = ask_once(&proxy, "GET /addresses/DB.test HTTP/1.1\r\n\r\n").await;
    assert_eq!(body, "127.0.0.1");
    assert_eq!(status(format!("CONNECT 127.0.0.1:{port}")).await, "200");
    assert_eq!(status(format!("CONNECT 127.0.0.1:{other}")).await, "403");
    assert_eq!(*proxy.dialed.lock(), [local(port)]);
}

#[tokio::test]
async fn a_second_connection_carries_a_tunnel_within_the_same_limit() {
    let port = mirror().await;
    let limits = Limits { connections_max: 1, ..Limits::default() };
    let proxy = start(&[], limits, all_at(&["127.0.0.1"])).await;
    let request = format!("CONNECT db.test:{port} HTTP/1.1\r\nyunbase-tunnel: next-connection\r\n\r\n");
    // A tunnel that is cancelled frees its place.
    ask_once(&proxy, &request).await;
    let source = async || {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.1.0.1:0".parse().unwrap()).unwrap();
        socket.connect(proxy.address).await.unwrap()
    };
    let mut first = source().await;
    let (head, _) = ask(&mut first, &request).await;
    assert!(head.contains("yunbase-address: 127.0.0.1\r\n"), "{head}");
    let (_, body) = ask(&mut source().await, "anything\r\n\r\n").await;
    assert_eq!(body, "anything\r\n\r\n");
    assert!(is_closed(&mut first).await);
}
