//! mimalloc, with large blocks returned to the kernel when they are freed.
//!
//! mimalloc releases free memory only in the course of later large allocations. An idle node would keep the 19 MiB of each
//! password hash.

#![allow(unsafe_code)]

use std::alloc::{GlobalAlloc, Layout};

use mimalloc::MiMalloc;
use yunbase::costs::count_allocation;

/// Larger than the buffers of ordinary requests, which would pay for the page faults again.
const LARGE_BYTES: usize = 18 << 20;
/// A multiple of every page size that Linux uses.
const PAGE_BYTES: usize = 64 << 10;

pub(crate) struct Allocator;

// SAFETY: every request is passed on to mimalloc unchanged.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count_allocation();
        // SAFETY: the caller's guarantees are those that mimalloc needs.
        unsafe { MiMalloc.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count_allocation();
        // SAFETY: as in `alloc`.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count_allocation();
        // SAFETY: as in `alloc`.
        unsafe { MiMalloc.realloc(block, layout, size) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if layout.size() >= LARGE_BYTES {
            let skipped = block.addr().next_multiple_of(PAGE_BYTES) - block.addr();
            let bytes = (layout.size() - skipped) / PAGE_BYTES * PAGE_BYTES;
            // SAFETY: the range lies inside the block, which is still the caller's and whose content is no longer needed.
            unsafe { libc::madvise(block.add(skipped).cast(), bytes, libc::MADV_DONTNEED) };
        }
        // SAFETY: as in `alloc`.
        unsafe { MiMalloc.dealloc(block, layout) }
    }
}

#[cfg(test)]
mod tests {
    fn anonymous_mib() -> usize {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
        let kib = line.unwrap().trim_end_matches("kB").trim();
        kib.parse::<usize>().unwrap() >> 10
    }

    #[test]
    fn a_freed_password_hash_buffer_leaves_the_resident_set() {
        let block = std::hint::black_box(vec![1_u8; 19 << 20]);
        let held = anonymous_mib();
        drop(block);
        assert!(anonymous_mib() + 17 <= held);
    }
}
