//! Turns the arguments of a `cloud.openapi` call into the HTTP request that its method needs.

use std::borrow::Cow;

use bytes::Bytes;
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use serde_json::Value;
use serde_json::value::RawValue;
use yunbase_net::body::string_of;

use super::methods::{Case, Encoding, Method};
use crate::error::{Error, Result, excerpt};
use crate::transport::{JSON, nonce};
use crate::wire::Argument;

/// The characters that would end a quoted name in the header of a form part.
const NOT_IN_QUOTES: &AsciiSet = &CONTROLS.add(b'"').add(b'\\');

/// A request to WeChat, without its access token.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Outgoing {
    pub(crate) path: String,
    pub(crate) query: Vec<(String, String)>,
    /// The media type and the content of a POST; `None` for a GET.
    pub(crate) body: Option<(String, Bytes)>,
}

pub(super) fn encode(method: &Method, arguments: &[Argument]) -> Result<Outgoing> {
    let case = method.case();
    let mut query = Vec::new();
    let mut in_body = Vec::new();
    // Code that once called WeChat directly may still pass a token of its own.
    for argument in arguments.iter().filter(|one| one.name != "access_token") {
        let name = match case {
            Some(case) => respelled(&argument.name, case).into(),
            None => Cow::from(&argument.name),
        };
        if method.encoding == Encoding::Get || method.query.contains(&argument.name) {
            query.push((name.into_owned(), query_value(argument)?));
        } else {
            in_body.push((name, argument));
        }
    }
    let body = match method.encoding {
        Encoding::Get => None,
        Encoding::Multipart if !in_body.is_empty() => Some(form(&in_body, &nonce())?),
        // A form must have a part, and has none when an image is given by its URL.
        Encoding::Json | Encoding::Multipart => Some(object(&in_body, case)?),
    };
    let path = method.path.clone();
    Ok(Outgoing { path, query, body })
}

/// The JSON text of an argument. It is passed on unchanged, because numbers may exceed the precision of a double.
fn json(argument: &Argument) -> Result<&str> {
    let refuse = |why: &str| {
        let name = excerpt(&argument.name);
        Error::Argument(format!("argument `{name}` {why}"))
    };
    if !argument.filename.is_empty() {
        return Err(refuse("is a file, which this method does not take there"));
    }
    let raw = serde_json::from_slice::<&RawValue>(&argument.value);
    Ok(raw.map_err(|_| refuse("is not JSON"))?.get())
}

/// An argument as a query or a form has it: a string without its quotes.
fn text(argument: &Argument) -> Result<Cow<'_, str>> {
    let json = json(argument)?;
    Ok(string_of(json).unwrap_or(Cow::Borrowed(json)))
}

fn query_value(argument: &Argument) -> Result<String> {
    let text = text(argument)?;
    // WeChat's manual shows `img_url=ENCODE_URL`, so some apps encode the URL themselves.
    let is_encoded = text.starts_with("https%3A") || text.starts_with("http%3A");
    Ok(match argument.name == "img_url" && is_encoded {
        true => percent_decode_str(&text).decode_utf8_lossy().into_owned(),
        false => text.into_owned(),
    })
}

/// Undoes the SDK's conversion of a name: `cover_img_url` becomes `coverImgUrl` or `CoverImgUrl`.
fn respelled(name: &str, case: Case) -> String {
    let mut converted = String::with_capacity(name.len());
    for c in name.chars() {
        let starts_word = converted.ends_with('_') || (case == Case::Pascal && converted.is_empty());
        if c.is_ascii_lowercase() && starts_word {
            converted.pop();
            converted.push(c.to_ascii_uppercase());
        } else {
            converted.push(c);
        }
    }
    converted
}

/// Converts the names of members at every depth of valid JSON, and leaves the text of all values as it is.
fn with_respelled_names(json: &str, case: Case) -> String {
    let mut converted = String::with_capacity(json.len());
    let mut rest = json;
    while let Some((before, inside)) = rest.split_once('"') {
        let mut escaped = false;
        let end = inside.bytes().position(|byte| {
            let closes = byte == b'"' && !escaped;
            escaped = byte == b'\\' && !escaped;
            closes
        });
        let (string, after) = inside.split_at(end.map_or(inside.len(), |end| end + 1));
        converted.extend([before, "\""]);
        match after.trim_start().starts_with(':') {
            true => converted.push_str(&respelled(string, case)),
            false => converted.push_str(string),
        }
        rest = after;
    }
    converted + rest
}

fn object(arguments: &[(Cow<'_, str>, &Argument)], case: Option<Case>) -> Result<(String, Bytes)> {
    let mut members = Vec::new();
    for (name, argument) in arguments {
        let value = match case {
            Some(case) => with_respelled_names(json(argument)?, case).into(),
            None => Cow::from(json(argument)?),
        };
        members.push(format!("{}:{value}", Value::from(&**name)));
    }
    Ok((JSON.to_owned(), format!("{{{}}}", members.join(",")).into()))
}

fn form(arguments: &[(Cow<'_, str>, &Argument)], boundary: &str) -> Result<(String, Bytes)> {
    let mut body = Vec::new();
    for (name, argument) in arguments {
        let name = utf8_percent_encode(name, NOT_IN_QUOTES);
        let head = format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"");
        body.extend(head.as_bytes());
        if argument.filename.is_empty() {
            body.extend(b"\r\n\r\n");
            body.extend(text(argument)?.as_bytes());
        } else {
            // The SDK sends no media type, but derives the file name from it.
            let media_type = mime_guess::from_path(&argument.filename).first_or_octet_stream();
            let filename = utf8_percent_encode(&argument.filename, NOT_IN_QUOTES);
            let head = format!("; filename=\"{filename}\"\r\nContent-Type: {media_type}\r\n\r\n");
            body.extend(head.as_bytes());
            body.extend_from_slice(&argument.value);
        }
        body.extend(b"\r\n");
    }
    body.extend(format!("--{boundary}--\r\n").as_bytes());
    let media_type = format!("multipart/form-data; boundary={boundary}");
    Ok((media_type, body.into()))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::super::methods::built_in;
    use super::*;

    fn argument(name: &str, value: &'static str, filename: &str) -> Argument {
        Argument { name: name.into(), value: value.into(), filename: filename.into() }
    }

    fn encoded(name: &str, arguments: &[Argument]) -> Result<Outgoing> {
        encode(built_in(name).unwrap(), arguments)
    }

    /// The request as text, with `B` for the boundary of a form.
    fn request(name: &str, arguments: &[Argument]) -> String {
        let Outgoing { path, query, body } = encoded(name, arguments).unwrap();
        let query = query.iter().map(|(name, value)| format!(" {name}={value}"));
        let target = path + &query.collect::<String>();
        let Some((media_type, body)) = body else {
            return format!("GET {target}");
        };
        let text = format!("POST {target} {}", String::from_utf8_lossy(&body));
        match media_type.strip_prefix("multipart/form-data; boundary=") {
            Some(boundary) => text.replace(boundary, "B"),
            None => text,
        }
    }

    #[test]
    fn snake_case_names_stay_where_wechat_uses_them() {
        let key = [argument("order_key", r#"{"transaction_id":"42"}"#, "")];
        assert_eq!(
            request("wxa.sec.order.uploadShippingInfo", &key),
            r#"POST /wxa/sec/order/upload_shipping_info {"order_key":{"transaction_id":"42"}}"#
        );
        assert_eq!(
            request("liveBroadcast.getLiveInfo", &[argument("room_id", "7", "")]),
            r#"POST /wxa/business/getliveinfo {"room_id":7}"#
        );
    }

    #[test]
    fn pascal_case_is_restored_or_kept() {
        let arguments = [argument("env_id", r#""a_b""#, ""), argument("PageSize", "20", "")];
        assert_eq!(
            request("cloudbase.describeSmsRecords", &arguments),
            r#"POST /tcb/describesmsrecords {"EnvId":"a_b","PageSize":20}"#
        );
        let files = [argument("post_data", r#"{"extension_files":[{"file_name":"a"}]}"#, "")];
        assert_eq!(
            request("cloudbase.describeExtensionUploadInfo", &files),
            r#"POST /tcb/describeextensionuploadinfo {"PostData":{"ExtensionFiles":[{"FileName":"a"}]}}"#
        );
    }

    #[test]
    fn camel_case_is_restored_in_names_at_every_depth_and_in_no_value() {
        let goods = r#"{"cover_img_url":"a_b\":\\","price2" :1.10,"a_b" :["c_d",{"goods_id":90071992547409931}],"priceType":"名_a"}"#;
        assert_eq!(
            request("liveBroadcast.goodsAdd", &[argument("goods_info", goods, "")]),
            r#"POST /wxaapi/broadcast/goods/add {"goodsInfo":{"coverImgUrl":"a_b\":\\","price2" :1.10,"aB" :["c_d",{"goodsId":90071992547409931}],"priceType":"名_a"}}"#
        );
        assert_eq!(
            request("operation.getJsErrDetail", &[argument("error_msg_md5", "\"a_b\"", "")]),
            r#"POST /wxaapi/log/jserr_detail {"errorMsgMd5":"a_b"}"#
        );
        assert_eq!(
            request("operation.realtimelogSearch", &[argument("trace_id", "\"a_b\"", "")]),
            "GET /wxaapi/userlog/userlog_search traceId=a_b"
        );
    }

    #[test]
    fn a_json_method_can_have_arguments_in_the_query() {
        let arguments = [argument("openid", "\"o\"", ""), argument("cloudid_list", "[]", "")];
        assert_eq!(
            request("cloudbase.getOpenData", &arguments),
            r#"POST /wxa/getopendata openid=o {"cloudid_list":[]}"#
        );
    }

    #[test]
    fn a_file_goes_into_a_form_and_its_type_into_the_query() {
        for (name, path, field) in [
            ("ocr.idcard", "/cv/ocr/idcard", "img"),
            ("officialAccount.media.upload", "/cgi-bin/media/upload", "media"),
        ] {
            let arguments = [argument("type", "\"t\"", ""), argument(field, "PNG", "a.png")];
            let expected = format!(
                "POST {path} type=t --B\r\nContent-Disposition: form-data; name=\"{field}\"; filename=\"a.png\"\r\n\
                Content-Type: image/png\r\n\r\nPNG\r\n--B--\r\n"
            );
            assert_eq!(request(name, &arguments), expected);
        }
    }

    #[test]
    fn an_image_url_needs_no_form_and_may_be_encoded_already() {
        for url in [r#""https://a.test/%20?b=1""#, r#""https%3A%2F%2Fa.test%2F%2520%3Fb%3D1""#] {
            assert_eq!(
                request("ocr.idcard", &[argument("img_url", url, "")]),
                "POST /cv/ocr/idcard img_url=https://a.test/%20?b=1 {}"
            );
        }
    }

    #[test]
    fn json_values_are_passed_on_unchanged() {
        let arguments = [
            argument("kid_list", "[90071992547409931]", ""),
            argument("a\"b", "\"名\"", ""),
            argument("access_token", "\"own\"", ""),
        ];
        let outgoing = encoded("subscribeMessage.addTemplate", &arguments).unwrap();
        let expected = r#"{"kidList":[90071992547409931],"a\"b":"名"}"#;
        assert_eq!(outgoing.body, Some((JSON.to_owned(), expected.into())));
    }

    #[test]
    fn a_json_method_refuses_files_and_values_that_are_not_json() {
        for bad in [argument("a", "1,\"b\":2", ""), argument("a", "1", "a.png")] {
            let outcome = encoded("security.msgSecCheck", &[bad]);
            assert_matches!(outcome, Err(Error::Argument(_)));
        }
    }

    #[test]
    fn a_get_has_its_arguments_in_the_query() {
        let arguments = [argument("a", "\"x y\"", ""), argument("b", "2", "")];
        let outgoing = encoded("subscribeMessage.getTemplateList", &arguments).unwrap();
        let expected = [("a", "x y"), ("b", "2")].map(|(a, b)| (a.to_owned(), b.to_owned()));
        assert_eq!((outgoing.query, outgoing.body), (expected.to_vec(), None));
    }

    #[test]
    fn a_file_name_cannot_add_headers_to_a_form() {
        let file = argument("media", "PNG", "a\"\r\nX: 1.png");
        let title = argument("title", "\"t\"", "");
        let (_, body) = form(&[("media".into(), &file), ("title".into(), &title)], "B").unwrap();
        let expected = "--B\r\nContent-Disposition: form-data; name=\"media\"; filename=\"a%22%0D%0AX: 1.png\"\r\n\
            Content-Type: image/png\r\n\r\nPNG\r\n\
            --B\r\nContent-Disposition: form-data; name=\"title\"\r\n\r\nt\r\n--B--\r\n";
        assert_eq!(body, expected);
    }
}
