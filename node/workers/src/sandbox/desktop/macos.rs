//! The memory and processor time of a process on macOS.

#![allow(unsafe_code)]

use std::mem::MaybeUninit;
use std::time::Duration;

use super::Usage;

unsafe extern "C" {
    /// Writes the numerator and the denominator of a clock tick in nanoseconds. The `libc` crate has deprecated its binding.
    safe fn mach_timebase_info(fraction: &mut [u32; 2]) -> libc::c_int;
}

/// `None` if the process has ended.
pub(super) fn usage(process: u32) -> Option<Usage> {
    let mut info = MaybeUninit::<libc::rusage_info_v4>::zeroed();
    // SAFETY: the buffer has the type that the flavor names, and zeros are valid for all of its fields.
    let (status, info) = unsafe {
        let status = libc::proc_pid_rusage(process.cast_signed(), libc::RUSAGE_INFO_V4, info.as_mut_ptr().cast());
        (status, info.assume_init())
    };
    let mut fraction = [1, 1];
    if status != 0 || mach_timebase_info(&mut fraction) != 0 {
        return None;
    }
    let [numerator, denominator] = fraction;
    let ticks = Duration::from_nanos(info.ri_user_time + info.ri_system_time);
    Some(Usage {
        cpu: ticks.checked_mul(numerator)?.checked_div(denominator)?,
        private_kib: info.ri_phys_footprint >> 10,
        peak_kib: info.ri_lifetime_max_phys_footprint >> 10,
    })
}
