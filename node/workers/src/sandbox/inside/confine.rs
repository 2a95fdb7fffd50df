//! Locks in the thread that starts Node.js: what a thread may do is what the program that it starts may do.

use std::path::{Path, PathBuf};

use landlock::{
    ABI, Access, AccessFs, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError, RulesetStatus, Scope,
    path_beneath_rules,
};
use rustix::process::{Gid, Resource, Rlimit, Uid, setrlimit};
use rustix::thread::{
    CapabilitySet, CapabilitySets, remove_capability_from_bounding_set, set_capabilities, set_no_new_privs,
    set_thread_groups, set_thread_res_gid, set_thread_res_uid,
};

use super::{Refusal, syscalls};
use crate::sandbox::bounds;
use crate::sandbox::wire::{Found, Setup};

/// What Node.js reads of a machine whose files it shares.
const READABLE: [&str; 15] = [
    "/usr",
    "/bin",
    "/lib",
    "/lib64",
    "/proc",
    "/dev",
    "/etc/ssl/certs",
    "/etc/ssl/openssl.cnf",
    "/etc/pki/tls/certs",
    "/etc/pki/tls/openssl.cnf",
    "/etc/ld.so.cache",
    "/etc/hosts",
    "/etc/resolv.conf",
    "/etc/nsswitch.conf",
    "/etc/localtime",
];

/// Limits of this process and all that it starts.
pub(super) fn limit(setup: &Setup) -> Result<(), Refusal> {
    let mut limits =
        vec![(Resource::Core, 0), (Resource::Nofile, bounds::OPEN_FILES), (Resource::Fsize, bounds::FILE_BYTES)];
    limits.extend(setup.processes.map(|processes| (Resource::Nproc, processes)));
    for (resource, most) in limits {
        let most = Some(most);
        let limit = Rlimit { current: most, maximum: most };
        setrlimit(resource, limit).map_err(|error| Refusal::new("set limits", error.into()))?;
    }
    Ok(())
}

/// Takes all rights of root from this thread, for good. `user`: whom it becomes, if another.
pub(super) fn give_up_rights(user: Option<u32>) -> Result<(), Refusal> {
    let refuse = |error: rustix::io::Errno| Refusal::new("drop capabilities", error.into());
    for capability in 0..u64::BITS {
        let capability = CapabilitySet::from_bits_retain(1 << capability);
        // The first number that this kernel does not know is the end. Without the right to do this there is nothing to take.
        if remove_capability_from_bounding_set(capability).is_err() {
            break;
        }
    }
    if let Some(user) = user {
        let (group, user) = (Gid::from_raw(user), Uid::from_raw(user));
        set_thread_groups(&[]).map_err(refuse)?;
        set_thread_res_gid(group, group, group).map_err(refuse)?;
        set_thread_res_uid(user, user, user).map_err(refuse)?;
    }
    let none = CapabilitySet::empty();
    let none = CapabilitySets { effective: none, permitted: none, inheritable: none };
    set_capabilities(None, none).map_err(refuse)?;
    set_no_new_privs(true).map_err(refuse)
}

/// Restricts files, signals and system calls as far as this kernel can.
pub(super) fn restrict(setup: &Setup) -> Found {
    let status = restrict_files(setup);
    let confines_files = matches!(status, Ok(RulesetStatus::FullyEnforced | RulesetStatus::PartiallyEnforced));
    let landlock = match status {
        Ok(RulesetStatus::FullyEnforced) => None,
        Ok(RulesetStatus::PartiallyEnforced) => {
            Some("this kernel supports Landlock only partially; full support requires Linux 6.12".to_owned())
        }
        Ok(RulesetStatus::NotEnforced) => Some("this kernel does not support Landlock".to_owned()),
        Err(error) => Some(error.to_string()),
    };
    Found { landlock, confines_files, seccomp: syscalls::filter(setup.namespaces).err(), proc: None }
}

fn restrict_files(setup: &Setup) -> Result<RulesetStatus, RulesetError> {
    let abi = ABI::V6;
    let (readable, writable): (Vec<PathBuf>, &Path) = if setup.namespaces {
        // The tree holds nothing else. A rule for the root holds for what is mounted later, too.
        (vec![PathBuf::from("/")], Path::new("/tmp"))
    } else {
        let own = [&setup.node, &setup.scripts, &setup.packages];
        let shared = READABLE.iter().map(PathBuf::from);
        let tmp = setup.tmp.as_deref().unwrap_or(Path::new("/dev/null"));
        let own = own.into_iter().chain(&setup.shared);
        let own = own.chain(&setup.interpreters).cloned();
        (shared.chain(own).collect(), tmp)
    };
    let status = Ruleset::default()
        .handle_access(AccessFs::from_all(abi))?
        .scope(Scope::from_all(abi))?
        .create()?
        .add_rules(path_beneath_rules(readable, AccessFs::from_read(abi)))?
        .add_rules(path_beneath_rules([writable], AccessFs::from_all(abi)))?
        .add_rules(path_beneath_rules(["/dev/null", "/dev/zero", "/dev/full"], AccessFs::from_file(abi)))?
        .restrict_self()?;
    Ok(status.ruleset)
}
