//! Says how far each protection goes on this machine, and what would help where one does not.

use std::fs;

use super::groups::{Controller, Groups};
use super::wire::Found;
use super::{Isolation, Protection, ProtectionState};
use crate::host::Machine;

/// What was found out about this machine.
#[derive(Debug, Clone, Copy)]
pub(super) struct Facts<'a> {
    pub(super) isolation: Isolation,
    /// What a worker that was started here had to do without.
    pub(super) found: &'a Found,
    /// Why there is less than was asked for.
    pub(super) refused: Option<&'a str>,
    pub(super) was_filtered: bool,
    pub(super) groups: &'a Groups,
    /// Why some control group is missing.
    pub(super) no_group: Option<&'a str>,
}

pub(super) fn protections(facts: Facts<'_>) -> Vec<Protection> {
    let states = if facts.isolation == Isolation::None {
        let fix = remedy(facts);
        [(); 6].map(|()| absent(why_less(facts), &fix))
    } else {
        [files(facts), network(facts), processes(facts), memory(facts), processor(facts), system_calls(facts)]
    };
    let names = ["files", "network", "processes", "memory", "processor", "system calls"];
    let name = |(name, state): (&str, _)| Protection { name: name.to_owned(), state };
    names.into_iter().zip(states).map(name).collect()
}

/// Whether the kernel counts a user's processes in each namespace for itself. Before Linux 5.14 a limit would count those of all workers
/// and of this node together.
pub(super) fn counts_processes_by_namespace() -> bool {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    is_at_least(&release, (5, 14))
}

fn is_at_least(release: &str, version: (u32, u32)) -> bool {
    let digits = |part: &str| part.parse().ok();
    let mut parts = release.split(|c: char| !c.is_ascii_digit()).map_while(digits);
    parts.next().zip(parts.next()) >= Some(version)
}

fn has_namespaces(facts: Facts<'_>) -> bool {
    facts.isolation >= Isolation::Namespaces
}

fn why_less(facts: Facts<'_>) -> String {
    let why = facts.refused.unwrap_or("a lower isolation level is configured");
    why.to_owned()
}

/// What gives workers namespaces.
fn remedy(facts: Facts<'_>) -> String {
    match facts.refused {
        Some(refused) => Machine::read().cause(refused, facts.was_filtered).fix,
        None => "set the functions' isolation to `full`".to_owned(),
    }
}

fn absent(why: impl Into<String>, fix: impl Into<String>) -> ProtectionState {
    ProtectionState::Absent { why: why.into(), fix: fix.into() }
}

fn degraded(how: impl Into<String>) -> ProtectionState {
    ProtectionState::Degraded { how: how.into() }
}

fn files(facts: Facts<'_>) -> ProtectionState {
    match (has_namespaces(facts), &facts.found.landlock) {
        (true, None) => ProtectionState::Enforced,
        (true, Some(missing)) => degraded(format!("enforced by mounts only: {missing}")),
        (false, Some(missing)) if !facts.found.confines_files => absent(
            format!("{}; {missing}", why_less(facts)),
            "use Linux 5.13 or later with `landlock` in the kernel's `lsm=` boot parameter",
        ),
        (false, _) => degraded(format!(
            "functions can read the machine's programs and each other's packages: {}",
            why_less(facts)
        )),
    }
}

fn network(facts: Facts<'_>) -> ProtectionState {
    if has_namespaces(facts) { ProtectionState::Enforced } else { absent(why_less(facts), remedy(facts)) }
}

fn processes(facts: Facts<'_>) -> ProtectionState {
    let is_limited = facts.groups.has(Controller::Pids) || counts_processes_by_namespace();
    match (has_namespaces(facts), is_limited) {
        (true, true) => ProtectionState::Enforced,
        (true, false) => degraded(
            "a function sees only its own processes, but can start any number of them; Linux 5.14 or a control group is required to limit them",
        ),
        (false, _) => {
            degraded(format!("functions see the machine's processes, but cannot signal them: {}", why_less(facts)))
        }
    }
}

fn group_missing(facts: Facts<'_>) -> String {
    let why = facts.no_group.map_or_else(|| why_less(facts), str::to_owned);
    format!("{why}; to use control groups, run as root or as a systemd service with `Delegate=yes`")
}

fn memory(facts: Facts<'_>) -> ProtectionState {
    if facts.groups.has(Controller::Memory) {
        ProtectionState::Enforced
    } else {
        degraded(format!("checked every 20 to 250 ms and not limited between checks: {}", group_missing(facts)))
    }
}

fn processor(facts: Facts<'_>) -> ProtectionState {
    if facts.groups.has(Controller::Cpu) {
        ProtectionState::Enforced
    } else {
        degraded(format!("limited only by a lower scheduling priority: {}", group_missing(facts)))
    }
}

fn system_calls(facts: Facts<'_>) -> ProtectionState {
    match &facts.found.seccomp {
        None => ProtectionState::Enforced,
        Some(why) => absent(why, "use a kernel with CONFIG_SECCOMP_FILTER, on x86-64 or ARM64"),
    }
}

/// The remedy, if a kernel setting keeps this user from making namespaces. It starts no sandbox, and so misses other causes.
pub fn namespaces_forbidden() -> Option<String> {
    let lack = Machine::read().forbidding_setting()?;
    (!rustix::process::geteuid().is_root()).then_some(lack.fix)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_kernel_is_compared_by_numbers() {
        assert!(is_at_least("5.14.0-503.el9.x86_64\n", (5, 14)));
        assert!(is_at_least("6.1.0-28-amd64", (5, 14)));
        assert!(!is_at_least("5.4.0-generic", (5, 14)));
        assert!(!is_at_least("", (5, 14)));
    }

    #[test]
    fn files_are_open_only_without_namespaces_and_any_landlock() {
        for (isolation, confines_files, is_open) in [
            (Isolation::Process, false, true),
            (Isolation::Process, true, false),
            (Isolation::Namespaces, false, false),
        ] {
            let found = Found { landlock: Some("incomplete".to_owned()), confines_files, ..Found::default() };
            let state = files(Facts {
                isolation,
                found: &found,
                refused: None,
                was_filtered: false,
                groups: &Groups::default(),
                no_group: None,
            });
            assert_eq!(matches!(state, ProtectionState::Absent { .. }), is_open);
        }
    }

    #[test]
    fn without_isolation_every_protection_is_said_to_be_absent() {
        let protections = protections(Facts {
            isolation: Isolation::None,
            found: &Found::default(),
            refused: None,
            was_filtered: false,
            groups: &Groups::default(),
            no_group: None,
        });
        assert_eq!(protections.len(), 6);
        for protection in protections {
            assert_matches!(protection.state, ProtectionState::Absent { .. });
        }
    }
}
