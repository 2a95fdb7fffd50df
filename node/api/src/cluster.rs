//! The cluster's duties: who is a member, which group lives where, and the steps that keep it so.

pub mod digest;
pub mod files_left;
pub mod founding;
pub mod inspect;
pub mod join;
pub mod reconcile;
pub mod removal;
pub mod service;
pub mod standing;
