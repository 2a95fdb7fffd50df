//! A drill finds a backup that is intact but incomplete, and yields to calls.

use std::any::Any;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bson::{Document, doc};
use tokio::sync::watch;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};
use yunbase_client::auth::{Credentials, nonce};
use yunbase_client::proto::backup_data_client::BackupDataClient;
use yunbase_client::{Collection, proto};
use yunbase_repository::{Archive, Location, Repository, TakenBy, drill, with_backup_methods};
use yunbase_server_proto::restore_data_client::RestoreDataClient;
use yunbase_server_proto::{DescribeHistoryRequest, RunRestoreRequest};

use crate::cluster::Cluster;

const PASSWORD: &str = "correct horse battery";

/// More than the pings of idle connections add between two polls of a drill.
const CALL_BYTES_MIN: u64 = 256;

/// A connection to a node that hides the document `skipped` from backups, and observes drills.
struct Skipping {
    channel: Channel,
    credentials: Credentials,
    /// The number of documents in the largest commit.
    largest_commit: AtomicUsize,
    /// How often a drill has asked whether the node answers calls.
    polls: watch::Sender<u32>,
    /// Whether a drill has read the change log.
    has_read_log: watch::Sender<bool>,
    /// Once set, it gets writes before each such poll.
    busy: OnceLock<Collection<Document>>,
}

impl Skipping {
    async fn observe(&self, request: &(dyn Any + Send + Sync)) {
        if let Some(write) = request.downcast_ref::<proto::WriteDocumentsRequest>() {
            self.largest_commit.fetch_max(write.documents.len(), Ordering::Relaxed);
        }
        if request.downcast_ref::<DescribeHistoryRequest>().is_some_and(|asked| asked.env.is_empty()) {
            if let Some(collection) = self.busy.get() {
                self.write_until_counted(collection).await;
            }
            self.polls.send_modify(|polls| *polls += 1);
        }
        if request.is::<proto::ReadChangesRequest>() {
            self.has_read_log.send_replace(true);
        }
        if request.is::<proto::BeginRestoreRequest>() {
            self.has_read_log.subscribe().wait_for(|has_read| *has_read).await.unwrap();
            // The drill has compared two answers when it asks for the third time. One poll may be the last of an earlier drill.
            self.polls.subscribe().wait_for(|polls| *polls >= 4).await.unwrap();
        }
    }

    /// The node caches its count of calls. When this returns, the count has grown and includes every call so far.
    async fn write_until_counted(&self, collection: &Collection<Document>) {
        let request = DescribeHistoryRequest { env: "demo".to_owned(), wants_room: true, ..Default::default() };
        let count = || yunbase_repository::Cluster::describe_history(self, request.clone());
        let before = count().await.unwrap().call_bytes;
        while count().await.unwrap().call_bytes < before + CALL_BYTES_MIN {
            collection.insert_one(&doc! { "new": true }).await.unwrap();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

fn skip(response: &mut dyn Any) {
    if let Some(page) = response.downcast_mut::<proto::ReadDocumentsResponse>() {
        page.documents.retain(|one| !one.document.windows(7).any(|text| text == b"skipped"));
    }
}

macro_rules! implement {
    ($($service:ident, $client:ident, $module:ident { $($name:ident($method:literal): $request:ident => $response:ident;)* })*) => {
        #[tonic::async_trait]
        impl yunbase_repository::Cluster for Skipping {
            $($(async fn $name(&self, message: $module::$request) -> Result<$module::$response, Status> {
                self.observe(&message).await;
                let method = concat!("/yunbase.v1.", stringify!($service), "/", $method);
                let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
                let authorization = self.credentials.authorization(method, now_s, &nonce());
                let mut request = Request::new(message);
                request.metadata_mut().insert("authorization", authorization.parse().unwrap());
                let mut response = $client::new(self.channel.clone()).$name(request).await?.into_inner();
                skip(&mut response);
                Ok(response)
            })*)*
        }
    };
}

with_backup_methods!(implement);

/// Steps: a backup misses one of two documents; `verify` passes and the drill fails; a complete backup passes the drill.
/// That drill commits large batches on the idle node, and small ones beside writes, which it does not report as differences.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn t75_a_drill_finds_a_document_that_the_backup_skipped() {
    let cluster = Cluster::start(1, 20_600);
    let client = cluster.client(0, Duration::from_secs(30)).await;
    client.create_collection("orders").await.unwrap();
    for id in ["kept", "skipped"] {
        let orders = client.collection::<Document>("orders");
        orders.insert_one(&doc! { "_id": id }).await.unwrap();
    }

    let (address, password_file) =
        (format!("{}/repository", cluster.folder()), format!("{}/password", cluster.folder()));
    std::fs::write(&password_file, PASSWORD).unwrap();
    let location = Location { address: address.clone(), s3_key: None };
    let repository = Repository::open_or_create(&location, PASSWORD).await.unwrap();
    let credentials = Credentials::SecretKey {
        secret_id: cluster.json["secretId"].as_str().unwrap().to_owned(),
        secret_key: cluster.json["secretKey"].as_str().unwrap().to_owned(),
    };
    let channel = Endpoint::new(cluster.url(1)).unwrap().connect_lazy();
    let skipping = Arc::new(Skipping {
        channel,
        credentials,
        largest_commit: AtomicUsize::new(0),
        polls: watch::Sender::new(0),
        has_read_log: watch::Sender::new(false),
        busy: OnceLock::new(),
    });
    Archive::create(&repository, "demo", skipping.clone(), TakenBy::Command, Duration::ZERO).await.unwrap();

    let backup = |verb| {
        let arguments = ["backup", verb, "--env", "demo", "--repo", &address, "--password-file", &password_file];
        let output = cluster.operate(1, &arguments);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code().unwrap(), text)
    };
    let (code, text) = backup("verify");
    assert_eq!(code, 0, "{text}");
    let (code, text) = backup("drill");
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("1 documents of `orders` differ from the live environment"), "{text}");

    client.drop_collection("orders").await.unwrap();
    client.create_collection("goods").await.unwrap();
    let goods = client.collection::<Document>("goods");
    let documents: Vec<Document> = (0..1000).map(|id| doc! { "_id": id }).collect();
    goods.insert_many(&documents).await.unwrap();
    let (code, text) = backup("create");
    assert_eq!(code, 0, "{text}");

    let largest_commit = || async {
        skipping.polls.send_replace(0);
        skipping.has_read_log.send_replace(false);
        let mut request = RunRestoreRequest::default();
        request.restore.get_or_insert_default().env = "demo".to_owned();
        let result = drill(&repository, skipping.clone(), request, 0).await.unwrap();
        assert!(result.compared_with_live && result.problems.is_empty(), "{result:?}");
        skipping.largest_commit.swap(0, Ordering::Relaxed)
    };
    skipping.write_until_counted(&goods).await;
    assert!(largest_commit().await > 200);
    skipping.busy.get_or_init(|| goods);
    assert_eq!(largest_commit().await, 200);
}
