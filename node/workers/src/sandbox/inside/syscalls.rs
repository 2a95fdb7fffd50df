//! The system calls that a function has no business with: doors into the kernel that namespaces leave open.
//!
//! What is listed fails; the rest works, since nobody knows what the next Node.js needs.

use std::collections::BTreeMap;

use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter, SeccompRule,
    sock_filter,
};

/// Refused whatever their arguments are.
const REFUSED: &[i64] = &[
    // Rings and programs inside the kernel: most of its holes of the last years.
    libc::SYS_io_uring_setup,
    libc::SYS_io_uring_enter,
    libc::SYS_io_uring_register,
    libc::SYS_bpf,
    libc::SYS_userfaultfd,
    libc::SYS_perf_event_open,
    // Keys are the kernel's, not the namespace's.
    libc::SYS_keyctl,
    libc::SYS_add_key,
    libc::SYS_request_key,
    // Other processes' memory and files.
    libc::SYS_ptrace,
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
    libc::SYS_pidfd_getfd,
    libc::SYS_kcmp,
    // More namespaces, and mounts.
    libc::SYS_unshare,
    libc::SYS_setns,
    libc::SYS_mount,
    libc::SYS_umount2,
    libc::SYS_pivot_root,
    libc::SYS_chroot,
    libc::SYS_open_tree,
    libc::SYS_move_mount,
    libc::SYS_fsopen,
    libc::SYS_fsconfig,
    libc::SYS_fsmount,
    libc::SYS_fspick,
    libc::SYS_mount_setattr,
    libc::SYS_open_by_handle_at,
    libc::SYS_name_to_handle_at,
    libc::SYS_fanotify_init,
    libc::SYS_quotactl,
    // Memory that belongs to no process, so that nobody would count it.
    libc::SYS_memfd_create,
    libc::SYS_memfd_secret,
    libc::SYS_shmget,
    libc::SYS_msgget,
    libc::SYS_mq_open,
    // The machine.
    libc::SYS_init_module,
    libc::SYS_finit_module,
    libc::SYS_delete_module,
    libc::SYS_kexec_load,
    libc::SYS_reboot,
    libc::SYS_swapon,
    libc::SYS_swapoff,
    libc::SYS_acct,
    libc::SYS_syslog,
    libc::SYS_settimeofday,
    libc::SYS_clock_settime,
    libc::SYS_adjtimex,
    libc::SYS_clock_adjtime,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_iopl,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_ioperm,
];

/// Refused where a worker shares the machine's processes: it must stay in its process group, by which it is killed, and signals
/// must reach no others.
const REFUSED_WITHOUT_NAMESPACES: &[i64] = &[
    libc::SYS_setsid,
    libc::SYS_setpgid,
    libc::SYS_kill,
    libc::SYS_tkill,
    libc::SYS_tgkill,
    libc::SYS_rt_sigqueueinfo,
    libc::SYS_rt_tgsigqueueinfo,
    libc::SYS_pidfd_send_signal,
    libc::SYS_prlimit64,
];

/// Puts the filters on this thread and what it starts.
pub(super) fn filter(namespaces: bool) -> Result<(), String> {
    let say = |error: seccompiler::Error| error.to_string();
    for program in programs(namespaces).map_err(|error| error.to_string())? {
        seccompiler::apply_filter(&program).map_err(say)?;
    }
    Ok(())
}

fn programs(namespaces: bool) -> Result<Vec<BpfProgram>, seccompiler::BackendError> {
    let mut refused: BTreeMap<i64, Vec<SeccompRule>> = REFUSED.iter().map(|call| (*call, Vec::new())).collect();
    if !namespaces {
        refused.extend(REFUSED_WITHOUT_NAMESPACES.iter().map(|call| (*call, Vec::new())));
    }
    refused.insert(libc::SYS_clone, clones()?);
    refused.insert(libc::SYS_socket, sockets()?);
    refused.insert(libc::SYS_ioctl, vec![typing()?]);
    // The arguments of clone3 lie in memory, where no filter sees them. Everybody falls back to clone without it.
    let unknown = BTreeMap::from([(libc::SYS_clone3, Vec::new())]);
    let mut programs = vec![compile(refused, libc::EPERM)?, compile(unknown, libc::ENOSYS)?];
    if cfg!(target_arch = "x86_64") {
        programs.push(x32());
    }
    Ok(programs)
}

fn compile(calls: BTreeMap<i64, Vec<SeccompRule>>, error: i32) -> Result<BpfProgram, seccompiler::BackendError> {
    SeccompFilter::new(
        calls,
        SeccompAction::Allow,
        SeccompAction::Errno(error.unsigned_abs()),
        std::env::consts::ARCH.try_into()?,
    )?
    .try_into()
}

type Rules = Result<Vec<SeccompRule>, seccompiler::BackendError>;

/// Processes in new namespaces.
fn clones() -> Rules {
    let namespaces = [
        libc::CLONE_NEWUSER,
        libc::CLONE_NEWNS,
        libc::CLONE_NEWPID,
        libc::CLONE_NEWNET,
        libc::CLONE_NEWIPC,
        libc::CLONE_NEWUTS,
        libc::CLONE_NEWCGROUP,
    ];
    let with = |flag: i32| {
        let flag = u64::from(flag.unsigned_abs());
        SeccompRule::new(vec![argument(0, SeccompCmpOp::MaskedEq(flag), flag)?])
    };
    namespaces.into_iter().map(with).collect()
}

/// Sockets but those of Unix, IP, and rtnetlink, which tells the names of network devices. `AF_VSOCK` is the one that matters: it
/// leads from a virtual machine to its host, past all namespaces.
fn sockets() -> Rules {
    let [unix, ip, ip6, netlink] =
        [libc::AF_UNIX, libc::AF_INET, libc::AF_INET6, libc::AF_NETLINK].map(|family| u64::from(family.unsigned_abs()));
    let is_not = |family| argument(0, SeccompCmpOp::Ne, family);
    let raw = u64::from(libc::SOCK_RAW.unsigned_abs());
    Ok(vec![
        SeccompRule::new(vec![is_not(unix)?, is_not(ip)?, is_not(ip6)?, is_not(netlink)?])?,
        SeccompRule::new(vec![
            is_not(netlink)?,
            // The type is in the lowest bits, beside flags.
            argument(1, SeccompCmpOp::MaskedEq(0xf), raw)?,
        ])?,
        SeccompRule::new(vec![argument(0, SeccompCmpOp::Eq, netlink)?, argument(2, SeccompCmpOp::Ne, 0)?])?,
    ])
}

/// Typing into the terminal that the node was started from.
fn typing() -> Result<SeccompRule, seccompiler::BackendError> {
    SeccompRule::new(vec![argument(1, SeccompCmpOp::Eq, libc::TIOCSTI)?])
}

/// The kernel reads 32 bits of each of these arguments: the rest must not make a difference.
fn argument(index: u8, operator: SeccompCmpOp, value: u64) -> Result<SeccompCondition, seccompiler::BackendError> {
    SeccompCondition::new(index, SeccompCmpArgLen::Dword, operator, value)
}

/// Refuses the second set of numbers that some kernels for `x86_64` have for the same calls ("x32"): a list of numbers would miss it.
fn x32() -> BpfProgram {
    const LOAD_NUMBER: u16 = 0x20;
    const JUMP_IF_AT_LEAST: u16 = 0x35;
    const RETURN: u16 = 0x06;
    const FIRST_X32: u32 = 0x4000_0000;
    let step = |code, jt, jf, k| sock_filter { code, jt, jf, k };
    vec![
        step(LOAD_NUMBER, 0, 0, 0),
        step(JUMP_IF_AT_LEAST, 0, 1, FIRST_X32),
        step(RETURN, 0, 0, libc::SECCOMP_RET_ERRNO | libc::ENOSYS.unsigned_abs()),
        step(RETURN, 0, 0, libc::SECCOMP_RET_ALLOW),
    ]
}
