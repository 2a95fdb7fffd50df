//! A process without a sandbox and all that it starts. They end together: when `Family` is dropped, or when this process ends in any
//! way.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub(super) use unix::Family;
#[cfg(windows)]
pub(super) use windows::Family;
