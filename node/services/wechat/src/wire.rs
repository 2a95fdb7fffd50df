//! The protobuf messages that `wx-server-sdk` exchanges in the actions `wx.openApi` and `wx.wxPayApi`.

use bytes::Bytes;
use prost::Message;

use crate::error::{Error, Result};

/// `requestData` of `wx.openApi`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ApiRequest {
    #[prost(int32, tag = "1")]
    pub(crate) api_type: i32,
    #[prost(message, optional, tag = "2")]
    pub(crate) open_api: Option<Arguments>,
    #[prost(message, optional, tag = "4")]
    pub(crate) service: Option<ServiceRequest>,
    #[prost(string, tag = "6")]
    pub(crate) appid: String,
}

/// The `api_type` of `cloud.openapi`.
pub(crate) const OPEN_API: i32 = 0;
/// The `api_type` of `getOpenData`.
pub(crate) const SERVICE_API: i32 = 2;

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Arguments {
    #[prost(message, repeated, tag = "1")]
    pub(crate) list: Vec<Argument>,
}

/// One top-level member of a method's argument.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Argument {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    /// JSON text, or the content of a file.
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) value: Bytes,
    /// Empty unless the value is a file.
    #[prost(string, tag = "4")]
    pub(crate) filename: String,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ServiceRequest {
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) request: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct OpenDataRequest {
    #[prost(string, repeated, tag = "2")]
    pub(crate) cloud_ids: Vec<String>,
    #[prost(string, tag = "3")]
    pub(crate) appid: String,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct OpenDataResponse {
    #[prost(message, repeated, tag = "1")]
    pub(crate) list: Vec<OpenData>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct OpenData {
    #[prost(string, tag = "1")]
    pub(crate) cloud_id: String,
    #[prost(string, tag = "2")]
    pub(crate) json: String,
}

/// The response to `wx.openApi`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ApiResponse {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) body: Bytes,
    #[prost(string, tag = "2")]
    pub(crate) content_type: String,
    #[prost(int32, tag = "4")]
    pub(crate) http_status: i32,
}

/// `apiOptions` of `wx.wxPayApi`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct PayOptions {
    #[prost(string, tag = "1")]
    pub(crate) appid: String,
}

/// Decodes the part `name` of a request.
pub(crate) fn decode<M: Message + Default>(name: &str, bytes: &[u8]) -> Result<M> {
    M::decode(bytes).map_err(|error| Error::Argument(format!("`{name}` is malformed: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_of_the_sdk_are_decoded() {
        let bytes = b"\x08\x00\x12\x0e\x0a\x0c\x0a\x05scene\x12\x03\"a\"\x32\x03wx1";
        let request: ApiRequest = decode("requestData", bytes).unwrap();
        let scene = Argument { name: "scene".into(), value: "\"a\"".into(), filename: String::new() };
        assert_eq!((request.api_type, &*request.appid), (OPEN_API, "wx1"));
        assert_eq!(request.open_api.unwrap().list, [scene]);

        let bytes = b"\x08\x02\x22\x0b\x0a\x01N\x12\x06\x12\x01a\x12\x01b";
        let request: ApiRequest = decode("requestData", bytes).unwrap();
        let inner: OpenDataRequest = decode("inner", &request.service.unwrap().request).unwrap();
        assert_eq!(request.api_type, SERVICE_API);
        assert_eq!(inner.cloud_ids, ["a", "b"]);

        assert!(decode::<ApiRequest>("requestData", b"\x12\x7f").is_err());
    }

    #[test]
    fn responses_have_the_field_numbers_of_the_sdk() {
        let response = ApiResponse { body: "{}".into(), content_type: "a/b".into(), http_status: 200 };
        assert_eq!(response.encode_to_vec(), b"\x0a\x02{}\x12\x03a/b\x20\xc8\x01");
        let list = vec![OpenData { cloud_id: "a".into(), json: "{}".into() }];
        let encoded = OpenDataResponse { list }.encode_to_vec();
        assert_eq!(encoded, b"\x0a\x07\x0a\x01a\x12\x02{}");
    }
}
