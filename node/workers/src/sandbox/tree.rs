//! The memory of a process and all that it has started, as the machine's `/proc` tells it.

use std::fs;

/// Memory of a tree of processes, in KiB.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Memory {
    /// What all of them hold that is in no file: they alone cause it.
    pub(super) own: u64,
    /// The most that one of them has had at once, with programs and libraries.
    pub(super) peak: u64,
}

/// The memory of one process.
pub(super) fn of_process(process: u32) -> Memory {
    let mut memory = Memory::default();
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    for line in status.lines() {
        let Some((name, value)) = line.split_once(':') else {
            continue;
        };
        let kib = || value.trim().trim_end_matches(" kB").parse().unwrap_or(0);
        match name {
            "RssAnon" | "RssShmem" | "VmSwap" => memory.own += kib(),
            "VmHWM" => memory.peak = kib(),
            _ => {}
        }
    }
    memory
}

/// Reads that of a tree. Processes that end meanwhile count as nothing.
pub(super) fn memory(root: u32) -> Memory {
    let mut sum = Memory::default();
    for one in processes(root).into_iter().map(of_process) {
        sum.own += one.own;
        sum.peak = sum.peak.max(one.peak);
    }
    sum
}

/// `root` and its descendants.
pub(super) fn processes(root: u32) -> Vec<u32> {
    let (mut found, mut waiting) = (Vec::new(), vec![root]);
    while let Some(process) = waiting.pop() {
        found.push(process);
        // The kernel lists children by the thread that started them.
        let threads = fs::read_dir(format!("/proc/{process}/task"));
        for thread in threads.into_iter().flatten().flatten() {
            let children = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
            waiting.extend(children.split_whitespace().filter_map(|child| child.parse::<u32>().ok()));
        }
    }
    found
}
