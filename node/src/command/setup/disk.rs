//! The checks of a plan that concern the data disk: whether it has lost its data, and whether it has room.

use std::fs;
use std::path::Path;

use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::shell;
use yunbase_router::disk_space::Reserve;

use super::SHELL_VARIABLES;
use super::plan::{HEADER, Plan, SECRET_KEY, nearest};
use crate::command::recovery::cannot;

/// What the databases of a new cluster take, besides the reserve.
const FIRST_START_MIB: u64 = 256;

impl Plan {
    /// The files that show that this server has had a cluster.
    fn signs_of_earlier_cluster(&self) -> Vec<String> {
        let host = &self.host;
        let mut files = vec![host.beside_config(SHELL_VARIABLES)];
        if !host.unfinished_marker().exists() {
            if fs::read_to_string(&host.config_path).is_ok_and(|text| text.contains(HEADER)) {
                files.push(host.config_path.clone());
            } else if host.setting("master_key_file").is_some_and(|key| Path::new(key).exists()) {
                // A configuration that `setup` has only added to, or that a recovery wrote, has no header.
                files.push(host.beside_config(SECRET_KEY));
            }
        }
        files.iter().filter(|file| file.exists()).map(shell::word).collect()
    }

    /// A data disk that is not mounted must not get a new, empty cluster.
    pub(super) fn check_lost_data(&self) -> Result<(), CliError> {
        let files = self.signs_of_earlier_cluster();
        if self.host.cluster.is_some() || files.is_empty() {
            return Ok(());
        }
        let (files, folder) = (files.join(", "), self.host.data_dir.display());
        let recovery = match self.answers.recovery_file.exists() {
            true => shell::word(&self.answers.recovery_file),
            false => "FILE".to_owned(),
        };
        let message = say!(
            "this server has been set up before, but {folder} has no data; mount its disk; if the data is lost, run `yunbase recovery restore {recovery}`; to start anew with an empty cluster, move {files} away and run the command again",
            "这台服务器已配置过，但 {folder} 中没有数据；请挂载数据盘；如数据已丢失，请运行 `yunbase recovery restore {recovery}`；如确实要新建空集群，请移走 {files} 后再次运行本命令",
        );
        Err(CliError::new(Exit::Unsafe, message))
    }

    /// A node on a full disk waits for space instead of failing.
    pub(super) fn check_space(&self) -> Result<(), CliError> {
        let data_dir = &self.host.data_dir;
        let space = yunbase_os::space(nearest(data_dir)).map_err(cannot("read", data_dir))?;
        let (free, reserve) = (space.free_bytes >> 20, self.config.disk_reserve_bytes >> 20);
        let needed = match self.host.cluster {
            Some(_) if !self.host.is_new => Reserve(self.config.disk_reserve_bytes).floor_bytes().div_ceil(1 << 20),
            // An interrupted run has created the databases.
            Some(_) => reserve,
            None => reserve + FIRST_START_MIB,
        };
        if free >= needed {
            return Ok(());
        }
        let folder = data_dir.display();
        let message = match self.host.is_new {
            false => say!(
                "the disk of {folder} has {free} MiB free, but the node needs {needed} MiB to start, and disk_reserve_mib = {reserve} to accept writes; free some space",
                "{folder} 所在磁盘只有 {free} MiB 可用，而节点启动需要 {needed} MiB，接受写入需要 disk_reserve_mib = {reserve}；请释放空间",
            ),
            true => say!(
                "the disk of {folder} has {free} MiB free, but a new cluster needs {needed} MiB, including disk_reserve_mib = {reserve}; free some space, or choose another disk with --data-dir",
                "{folder} 所在磁盘只有 {free} MiB 可用，而新集群需要 {needed} MiB（含 disk_reserve_mib = {reserve}）；请释放空间，或用 --data-dir 改用其他磁盘",
            ),
        };
        Err(CliError::new(Exit::Limit, message))
    }

    /// Such a disk still serves documents, so only a join is refused: it would stop the uploads of a live cluster.
    pub(super) fn small_chunk_disks(&self) -> Vec<String> {
        let mut problems = Vec::new();
        let reserve = self.config.chunk_reserve_bytes >> 20;
        let mut folders: Vec<&Path> = self.config.chunk_dirs.iter().map(Path::new).collect();
        let mut needed = reserve;
        if folders.is_empty() {
            folders.push(&self.host.data_dir);
            if self.host.cluster.is_none() {
                needed += FIRST_START_MIB;
            }
        }
        for folder in folders {
            if let Ok(space) = yunbase_os::space(nearest(folder))
                && space.free_bytes >> 20 < needed
            {
                let (folder, free) = (folder.display(), space.free_bytes >> 20);
                problems.push(say!(
                    "the disk of {folder} has {free} MiB free, and uploads fail below chunk_reserve_mib = {reserve}; free some space, or lower that key",
                    "{folder} 所在磁盘只有 {free} MiB 可用，低于 chunk_reserve_mib = {reserve} 时上传会失败；请释放空间，或调低该配置项",
                ));
            }
        }
        problems
    }
}
