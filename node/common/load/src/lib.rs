//! How busy the machine is, how a busy node divides its time among environments, and what an overloaded one refuses.
//!
//! This crate must never know what the work is. It is internal to the node: nothing in it is a published interface.

#![forbid(unsafe_code)]

mod processors;
mod shares;
mod shedder;
mod standing;

pub use processors::{Processors, cores};
pub use shares::{Late, Share, Shares, Work};
pub use shedder::{Bottleneck, Forecast, Shedder};
