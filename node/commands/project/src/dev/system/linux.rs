//! The node processes of `yunbase dev` on Linux.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::{fs, io};

use yunbase_cli::dev_layout::Layout;

use crate::dev::process::Lifetime;

/// `PF_KTHREAD`, in the flags of `/proc/PID/stat`.
const KERNEL_THREAD: u32 = 0x0020_0000;

/// Starts `command` as node `k`, whose standard output also goes to its log.
pub(in crate::dev) fn spawn(command: &mut Command, layout: &Layout, k: u16, lifetime: Lifetime) -> io::Result<Child> {
    if lifetime == Lifetime::WithParent {
        command.arg("--exit-with-parent");
    }
    let log = fs::File::options().append(true).open(layout.node_log(k))?;
    // Ctrl-C in a terminal goes to the whole process group; nodes are stopped by us, one after the other.
    let command = command.stdin(Stdio::null()).stdout(log).process_group(0);
    command.spawn()
}

/// Whether the process `pid` exists and is node `k`. Another process may have been given a stored id.
pub(in crate::dev) fn is_running(layout: &Layout, k: u16, pid: u32) -> bool {
    let read = |file: &str| fs::read(format!("/proc/{pid}/{file}"));
    let (Ok(command_line), Ok(stat)) = (read("cmdline"), read("stat")) else {
        return false;
    };
    is_node(&String::from_utf8_lossy(&stat), &command_line, &layout.node_config(k))
}

/// Whether a process with these `stat` and `cmdline` files is the live node that `config` configures.
fn is_node(stat: &str, command_line: &[u8], config: &Path) -> bool {
    let after_name = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    let fields: Vec<&str> = after_name.split_whitespace().collect();
    let [state, parent, _, _, _, _, flags, ..] = fields[..] else {
        return false;
    };
    if state == "Z" || flags.parse().is_ok_and(|flags: u32| flags & KERNEL_THREAD != 0) {
        return false;
    }
    // `spawn` can return while the child still has the command line of this process.
    if parent.parse() == Ok(std::process::id()) {
        return true;
    }
    // The command line is empty during `exec`, and while an exiting node still holds its files.
    command_line.is_empty() || names_file(command_line, config)
}

/// Whether an argument is an absolute path of `file`. Each command may reach the folder through other links or `..`.
fn names_file(command_line: &[u8], file: &Path) -> bool {
    let resolve = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let file = resolve(file);
    command_line
        .split(|byte| *byte == 0)
        .map(|argument| Path::new(OsStr::from_bytes(argument)))
        .any(|path| path.is_absolute() && resolve(path) == file)
}

#[cfg(test)]
mod tests {
    use super::*;

    const USER_FLAGS: u32 = 4_194_560;

    fn stat(state: char, parent: u32, flags: u32) -> String {
        format!("77 (a) Z (b) {state} {parent} 77 77 0 -1 {flags} 0 0")
    }

    #[test]
    fn a_child_runs_before_it_has_its_own_command_line() {
        let (config, parent) = (Path::new("/dev-folder/node.toml"), std::process::id());
        assert!(is_node(&stat('R', parent, USER_FLAGS), b"yunbase\0dev\0", config));
        assert!(is_node(&stat('R', parent, USER_FLAGS), b"", config));
        assert!(!is_node(&stat('Z', parent, USER_FLAGS), b"", config));
    }

    #[test]
    fn a_reused_process_id_is_not_the_node() {
        let config = Path::new("/dev-folder/node.toml");
        assert!(!is_node(&stat('S', 0, USER_FLAGS), b"yunbase\0dev\0", config));
        assert!(!is_node(&stat('S', 0, 2_129_984), b"", config));
        assert!(is_node(&stat('R', 0, USER_FLAGS), b"", config));
    }

    #[test]
    fn a_node_is_found_by_any_path_of_its_folder() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::create_dir(path("dev")).unwrap();
        fs::write(path("dev/node.toml"), "").unwrap();
        std::os::unix::fs::symlink("dev", path("link")).unwrap();
        let line = format!("yunbase\0--config\0{}\0", path("dev/node.toml").display());
        let is_found = |name| is_node(&stat('S', 0, USER_FLAGS), line.as_bytes(), &path(name));
        assert!(is_found("link/node.toml"));
        assert!(is_found("dev/../dev/node.toml"));
        assert!(!is_found("other/node.toml"));
        fs::remove_file(path("dev/node.toml")).unwrap();
        assert!(is_found("dev/node.toml"));
    }
}
