//! Returns freed memory to the system. Rust code allocates with mimalloc, and RocksDB with the C library.

use std::time::Duration;

/// Runs for the life of the node.
pub(super) async fn release() {
    #[cfg(target_env = "gnu")]
    tokio::spawn(glibc::release());
    // By itself, mimalloc releases memory only while it is busy, so an idle node would keep its peak.
    loop {
        yunbase_jobs::pause(Duration::from_secs(1)).await;
        mimalloc::collect(false);
    }
}

/// glibc has up to eight arenas for each core, and by itself shrinks one only from its end. RocksDB's caches and write buffers
/// move between the arenas with the threads that fill them, so each arena would keep its own peak.
#[cfg(target_env = "gnu")]
#[allow(unsafe_code)]
mod glibc {
    use std::time::Duration;

    /// Memory that is used again after a trim costs page faults.
    const TRIM_INTERVAL: Duration = Duration::from_secs(10);
    /// Above the size of a write buffer's blocks, which would otherwise be mapped and unmapped one by one.
    const THRESHOLD_BYTES: libc::c_int = 2 << 20;

    pub(super) async fn release() {
        fix_thresholds();
        loop {
            tokio::time::sleep(TRIM_INTERVAL).await;
            let _ = tokio::task::spawn_blocking(trim).await;
        }
    }

    /// [`trim`] leaves the free end of a thread's arena, and glibc would raise the limit on that to 64 MiB.
    fn fix_thresholds() {
        for parameter in [libc::M_TRIM_THRESHOLD, libc::M_MMAP_THRESHOLD] {
            // SAFETY: the allocator is initialized, and itself changes these parameters while other threads run.
            unsafe { libc::mallopt(parameter, THRESHOLD_BYTES) };
        }
    }

    fn trim() {
        // SAFETY: it locks each arena, and releases only free pages.
        unsafe { libc::malloc_trim(0) };
    }

    #[cfg(test)]
    mod tests {
        const BLOCK_BYTES: usize = 256 << 10;

        /// Whether the page in the middle of a block is in memory.
        fn is_resident(block: *mut libc::c_void) -> bool {
            let page = block.map_addr(|address| (address + BLOCK_BYTES / 2) & !0xffff);
            let mut state = 0;
            // SAFETY: the range is in one page, whose state takes one byte. An unmapped page gives an error.
            unsafe { libc::mincore(page, 1, &raw mut state) == 0 && state & 1 == 1 }
        }

        #[test]
        fn free_blocks_between_used_ones_leave_the_resident_set() {
            super::fix_thresholds();
            let blocks = [(); 64].map(|()| {
                // SAFETY: the block is checked, and filled to its size.
                unsafe {
                    let block = libc::malloc(BLOCK_BYTES);
                    assert!(!block.is_null());
                    libc::memset(block, 1, BLOCK_BYTES)
                }
            });
            let resident = || blocks.iter().filter(|block| is_resident(**block)).count();
            for block in blocks.iter().step_by(2) {
                // SAFETY: each block is freed once, and only its address is used afterwards.
                unsafe { libc::free(*block) };
            }
            assert!(resident() > 56, "{}", resident());
            super::trim();
            assert!(resident() < 40, "{}", resident());
        }
    }
}
