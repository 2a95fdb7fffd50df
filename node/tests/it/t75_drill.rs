//! A drill finds a backup that is intact but incomplete, and yields to calls.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bson::{Document, doc};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};
use yunbase_client::auth::{Credentials, nonce};
use yunbase_client::proto;
use yunbase_client::proto::backup_data_client::BackupDataClient;
use yunbase_repository::{Archive, Location, Repository, TakenBy, drill, with_backup_methods};
use yunbase_server_proto::RunRestoreRequest;
use yunbase_server_proto::restore_data_client::RestoreDataClient;

use crate::cluster::Cluster;

const PASSWORD: &str = "correct horse battery";

/// A connection to a node that hides the document `skipped` from backups, and counts the documents of the largest commit.
struct Skipping(Channel, Credentials, AtomicUsize);

impl Skipping {
    async fn observe(&self, request: &(dyn Any + Send + Sync)) {
        if let Some(write) = request.downcast_ref::<proto::WriteDocumentsRequest>() {
            self.2.fetch_max(write.documents.len(), Ordering::Relaxed);
        }
        if request.is::<proto::BeginRestoreRequest>() {
            // Long enough for the drill to notice calls, and to read the change log before its end.
            tokio::time::sleep(Duration::from_millis(2500)).await;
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
                let authorization = self.1.authorization(method, now_s, &nonce());
                let mut request = Request::new(message);
                request.metadata_mut().insert("authorization", authorization.parse().unwrap());
                let mut response = $client::new(self.0.clone()).$name(request).await?.into_inner();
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
    let skipping = Arc::new(Skipping(channel, credentials, AtomicUsize::new(0)));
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
        let mut request = RunRestoreRequest::default();
        request.restore.get_or_insert_default().env = "demo".to_owned();
        let result = drill(&repository, skipping.clone(), request, 0).await.unwrap();
        assert!(result.compared_with_live && result.problems.is_empty(), "{result:?}");
        skipping.2.swap(0, Ordering::Relaxed)
    };
    // The node caches its count of calls, so the first drill may still notice the writes above.
    if largest_commit().await <= 200 {
        assert!(largest_commit().await > 200);
    }
    let write = async {
        loop {
            goods.insert_one(&doc! { "new": true }).await.unwrap();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        documents = largest_commit() => assert_eq!(documents, 200),
        () = write => {}
    }
}
