//! The worker's own program: JavaScript that is part of this binary, and is written to a folder that workers can read.

use std::io::{self, Write};
#[cfg(unix)]
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

const FILES: &[(&str, &str)] = &[
    ("addons.js", include_str!("js/addons.js")),
    ("advice.js", include_str!("js/advice.js")),
    ("call-sites.js", include_str!("js/call-sites.js")),
    ("caller.js", include_str!("js/caller.js")),
    ("calls.js", include_str!("js/calls.js")),
    ("child.js", include_str!("js/child.js")),
    ("children.js", include_str!("js/children.js")),
    ("compiled.js", include_str!("js/compiled.js")),
    ("conditions.js", include_str!("js/conditions.js")),
    ("connections.js", include_str!("js/connections.js")),
    ("direct.js", include_str!("js/direct.js")),
    ("effects.js", include_str!("js/effects.js")),
    ("egress.js", include_str!("js/egress.js")),
    ("ejson.js", include_str!("js/ejson.js")),
    ("estimates.js", include_str!("js/estimates.js")),
    ("frames.js", include_str!("js/frames.js")),
    ("globals.js", include_str!("js/globals.js")),
    ("holds.js", include_str!("js/holds.js")),
    ("inspection.js", include_str!("js/inspection.js")),
    ("instances.js", include_str!("js/instances.js")),
    ("intervals.js", include_str!("js/intervals.js")),
    ("intrinsics.js", include_str!("js/intrinsics.js")),
    ("js-sdk.js", include_str!("js/js-sdk.js")),
    ("load.js", include_str!("js/load.js")),
    ("loop.js", include_str!("js/loop.js")),
    ("memory.js", include_str!("js/memory.js")),
    ("modules.js", include_str!("js/modules.js")),
    ("names.js", include_str!("js/names.js")),
    ("network.js", include_str!("js/network.js")),
    ("openid.js", include_str!("js/openid.js")),
    ("packages.js", include_str!("js/packages.js")),
    ("paths.js", include_str!("js/paths.js")),
    ("printing.js", include_str!("js/printing.js")),
    ("queries.js", include_str!("js/queries.js")),
    ("refusals.js", include_str!("js/refusals.js")),
    ("removed-apis.js", include_str!("js/removed-apis.js")),
    ("requests.js", include_str!("js/requests.js")),
    ("resources.js", include_str!("js/resources.js")),
    ("root.js", include_str!("js/root.js")),
    ("sdk-classes.js", include_str!("js/sdk-classes.js")),
    ("sdk-copies.js", include_str!("js/sdk-copies.js")),
    ("sdk.js", include_str!("js/sdk.js")),
    ("server-node.js", include_str!("js/server-node.js")),
    ("server.js", include_str!("js/server.js")),
    ("sources.js", include_str!("js/sources.js")),
    ("special-values.js", include_str!("js/special-values.js")),
    ("stacks.js", include_str!("js/stacks.js")),
    ("thread.js", include_str!("js/thread.js")),
    ("tickets.js", include_str!("js/tickets.js")),
    ("turns.js", include_str!("js/turns.js")),
    ("typescript.js", include_str!("js/typescript.js")),
    ("vendor.js", include_str!("js/vendor.js")),
    ("windows.js", include_str!("js/windows.js")),
    ("wire-messages.js", include_str!("js/wire-messages.js")),
    ("wire-mongodb.js", include_str!("js/wire-mongodb.js")),
    ("wire-mysql.js", include_str!("js/wire-mysql.js")),
    ("wire-postgres.js", include_str!("js/wire-postgres.js")),
    ("wire-redis.js", include_str!("js/wire-redis.js")),
    ("wire.js", include_str!("js/wire.js")),
    ("work.js", include_str!("js/work.js")),
    ("worker.js", include_str!("js/worker.js")),
];

/// Writes the scripts that are not there yet, or are those of another release.
pub(crate) fn write(folder: &Path) -> io::Result<()> {
    for (name, text) in FILES {
        let path = folder.join(name);
        if !std::fs::read(&path).is_ok_and(|present| present == text.as_bytes()) {
            // Replaced in one step: another worker may be starting.
            let builder = &mut tempfile::Builder::new();
            #[cfg(unix)]
            builder.permissions(PermissionsExt::from_mode(0o644));
            let mut file = builder.tempfile_in(folder)?;
            file.write_all(text.as_bytes())?;
            file.persist(&path)?;
        }
        // The umask may have closed it to the user that workers of root run as.
        #[cfg(target_os = "linux")]
        if rustix::process::geteuid().is_root() {
            std::fs::set_permissions(&path, PermissionsExt::from_mode(0o644))?;
        }
    }
    Ok(())
}
