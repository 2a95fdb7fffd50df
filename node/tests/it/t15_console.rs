//! What the console needs of real nodes: its page, the management API in JSON, and leave to go on with another node.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::transfer_client::{Answer, send, send_body};

fn host(cluster: &Cluster, k: usize) -> String {
    cluster.url(k).replace("http://", "")
}

/// Calls `method` at node `k` as a page that node 1 has served.
fn call(cluster: &Cluster, k: usize, method: &str, token: &str, request: &Value) -> Answer {
    let (origin, authorization) = (cluster.url(1), format!("Bearer {token}"));
    let headers = [("content-type", "application/json"), ("origin", &origin), ("authorization", &authorization)];
    let line = format!("POST /yunbase.v1.{method}");
    let answer = send_body(&host(cluster, k), &line, &headers, request.to_string().as_bytes());
    assert_eq!(answer.headers["access-control-allow-origin"], origin);
    answer
}

fn value(answer: &Answer) -> Value {
    assert_eq!(answer.status, 200, "{}", answer.text());
    serde_json::from_slice(&answer.body).unwrap()
}

#[test]
fn the_page_goes_on_with_another_node() {
    let cluster = Cluster::start(3, 19_300);
    let home = send(&host(&cluster, 1), "GET /", &[], b"");
    assert_eq!(home.headers["location"], "/console/");
    let page = send(&host(&cluster, 1), "GET /console/demo/data", &[], b"");
    let policy = &page.headers["content-security-policy"];
    for k in 1..=3 {
        assert!(page.text().contains(&cluster.url(k)) && policy.contains(&cluster.url(k)));
    }

    let operator = &cluster.json["operator"];
    let request = json!({ "name": operator["username"], "password": operator["password"] });
    let signed_in = value(&call(&cluster, 1, "Operators/SignIn", "", &request));
    let token = signed_in["accessToken"].as_str().unwrap();
    cluster.kill(1);

    let documents = json!([{ "_id": 1, "at": { "$date": 5 } }]);
    let insert = json!({ "collection": "things", "documents": documents });
    for op in [json!({ "createCollection": { "collection": "things" } }), json!({ "insert": insert })] {
        let mut request = op;
        request["env"] = cluster.json["env"].clone();
        let answer = value(&call(&cluster, 2, "Data/Execute", token, &request));
        assert_eq!(answer.get("failure"), None, "{answer}");
    }
    let find = json!({ "env": cluster.json["env"], "find": { "collection": "things" } });
    let found = value(&call(&cluster, 3, "Data/Execute", token, &find));
    let expected = json!([{ "_id": { "$numberInt": "1" }, "at": { "$date": { "$numberLong": "5" } } }]);
    assert_eq!(found["found"]["documents"], expected);

    let refused = call(&cluster, 2, "Cluster/Status", "nobody", &json!({}));
    assert_eq!(refused.status, 401);
    let error: Value = serde_json::from_slice(&refused.body).unwrap();
    assert_eq!(error["code"], "unauthenticated");
    let stranger = [("origin", "http://elsewhere.example")];
    let health = send(&host(&cluster, 2), "GET /healthz", &stranger, b"");
    assert_eq!(health.headers.get("access-control-allow-origin"), None);
}
