//! A second process on a copy of a node's data directory. It runs on the node's host, with other ports.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;

use super::control::DEATH_MAX;
use super::error::{ClusterError, While as _};
use super::node::free_ports;
use super::process::{self, Process};
use super::snapshots::copy_folder;
use super::{Cluster, http};

const POLL: Duration = Duration::from_millis(50);

/// A copy of a node.
#[derive(Debug)]
pub struct NodeCopy {
    /// The number of the original.
    pub of: usize,
    folder: PathBuf,
    http: SocketAddr,
    peer: SocketAddr,
    process: Option<Process>,
}

/// What a started copy has come to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyState {
    /// It serves clients.
    Ready,
    /// It has exited.
    Ended(ExitStatus),
    /// Neither, within the time given.
    Waiting,
}

impl NodeCopy {
    /// The end of its log.
    pub fn log_tail(&self) -> String {
        process::tail(&self.folder.join("node.log"))
    }
}

impl Cluster {
    /// Copies the data directory of node `k`, which must be paused or dead.
    pub fn copy_node(&self, k: usize) -> Result<NodeCopy, ClusterError> {
        let node = self.node(k)?;
        let folder = self.options.folder.join(format!("copy{k}"));
        std::fs::create_dir_all(&folder).during(|| format!("create {}", folder.display()))?;
        copy_folder(&node.data(), &folder.join("data"))?;
        let (mut http, mut peer) = free_ports().during(|| "find free ports".to_owned())?;
        http.set_ip(node.http.ip());
        peer.set_ip(node.peer.ip());
        Ok(NodeCopy { of: k, folder, http, peer, process: None })
    }

    /// Starts a copy with the configuration of its original, and with its own folder and ports.
    pub fn start_copy(&self, copy: &mut NodeCopy) -> Result<(), ClusterError> {
        let node = self.node(copy.of)?;
        let mut command = node.command(&self.options);
        command.arg("--data-dir").arg(copy.folder.join("data"));
        command.arg("--http-address").arg(copy.http.to_string()).arg("--peer-address").arg(copy.peer.to_string());
        let process = Process::start(command, &copy.folder.join("node.log"), node.namespace.as_ref(), &self.undo);
        copy.process = Some(process.during(|| format!("start a copy of node {}", copy.of))?);
        Ok(())
    }

    /// Waits until a copy is ready or has ended.
    pub async fn wait_copy(&self, copy: &mut NodeCopy, at_most: Duration) -> Result<CopyState, ClusterError> {
        let (given_up, address) = (Instant::now() + at_most, copy.http);
        while let Some(process) = copy.process.as_mut()
            && Instant::now() < given_up
        {
            if let Some(status) = process.ended(&self.undo).during(|| "wait for a copy".to_owned())? {
                copy.process = None;
                return Ok(CopyState::Ended(status));
            }
            if self.on_clients(move || http::ready(address)).await.is_ok() {
                return Ok(CopyState::Ready);
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(CopyState::Waiting)
    }

    /// Kills a copy and deletes its data. Its log stays.
    pub fn discard_copy(&self, copy: NodeCopy) -> Result<(), ClusterError> {
        if let Some(mut process) = copy.process {
            // It may have ended by itself.
            let _ = process.signal(Signal::SIGKILL);
            process.wait(DEATH_MAX, &self.undo).during(|| "wait for the end of a copy".to_owned())?;
        }
        std::fs::remove_dir_all(copy.folder.join("data")).during(|| format!("delete the copy of node {}", copy.of))
    }
}
