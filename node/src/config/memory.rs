//! Sizes a node's memory: `total_memory_mib` for the node and its workers, and `memory_mib`, which is divided among its caches.

use std::fs::read_to_string;
use std::path::Path;

use super::{Config, ConfigError, Layers, Source};

const KEY: &str = "memory_mib";
const TOTAL_KEY: &str = "total_memory_mib";
const BLOCK_KEY: &str = "block_cache_mib";
/// For everything but the three caches: the program, the Raft log, the small fixed caches and requests in progress.
const RESERVED_MIB: usize = 320;
const BUDGET_MIB_MIN: usize = 512;
const BLOCK_CACHE_MIB_MIN: usize = 16;
/// The bounds of the database caches without `memory_mib`, when the node may share its machine.
const BLOCK_CACHE_MIB_AUTO: (usize, usize) = (64, 512);
/// Write buffers are replayed from the log after a crash, so larger ones make a restart slower.
const WRITE_BUFFER_MIB_MAX: usize = 256;

/// The sizes of the caches.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Caches {
    pub(super) block_mib: usize,
    pub(super) write_buffer_mib: usize,
    pub(super) chunk_mib: usize,
}

impl Caches {
    /// A cache whose own key is set has that size. With a budget, the others share the rest.
    pub(super) fn from_layers(layers: &Layers) -> Result<Self, ConfigError> {
        let shared = budget_mib(layers)?.map(|budget| budget - RESERVED_MIB);
        let size = |name, share: &dyn Fn(usize) -> usize| match shared {
            Some(shared) if layers.source(name) == Source::Default => Ok(share(shared)),
            _ => layers.parse::<u32>(name).map(|mib| mib as usize),
        };
        let write_buffer_mib = size("write_buffer_mib", &|all| (all / 4).min(WRITE_BUFFER_MIB_MAX))?;
        let chunk_mib = size("chunk_cache_mib", &|all| all / 8)?;
        let others = write_buffer_mib + chunk_mib;
        let block_mib = match (layers.text(BLOCK_KEY), shared) {
            ("auto", Some(shared)) => shared.saturating_sub(others).max(BLOCK_CACHE_MIB_MIN),
            ("auto", None) => block_share_mib(total_mib(layers)?.unwrap_or(0) as usize),
            _ => layers.parse::<u32>(BLOCK_KEY)? as usize,
        };
        if let Some(shared) = shared.filter(|shared| block_mib + others > *shared) {
            let reason = format!(
                "the caches take {} MiB, but the budget leaves {shared} MiB for them; raise it, or lower `block_cache_mib`, `write_buffer_mib` or `chunk_cache_mib`",
                block_mib + others
            );
            return Err(layers.invalid(KEY, reason));
        }
        Ok(Self { block_mib, write_buffer_mib, chunk_mib })
    }
}

/// A quarter of what exceeds the smallest budget. On a machine of 2 GiB, that holds 100,000 orders and their indexes, and leaves room
/// for 100 busy functions.
fn block_share_mib(total_mib: usize) -> usize {
    let (least, most) = BLOCK_CACHE_MIB_AUTO;
    (total_mib.saturating_sub(BUDGET_MIB_MIN) / 4).clamp(least, most)
}

/// The memory of the node and its workers together. `None` if the size of the machine is unknown.
pub(super) fn total_mib(layers: &Layers) -> Result<Option<u64>, ConfigError> {
    let total = match layers.text(TOTAL_KEY) {
        // The rest is for the system, the page cache, and peaks between two measurements.
        "auto" => available_mib(Path::new("/")).map(|available| available - available / 4),
        text => Some(size_mib(text).map_err(|reason| layers.invalid(TOTAL_KEY, reason))?),
    };
    Ok(total.map(|mib| mib as u64))
}

impl Config {
    /// Logs how the memory is divided.
    pub(crate) fn report_memory(&self, total_mib: u64) {
        let caches = (self.block_cache_bytes + self.write_buffer_bytes) as u64;
        let caches_mib = (caches + self.chunk_cache_bytes) >> 20;
        tracing::info!(total_mib, caches_mib, "memory budget; function workers get what the node does not use");
        if caches_mib + RESERVED_MIB as u64 > total_mib {
            tracing::warn!(
                "caches of {caches_mib} MiB leave no room for functions in a memory budget of {total_mib} MiB; lower `memory_mib` or the cache sizes, or raise `total_memory_mib`"
            );
        }
    }
}

fn size_mib(text: &str) -> Result<usize, String> {
    (text.parse::<u32>().ok().map(|mib| mib as usize))
        .filter(|mib| *mib >= BUDGET_MIB_MIN)
        .ok_or_else(|| format!("`{text}` is neither `auto` nor a number of at least {BUDGET_MIB_MIN}"))
}

fn budget_mib(layers: &Layers) -> Result<Option<usize>, ConfigError> {
    let budget = match layers.text(KEY) {
        "" => return Ok(None),
        // The other half is for functions and the page cache.
        "auto" => available_mib(Path::new("/"))
            .map(|available| (available / 2).max(BUDGET_MIB_MIN))
            .ok_or_else(|| "failed to read the size of the memory from /proc/meminfo; set a number".to_owned()),
        text => size_mib(text),
    };
    budget.map(Some).map_err(|reason| layers.invalid(KEY, reason))
}

/// The machine's memory, or the lowest limit of this process's control group and its ancestors.
fn available_mib(root: &Path) -> Option<usize> {
    if cfg!(not(target_os = "linux")) {
        return usize::try_from(yunbase_os::memory_bytes()? >> 20).ok();
    }
    let meminfo = read_to_string(root.join("proc/meminfo")).ok()?;
    let total = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let mut lowest = total.trim_end_matches("kB").trim().parse::<usize>().ok()? >> 10;
    let groups = read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    for line in groups.lines() {
        let (mount, file, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("sys/fs/cgroup", "memory.max", group),
            [_, "memory", group] => ("sys/fs/cgroup/memory", "memory.limit_in_bytes", group),
            _ => continue,
        };
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let limit = read_to_string(root.join(mount).join(group).join(file));
            // The file is missing, or says `max`, if there is no limit.
            if let Ok(bytes) = limit.unwrap_or_default().trim().parse::<usize>() {
                lowest = lowest.min(bytes >> 20);
            }
        }
    }
    Some(lowest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizes(settings: &[(&'static str, &str)]) -> Result<[usize; 3], String> {
        let mut layers = Layers::defaults();
        for (name, value) in settings {
            layers.values.insert(name, ((*value).to_owned(), Source::File));
        }
        let caches = Caches::from_layers(&layers).map_err(|error| error.to_string())?;
        Ok([caches.block_mib, caches.write_buffer_mib, caches.chunk_mib])
    }

    #[test]
    fn a_budget_sizes_the_caches_that_are_not_set() {
        for (total, block_mib) in [("512", 64), ("768", 64), ("1536", 256), ("48000", 512)] {
            assert_eq!(sizes(&[(TOTAL_KEY, total)]), Ok([block_mib, 64, 64]), "{total}");
        }
        assert_eq!(sizes(&[(TOTAL_KEY, "1536"), (BLOCK_KEY, "64")]), Ok([64, 64, 64]));
        assert_eq!(sizes(&[(KEY, "512"), (BLOCK_KEY, "auto")]), Ok([120, 48, 24]));
        assert_eq!(sizes(&[(KEY, "512")]), Ok([120, 48, 24]));
        assert_eq!(sizes(&[(KEY, "4096")]), Ok([3048, 256, 472]));
        assert_eq!(sizes(&[(KEY, "512"), ("chunk_cache_mib", "64")]), Ok([80, 48, 64]));
        let error = sizes(&[(KEY, "512"), (BLOCK_KEY, "200")]).unwrap_err();
        assert!(error.contains("272 MiB") && error.contains("192 MiB"), "{error}");
        for invalid in ["511", "2G", "-1"] {
            assert!(sizes(&[(KEY, invalid)]).unwrap_err().contains("at least 512"));
        }
    }

    #[test]
    fn the_total_is_a_number_or_three_quarters_of_the_machine() {
        let mut layers = Layers::defaults();
        let machine = available_mib(Path::new("/")).unwrap() as u64;
        assert_eq!(total_mib(&layers).unwrap(), Some(machine - machine / 4));
        for (text, expected) in [("700", Some(700)), ("511", None), ("", None)] {
            layers.set(TOTAL_KEY, text.into(), Source::File).unwrap();
            assert_eq!(total_mib(&layers).ok(), expected.map(Some), "{text}");
        }
    }

    #[test]
    fn the_lowest_limit_counts() {
        let root = tempfile::tempdir().unwrap();
        assert_eq!(available_mib(root.path()), None);
        for (file, text, expected) in [
            ("proc/meminfo", "MemTotal:  8388608 kB\n", 8192),
            ("proc/self/cgroup", "4:memory:/old\n0::/a/b\n", 8192),
            ("sys/fs/cgroup/a/b/memory.max", "max\n", 8192),
            ("sys/fs/cgroup/a/memory.max", "4294967296\n", 4096),
            ("sys/fs/cgroup/memory.max", "2147483648\n", 2048),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n", 1024),
        ] {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
            assert_eq!(available_mib(root.path()), Some(expected), "{file}");
        }
    }
}
