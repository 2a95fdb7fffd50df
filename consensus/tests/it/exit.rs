//! Ends the test process without destroying RocksDB's globals, as the server does.
//!
//! A host that is dropped stops in the background, so its log may still be closing when the test returns. If RocksDB's
//! globals are destroyed meanwhile, the process aborts.

#![allow(unsafe_code)]

use std::ffi::{c_int, c_void};

unsafe extern "C" {
    fn on_exit(handler: extern "C" fn(c_int, *mut c_void), argument: *mut c_void) -> c_int;
    safe fn _exit(status: c_int) -> !;
}

extern "C" fn exit_now(status: c_int, _: *mut c_void) {
    _exit(status);
}

/// Call this after opening a log: exit handlers run in the reverse order of their registration.
pub fn skip_global_destructors() {
    // SAFETY: the handler has the signature that glibc expects, and does not read its argument.
    assert_eq!(unsafe { on_exit(exit_now, std::ptr::null_mut()) }, 0);
}
