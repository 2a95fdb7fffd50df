//! Names the cause of a sandbox that cannot start, from the step that failed and the settings of the machine.

use std::path::Path;

use super::Lack;

const SYSCTL_FILE: &str = "/etc/sysctl.d/60-yunbase.conf";
const CONTAINER_FIX: &str = "add `seccomp=./seccomp.json` (from the container folder of the release), `apparmor=unconfined` and `systempaths=unconfined` to `security_opt` in the Compose file, or pass each to `docker run --security-opt`, and create the container again";
const SERVICE_FIX: &str = "run `systemctl edit yunbase`, add the lines `SystemCallFilter=@system-service pidfd_open pidfd_send_signal mount umount2 pivot_root sethostname seccomp landlock_create_ruleset landlock_add_rule landlock_restrict_self` and `RestrictNamespaces=user mnt pid net ipc uts` below `[Service]`, and restart the node";

/// What can forbid the sandbox on a Linux machine.
#[derive(Debug, Default)]
pub(crate) struct Machine {
    /// The kernel setting that would enable user namespaces, if they are off.
    namespaces_switch: Option<&'static str>,
    is_restricted_by_apparmor: bool,
    /// Whether this process has a seccomp filter.
    is_filtered: bool,
    is_service: bool,
    is_container: bool,
}

impl Machine {
    pub(crate) fn read() -> Self {
        Self::below(Path::new("/"), |name| std::env::var_os(name).is_some())
    }

    fn below(root: &Path, is_set: impl Fn(&str) -> bool) -> Self {
        let text = |name: &str| std::fs::read_to_string(root.join(name)).unwrap_or_default();
        let is = |name: &str, value: &str| text(&format!("proc/sys/{name}")).trim() == value;
        let switches = [
            ("user/max_user_namespaces", "user.max_user_namespaces=10000"),
            ("kernel/unprivileged_userns_clone", "kernel.unprivileged_userns_clone=1"),
        ];
        let off = switches.into_iter().find(|(name, _)| is(name, "0"));
        // The restriction applies only to programs without a profile.
        let is_unconfined = matches!(text("proc/self/attr/current").trim(), "" | "unconfined");
        let markers = [".dockerenv", "run/.containerenv"];
        Self {
            namespaces_switch: off.map(|(_, switch)| switch),
            is_restricted_by_apparmor: is_unconfined && is("kernel/apparmor_restrict_unprivileged_userns", "1"),
            is_filtered: text("proc/self/status").contains("Seccomp:\t2"),
            is_service: is_set("INVOCATION_ID"),
            is_container: is_set("KUBERNETES_SERVICE_HOST") || markers.iter().any(|name| root.join(name).exists()),
        }
    }

    /// The kernel setting that keeps an ordinary user from creating namespaces, with its remedy.
    pub(crate) fn forbidding_setting(&self) -> Option<Lack> {
        if let Some(switch) = self.namespaces_switch {
            return Some(Lack::new(
                "host_user_namespaces",
                "user namespaces are switched off",
                format!("as root, run `{}`, and restart the node", persist(switch)),
            ));
        }
        if !self.is_restricted_by_apparmor {
            return None;
        }
        let for_all = persist("kernel.apparmor_restrict_unprivileged_userns=0");
        let fix = if self.is_container {
            format!("as root on the host, run `{for_all}`, and restart the container")
        } else {
            let program = std::env::current_exe().unwrap_or_else(|_| "/usr/bin/yunbase".into());
            format!(
                "as root, write `abi <abi/4.0>, profile yunbase \"{}\" flags=(unconfined) {{ userns, }}` to /etc/apparmor.d/yunbase unless the package has installed it for this path, run `apparmor_parser -r /etc/apparmor.d/yunbase`, and restart the node; to allow all programs instead, run `{for_all}`",
                program.display()
            )
        };
        let why = "AppArmor restricts user namespaces";
        Some(Lack::new("host_apparmor", why, fix))
    }

    /// Why the sandbox was refused with the message `refused`; `was_filtered` if that was a `SandboxError::Filtered`.
    pub(crate) fn cause(&self, refused: &str, was_filtered: bool) -> Lack {
        let is_by_filter = was_filtered && self.is_filtered && self.namespaces_switch.is_none();
        let setting = self.forbidding_setting().filter(|_| !is_by_filter);
        let lack = setting.unwrap_or_else(|| {
            if self.is_container && !self.is_service {
                let why = "the container's seccomp or AppArmor profile forbids it";
                Lack::new("host_container", why, CONTAINER_FIX)
            } else if self.is_filtered {
                let why = "the service's system call filter forbids it";
                Lack::new("host_system_call_filter", why, SERVICE_FIX)
            } else {
                Lack::new(
                    "host_sandbox_fails",
                    "the system refuses it",
                    "use Linux 5.3 or later with user namespaces, and look for denials by SELinux or AppArmor in `journalctl -k`",
                )
            }
        });
        let why = format!("the function sandbox cannot start, because {} ({refused})", lack.why);
        Lack { why, ..lack }
    }
}

/// The command that applies a kernel setting now and at every boot.
fn persist(setting: &str) -> String {
    format!("echo {setting} >> {SYSCTL_FILE} && sysctl -p {SYSCTL_FILE}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const APPARMOR: (&str, &str) = ("proc/sys/kernel/apparmor_restrict_unprivileged_userns", "1\n");
    const NO_NAMESPACES: (&str, &str) = ("proc/sys/user/max_user_namespaces", "0\n");
    const NO_CLONE: (&str, &str) = ("proc/sys/kernel/unprivileged_userns_clone", "0\n");
    const FILTER: (&str, &str) = ("proc/self/status", "NoNewPrivs:\t1\nSeccomp:\t2\n");
    const DOCKER: (&str, &str) = (".dockerenv", "");
    const PROFILE: (&str, &str) = ("proc/self/attr/current", "docker-default (enforce)\n");
    /// Whether the failure of each step suggests a filter.
    const CLONE: bool = true;
    const MAP: bool = false;
    const PIDFD: bool = true;

    fn cause(files: &[(&str, &str)], was_filtered: bool) -> Lack {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        Machine::below(root.path(), |_| false).cause("reworded", was_filtered)
    }

    #[test]
    fn the_step_that_failed_decides_between_restrictions() {
        for (files, was_filtered, expected) in [
            (vec![APPARMOR], MAP, "host_apparmor"),
            (vec![APPARMOR, FILTER], MAP, "host_apparmor"),
            (vec![APPARMOR, FILTER], PIDFD, "host_system_call_filter"),
            (vec![APPARMOR, FILTER, DOCKER], CLONE, "host_container"),
            (vec![APPARMOR, FILTER, DOCKER], MAP, "host_apparmor"),
            (vec![APPARMOR, PROFILE, DOCKER], MAP, "host_container"),
            (vec![NO_NAMESPACES], CLONE, "host_user_namespaces"),
            (vec![NO_CLONE, FILTER], CLONE, "host_user_namespaces"),
            (vec![], PIDFD, "host_sandbox_fails"),
        ] {
            let lack = cause(&files, was_filtered);
            assert_eq!(lack.check, expected, "{files:?} {was_filtered}");
            assert!(lack.why.contains("reworded"));
        }
    }

    #[test]
    fn remedies_are_written_to_files() {
        for (files, expected) in [
            (vec![NO_CLONE], "echo kernel.unprivileged_userns_clone=1 >> /etc/sysctl.d/"),
            (vec![APPARMOR], "/etc/apparmor.d/yunbase"),
            (vec![APPARMOR, DOCKER], "on the host"),
            (vec![FILTER], "systemctl edit yunbase"),
            (vec![DOCKER], "security_opt"),
        ] {
            let fix = cause(&files, MAP).fix;
            assert!(fix.contains(expected), "{fix}");
        }
    }
}
