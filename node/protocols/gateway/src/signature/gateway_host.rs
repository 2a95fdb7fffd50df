//! The host name that node-sdk 4 signs in place of an IPv4 address.
//!
//! For such an address, the SDK sets `Host` to `ENV.api.tcloudbasegateway.com` and signs that. `fetch` ignores the header and sends
//! the address, so the signed name has to be derived from the request's environment.

use std::net::Ipv4Addr;

use yunbase_base::call::{KeyDirectory, SecretKey};
use yunbase_net::head;

use super::SignedRequest;

/// The names that the client of `request` may have signed with `key`. It has none unless the request went to an IPv4 address.
pub(super) fn candidates(request: &SignedRequest<'_>, key: &SecretKey, keys: &dyn KeyDirectory) -> Vec<String> {
    let address = request.host.split_once(':').map_or(request.host, |(address, _)| address);
    if address.parse::<Ipv4Addr>().is_err() {
        return Vec::new();
    }
    let in_query = || head::query_value(Some(request.raw_query), "env").map(Into::into);
    let names = match request.members.text("envName").or_else(in_query) {
        Some(stated) => vec![stated.into_owned()],
        // A read does not state its environment, and the client may know the key's by an alias.
        None => {
            let env = key.env.clone().or_else(|| keys.only_env()).unwrap_or_default();
            let aliases = keys.aliases_of(&env);
            [env].into_iter().chain(aliases).collect()
        }
    };
    names.iter().map(|name| format!("{name}.api.tcloudbasegateway.com")).collect()
}
