//! Finds the function runtime of a development cluster, and installs it for a project that lacks a current one.

use std::fs::{self, File};
use std::path::PathBuf;

use yunbase_cli::dev_layout::Layout;
use yunbase_cli::language::translated;
use yunbase_cli::output::{print_warning, shell};
use yunbase_cli::project_folder::DEV_DIRECTORY;
use yunbase_cli::{say, sayln};
use yunbase_workers::host::runtime_directory;

use super::Problem;
use super::watcher::Source;
use crate::functions::{RUNTIME_FOLDER, install_runtime, is_runtime_current};

/// Returns the folder of the runtime. A cluster also starts without one, because only functions need it.
pub(super) async fn provide(layout: &Layout, source: Option<&Source>) -> Result<PathBuf, Problem> {
    let own = runtime_directory(layout.path());
    if std::env::var_os("YUNBASE_FUNCTIONS_RUNTIME").is_some() || is_runtime_current(&own) {
        return Ok(own);
    }
    let Some(source) = source else {
        sayln!(
            "before the first function call, install its runtime: yunbase fn setup --target {}",
            "部署云函数之前，请先安装运行时：yunbase fn setup --target {}",
            shell::word(layout.path())
        );
        return Ok(own);
    };
    // The clusters of a project's tests share one installation, and may start together.
    let home = if source.is_throwaway { Layout::new(&source.folder.join(DEV_DIRECTORY))? } else { layout.clone() };
    fs::create_dir_all(home.path())?;
    home.write_gitignore()?;
    let folder = home.path().join(RUNTIME_FOLDER);
    let _lock = crate::file_lock::exclusive(File::create(folder.with_extension("lock"))?).await?;
    if !is_runtime_current(&folder)
        && let Err(error) = install_runtime(&folder).await
    {
        let reason = translated(&error);
        print_warning(say!(
            "cannot install the function runtime: {reason}; functions can fail until `yunbase dev` is started again",
            "无法安装云函数运行时：{reason}；在重新启动 `yunbase dev` 之前，云函数可能无法运行"
        ));
    }
    Ok(folder)
}
