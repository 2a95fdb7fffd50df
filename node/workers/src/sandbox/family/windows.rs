//! A job object. Windows ends its processes when its only handle closes.

#![allow(unsafe_code)]

use std::io;
use std::os::windows::io::{AsRawHandle as _, FromRawHandle as _, OwnedHandle};
use std::ptr;

use tokio::process::{Child, Command};
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE,
    JOBOBJECT_EXTENDED_LIMIT_INFORMATION, JobObjectExtendedLimitInformation, SetInformationJobObject,
    TerminateJobObject,
};
use windows_sys::Win32::System::Threading::CREATE_NO_WINDOW;

/// The variables without which Node.js cannot use the network, find temporary files or start programs.
const INHERITED: [&str; 9] =
    ["SystemRoot", "SystemDrive", "windir", "ComSpec", "PATH", "PATHEXT", "TEMP", "TMP", "USERPROFILE"];

#[derive(Debug)]
pub(crate) struct Family(OwnedHandle);

impl Family {
    /// The process joins the job just after it has started. A worker starts no child before it has a function.
    pub(crate) fn spawn(command: &mut Command) -> io::Result<(Child, Self)> {
        let family = Self::new()?;
        let inherited = INHERITED.map(|name| Some((name, std::env::var_os(name)?)));
        command.envs(inherited.into_iter().flatten());
        // With a console of its own it gets no Ctrl-C, so running calls can finish while the node stops.
        let child = command.creation_flags(CREATE_NO_WINDOW).spawn()?;
        let process = child.raw_handle();
        let process = process.ok_or_else(|| io::Error::other("the process has no handle"))?;
        // SAFETY: both handles are open.
        check(unsafe { AssignProcessToJobObject(family.0.as_raw_handle(), process) })?;
        Ok((child, family))
    }

    fn new() -> io::Result<Self> {
        // SAFETY: null asks for a job without a name, whose handle is not inherited.
        let job = unsafe { CreateJobObjectW(ptr::null(), ptr::null()) };
        if job.is_null() {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: the handle is open, and nothing else owns it.
        let family = Self(unsafe { OwnedHandle::from_raw_handle(job) });
        let mut limits = JOBOBJECT_EXTENDED_LIMIT_INFORMATION::default();
        limits.BasicLimitInformation.LimitFlags = JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE;
        // SAFETY: the pointer and the size are those of the structure that the class names.
        check(unsafe {
            SetInformationJobObject(
                job,
                JobObjectExtendedLimitInformation,
                ptr::from_ref(&limits).cast(),
                size_of_val(&limits) as u32,
            )
        })?;
        Ok(family)
    }
}

impl Drop for Family {
    fn drop(&mut self) {
        // SAFETY: the handle is open. Closing it would end the processes too, but with the exit status of a success.
        unsafe { TerminateJobObject(self.0.as_raw_handle(), 1) };
    }
}

fn check(succeeded: i32) -> io::Result<()> {
    match succeeded {
        0 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}
