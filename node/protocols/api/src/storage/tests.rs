//! Tests of the service through the Rust SDK, with real chunk stores on three nodes.

use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use futures::TryStreamExt as _;
use tonic::transport::{Channel, Endpoint};
use yunbase_auth::operators::testing;
use yunbase_base::cluster::map::{ClusterMap, SharedMap};
use yunbase_base::cluster::records::KeyRecord;
use yunbase_base::testing::{ENV, Fixture as Documents, OTHER_ENV};
use yunbase_chunkstore::{Chunk, ChunkHash, UploadId};
use yunbase_client::storage::{Condition, FileQuery, NewFile, Storage as Client};
use yunbase_client::{Error, ErrorKind};
use yunbase_files::cluster_fixture::{Fixture, new_file, noise, scope};
use yunbase_files::record::Piece;
use yunbase_protocol::auth::{Credentials, nonce};
use yunbase_protocol::proof::proof_of;
use yunbase_protocol::proto::storage_client::StorageClient;

use super::*;

const SECRET: &str = "hush";

/// Serves the first node of a cluster and returns its address.
async fn serve(bed: &Fixture) -> String {
    let documents = Documents::new();
    let key = |id: &str, env: Option<&str>| {
        let record = KeyRecord {
            id: id.to_owned(),
            secret: SECRET.to_owned(),
            env: env.map(str::to_owned),
            created_at_ms: 0,
            session_token: None,
            expires_at_ms: None,
            is_read_only: false,
        };
        (id.to_owned(), record)
    };
    let map = SharedMap::default();
    map.set(ClusterMap {
        environments: documents.map().get().environments.clone(),
        keys: HashMap::from([key("own", Some(ENV)), key("other", Some(OTHER_ENV)), key("all", None)]),
        ..ClusterMap::default()
    });
    let authenticator = Authenticator::new(Arc::new(map), testing::node(&documents));
    let files = bed.nodes[0].files.clone();
    let service = StorageService::new(files, links(), authenticator, || 1_700_000_000_000);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let incoming = tokio_stream::wrappers::TcpListenerStream::new(listener);
    let server = tonic::transport::Server::builder().add_service(service.into_server());
    tokio::spawn(server.serve_with_incoming(incoming));
    url
}

fn links() -> Links {
    Links::fixed([7; 32])
}

fn client(url: &str, key: &str, env: &str) -> Client {
    let builder = yunbase_client::Client::builder().endpoint(url).env(env);
    let client = builder.credentials(key, SECRET).connect_lazily().unwrap();
    client.storage()
}

async fn content(client: &Client, path: &str) -> Result<Vec<u8>, Error> {
    let pieces: Vec<_> = client.get(path, ..).await?.try_collect().await?;
    Ok(pieces.concat())
}

#[tokio::test(flavor = "multi_thread")]
async fn files_of_every_size_come_back_as_they_were() {
    let bed = Fixture::new(3).await;
    let client = client(&serve(&bed).await, "own", ENV);
    let small = SMALL_FILE_BYTES_MAX;
    for bytes in [0, 1, small, small + 1, 3_000_000] {
        let expected = noise(bytes, bytes as u64);
        let new = NewFile::at("a/b").metadata("k", "v").content_type("x/y");
        let stored = client.put_bytes(new, expected.clone()).await.unwrap();
        assert_eq!(stored.file.bytes, bytes as u64);
        assert!(content(&client, "a/b").await.unwrap() == expected, "{bytes}");
        let known = client.stat("a/b").await.unwrap().unwrap();
        assert_eq!((known.content_type.as_str(), known.metadata["k"].as_str()), ("x/y", "v"));
        // The client and the cluster compute the same content hash.
        let print = client.fingerprint(&expected[..]).await.unwrap();
        assert_eq!(Some(print.content_hash), known.content_hash);
    }
    let range: Vec<_> = client.get("a/b", 1_000_000..1_500_000).await.unwrap().try_collect().await.unwrap();
    assert!(range.concat() == noise(3_000_000, 3_000_000)[1_000_000..1_500_000]);
    assert!(client.get("a/b", 3_000_001..).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_there_is_not_sent_again() {
    let bed = Fixture::new(3).await;
    let client = client(&serve(&bed).await, "all", ENV);
    let mut large = noise(2_000_000, 1);
    let stored = client.put_bytes("a", large.clone()).await.unwrap();
    assert_eq!(stored.sent_bytes, 2_000_000);
    let again = client.put_bytes("a", large.clone()).await.unwrap();
    assert_eq!(again.sent_bytes, 0);
    large[1_000_000] ^= 1;
    let edited = client.put_bytes("a", large.clone()).await.unwrap();
    let largest = u64::from(SPLIT.chunk_bytes_max);
    assert!((1..=3 * largest).contains(&edited.sent_bytes), "{}", edited.sent_bytes);
    assert!(content(&client, "a").await.unwrap() == large);
    let detail = client.describe("a").await.unwrap();
    assert_eq!((detail.replicas_min, detail.replicas_wanted), (3, 3));
    assert_eq!(detail.unique_bytes, 2_000_000);
    let mut reports = 0;
    let report = client.verify(true, |_| reports += 1).await.unwrap();
    assert!(report.is_clean() && reports > 0, "{report:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn conditions_hold_and_refusals_have_their_codes() {
    let bed = Fixture::new(1).await;
    let client = client(&serve(&bed).await, "own", ENV);
    let first = client.put_bytes("a", "one").await.unwrap().file;
    let code = |error: Error| error.code().to_owned();
    let absent = client.put_bytes(NewFile::at("a").if_absent(), "two").await;
    assert_eq!(code(absent.unwrap_err()), "OBJECT_ALREADY_EXIST");
    let second = NewFile::at("a").if_version(&*first.version);
    client.put_bytes(second, "two").await.unwrap();
    let stale = client.get_version("a", &first.version, ..).await;
    assert_eq!(code(stale.unwrap_err()), "STORAGE_CONDITION_FAILED");
    let stale = client.delete("a", Condition::Version(first.version.clone())).await;
    assert_eq!(code(stale.unwrap_err()), "STORAGE_CONDITION_FAILED");
    client.copy("a", None, "b").await.unwrap();
    assert!(client.delete("a", Condition::None).await.unwrap());
    assert!(!client.delete("a", Condition::None).await.unwrap());
    assert_eq!(content(&client, "b").await.unwrap(), b"two");
    assert_eq!(code(content(&client, "a").await.unwrap_err()), "STORAGE_FILE_NONEXIST");
    assert_eq!(code(client.copy("a", None, "c").await.unwrap_err()), "STORAGE_FILE_NONEXIST");
    let trick = client.put_bytes("../a", "x").await.unwrap_err();
    assert_eq!((trick.kind(), trick.code()), (ErrorKind::InvalidArgument, "INVALID_PARAM"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_opens_its_own_environment_only() {
    let bed = Fixture::new(1).await;
    let url = serve(&bed).await;
    client(&url, "own", ENV).put_bytes("a", "one").await.unwrap();
    for client in [client(&url, "other", ENV), client(&url, "unknown", ENV)] {
        let kind = |error: Error| error.kind();
        assert_eq!(client.stat("a").await.map_err(kind), Err(ErrorKind::Unauthenticated));
        let put = client.put_file("a", &b"two"[..]).await;
        assert_eq!(put.map_err(kind), Err(ErrorKind::Unauthenticated));
    }
    for env in ["nowhere", "_cluster"] {
        let error = client(&url, "all", env).stat("a").await.unwrap_err();
        assert_eq!(error.code(), "INVALID_ENV");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn files_are_listed_and_linked() {
    let bed = Fixture::new(1).await;
    let client = client(&serve(&bed).await, "own", ENV);
    for path in ["a b/1", "a b/2", "c"] {
        client.put_bytes(path, path.to_owned()).await.unwrap();
    }
    let page = client.list(&FileQuery::level("")).await.unwrap();
    assert_eq!((page.prefixes, page.files.len()), (vec!["a b/".to_owned()], 1));
    let all: Vec<_> = client.files("a b/").try_collect().await.unwrap();
    assert_eq!(all.len(), 2);
    client.delete("a b/2", Condition::None).await.unwrap();
    let usage = client.usage().await.unwrap();
    assert_eq!((usage.files, usage.bytes), (2, 6));
    assert_eq!((usage.deleted_files, usage.deleted_bytes), (1, 5));
    let link = client.link("a b/1", Some(Duration::from_secs(60))).await.unwrap();
    assert_eq!(link.until_s, 1_700_000_060);
    let (address, query) = link.url.split_once('?').unwrap();
    assert!(address.ends_with("/storage/demo/a%20b/1"), "{address}");
    let signature = query.strip_prefix("sign=").and_then(|rest| rest.split_once('&')).unwrap().0;
    let path = FilePath::parse("a b/1").unwrap();
    assert!(links().check_download(ENV, &path, link.until_s, signature));
    let ages = client.link("c", Some(Duration::from_secs(1 << 40))).await.unwrap_err();
    assert_eq!(ages.kind(), ErrorKind::InvalidArgument);
}

/// A raw client, for requests the SDK never sends.
struct Caller {
    env: &'static str,
    connection: StorageClient<Channel>,
}

impl Caller {
    fn new(url: &str, env: &'static str) -> Self {
        let endpoint = Endpoint::from_shared(url.to_owned()).unwrap();
        let connection = StorageClient::new(endpoint.connect_lazy());
        Self { env, connection }
    }

    fn request<T>(method: &str, message: T) -> Request<T> {
        let credentials = Credentials::SecretKey { secret_id: "all".to_owned(), secret_key: SECRET.to_owned() };
        let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let method = format!("/yunbase.v1.Storage/{method}");
        let value = credentials.authorization(&method, now_s.as_secs(), &nonce());
        let mut request = Request::new(message);
        let metadata = request.metadata_mut();
        metadata.insert("authorization", value.parse().unwrap());
        request
    }

    /// The ticket of a chunk that need not be sent.
    async fn find(&mut self, upload: [u8; 16], chunk: Piece, proof: [u8; 16]) -> Option<Bytes> {
        let message = proto::MissingChunksRequest {
            env: self.env.to_owned(),
            upload: Bytes::copy_from_slice(&upload),
            hashes: Bytes::copy_from_slice(chunk.hash.as_bytes()),
            proofs: Bytes::copy_from_slice(&proof),
        };
        let response = self.connection.missing(Self::request("Missing", message));
        let response = response.await.unwrap().into_inner();
        assert_eq!(response.missing, [response.tickets.is_empty()]);
        (!response.tickets.is_empty()).then_some(response.tickets)
    }

    async fn send(&mut self, upload: [u8; 16], content: &[u8]) -> Bytes {
        let message = proto::PutChunksRequest {
            env: self.env.to_owned(),
            upload: Bytes::copy_from_slice(&upload),
            chunks: vec![Bytes::copy_from_slice(content)],
        };
        let response = self.connection.put_chunks(Self::request("PutChunks", message));
        response.await.unwrap().into_inner().tickets
    }

    /// Makes the file `stolen` of one chunk.
    async fn commit(&mut self, upload: [u8; 16], chunk: Piece, ticket: &[u8]) -> Result<(), Status> {
        let mut pieces = Vec::new();
        chunk.encode(&mut pieces);
        pieces.extend_from_slice(ticket);
        let message = proto::CommitFileRequest {
            env: self.env.to_owned(),
            upload: Bytes::copy_from_slice(&upload),
            file: Some(proto::NewStoredFile { path: "stolen".to_owned(), ..proto::NewStoredFile::default() }),
            pieces: pieces.into(),
        };
        let messages = tokio_stream::iter([message]);
        let committed = self.connection.commit(Self::request("Commit", messages));
        committed.await.map(drop)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_name_of_a_chunk_does_not_open_it() {
    let bed = Fixture::new(3).await;
    let url = serve(&bed).await;
    // Small enough to be one chunk.
    let secret = noise(5000, 1);
    let owner = client(&url, "all", ENV);
    owner.put_bytes("secret", secret.clone()).await.unwrap();
    let chunk = Piece { hash: ChunkHash::of(&secret), bytes: 5000 };
    let (one, other) = ([1; 16], [2; 16]);
    let mut thief = Caller::new(&url, OTHER_ENV);
    let half: [u8; 16] = *chunk.hash.as_bytes().first_chunk().unwrap();
    for proof in [[0; 16], half, proof_of(chunk.hash.as_bytes())] {
        assert_eq!(thief.find(one, chunk, proof).await, None);
    }
    // A caller that has the content can reference it, but only that chunk and only in that upload.
    let mut rightful = Caller::new(&url, ENV);
    let proof = proof_of(&secret);
    let of_owner = rightful.find(one, chunk, proof).await.unwrap();
    let of_other_upload = thief.find(other, chunk, proof).await.unwrap();
    assert_eq!(thief.send(other, &secret).await, of_other_upload);
    let of_other_chunk = thief.send(one, b"something else").await;
    let wrong: [&[u8]; 4] = [&[0; 16], &of_owner, &of_other_upload, &of_other_chunk];
    for ticket in wrong {
        let refused = thief.commit(one, chunk, ticket).await.unwrap_err();
        assert_eq!(refused.code(), Code::FailedPrecondition);
        assert!(refused.message().contains("query the missing chunks"));
    }
    let there = client(&url, "all", OTHER_ENV);
    assert_eq!(there.stat("stolen").await.unwrap(), None);

    thief.commit(other, chunk, &of_other_upload).await.unwrap();
    assert!(content(&there, "stolen").await.unwrap() == secret);
    rightful.commit(one, chunk, &of_owner).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn chunks_of_other_nodes_are_proven_and_tickets_are_good_on_every_node() {
    // Each chunk is on three of them, so many are not on the one that is asked.
    let bed = Fixture::new(6).await;
    let client = client(&serve(&bed).await, "own", ENV);
    let large = noise(3_000_000, 5);
    client.put_bytes("a", large.clone()).await.unwrap();
    let again = client.put_bytes("b", large.clone()).await.unwrap();
    assert_eq!(again.sent_bytes, 0);
    assert!(content(&client, "b").await.unwrap() == large);

    let id = UploadId(9);
    let chunk = Chunk::new(Bytes::from_static(b"chunk")).unwrap();
    let piece = Piece { hash: chunk.hash(), bytes: 5 };
    let sent = bed.nodes[0].files.chunk_upload(&scope(), id).unwrap();
    let tickets = sent.put(vec![chunk]).await.unwrap();
    let mut committed = bed.nodes[5].files.chunk_upload(&scope(), id).unwrap();
    committed.add(vec![(piece, tickets[0])]).await.unwrap();
    let file = committed.commit(new_file("c")).await.unwrap();
    assert_eq!(file.bytes(), 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_that_are_lost_before_the_commit_are_made_again() {
    let mut bed = Fixture::new(3).await;
    let (chunk, id) = (Chunk::new(Bytes::from_static(b"chunk")).unwrap(), UploadId(9));
    let piece = Piece { hash: chunk.hash(), bytes: 5 };
    let sent = bed.nodes[0].files.chunk_upload(&scope(), id).unwrap();
    let tickets = sent.put(vec![chunk]).await.unwrap();
    for wiped in [1, 2] {
        bed.restart(wiped, true).await;
    }
    let commit = async |files: &Files, path| {
        let mut upload = files.chunk_upload(&scope(), id).unwrap();
        upload.add(vec![(piece, tickets[0])]).await.unwrap();
        upload.commit(new_file(path)).await
    };
    let file = commit(&bed.nodes[0].files, "a").await.unwrap();
    let detail = bed.nodes[0].files.describe(&scope(), &file).await.unwrap();
    assert!(detail.replicas_min >= 2, "{detail:?}");

    for stopped in [0, 1, 2] {
        bed.stop(stopped).await;
    }
    for wiped in [0, 1, 2] {
        bed.restart(wiped, true).await;
    }
    let gone = commit(&bed.nodes[0].files, "b").await.unwrap_err();
    assert_eq!(gone.code(), "STORAGE_REQUEST_FAIL");
    assert!(gone.to_string().contains("is not stored"), "{gone}");
    assert_eq!(yunbase_protocol::status::kind_json(&status_of(gone, "r")), r#""chunk_vanished""#);
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_that_were_made_again_need_not_be_found_again() {
    let mut bed = Fixture::new(3).await;
    let (chunk, id) = (Chunk::new(Bytes::from_static(b"chunk")).unwrap(), UploadId(9));
    let piece = Piece { hash: chunk.hash(), bytes: 5 };
    let files = bed.nodes[0].files.clone();
    let mut upload = files.chunk_upload(&scope(), id).unwrap();
    let tickets = upload.put(vec![chunk]).await.unwrap();
    bed.stop(2).await;
    bed.nodes[1].is_mute.store(true, Ordering::SeqCst);
    upload.add(vec![(piece, tickets[0])]).await.unwrap();
    let file = upload.commit(new_file("a")).await.unwrap();
    assert_eq!(file.bytes(), 5);
}
