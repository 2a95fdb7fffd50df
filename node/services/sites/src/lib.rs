//! Static sites: each environment may publish one, on its own host name.
//!
//! A version is an immutable index of paths and chunks. One system document names the live version, so a deploy or a
//! rollback is one commit. Site content is separate from the environment's files: no storage rule, link or listing
//! reaches it, and only the live version can be read.
//!
//! | module | purpose |
//! |---|---|
//! | `record`, `index` | the stored forms |
//! | `plan` | validation of a deploy request |
//! | `sites` | deploy, rollback, delete, and the lookup of the live version |
//! | `service`, `url` | the gRPC service; the URL that it reports |
//! | `serve`, `resolve`, `headers` | HTTP: which requests are for a site, the file for a path, media types and caching |
//! | `management` | keeps pages away from the management API |

#![forbid(unsafe_code)]

mod headers;
mod index;
mod management;
mod plan;
mod record;
mod resolve;
mod serve;
mod service;
mod sites;
#[cfg(test)]
mod tests;
mod url;

pub use management::closed_to_sites;
pub use serve::SiteServer;
pub use service::SiteService;
pub use sites::Sites;
