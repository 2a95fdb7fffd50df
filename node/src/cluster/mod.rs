//! The cluster's duties: who is a member, which group lives where, and the steps that keep it so.

pub mod digest;
pub mod directory;
pub mod files_left;
pub mod founding;
pub mod inspect;
pub mod join;
pub mod reconcile;
pub mod removal;
pub mod service;
pub mod standing;

// Paths of release 0.1.0.
pub use yunbase_base::cluster::{changes, map, placement, records, refresh, store};

pub mod keys {
    pub use yunbase_auth::keys::*;
    pub use yunbase_base::cluster::records::TEMPORARY_KEY_LIFE_MAX;
}
