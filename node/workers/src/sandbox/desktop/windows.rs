//! The memory and processor time of a process on Windows.

#![allow(unsafe_code)]

use std::os::windows::io::{AsRawHandle as _, FromRawHandle as _, OwnedHandle};
use std::time::Duration;

use windows_sys::Win32::Foundation::FILETIME;
use windows_sys::Win32::System::ProcessStatus::{K32GetProcessMemoryInfo, PROCESS_MEMORY_COUNTERS};
use windows_sys::Win32::System::Threading::{GetProcessTimes, OpenProcess, PROCESS_QUERY_LIMITED_INFORMATION};

use super::Usage;

/// `None` if the process has ended.
pub(super) fn usage(process: u32) -> Option<Usage> {
    // SAFETY: it takes numbers only.
    let handle = unsafe { OpenProcess(PROCESS_QUERY_LIMITED_INFORMATION, 0, process) };
    if handle.is_null() {
        return None;
    }
    // SAFETY: the handle is open, and nothing else owns it.
    let handle = unsafe { OwnedHandle::from_raw_handle(handle) };
    let mut memory = PROCESS_MEMORY_COUNTERS::default();
    let [mut created, mut ended, mut kernel, mut user] = [FILETIME::default(); 4];
    // SAFETY: each pointer is to a value of the type and size that the call writes. A call that fails leaves zeros.
    unsafe {
        let size = size_of::<PROCESS_MEMORY_COUNTERS>() as u32;
        K32GetProcessMemoryInfo(handle.as_raw_handle(), &mut memory, size);
        GetProcessTimes(handle.as_raw_handle(), &mut created, &mut ended, &mut kernel, &mut user);
    }
    Some(Usage {
        cpu: duration(kernel) + duration(user),
        private_kib: (memory.PagefileUsage as u64) >> 10,
        peak_kib: (memory.PeakWorkingSetSize as u64) >> 10,
    })
}

fn duration(time: FILETIME) -> Duration {
    let ticks = (u64::from(time.dwHighDateTime) << 32) | u64::from(time.dwLowDateTime);
    // A tick is 100 ns.
    Duration::from_micros(ticks / 10)
}
