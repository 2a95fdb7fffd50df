//! The methods for files. They run the actions of the SDKs, and rename the members of their results.

use serde_json::{Value, json};
use yunbase_files::address;
use yunbase_net::body::Members;

use super::{Call, Refusal, errcode_of};
use crate::actions::unreadable;
use crate::params::Params;
use crate::storage;

/// The outcomes in the list `rows`, each with the members that `more` adds.
fn outcomes(rows: &Value, more: impl Fn(&Value, &mut Value)) -> Vec<Value> {
    let rows = rows.as_array().into_iter().flatten().map(|row| {
        let mut outcome = match row["code"].as_str().unwrap_or_default() {
            "SUCCESS" => json!({ "fileid": row["fileID"], "status": 0, "errmsg": "ok" }),
            code => json!({ "fileid": row["fileID"], "status": errcode_of(code), "errmsg": row.get("message").unwrap_or(&row["code"]) }),
        };
        more(row, &mut outcome);
        outcome
    });
    rows.collect()
}

/// The SDKs escape the URL that they get, and these clients do not.
fn escaped(url: &Value) -> String {
    const UNSAFE: &percent_encoding::AsciiSet = &percent_encoding::CONTROLS
        .add(b' ')
        .add(b'"')
        .add(b'<')
        .add(b'>')
        .add(b'[')
        .add(b']')
        .add(b'^')
        .add(b'`')
        .add(b'{')
        .add(b'|')
        .add(b'}');
    let url = url.as_str().unwrap_or_default();
    let (origin, rest) = url.split_at(url.find(address::PREFIX).unwrap_or(0));
    format!("{origin}{}", percent_encoding::utf8_percent_encode(rest, UNSAFE))
}

impl Call<'_> {
    async fn storage(&self, action: &str, members: &Value) -> Result<Value, Refusal> {
        let (state, text) = (self.state, members.to_string());
        let members = Members::parse(text.as_bytes(), &state.limits)?;
        let params = Params::new(&members, &state.limits, state.clock.now_unix_ms());
        let answer = Box::pin(storage::dispatch(state, self.parts, self.gate, action, &params, self.context)).await?;
        Ok(serde_json::from_str(&answer.data).map_err(|error| unreadable(&error))?)
    }

    pub(super) async fn upload(&self) -> Result<Value, Refusal> {
        let upload = self.storage("storage.getUploadMetadata", &json!({ "path": self.text("path")? })).await?;
        // wechatpy sends the file before the fields with the ticket.
        let url =
            format!("{}?{}={}", escaped(&upload["url"]), address::TICKET, upload["token"].as_str().unwrap_or_default());
        Ok(json!({
            "url": url, "token": upload["token"], "authorization": upload["authorization"],
            "file_id": upload["fileId"], "cos_file_id": upload["cosFileId"],
        }))
    }

    pub(super) async fn links(&self, files: &Value) -> Result<Value, Refusal> {
        let links = self.storage("storage.batchGetDownloadUrl", &json!({ "file_list": files })).await?;
        let with_url = |row: &Value, outcome: &mut Value| {
            outcome["download_url"] = escaped(&row["download_url"]).into();
        };
        Ok(json!({ "file_list": outcomes(&links["download_list"], with_url) }))
    }

    pub(super) async fn delete_files(&self) -> Result<Value, Refusal> {
        let deleted =
            self.storage("storage.batchDeleteFile", &json!({ "fileid_list": self.members["fileid_list"] })).await?;
        Ok(json!({ "delete_list": outcomes(&deleted["delete_list"], |_, _| {}) }))
    }
}
