//! Signed URLs that allow reading or writing one file for a limited time. Any node can verify a URL issued by another.

use serde::{Deserialize, Serialize};
use yunbase_base::call::EndUser;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::signed_token::{Kind, TokenSigner};

use crate::issuers::IssuedTicket;
use crate::path::FilePath;
use crate::sharing::is_signature_of;

/// Gives out addresses and checks them.
#[derive(Clone)]
pub struct Links {
    seal: TokenSigner,
}

/// The right to write one file, as the caller had it when it asked for an address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadTicket {
    /// Where.
    pub path: String,
    /// Until when, in seconds since 1970.
    pub until_s: i64,
    /// The openid of the user that the file shall belong to.
    pub owner: Option<String>,
    /// Media type, where it was announced.
    pub content_type: Option<String>,
    /// Most bytes.
    pub bytes_max: u64,
    /// What must be so in the instant in which the file comes to be.
    pub condition: TicketCondition,
}

/// The content of a view token: the right to read the files that the rules let one user read, and to do nothing else.
/// Pages put it into the URLs of images, where an access token must never be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Viewer {
    /// The user's environment.
    pub env: String,
    /// The user.
    pub user: EndUser,
    /// Until when, in seconds since 1970.
    pub until_s: i64,
}

/// The view tokens that open only what every user may read are signed for this in place of an environment, so that none is ever a
/// valid URL signature.
const COMMON_VIEWERS: &str = ":common-viewers";
/// Likewise for the view tokens that open a file only together with the signature of its path.
const KEYED_VIEWERS: &str = ":keyed-viewers";
/// Likewise for the keys of those tokens. Nothing is signed for this, because a signature would reveal half of a key.
const VIEWER_KEYS: &str = ":viewer-keys";

/// Which files a view token opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    /// Those that its user may read.
    User,
    /// Those that every user may read.
    Common,
}

/// What the right to write depends on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TicketCondition {
    /// Nothing: an administrator asked.
    None,
    /// There was no file, and the caller may make one.
    Absent,
    /// There was this version, and the caller may replace it.
    Version(String),
}

impl Links {
    /// Links of the cluster whose map this is.
    pub fn of_cluster(map: SharedMap) -> Self {
        Self { seal: TokenSigner::of_cluster(map) }
    }

    /// Links under a known key.
    /// Signs with `key` instead of the cluster's key.
    #[cfg(any(test, feature = "testing"))]
    pub fn fixed(key: [u8; 32]) -> Self {
        Self { seal: TokenSigner::fixed(key) }
    }

    /// The signature, in hexadecimal, for reading `path` until `until_s`, in seconds since 1970; `None` until the node knows
    /// its cluster.
    pub fn sign_download(&self, env: &str, path: &FilePath, until_s: i64) -> Option<String> {
        self.seal.sign(Kind::Download, env, &signed(path, until_s))
    }

    /// Whether a signature is the one for `path` until `until_s`; whether that time has come is for the caller to look.
    pub fn check_download(&self, env: &str, path: &FilePath, until_s: i64, signature: &str) -> bool {
        let signed = signed(path, until_s);
        self.seal.check(Kind::Download, env, &signed, signature)
    }

    /// A view token that opens nothing by itself, and the key with which its holder signs paths. `None` until the node knows its cluster.
    pub(crate) fn issue_keyed_viewer(&self, viewer: &Viewer) -> Option<(String, [u8; 32])> {
        let token = self.seal.seal(Kind::Download, KEYED_VIEWERS, &serde_json::to_vec(viewer).ok()?)?;
        let key = self.seal.key(Kind::Download, VIEWER_KEYS, token.as_bytes())?;
        Some((token, key))
    }

    /// The content of such a token, if `signature` was made for `path` with its key. The caller must check whether it has expired.
    pub(crate) fn open_keyed_viewer(&self, token: &str, path: &str, signature: &str) -> Option<Viewer> {
        let payload = self.seal.open(Kind::Download, KEYED_VIEWERS, token)?;
        let key = self.seal.key(Kind::Download, VIEWER_KEYS, token.as_bytes())?;
        serde_json::from_slice(&payload).ok().filter(|_| is_signature_of(&key, path, signature))
    }

    /// A view token that needs no signature, and has [`Reach::Common`]; `None` until the node knows its cluster.
    pub(crate) fn issue_common_viewer(&self, viewer: &Viewer) -> Option<String> {
        self.seal.seal(Kind::Download, COMMON_VIEWERS, &serde_json::to_vec(viewer).ok()?)
    }

    /// The content of such a token that any node has issued. The caller must check whether it has expired.
    pub(crate) fn open_common_viewer(&self, token: &str) -> Option<Viewer> {
        serde_json::from_slice(&self.seal.open(Kind::Download, COMMON_VIEWERS, token)?).ok()
    }

    /// A text that allows one file to be written; `None` until the node knows its cluster.
    pub fn issue_upload(&self, env: &str, ticket: &UploadTicket) -> Option<String> {
        self.seal_upload(env, ticket)
    }

    pub(crate) fn seal_upload(&self, env: &str, ticket: &impl Serialize) -> Option<String> {
        let payload = serde_json::to_vec(ticket).ok()?;
        self.seal.seal(Kind::Upload, env, &payload)
    }

    /// What a text allows, if it was given out here or on another node; whether its time has come is for the caller to look.
    pub fn open_upload(&self, env: &str, text: &str) -> Option<UploadTicket> {
        self.open_issued(env, text).map(|issued| issued.ticket)
    }

    pub(crate) fn open_issued(&self, env: &str, text: &str) -> Option<IssuedTicket> {
        let payload = self.seal.open(Kind::Upload, env, text)?;
        serde_json::from_slice(&payload).ok()
    }
}

fn signed(path: &FilePath, until_s: i64) -> Vec<u8> {
    [&until_s.to_be_bytes(), path.as_str().as_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_opens_one_file_until_one_time() {
        let links = Links::fixed([3; 32]);
        let path = FilePath::parse("a/b c.png").expect("good");
        let other = FilePath::parse("a/b d.png").expect("good");
        let code = links.sign_download("demo", &path, 100).expect("signed");
        assert!(code.bytes().all(|byte| byte.is_ascii_hexdigit()));
        assert!(links.check_download("demo", &path, 100, &code));
        assert!(!links.check_download("demo", &path, 101, &code));
        assert!(!links.check_download("demo", &other, 100, &code));
        assert!(!links.check_download("other", &path, 100, &code));
        assert!(!links.check_download("demo", &path, 100, ""));
    }

    #[test]
    fn tickets_come_back_as_they_were_given_out() {
        let links = Links::fixed([3; 32]);
        let ticket = UploadTicket {
            path: "a".into(),
            until_s: 5,
            owner: Some("o".into()),
            content_type: None,
            bytes_max: 9,
            condition: TicketCondition::Version("v".into()),
        };
        let text = links.issue_upload("demo", &ticket).expect("issued");
        assert_eq!(links.open_upload("demo", &text), Some(ticket));
        assert_eq!(links.open_upload("other", &text), None);
        assert_eq!(Links::fixed([4; 32]).open_upload("demo", &text), None);
    }
}
