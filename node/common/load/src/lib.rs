//! How busy the machine is, and how a busy node divides its time among environments.
//!
//! This crate must never know what the work is. It is internal to the node: nothing in it is a published interface.

#![doc(hidden)]
#![forbid(unsafe_code)]

mod processors;
mod shares;

pub use processors::{Processors, cores};
pub use shares::{Late, Share, Shares, Work};
