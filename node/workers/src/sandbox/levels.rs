//! Finds the most isolation that this Linux machine provides, and starts workers with it.

use std::sync::Arc;

use super::groups::{Controller, Groups};
use super::protections::{self, Facts};
use super::wire::Found;
use super::{Isolation, Launcher, Priority, Sandbox, SandboxError, io_error, locked, open, open_to_workers};

impl Launcher {
    /// Sets the isolation and the protections.
    pub(super) async fn find_isolation(&mut self) -> Result<(), SandboxError> {
        let (groups, no_group) = match self.options.isolation {
            Isolation::Full => {
                locked::blocking(|| Ok(Groups::find())).await.map_err(io_error("find control groups"))?
            }
            _ => (Groups::default(), None),
        };
        self.groups = Arc::new(groups);
        let mut refused = None;
        let mut found = Found::default();
        if self.options.isolation > Isolation::None {
            open_to_workers(&self.options.scripts).map_err(io_error("create the script and package directories"))?;
            found = self.try_out(&mut refused).await?;
        }
        self.protections = protections::protections(Facts {
            isolation: self.isolation,
            found: &found,
            refused: refused.as_deref(),
            was_filtered: self.was_filtered,
            groups: &self.groups,
            no_group: no_group.as_deref(),
        });
        Ok(())
    }

    /// Keeps the most isolation that a worker starts with. `refused`: why it is not more.
    async fn try_out(&mut self, refused: &mut Option<String>) -> Result<Found, SandboxError> {
        let levels: &[_] = match self.options.isolation {
            Isolation::None => &[],
            Isolation::Process => &[Isolation::Process],
            _ => &[Isolation::Namespaces, Isolation::Process],
        };
        for level in levels {
            let namespaces = *level == Isolation::Namespaces;
            for groups in [Arc::clone(&self.groups), Arc::default()] {
                match locked::launch(self, &groups, namespaces, Priority::Normal).await {
                    Ok((_, found)) => {
                        let is_full = namespaces && groups.has(Controller::Memory);
                        self.isolation = if is_full { Isolation::Full } else { *level };
                        self.groups = groups;
                        return Ok(found);
                    }
                    Err(SandboxError::Filtered(why)) if refused.is_none() => {
                        (*refused, self.was_filtered) = (Some(why), true);
                    }
                    Err(SandboxError::Refused(why) | SandboxError::Filtered(why)) => {
                        *refused = refused.take().or(Some(why));
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(Found::default())
    }

    /// Starts a worker that has its channel as file descriptor 0.
    pub(super) async fn launch_native(&self, priority: Priority) -> Result<Sandbox, SandboxError> {
        if self.isolation == Isolation::None {
            return open::launch_with_socket(&self.options);
        }
        let namespaces = self.isolation >= Isolation::Namespaces;
        let (sandbox, _) = locked::launch(self, &self.groups, namespaces, priority).await?;
        Ok(sandbox)
    }
}
