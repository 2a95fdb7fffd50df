//! A node that clients reach and its peers do not.

use std::time::{Duration, Instant};

use bson::{Document, doc};
use nix::sys::signal::Signal;
use yunbase_client::{Client, ReadLevel};

use crate::cluster::Cluster;
use crate::transfer_client::{send, send_body};

/// How long a node may take to find out, either way; it needs less than 3 s.
const NOTICE_MAX: Duration = Duration::from_secs(15);

fn client(cluster: &Cluster, urls: &[String], deadline: Duration) -> Client {
    let key = |name: &str| cluster.json[name].as_str().unwrap();
    Client::builder()
        .endpoints(urls)
        .credentials(key("secretId"), key("secretKey"))
        .env(key("env"))
        .deadline(deadline)
        .connect_lazily()
        .unwrap()
}

async fn until_readiness_is(status: u16, url: &str) {
    let given_up = Instant::now() + NOTICE_MAX;
    loop {
        let answer = send(&url.replace("http://", ""), "GET /readyz", &[], b"");
        if answer.status == status {
            return;
        }
        assert!(Instant::now() < given_up, "{}", answer.text());
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Steps: the peers of a node stand still, and it says that it is not ready; who knows another node is sent on with nothing done; a
/// stale read is refused too, because its key may have been deleted; who knows no other node waits, and is served when the peers go on.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn t55_a_node_that_is_cut_off_sends_on_who_has_somewhere_to_go() {
    let cluster = Cluster::start(3, 20_200);
    let url = cluster.url(1);
    let patient = client(&cluster, std::slice::from_ref(&url), 2 * NOTICE_MAX);
    // The same node twice: the error of the last attempt is then what that node says.
    let mobile = client(&cluster, &[url.clone(), url.clone()], NOTICE_MAX);
    mobile.create_collection("things").await.unwrap();
    let things = |client: &Client| client.collection::<Document>("things");
    things(&mobile).insert_one(&doc! {"_id": 1}).await.unwrap();
    assert!(things(&mobile).get(1).await.unwrap().is_some());

    let signal_peers = |signal| (2..=3).for_each(|k| cluster.signal(k, signal));
    signal_peers(Signal::SIGSTOP);
    let waiting = things(&patient);
    let waiting = tokio::spawn(async move { waiting.insert_one(&doc! {"_id": 2}).await });
    until_readiness_is(503, &url).await;
    // By its deadline it has been sent on at least once, whichever group the node was first to miss.
    let hasty = things(&mobile.with_deadline(Duration::from_secs(4)));
    let sent_on = hasty.get(1).await.unwrap_err();
    assert!(sent_on.message().contains("use another node"), "{sent_on}");
    hasty.insert_one(&doc! {"_id": 3}).await.unwrap_err();
    let key = |name: &str| cluster.json[name].as_str().unwrap();
    let count = serde_json::json!({
        "action": "database.countDocument",
        "collectionName": "things",
        "env": key("env"),
        "access_token": format!("{}.{}", key("secretId"), key("secretKey")),
    });
    let over_http = || {
        let headers = [("content-type", "application/json")];
        let address = url.replace("http://", "");
        send_body(&address, "POST /web", &headers, count.to_string().as_bytes()).text()
    };
    let refused = over_http();
    assert!(refused.contains("SERVER_TIMEOUT") && refused.contains("use another node"), "{refused}");
    let stale = things(&mobile.with_deadline(Duration::from_secs(2)).with_read_level(ReadLevel::Stale));
    let refused = stale.get(1).await.unwrap_err();
    assert!(refused.message().contains("use another node"), "{refused}");

    signal_peers(Signal::SIGCONT);
    waiting.await.unwrap().unwrap();
    until_readiness_is(200, &url).await;
    assert_eq!(things(&mobile).count(doc! {}).await.unwrap(), 2);
    assert!(over_http().contains(r#""total":2"#));
}
