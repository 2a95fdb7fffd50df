//! Functions supplied as zip files. Each is unpacked into an empty folder and then deployed like any other folder.

use std::fmt::Display;
use std::fs::File;
use std::io::{BufReader, BufWriter, Seek as _, Write as _};
use std::path::Path;

use yunbase_workers::package::{PackageLimits, pack_zip, unpack};

use yunbase_cli::failure::CliError;
use yunbase_cli::say;

/// Whether a path is that of a zip file, by its name.
pub(super) fn is_zip(path: &Path) -> bool {
    let ending = path.extension();
    ending.is_some_and(|ending| ending.eq_ignore_ascii_case("zip")) && path.is_file()
}

/// Refuses what the cluster does not take for the name of a function, before anything is made or sent under it.
pub(crate) fn check_name(name: &str) -> Result<(), CliError> {
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    let is_name = (2..=60).contains(&name.len())
        && name.chars().all(plain)
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.ends_with(|c: char| c.is_ascii_alphanumeric());
    if is_name {
        return Ok(());
    }
    Err(CliError::usage(say!(
        "{name:?} is not a valid function name: use 2 to 60 letters, digits, `-` and `_`, beginning with a letter and ending with a letter or digit",
        "{name:?} 不是有效的云函数名称：请使用 2 到 60 个字母、数字、`-` 和 `_`，以字母开头，以字母或数字结尾"
    )))
}

/// Unpacks a zip file into a folder that does not exist yet. Its way leads through a package, so that all rules for packages hold
/// before a file is written under a name from the zip file.
pub(super) fn unpack_zip(zip: &Path, into: &Path) -> Result<(), CliError> {
    let failed = |error: &dyn Display| CliError::failed(format!("{}: {error}", zip.display()));
    let limits = PackageLimits::default();
    let file = File::open(zip).map_err(|error| failed(&error))?;
    let mut package = tempfile::tempfile().map_err(|error| failed(&error))?;
    let mut out = BufWriter::new(&mut package);
    pack_zip(file, &limits, &mut out).map_err(|error| failed(&error))?;
    out.flush().map_err(|error| failed(&error))?;
    drop(out);
    package.rewind().map_err(|error| failed(&error))?;
    unpack(&mut BufReader::new(package), into, &limits).map_err(|error| failed(&error))?;
    Ok(())
}
