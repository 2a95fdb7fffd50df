//! `downloadBill`: the trade bill of one day.
//!
//! WeChat Pay signs the digest of a bill but not its file, so a file is returned only if it has that digest.

use std::io::{self, Read};

use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use jiff::civil::Date;
use ring::digest;
use serde_json::json;

use super::arguments::{Arguments, wrong};
use super::client::Client;
use super::results::Refusal;
use crate::error::{Error, Result};
use crate::{Context, Wechat};

/// Downloads in progress on one node. Each holds its file in memory.
pub(crate) const DOWNLOADS_MAX: usize = 2;
/// About 100,000 rows without compression.
const FILE_BYTES_MAX: usize = 32 << 20;
/// Bounds the work of verifying a compressed file.
const TEXT_BYTES_MAX: u64 = 16 * FILE_BYTES_MAX as u64;
/// The `errorCode` of API v2 for an invalid request.
const INVALID_REQUEST: &str = "20001";

impl Wechat {
    /// Returns the file, or a failure as JSON. The SDK tells them apart by parsing.
    pub(super) async fn download_bill(
        &self,
        context: &Context,
        client: &Client<'_>,
        arguments: &Arguments,
    ) -> Result<Bytes> {
        let (target, is_compressed) = match request_of(arguments) {
            Ok(request) => request,
            Err(error) => return Ok(failure(INVALID_REQUEST, &error.to_string())),
        };
        let permit = tokio::time::timeout_at(context.deadline.into(), self.downloads.acquire());
        let _permit = permit.await.map_err(|_| {
            Error::Unavailable(format!("{DOWNLOADS_MAX} other bills are being downloaded; try again later"))
        })?;
        let bill = match client.get(&target).await? {
            Ok(bill) => bill,
            Err(refusal) => return Ok(refused(&refusal)),
        };
        let text = |name: &str| bill[name].as_str().unwrap_or_default();
        // The host is ignored, so that the merchant's signature goes only to the configured address.
        let url = text("download_url").parse::<http::Uri>().ok();
        let target = url.as_ref().and_then(http::Uri::path_and_query);
        let target = target
            .filter(|target| target.as_str().starts_with('/'))
            .ok_or_else(|| Error::Unavailable("the response from WeChat Pay has no valid download_url".to_owned()))?;
        let file = match client.download(target.as_str(), FILE_BYTES_MAX).await? {
            Ok(file) => file,
            Err(refusal) => return Ok(refused(&refusal)),
        };
        let content = file.clone();
        let digest = tokio::task::spawn_blocking(move || match is_compressed {
            true => sha1(MultiGzDecoder::new(&*content).take(TEXT_BYTES_MAX)),
            false => sha1(&*content),
        });
        match digest.await {
            Ok(Ok(digest)) if digest.eq_ignore_ascii_case(text("hash_value")) => Ok(file),
            _ => Err(Error::Unavailable(
                "the bill does not have the SHA-1 digest that WeChat Pay has signed; download it again".to_owned(),
            )),
        }
    }
}

/// The path and query that request the bill, and whether its file is compressed.
fn request_of(arguments: &Arguments) -> Result<(String, bool)> {
    let date = arguments.text("bill_date")?.filter(|text| text.len() == 8);
    let date = date.and_then(|text| Date::strptime("%Y%m%d", text).ok());
    let date = date.ok_or_else(|| wrong("bill_date", "a date in the form yyyyMMdd"))?;
    let kind = arguments.text("bill_type")?;
    let kind @ ("ALL" | "SUCCESS" | "REFUND") = kind.as_deref().unwrap_or("ALL") else {
        return Err(wrong("bill_type", "`ALL`, `SUCCESS` or `REFUND`"));
    };
    let target = format!("/v3/bill/tradebill?bill_date={date}&bill_type={kind}");
    match arguments.text("tar_type")?.as_deref() {
        None => Ok((target, false)),
        Some("GZIP") => Ok((target + "&tar_type=GZIP", true)),
        Some(_) => Err(wrong("tar_type", "`GZIP` or left out")),
    }
}

fn sha1(mut input: impl Read) -> io::Result<String> {
    let mut digest = digest::Context::new(&digest::SHA1_FOR_LEGACY_USE_ONLY);
    let mut buffer = [0; 8192];
    loop {
        match input.read(&mut buffer)? {
            0 => return Ok(hex::encode(digest.finish())),
            length => digest.update(&buffer[..length]),
        }
    }
}

/// A refusal with the code of API v2. Only its text tells a day without trade from a bill that is not ready.
fn refused(refusal: &Refusal) -> Bytes {
    match &*refusal.code {
        "NO_STATEMENT_EXIST" => failure("20002", "No Bill Exist"),
        "STATEMENT_CREATING" => failure("20002", "Bill Creating"),
        "NO_AUTH" => failure("20007", &refusal.message),
        "PARAM_ERROR" | "INVALID_REQUEST" | "SIGN_ERROR" => failure(INVALID_REQUEST, &refusal.message),
        _ => failure("20003", &refusal.message),
    }
}

fn failure(code: &str, message: &str) -> Bytes {
    let result = json!({ "return_code": "FAIL", "return_msg": message, "error_code": code });
    result.to_string().into()
}
