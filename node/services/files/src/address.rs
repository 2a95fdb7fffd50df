//! File URLs: formatting them and interpreting their paths.
//!
//! Download URLs are returned with the path unescaped, except on a `files_url` host, because clients escape it themselves.
//! Some clients escape a path twice.
//! An incoming path is therefore decoded in each possible way, and the signature or ticket, which covers one
//! exact path, selects among them. Without either, the path is taken as the URL states it.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::error::StorageError;
use crate::path::FilePath;

/// What all addresses of files begin with, followed by the environment.
pub const PREFIX: &str = "/storage/";
/// The parameter with the signature.
pub const SIGNATURE: &str = "sign";
/// The parameter with the end of its life, in Unix seconds.
pub const UNTIL: &str = "t";

/// The parameter with the ticket of an upload, for clients that cannot send it before the file.
pub const TICKET: &str = "ticket";

/// What is escaped: all that has a meaning in some part of a URL, or none in any.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~').remove(b'/');
/// What JavaScript's `encodeURIComponent` escapes, except `/`.
const CLIENT_ESCAPED: &AsciiSet = &ESCAPED.remove(b'!').remove(b'\'').remove(b'(').remove(b')').remove(b'*');
/// What no client could escape later, because it ends the path of a URL or is taken for `/`; and the character of escapes.
const ENDINGS: [char; 3] = ['?', '#', '\\'];
const ENDINGS_ESCAPED: &AsciiSet = &percent_encoding::CONTROLS.add(b'?').add(b'#').add(b'\\').add(b'%');

/// The address of a file, escaped: to upload to, and to read from where everyone may.
pub fn plain(origin: &str, env: &str, path: &FilePath) -> String {
    let path = escaped(path);
    format!("{origin}{PREFIX}{env}/{path}")
}

/// The URL of a file on a `files_url` host. It is escaped exactly as the Mini Program client does it, so that a cache
/// stores the file once.
pub fn hosted(host: &str, env: &str, path: &FilePath) -> String {
    let path = utf8_percent_encode(path.as_str(), CLIENT_ESCAPED);
    format!("{host}{PREFIX}{env}/{path}")
}

/// A path as a part of a URL.
pub fn escaped(path: &FilePath) -> String {
    utf8_percent_encode(path.as_str(), ESCAPED).to_string()
}

/// The same with the path as it is.
pub fn plain_unescaped(origin: &str, env: &str, path: &FilePath) -> String {
    let path = path.as_str();
    if path.contains(ENDINGS) {
        let path = utf8_percent_encode(path, ENDINGS_ESCAPED);
        return format!("{origin}{PREFIX}{env}/{path}");
    }
    format!("{origin}{PREFIX}{env}/{path}")
}

/// An address with a signature that opens it until `until_s`.
pub fn signed(address: &str, signature: &str, until_s: i64) -> String {
    format!("{address}?{SIGNATURE}={signature}&{UNTIL}={until_s}")
}

/// What `path`, of a URL, may mean, likeliest first.
pub fn readings(path: &str) -> Result<Vec<String>, StorageError> {
    let once = percent_decode_str(path).decode_utf8().map_err(|_| {
        StorageError::Invalid("the URL path is not UTF-8; percent-encode each byte of its UTF-8 form".to_owned())
    })?;
    let mut readings = vec![once.to_string()];
    if let Ok(twice) = percent_decode_str(&once).decode_utf8()
        && twice != once
    {
        readings.push(twice.into_owned());
    }
    if path != once {
        readings.push(path.to_owned());
    }
    Ok(readings)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What JavaScript's `encodeURI` does.
    fn encode_uri(text: &str) -> String {
        let mut set = ESCAPED.remove(b'!');
        for kept in *b"*'();:@&=+$,/?#" {
            set = set.remove(kept);
        }
        let set: &'static AsciiSet = Box::leak(Box::new(set));
        utf8_percent_encode(text, set).to_string()
    }

    /// The path below the environment as a server gets it.
    fn arrived(address: &str) -> String {
        let path = address.split(['?', '#']).next().unwrap().replace('\\', "/");
        path.strip_prefix("http://h/storage/demo/").unwrap().to_owned()
    }

    #[test]
    fn every_path_survives_every_client() {
        for name in [
            "a/b.png",
            "图片/一 二.png",
            "100%.png",
            "a%41",
            "%2e%2e",
            "a?b",
            "a#b%41",
            "q=1&r=+2",
            "a\\b|c",
            "it's (1)!*;:@,$",
        ] {
            let path = FilePath::parse(name).unwrap();
            let unescaped = signed(&plain_unescaped("http://h", "demo", &path), "ab", 5);
            let escaped = signed(&plain("http://h", "demo", &path), "ab", 5);
            for address in [unescaped.clone(), encode_uri(&unescaped), escaped.clone(), encode_uri(&escaped)] {
                assert!(address.ends_with("?sign=ab&t=5"), "{address}");
                let means = readings(&arrived(&address)).unwrap();
                assert!(means.iter().any(|path| path == name), "{address}: {means:?}");
            }
            // Without a signature only the first is looked at.
            assert_eq!(readings(&arrived(&escaped)).unwrap()[0], name);
        }
    }

    #[test]
    fn a_hosted_url_is_escaped_like_the_mini_program_clients() {
        let name = "a/图 a+b%41 (1)!*'.txt";
        let url = hosted("http://h", "demo", &FilePath::parse(name).unwrap());
        assert_eq!(arrived(&url), "a/%E5%9B%BE%20a%2Bb%2541%20(1)!*'.txt");
        assert_eq!(readings(&arrived(&encode_uri(&url))).unwrap()[1], name);
    }

    #[test]
    fn what_is_no_text_is_refused() {
        assert!(readings("a%ff").is_err());
        assert_eq!(readings("a%25ff").unwrap(), ["a%ff", "a%25ff"]);
    }
}
