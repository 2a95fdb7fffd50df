//! Idle connections cannot take the files that storage needs.

use std::net::TcpStream;
use std::time::Duration;

use bson::{Document, doc};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use yunbase_client::Client;

use crate::hosts::{Hosts, SECRET_ID, SECRET_KEY};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_raises_its_open_file_limit_and_keeps_storing_beside_idle_connections() {
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, hard.min(4096), hard).unwrap();
    let mut hosts = Hosts::new(21_250);
    hosts.open_files = Some("128:256");
    hosts.configure_founder("write_buffer_mib = 4");
    hosts.start(1);
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", hosts.pid(1))).unwrap();
    let line = limits.lines().find(|line| line.contains("open files"));
    assert_eq!(line.unwrap().matches("256").count(), 2);
    assert!(hosts.log(1).contains("allows only 64 client connections"));

    let client = Client::builder().endpoint(hosts.url(1)).env("demo");
    let client = client.credentials(SECRET_ID, SECRET_KEY).connect().await.unwrap();
    client.create_collection("large").await.unwrap();
    // Those that the node does not accept wait in the kernel's queue, or time out when that is full.
    let address = hosts.http(1).parse().unwrap();
    let connect = |_| TcpStream::connect_timeout(&address, Duration::from_millis(20)).ok();
    let idle: Vec<TcpStream> = (0..300).filter_map(connect).collect();
    assert!(idle.len() > 64);
    let large = client.collection::<Document>("large");
    for id in 0..24 {
        let document = doc! { "_id": id, "text": "x".repeat(1 << 20) };
        large.insert_one(&document).await.unwrap();
    }
    let open = std::fs::read_dir(format!("/proc/{}/fd", hosts.pid(1))).unwrap();
    assert!(open.count() < 200);
    drop(idle);
    assert!(hosts.is_ready(1) && !hosts.log(1).contains("Too many open files"));
}
