//! Cluster management: membership, the placement of groups, and the tasks that maintain both.

pub mod digest;
pub mod files_left;
pub mod founding;
pub mod inspect;
pub mod join;
pub mod reconcile;
pub mod removal;
pub mod service;
pub mod standing;
