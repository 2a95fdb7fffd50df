//! The user that runs the node. Root acts for that user; anybody else is that user.

use std::ffi::CString;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, fchown};
use std::path::{Path, PathBuf};

use nix::sys::prctl::set_dumpable;
use nix::unistd::{Gid, Uid, User, getegid, geteuid, initgroups, setfsgid, setfsuid, setgid, setgroups, setuid};
use tokio::process::Command;
use yunbase_base::files;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;

#[derive(Clone, Copy)]
pub(in crate::command) struct Owner {
    uid: Uid,
    gid: Gid,
}

/// Creates a private file beside `path`, in place of one that an interrupted run has left.
pub(in crate::command) fn partial_of(path: &Path) -> io::Result<(PathBuf, File)> {
    let mut partial = path.as_os_str().to_owned();
    partial.push(".yunbase-partial");
    // If it stays, the next call fails with the reason.
    drop(fs::remove_file(&partial));
    let file = files::private().create_new(true).open(&partial)?;
    Ok((partial.into(), file))
}

/// Makes a process of root the user that owns `data_dir`, for good, so that it leaves no file that this user cannot open.
pub(in crate::command) fn become_owner_of(data_dir: &Path) -> Result<(), CliError> {
    let Some(owner) = Owner::of_folder(data_dir).filter(|owner| owner.is_other()) else {
        return Ok(());
    };
    owner.assume().map_err(|error| {
        let (folder, user) = (data_dir.display(), owner.name());
        let message = yunbase_cli::say!(
            "{folder} belongs to user {user}, and switching to that user failed: {error}; run the command as {user}",
            "{folder} 属于用户 {user}，但无法切换到该用户：{error}；请以 {user} 的身份运行此命令",
        );
        CliError::new(Exit::Auth, message)
    })
}

impl Owner {
    /// Takes this user's ids and groups, as a service manager would give them.
    fn assume(self) -> nix::Result<()> {
        let user = self.user();
        let gid = user.as_ref().map_or(self.gid, |user| user.gid);
        match user.and_then(|user| CString::new(user.name).ok()) {
            Some(name) => initgroups(&name, gid)?,
            None => setgroups(&[])?,
        }
        setgid(gid)?;
        setuid(self.uid)?;
        // The change of user has given this process's files in /proc to root.
        set_dumpable(true)
    }

    pub(in crate::command) fn current() -> Self {
        Self { uid: geteuid(), gid: getegid() }
    }

    pub(in crate::command) fn of_folder(folder: &Path) -> Option<Self> {
        let metadata = folder.metadata().ok()?;
        Some(Self { uid: Uid::from_raw(metadata.uid()), gid: Gid::from_raw(metadata.gid()) })
    }

    /// The owner of `data_dir` if it has been prepared, and otherwise the user `name`. `None` if there is no such user.
    pub(in crate::command) fn choose(data_dir: &Path, name: &str) -> Option<Self> {
        if !geteuid().is_root() {
            return Some(Self::current());
        }
        let prepared = Self::of_folder(data_dir).filter(|owner| !owner.uid.is_root());
        prepared.or_else(|| {
            let user = User::from_name(name).ok()??;
            Some(Self { uid: user.uid, gid: user.gid })
        })
    }

    fn user(self) -> Option<User> {
        User::from_uid(self.uid).ok()?
    }

    pub(in crate::command) fn name(self) -> String {
        self.user().map_or_else(|| self.uid.to_string(), |user| user.name)
    }

    /// Whether this process is root and acts for another user.
    pub(in crate::command) fn is_other(self) -> bool {
        geteuid().is_root() && !self.uid.is_root()
    }

    /// Does `work` with this user's access to files. Root must not follow links in a folder that the node can change.
    pub(in crate::command) fn act<T>(self, work: impl FnOnce() -> T) -> T {
        if !self.is_other() {
            return work();
        }
        // These apply only to the calling thread.
        let (gid, uid) = (setfsgid(self.gid), setfsuid(self.uid));
        let outcome = work();
        setfsuid(uid);
        setfsgid(gid);
        outcome
    }

    /// This program, run as this user.
    pub(in crate::command) fn program(self) -> io::Result<Command> {
        let mut command = Command::new(std::env::current_exe()?);
        if self.is_other() {
            command.uid(self.uid.as_raw()).gid(self.gid.as_raw()).current_dir("/");
            command.envs(self.user().map(|user| ("HOME", user.dir)));
        }
        Ok(command)
    }

    /// Creates the missing folders of a path, so that this user can enter them.
    fn create_readable(self, folder: &Path) -> io::Result<()> {
        let Some(parent) = folder.parent().filter(|_| !folder.exists()) else {
            return Ok(());
        };
        self.create_readable(parent)?;
        files::create_private_folder(folder)?;
        if self.is_other() {
            chown(folder, None, Some(self.gid.as_raw()))?;
            fs::set_permissions(folder, Permissions::from_mode(0o750))?;
        }
        files::sync_folder(parent)
    }

    /// Creates a folder for this user's data. An empty one, such as a new mount, is handed over.
    pub(in crate::command) fn create_own(self, folder: &Path) -> io::Result<()> {
        self.create_readable(folder)?;
        let is_used = |entry: io::Result<fs::DirEntry>| !entry.is_ok_and(|entry| entry.file_name() == "lost+found");
        if self.is_other() && !folder.is_symlink() && !fs::read_dir(folder)?.any(is_used) {
            chown(folder, Some(self.uid.as_raw()), Some(self.gid.as_raw()))?;
        }
        Ok(())
    }

    /// Creates a file, whole or not at all, and fails if it exists. With `is_shared`, this user can read it.
    pub(in crate::command) fn create_file(self, path: &Path, content: &[u8], is_shared: bool) -> io::Result<()> {
        let folder = path.parent().unwrap_or(path);
        self.create_readable(folder)?;
        let (partial, mut file) = partial_of(path)?;
        if is_shared && self.is_other() {
            fchown(&file, None, Some(self.gid.as_raw()))?;
            file.set_permissions(Permissions::from_mode(0o640))?;
        }
        file.write_all(content)?;
        file.sync_all()?;
        let linked = fs::hard_link(&partial, path);
        fs::remove_file(partial)?;
        linked?;
        files::sync_folder(folder)
    }
}
