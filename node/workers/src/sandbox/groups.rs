//! Control groups of workers: memory, processes, processor. Both layouts of them, since machines with the old one are still about.
//!
//! Below the group that this process is in there is one for all workers, and below it one for each. In the new layout a group with
//! groups below it may hold no processes itself, so that this process moves into one beside them; systemd allows it with `Delegate=yes`.
//!
//! A worker of [`Priority::Idle`] has its group beside that of all others instead: the scheduler compares siblings only, and this
//! one is to give way to the node, too.
//!
//! Making and removing a group blocks: the kernel has one lock for all of them, and holds it for many milliseconds while any process
//! enters one.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::{Priority, bounds};

/// The start of the names of groups, before the process id of their node. It names the PID namespace, outside of which that id
/// is neither unique nor a sign of whether the node runs.
fn prefix() -> String {
    let namespace = fs::metadata("/proc/self/ns/pid").map_or(0, |file| file.ino());
    format!("yunbase-{namespace}-")
}

/// What can be limited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Controller {
    Memory,
    Pids,
    Cpu,
}

impl Controller {
    const ALL: [Self; 3] = [Self::Memory, Self::Pids, Self::Cpu];

    fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Pids => "pids",
            Self::Cpu => "cpu",
        }
    }
}

/// Where groups of workers are made.
#[derive(Debug, Default)]
pub(super) struct Groups {
    /// One folder a controller in the old layout, the same one in the new.
    folders: Vec<(Controller, PathBuf)>,
    is_unified: bool,
    made: AtomicU64,
    /// Folders of workers that have ended. One can be removed only when the kernel has forgotten its last process, a little later.
    left: Mutex<Vec<PathBuf>>,
}

/// One worker's groups. Dropping it removes them, as soon as they are empty.
#[derive(Debug)]
pub(super) struct Group {
    folders: Vec<(Controller, PathBuf)>,
    is_unified: bool,
    priority: Priority,
    parent: Arc<Groups>,
}

impl Groups {
    /// Makes the group of all workers with whatever controllers this process may use; and why it may not use the others.
    pub(super) fn find() -> (Self, Option<String>) {
        let (Ok(mounts), Ok(own)) =
            (fs::read_to_string("/proc/self/mountinfo"), fs::read_to_string("/proc/self/cgroup"))
        else {
            return (Self::default(), Some("/proc cannot be read".to_owned()));
        };
        let mut groups = Self::default();
        let mut why = None;
        for controller in Controller::ALL {
            let Some(folder) = own_folder(&mounts, &own, Some(controller.name())) else {
                continue;
            };
            remove_orphans(&folder);
            let folder = folder.join(format!("{}{}", prefix(), std::process::id()));
            match fs::create_dir_all(&folder) {
                Ok(()) => groups.folders.push((controller, folder)),
                Err(error) => why = Some(format!("{}: {error}", folder.display())),
            }
        }
        if groups.folders.is_empty()
            && let Some(folder) = own_folder(&mounts, &own, None)
        {
            remove_orphans(&folder);
            match delegate(&folder) {
                Ok(folders) => {
                    groups.folders = folders;
                    groups.is_unified = true;
                }
                Err(error) => why = Some(format!("{}: {error}", folder.display())),
            }
        }
        let why = why.or_else(|| Some("the cgroup controller is not available on this machine".to_owned()));
        let is_complete = groups.folders.len() == Controller::ALL.len();
        (groups, why.filter(|_| !is_complete))
    }

    pub(super) fn has(&self, controller: Controller) -> bool {
        self.folders.iter().any(|(has, _)| *has == controller)
    }

    /// Makes the groups of one worker, with all limits but that of memory, which its function decides.
    pub(super) fn create(self: &Arc<Self>, priority: Priority) -> io::Result<Group> {
        self.sweep();
        let name = self.made.fetch_add(1, Ordering::Relaxed).to_string();
        let mut group = Group { folders: Vec::new(), is_unified: self.is_unified, priority, parent: Arc::clone(self) };
        for (controller, folder) in &self.folders {
            let folder = match priority {
                Priority::Normal => folder.join(&name),
                Priority::Idle => folder.with_extension(&name),
            };
            fs::create_dir_all(&folder)?;
            group.folders.push((*controller, folder));
        }
        let (time, period) = (bounds::PROCESSOR_US, bounds::PROCESSOR_PERIOD_US);
        let settings = if self.is_unified {
            [
                (Controller::Cpu, "cpu.max", format!("{time} {period}")),
                (Controller::Memory, "memory.oom.group", "1".to_owned()),
            ]
        } else {
            [
                (Controller::Cpu, "cpu.cfs_period_us", period.to_string()),
                (Controller::Cpu, "cpu.cfs_quota_us", time.to_string()),
            ]
        };
        group.write(Controller::Pids, "pids.max", &bounds::PROCESSES.to_string())?;
        for (controller, file, value) in settings {
            group.write(controller, file, &value)?;
        }
        match priority {
            Priority::Normal => group.weigh(bounds::PROCESSOR_SHARES)?,
            // Linux has the file from 5.15 on.
            Priority::Idle => {
                group
                    .write(Controller::Cpu, "cpu.idle", "1")
                    .or_else(|_| group.weigh(bounds::PROCESSOR_SHARES_BACK))?;
            }
        }
        Ok(group)
    }

    fn sweep(&self) {
        self.left.lock().retain(|folder| !is_removed(folder));
    }
}

impl Drop for Groups {
    fn drop(&mut self) {
        self.sweep();
        // Fails as long as there is another launcher or a worker.
        for (_, folder) in &self.folders {
            let _ = fs::remove_dir(folder);
        }
    }
}

/// Removes the groups that nodes have left in `own` when they were killed. The kernel keeps those that still have a process.
fn remove_orphans(own: &Path) {
    let below = |folder: &Path| {
        let entries = fs::read_dir(folder).into_iter().flatten().flatten();
        entries.map(|entry| entry.path()).filter(|path| path.is_dir())
    };
    let is_orphan = |group: &PathBuf| {
        let name = group.file_stem().and_then(|name| name.to_str());
        let node = name.and_then(|name| name.strip_prefix(&prefix())?.parse::<u32>().ok());
        node.is_some_and(|node| !Path::new(&format!("/proc/{node}")).exists())
    };
    for group in below(own).filter(is_orphan) {
        for folder in below(&group).chain([group]) {
            let _ = fs::remove_dir(folder);
        }
    }
}

fn is_removed(folder: &Path) -> bool {
    match fs::remove_dir(folder) {
        Ok(()) => true,
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

impl Group {
    /// The files by which a process enters them.
    pub(super) fn entrances(&self) -> Vec<PathBuf> {
        let mut folders: Vec<_> = self.folders.iter().map(|(_, folder)| folder).collect();
        folders.dedup();
        let entrance = |folder: &PathBuf| folder.join("cgroup.procs");
        folders.into_iter().map(entrance).collect()
    }

    /// Leaves the processor to other workers, or not any more.
    pub(super) fn stand_back(&self, stands_back: bool) -> io::Result<()> {
        match (self.priority, stands_back) {
            (Priority::Idle, _) => Ok(()),
            (Priority::Normal, true) => self.weigh(bounds::PROCESSOR_SHARES_BACK),
            (Priority::Normal, false) => self.weigh(bounds::PROCESSOR_SHARES),
        }
    }

    /// Sets its weight against its siblings, of 1024.
    fn weigh(&self, shares: u64) -> io::Result<()> {
        match self.is_unified {
            true => self.write(Controller::Cpu, "cpu.weight", &(shares / 10).to_string()),
            false => self.write(Controller::Cpu, "cpu.shares", &shares.to_string()),
        }
    }

    /// Sets the most memory. False = there is no such controller.
    pub(super) fn limit_memory(&self, mib: u32) -> io::Result<bool> {
        let Some(folder) = self.folder(Controller::Memory) else {
            return Ok(false);
        };
        let bytes = (u64::from(mib) << 20).to_string();
        let (memory, swap, swapped) = if self.is_unified {
            ("memory.max", "memory.swap.max", "0")
        } else {
            let both = "memory.memsw.limit_in_bytes";
            ("memory.limit_in_bytes", both, bytes.as_str())
        };
        // Not there when the machine does not count swap. Before the other bound where that rises, and after it where it falls: the
        // kernel wants the two in order at every moment.
        let bound_swap = || drop(fs::write(folder.join(swap), swapped));
        bound_swap();
        fs::write(folder.join(memory), &bytes)?;
        bound_swap();
        Ok(true)
    }

    /// Whether the kernel has killed a process of it for its memory.
    pub(super) fn is_out_of_memory(&self) -> bool {
        let file = if self.is_unified { "memory.events" } else { "memory.oom_control" };
        let folder = self.folder(Controller::Memory);
        let events = folder.and_then(|folder| fs::read_to_string(folder.join(file)).ok());
        let events = events.unwrap_or_default();
        let killed = events.lines().find_map(|line| line.strip_prefix("oom_kill "));
        killed.is_some_and(|count| count.trim() != "0")
    }

    fn folder(&self, controller: Controller) -> Option<&PathBuf> {
        let mut folders = self.folders.iter();
        folders.find_map(|(has, folder)| (*has == controller).then_some(folder))
    }

    fn write(&self, controller: Controller, file: &str, value: &str) -> io::Result<()> {
        match self.folder(controller) {
            Some(folder) => fs::write(folder.join(file), value),
            None => Ok(()),
        }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        let folders = self.folders.drain(..).map(|(_, folder)| folder);
        let left: Vec<_> = folders.filter(|folder| !is_removed(folder)).collect();
        self.parent.left.lock().extend(left);
    }
}

/// The folder of the group that this process is in. `controller`: of the old layout; `None` = the new one.
fn own_folder(mounts: &str, own: &str, controller: Option<&str>) -> Option<PathBuf> {
    let own = own.lines().find_map(|line| {
        let (_, line) = line.split_once(':')?;
        let (controllers, path) = line.split_once(':')?;
        let is_it = match controller {
            Some(controller) => controllers.split(',').any(|name| name == controller),
            None => controllers.is_empty(),
        };
        is_it.then_some(path)
    })?;
    mounts.lines().find_map(|line| {
        let (mount, filesystem) = line.split_once(" - ")?;
        let mut filesystem = filesystem.split(' ');
        let kind = filesystem.next()?;
        let options = filesystem.next_back()?;
        let is_it = match controller {
            Some(controller) => kind == "cgroup" && options.split(',').any(|o| o == controller),
            None => kind == "cgroup2",
        };
        let mut fields = mount.split(' ').skip(3);
        let (root, point) = (fields.next()?, fields.next()?);
        let below = Path::new(own).strip_prefix(root).ok()?;
        is_it.then(|| Path::new(point).join(below))
    })
}

/// Hands the controllers of the new layout down to a group for all workers.
fn delegate(own: &Path) -> io::Result<Vec<(Controller, PathBuf)>> {
    let offered = fs::read_to_string(own.join("cgroup.controllers"))?;
    let wanted = |controller: &Controller| offered.split_whitespace().any(|name| name == controller.name());
    let wanted: Vec<_> = Controller::ALL.into_iter().filter(wanted).collect();
    if wanted.is_empty() {
        return Err(io::Error::other("the cgroup has no controllers"));
    }
    let names: Vec<_> = wanted.iter().map(|controller| format!("+{}", controller.name())).collect();
    let names = names.join(" ");
    let hand_down = |folder: &Path| fs::write(folder.join("cgroup.subtree_control"), &names);
    let workers = own.join(format!("{}{}", prefix(), std::process::id()));
    fs::create_dir_all(&workers)?;
    if hand_down(own).is_err() {
        let node = own.join("node");
        fs::create_dir_all(&node)?;
        fs::write(node.join("cgroup.procs"), "0")?;
        if let Err(error) = hand_down(own) {
            // Somebody else is in the group as well: leave it as it was.
            let _ = fs::write(own.join("cgroup.procs"), "0");
            let _ = fs::remove_dir(&node);
            let _ = fs::remove_dir(&workers);
            return Err(error);
        }
    }
    hand_down(&workers)?;
    Ok(wanted.into_iter().map(|controller| (controller, workers.clone())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_groups_of_dead_nodes_of_this_namespace_are_removed() {
        let own = tempfile::tempdir().unwrap();
        let (prefix, living, dead) = (prefix(), std::process::id(), u32::MAX);
        let groups = [format!("{prefix}{living}"), format!("{prefix}{dead}"), format!("yunbase-1-{dead}")];
        let groups = groups.map(|name| own.path().join(name));
        for group in &groups {
            fs::create_dir_all(group.join("0")).unwrap();
        }
        remove_orphans(own.path());
        assert_eq!(groups.map(|group| group.exists()), [true, false, true]);
    }

    #[test]
    fn a_group_is_found_in_both_layouts_and_in_containers() {
        let mounts = "33 32 0:30 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct\n\
            36 32 0:33 /docker/a /sys/fs/cgroup/memory rw,relatime shared:9 - cgroup cgroup rw,memory\n\
            42 32 0:39 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n";
        let own = "4:memory:/docker/a/b\n1:cpu,cpuacct:/\n0::/system.slice/yunbase.service\n";
        let find = |controller| own_folder(mounts, own, controller);
        assert_eq!(find(Some("memory")), Some("/sys/fs/cgroup/memory/b".into()));
        assert_eq!(find(Some("cpu")), Some("/sys/fs/cgroup/cpu/".into()));
        assert_eq!(find(None), Some("/sys/fs/cgroup/unified/system.slice/yunbase.service".into()));
        assert_eq!(find(Some("pids")), None);
    }
}
