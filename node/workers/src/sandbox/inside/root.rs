//! The files that a worker sees: a small tree of its own, with the machine's programs read-only and one package.
//!
//! The folder of all packages is there too, until one is assigned: then that one is mounted where the function is looked for, and
//! the folder is taken away. Workers can so be started before anybody knows what for. A shared worker gets its packages one by
//! one, at numbered places that cover that folder.
//!
//! The covered folder stays reachable only as the working directory of the sandbox's init, which mounts packages from
//! it. That init therefore keeps its rights in the namespaces. It takes orders only from the node, and the worker has
//! none of those rights.

use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Component, Path, PathBuf};

use rustix::fs::{StatVfsMountFlags, statvfs};
use rustix::mount::{
    MountFlags, MountPropagationFlags, UnmountFlags, mount, mount_bind_recursive, mount_change, mount_remount, unmount,
};

use super::Refusal;
use crate::sandbox::wire::Setup;
use crate::sandbox::{PACKAGES_MAX, bounds};

/// Where the worker finds its package.
pub(crate) const PACKAGE: &str = "/var/user";
/// Where it finds its own scripts.
pub(crate) const SCRIPTS: &str = "/var/worker";
/// Where it finds what all workers share.
pub(crate) const SHARED: &str = "/var/shared";
/// All packages, until one is assigned.
const PACKAGES: &str = "/packages";
/// The machine's own tree, while the new one is made.
const OLD: &str = "/old";

/// Programs and libraries; where one is a symlink into another, it stays one.
const PROGRAMS: [&str; 6] = ["usr", "bin", "sbin", "lib", "lib32", "lib64"];
/// Certificate authorities, and where libraries are. Nothing else of `/etc` concerns a function.
const SETTINGS: [&str; 5] = [
    "etc/ssl/certs",
    "etc/pki/tls/certs",
    "etc/pki/ca-trust/extracted",
    "etc/ca-certificates/extracted",
    "etc/ld.so.cache",
];
const DEVICES: [&str; 5] = ["dev/null", "dev/zero", "dev/full", "dev/random", "dev/urandom"];

/// What was made.
pub(super) struct Root {
    /// Where Node.js is in it.
    pub(super) node: PathBuf,
    /// Why there is no `/proc`.
    pub(super) proc: Option<String>,
}

/// Makes the tree and moves this process into it. `user`: whom the worker runs as.
pub(super) fn build(setup: &Setup, user: u32) -> Result<Root, Refusal> {
    let refuse = |what: &str| {
        let what = what.to_owned();
        move |error: io::Error| Refusal::new(what, error)
    };
    // Workers of root run as another user, who must be able to read the tree.
    let umask = rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o022));
    // Any folder would do to begin with; this one is everywhere. What the machine has in it is seen again below `OLD`.
    let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
    mount_change("/", private).map_err(|error| refuse("make mounts private")(error.into()))?;
    let plain = MountFlags::NOSUID | MountFlags::NODEV;
    mount("tmpfs", "/tmp", "tmpfs", plain, c"size=1m,mode=755")
        .map_err(|error| refuse("mount a tmpfs")(error.into()))?;
    fs::create_dir("/tmp/old").map_err(refuse("create the root file system"))?;
    rustix::process::pivot_root("/tmp", "/tmp/old").map_err(|error| refuse("change the root")(error.into()))?;
    std::env::set_current_dir("/").map_err(refuse("change the root"))?;

    for name in PROGRAMS {
        let (old, new) = (Path::new(OLD).join(name), Path::new("/").join(name));
        if let Ok(target) = fs::read_link(&old) {
            symlink(target, new).map_err(refuse("link programs"))?;
        } else if old.is_dir() {
            show(&old, &new, true).map_err(refuse("mount programs"))?;
        }
    }
    for name in SETTINGS {
        let old = Path::new(OLD).join(name);
        if old.exists() {
            show(&old, &Path::new("/").join(name), true).map_err(refuse("mount certificates"))?;
        }
    }
    for name in DEVICES {
        let new = Path::new("/").join(name);
        show(&Path::new(OLD).join(name), &new, false).map_err(refuse("mount devices"))?;
    }
    write_settings(user).map_err(refuse("write /etc"))?;
    let node = if setup.node.starts_with("/usr") {
        setup.node.clone()
    } else {
        let node = PathBuf::from("/runtime/node");
        show(&in_old(&setup.node), &node, true).map_err(refuse("mount Node.js"))?;
        node
    };
    show(&in_old(&setup.scripts), Path::new(SCRIPTS), true).map_err(refuse("mount the scripts"))?;
    if let Some(shared) = &setup.shared {
        show(&in_old(shared), Path::new(SHARED), true).map_err(refuse("mount the shared directory"))?;
    }
    show(&in_old(&setup.packages), Path::new(PACKAGES), true).map_err(refuse("mount the packages"))?;
    fs::create_dir_all(PACKAGE).map_err(refuse("create the package directory"))?;

    fs::create_dir("/proc").map_err(refuse("create /proc"))?;
    let locked = plain | MountFlags::NOEXEC | MountFlags::RDONLY;
    // Refused where some of the machine's own /proc is hidden from us, as in many containers.
    let proc = mount("proc", "/proc", "proc", locked, c"").err();
    fs::create_dir("/tmp").map_err(refuse("create /tmp"))?;
    let size = std::ffi::CString::new(bounds::TMP).map_err(|error| refuse("create /tmp")(error.into()))?;
    mount("tmpfs", "/tmp", "tmpfs", plain, size.as_c_str()).map_err(|error| refuse("mount /tmp")(error.into()))?;

    // Last, because one may lie below /tmp.
    for folder in &setup.interpreters {
        show(&in_old(folder), folder, true).map_err(refuse("mount Python"))?;
    }

    unmount(OLD, UnmountFlags::DETACH).map_err(|error| refuse("detach the old root")(error.into()))?;
    fs::remove_dir(OLD).map_err(refuse("detach the old root"))?;
    mount_remount("/", MountFlags::BIND | MountFlags::RDONLY | plain, c"")
        .map_err(|error| refuse("remount the root read-only")(error.into()))?;
    rustix::process::umask(umask);
    Ok(Root { node, proc: proc.map(|error| error.to_string()) })
}

/// Shows the worker its package, and takes the folder of all packages away.
pub(super) fn assign(package: &Path) -> Result<(), Refusal> {
    mount_package(package, Path::new(PACKAGES), Path::new(PACKAGE))?;
    unmount(PACKAGES, UnmountFlags::DETACH).map_err(|error| Refusal::new("hide the packages", error.into()))
}

/// Covers the folder of all packages with empty places. It stays reachable only as the working directory of this process, which
/// the worker cannot inspect.
pub(super) fn share() -> Result<(), Refusal> {
    let cover = || -> io::Result<()> {
        std::env::set_current_dir(PACKAGES)?;
        let plain = MountFlags::NOSUID | MountFlags::NODEV;
        mount("tmpfs", PACKAGES, "tmpfs", plain, c"size=64k,mode=755")?;
        (0..PACKAGES_MAX).try_for_each(|number| fs::create_dir(place(number)))?;
        Ok(mount_remount(PACKAGES, MountFlags::BIND | MountFlags::RDONLY | plain, c"")?)
    };
    cover().map_err(|error| Refusal::new("hide the packages", error))
}

/// Where a shared worker finds the package with this number.
pub(crate) fn place(number: usize) -> PathBuf {
    Path::new(PACKAGES).join(number.to_string())
}

/// Shows a shared worker one more package.
pub(super) fn add(package: &Path, number: usize) -> Result<(), Refusal> {
    mount_package(package, Path::new(""), &place(number))
}

fn mount_package(package: &Path, packages: &Path, to: &Path) -> Result<(), Refusal> {
    let refuse = |error| Refusal::new(format!("mount the package {}", package.display()), error);
    let is_plain = |part| matches!(part, Component::Normal(_));
    if !package.components().all(is_plain) || package.as_os_str().is_empty() {
        return Err(refuse(io::Error::other("the path is not inside the packages directory")));
    }
    bind(&packages.join(package), to, true).map_err(refuse)
}

fn in_old(path: &Path) -> PathBuf {
    Path::new(OLD).join(path.strip_prefix("/").unwrap_or(path))
}

/// Mounts a file or folder at a path that does not exist yet.
fn show(from: &Path, to: &Path, read_only: bool) -> io::Result<()> {
    if fs::metadata(from)?.is_dir() {
        fs::create_dir_all(to)?;
    } else {
        if let Some(folder) = to.parent() {
            fs::create_dir_all(folder)?;
        }
        fs::File::create_new(to)?;
    }
    bind(from, to, read_only)
}

fn bind(from: &Path, to: &Path, read_only: bool) -> io::Result<()> {
    // Recursive: the kernel refuses to uncover what is below a mount that another user made.
    mount_bind_recursive(from, to)?;
    if !read_only {
        return Ok(());
    }
    // For the same reason flags that it has must be said again.
    let had = statvfs(to)?.f_flag;
    let mut flags = MountFlags::BIND | MountFlags::RDONLY | MountFlags::NOSUID | MountFlags::NODEV;
    for (had_flag, flag) in [
        (StatVfsMountFlags::NOEXEC, MountFlags::NOEXEC),
        (StatVfsMountFlags::NOATIME, MountFlags::NOATIME),
        (StatVfsMountFlags::NODIRATIME, MountFlags::NODIRATIME),
        (StatVfsMountFlags::RELATIME, MountFlags::RELATIME),
    ] {
        if had.contains(had_flag) {
            flags |= flag;
        }
    }
    Ok(mount_remount(to, flags, c"")?)
}

/// Names of users and hosts as if there were no others, and the time zone.
fn write_settings(user: u32) -> io::Result<()> {
    fs::create_dir_all("/etc")?;
    fs::write("/etc/passwd", format!("function:x:{user}:{user}::/tmp:/bin/sh\n"))?;
    fs::write("/etc/group", format!("function:x:{user}:\n"))?;
    fs::write("/etc/hosts", "127.0.0.1 localhost function\n")?;
    fs::write("/etc/nsswitch.conf", "hosts: files dns\n")?;
    // Without this link the zone is UTC too, but Node.js opens every file in `zoneinfo` before it formats its first date.
    symlink("/usr/share/zoneinfo/UTC", "/etc/localtime")?;
    // Names are looked up by the proxy. Here nobody answers, at once.
    fs::write("/etc/resolv.conf", "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n")
}
