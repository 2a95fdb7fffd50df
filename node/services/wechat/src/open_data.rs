//! Open data: exchanges the cloud IDs that WeChat gives to a page for the data that they stand for.
//!
//! Functions do that with `getOpenData`, and pages by passing `wx.cloud.CloudID(id)` to `callFunction`.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

use bytes::Bytes;
use prost::Message as _;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use yunbase_net::body::string_of;

use crate::error::{Error, Result, excerpt};
use crate::openapi::{Outcome, Outgoing};
use crate::transport::JSON;
use crate::wire::{self, ApiRequest, ApiResponse, OpenData, OpenDataRequest, OpenDataResponse};
use crate::{Context, Wechat};

/// The `apiName` of `getOpenData`.
pub(crate) const API_NAME: &str = "ApiGetOpenDataByCloudId";
/// Members of one event that may be cloud IDs, as in `wx.cloud`.
const MEMBERS_MAX: usize = 5;
/// Cloud IDs in one `getOpenData`. Each comes from one action of the user.
const IDS_MAX: usize = 100;
/// The `errCode` of a cloud ID that WeChat does not know.
const INVALID_CLOUD_ID: i32 = -601_005;

impl Wechat {
    pub(crate) async fn get_open_data(&self, context: &Context, request: ApiRequest) -> Result<ApiResponse> {
        let inner = request.service.unwrap_or_default().request;
        let OpenDataRequest { cloud_ids, appid } = wire::decode("requestData", &inner)?;
        if cloud_ids.len() > IDS_MAX {
            return Err(Error::Argument(format!("`list` has {} cloud IDs; the limit is {IDS_MAX}", cloud_ids.len())));
        }
        let appid = if appid.is_empty() { request.appid } else { appid };
        let items = self.open_data(context, &appid, &cloud_ids).await?;
        let list = cloud_ids.into_iter().zip(items);
        let list = list.map(|(cloud_id, item)| OpenData { cloud_id, json: item.to_string() });
        let list = list.collect();
        Ok(ApiResponse { body: OpenDataResponse { list }.encode_to_vec().into(), ..ApiResponse::default() })
    }

    /// Returns `event` with the top-level members `names` replaced by their open data. All other bytes stay as they are.
    pub(crate) async fn replace_cloud_ids(&self, context: &Context, names: &[String], event: &[u8]) -> Result<Bytes> {
        let (ranges, ids): (Vec<_>, Vec<_>) = locate(names, event)?.into_iter().unzip();
        let items = self.open_data(context, "", &ids).await?;
        let mut event = event.to_vec();
        for (range, item) in ranges.into_iter().zip(items).rev() {
            event.splice(range, item.to_string().into_bytes());
        }
        Ok(event.into())
    }

    /// For each id, `{cloudID, data}` or `{cloudID, errCode, errMsg}`.
    async fn open_data(&self, context: &Context, appid: &str, ids: &[String]) -> Result<Vec<Value>> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let openid = context.openid().ok_or_else(|| {
            let message = "a cloud ID can be opened only in a call from the WeChat user it was issued to";
            Error::Argument(message.to_owned())
        })?;
        let app = self.app(context, appid).await?;
        let body = json!({ "cloudid_list": ids }).to_string();
        let outgoing = Outgoing {
            path: "/wxa/getopendata".to_owned(),
            query: vec![("openid".to_owned(), openid.to_owned())],
            body: Some((JSON.to_owned(), body.into())),
        };
        items(ids, self.send(context, &app, &outgoing).await?.body())
    }
}

/// Where the values of `names` are in `event`, in ascending order, each with its cloud ID.
fn locate(names: &[String], event: &[u8]) -> Result<Vec<(Range<usize>, String)>> {
    if names.len() > MEMBERS_MAX {
        return Err(Error::Argument(format!("the call has {} cloud IDs; the limit is {MEMBERS_MAX}", names.len())));
    }
    let members: HashMap<String, &RawValue> = serde_json::from_slice(event).unwrap_or_default();
    let mut found = Vec::new();
    for name in BTreeSet::from_iter(names) {
        let raw = members.get(name).map_or("", |raw| raw.get());
        let id = string_of(raw).ok_or_else(|| {
            Error::Argument(format!(
                "member `{}` of the data is marked as a cloud ID, so it must be a string",
                excerpt(name)
            ))
        })?;
        let start = raw.as_ptr().addr() - event.as_ptr().addr();
        found.push((start..start + raw.len(), id.into_owned()));
    }
    found.sort_by_key(|(range, _)| range.start);
    Ok(found)
}

fn items(ids: &[String], body: &[u8]) -> Result<Vec<Value>> {
    let failed = |id: &str, code: Value, text: Value| json!({ "cloudID": id, "errCode": code, "errMsg": text });
    let Outcome { errcode, errmsg } = Outcome::of(body);
    if errcode != 0 {
        let all = ids.iter().map(|id| failed(id, errcode.into(), errmsg.as_str().into()));
        return Ok(all.collect());
    }
    let response: Value = serde_json::from_slice(body).unwrap_or_default();
    let list = response["data_list"]
        .as_array()
        .ok_or_else(|| Error::Unavailable("WeChat's response contains no open data".to_owned()))?;
    let item = |id: &String| {
        let entry = list.iter().find(|entry| entry["cloud_id"] == **id);
        // WeChat's manual describes `json` as text and shows it as an object.
        let item = match entry.map(|entry| &entry["json"]) {
            Some(Value::String(text)) => serde_json::from_str(text).unwrap_or_default(),
            other => other.cloned().unwrap_or_default(),
        };
        let either = |one: &str, other: &str| item.get(one).or(item.get(other)).cloned();
        match either("errCode", "errcode").filter(|code| *code != 0) {
            Some(code) => failed(id, code, either("errMsg", "errmsg").unwrap_or_default()),
            None if !item.is_object() => failed(id, INVALID_CLOUD_ID.into(), "invalid cloudID".into()),
            None => json!({ "cloudID": id, "data": item.get("data").unwrap_or(&item) }),
        }
    };
    Ok(ids.iter().map(item).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strings(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|&text| text.to_owned()).collect()
    }

    #[test]
    fn only_top_level_strings_are_located() {
        let event = br#"{"z": "one", "n": {"a": "no"}, "a": "tw\u006f"}"#;
        let found = locate(&strings(&["a", "z", "a"]), event).unwrap();
        assert_eq!(found, [(6..11, "one".into()), (36..46, "two".into())]);
        for names in [&["n"][..], &["absent"], &["a"; 6]] {
            assert!(locate(&strings(names), event).is_err(), "{names:?}");
        }
        assert!(locate(&strings(&["0"]), br#"["a"]"#).is_err());
    }

    #[test]
    fn every_id_gets_its_data_or_an_error() {
        let body = json!({ "errcode": 0, "data_list": [
            { "cloud_id": "text", "json": r#"{"cloudID":"text","data":{"steps":2}}"# },
            { "cloud_id": "object", "json": { "cloudID": "object", "data": { "steps": 1 } } },
            { "cloud_id": "old", "json": { "errCode": -601_006, "errMsg": "cloudID expired" } },
        ]});
        let ids = strings(&["object", "text", "old", "absent"]);
        let expected = [
            json!({ "cloudID": "object", "data": { "steps": 1 } }),
            json!({ "cloudID": "text", "data": { "steps": 2 } }),
            json!({ "cloudID": "old", "errCode": -601_006, "errMsg": "cloudID expired" }),
            json!({ "cloudID": "absent", "errCode": -601_005, "errMsg": "invalid cloudID" }),
        ];
        assert_eq!(items(&ids, body.to_string().as_bytes()).unwrap(), expected);

        let refused = items(&ids[..1], br#"{"errcode":48001,"errmsg":"no"}"#).unwrap();
        let expected = json!({ "cloudID": "object", "errCode": 48_001, "errMsg": "no" });
        assert_eq!(refused, [expected]);
        assert!(items(&ids, b"<html>").is_err());
    }
}
