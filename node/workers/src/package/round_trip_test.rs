//! What goes in comes out, by every way, and equal things are equal.

use std::fs::Permissions;
use std::io::{Cursor, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use zip::write::SimpleFileOptions;

use super::*;

const LIMITS: PackageLimits = PackageLimits { entries_max: 1000, bytes_max: 32 << 20 };

fn put(folder: &Path, path: &str, text: &str) -> PathBuf {
    let path = folder.join(path);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(&path, text).unwrap();
    path
}

/// A function as npm leaves it: a linked package, and links to programs.
fn function() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    put(at, "index.js", "exports.main = () => 1");
    put(at, "lib/ours/package.json", "{}");
    put(at, "云/函数.txt", "names are UTF-8");
    put(at, &format!("{0}/{0}/end", "long".repeat(30)), "more than a header holds");
    let tool = put(at, "node_modules/tool/cli.js", "#!/usr/bin/env node");
    std::fs::set_permissions(tool, Permissions::from_mode(0o775)).unwrap();
    std::fs::create_dir_all(at.join("node_modules/.bin")).unwrap();
    std::fs::create_dir(at.join("empty")).unwrap();
    symlink("../tool/cli.js", at.join("node_modules/.bin/tool")).unwrap();
    symlink("../lib/ours", at.join("node_modules/ours")).unwrap();
    folder
}

fn packed(folder: &Path, ignored: &[&str]) -> Result<(Vec<u8>, Summary), PackageError> {
    let ignored: Vec<String> = ignored.iter().map(|line| (*line).to_owned()).collect();
    let mut bytes = Vec::new();
    let summary = pack(folder, &ignored, &LIMITS, &mut bytes)?;
    Ok((bytes, summary))
}

fn zipped(folder: &Path, top: &str) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let mut folders = vec![folder.to_owned()];
    while let Some(list) = folders.pop() {
        for entry in std::fs::read_dir(&list).unwrap() {
            let entry = entry.unwrap();
            let facts = entry.metadata().unwrap();
            let path = entry.path();
            let name = format!("{top}{}", path.strip_prefix(folder).unwrap().to_str().unwrap());
            let options = SimpleFileOptions::default().unix_permissions(facts.permissions().mode());
            if facts.is_dir() {
                zip.add_directory(name, options).unwrap();
                folders.push(path);
            } else if facts.is_symlink() {
                let target = std::fs::read_link(path).unwrap();
                zip.add_symlink(name, target.to_str().unwrap(), options).unwrap();
            } else {
                zip.start_file(name, options).unwrap();
                zip.write_all(&std::fs::read(path).unwrap()).unwrap();
            }
        }
    }
    zip.finish().unwrap().into_inner()
}

#[test]
fn a_function_comes_out_as_it_went_in() {
    let function = function();
    let (package, summary) = packed(function.path(), &[]).unwrap();
    assert_eq!(summary.files, 5);
    let nodes = tempfile::tempdir().unwrap();
    let into = nodes.path().join("unpacked");
    let unpacked = unpack(&mut package.as_slice(), &into, &LIMITS).unwrap();
    assert_eq!(unpacked, summary);
    assert_eq!(digest_of(&into, &LIMITS).unwrap(), summary.digest);
    assert_eq!(packed(&into, &[]).unwrap(), (package, summary));
    let mode = |path: &str| into.join(path).metadata().unwrap().permissions().mode() & 0o7777;
    assert_eq!(mode("index.js"), 0o644);
    assert_eq!(mode("node_modules/.bin/tool"), 0o755);
    assert_eq!((mode(""), mode("empty")), (0o755, 0o755));
    assert!(into.join("node_modules/ours/package.json").is_file());
    assert_eq!(nodes.path().read_dir().unwrap().count(), 1);
}

#[test]
fn what_the_disk_does_to_an_unpacked_package_shows_in_its_digest() {
    let function = function();
    let (package, summary) = packed(function.path(), &[]).unwrap();
    let nodes = tempfile::tempdir().unwrap();
    type Damage = fn(&Path) -> std::io::Result<()>;
    let damages: [Damage; 4] = [
        |at| std::fs::write(at.join("index.js"), "exports.main = () => 3"),
        |at| std::fs::write(at.join("index.js"), ""),
        |at| std::fs::remove_file(at.join("node_modules/.bin/tool")),
        |at| std::fs::remove_dir(at.join("empty")),
    ];
    for (number, damage) in damages.iter().enumerate() {
        let into = nodes.path().join(number.to_string());
        unpack(&mut package.as_slice(), &into, &LIMITS).unwrap();
        damage(&into).unwrap();
        assert_ne!(digest_of(&into, &LIMITS).unwrap(), summary.digest, "{number}");
    }
}

#[test]
fn unpacking_never_waits_for_the_disk() {
    use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
    let (package, summary) = packed(function().path(), &[]).unwrap();
    let nodes = tempfile::tempdir().unwrap();
    let into = nodes.path().join("unpacked");
    // The filter applies only to the thread that installs it.
    let unpacking = std::thread::spawn(move || {
        let calls = [libc::SYS_syncfs, libc::SYS_fsync, libc::SYS_fdatasync];
        let filter = SeccompFilter::new(
            calls.into_iter().map(|call| (call, Vec::new())).collect(),
            SeccompAction::Allow,
            SeccompAction::Errno(libc::EIO.unsigned_abs()),
            std::env::consts::ARCH.try_into().unwrap(),
        );
        seccompiler::apply_filter(&BpfProgram::try_from(filter.unwrap()).unwrap()).unwrap();
        unpack(&mut package.as_slice(), &into, &LIMITS).unwrap()
    });
    assert_eq!(unpacking.join().unwrap(), summary);
}

#[test]
fn only_equal_files_of_dependencies_are_linked() {
    let function = function();
    let long = "x".repeat(100_000);
    for name in ["equal", "damaged", "longer", "mode", "gone"] {
        put(function.path(), &format!("node_modules/a/{name}"), &long);
    }
    let (package, summary) = packed(function.path(), &[]).unwrap();
    let nodes = tempfile::tempdir().unwrap();
    let [absent, first, second] = ["absent", "first", "second"].map(|name| nodes.path().join(name));
    unpack(&mut package.as_slice(), &first, &LIMITS).unwrap();
    put(&first, "node_modules/a/damaged", &format!("{}y", &long[1..]));
    put(&first, "node_modules/a/longer", &format!("{long}x"));
    let executable = Permissions::from_mode(0o755);
    std::fs::set_permissions(first.join("node_modules/a/mode"), executable).unwrap();
    std::fs::remove_file(first.join("node_modules/a/gone")).unwrap();

    let others = [absent, first.clone()];
    let unpacked = unpack_beside(&mut package.as_slice(), &second, &others, &LIMITS);
    assert_eq!(unpacked.unwrap(), summary);
    let links = |path: &str| second.join(path).metadata().unwrap().nlink();
    assert_eq!(links("node_modules/a/equal"), 2);
    assert_eq!(links("node_modules/tool/cli.js"), 2);
    assert_eq!(links("index.js"), 1);
    std::fs::remove_dir_all(first).unwrap();
    assert_eq!(digest_of(&second, &LIMITS).unwrap(), summary.digest);
}

#[test]
fn two_parts_make_the_package_of_one_folder() {
    let function = function();
    put(function.path(), "zebra.js", "sorts after node_modules");
    let (_, whole) = packed(function.path(), &[]).unwrap();
    let modules = tempfile::tempdir().unwrap();
    let [from, to] = [&function, &modules].map(|folder| folder.path().join("node_modules"));
    std::fs::rename(from, to).unwrap();
    let joined = |limits: &PackageLimits| {
        let mut package = Vec::new();
        let mut own = Part::pack(function.path(), &[], limits, &mut package).unwrap();
        package.truncate(package.len() - Part::END_BYTES as usize);
        let shared = Part::pack(modules.path(), &[], limits, &mut package).unwrap();
        own.append(&shared).map(|()| (package, own.summary()))
    };
    let (package, summary) = joined(&LIMITS).unwrap();
    assert_eq!(summary, whole);
    let into = modules.path().join("unpacked");
    assert_eq!(unpack(&mut package.as_slice(), &into, &LIMITS).unwrap(), whole);
    std::fs::remove_dir_all(into).unwrap();

    let bytes_max = whole.bytes - 1;
    let error = joined(&PackageLimits { bytes_max, ..LIMITS }).unwrap_err();
    assert!(error.to_string().contains("exceeds the limit"), "{error}");
}

#[test]
fn equal_folders_give_equal_bytes_and_others_do_not() {
    let (one, two) = (function(), function());
    let first = packed(one.path(), &[]).unwrap();
    assert_eq!(first, packed(two.path(), &[]).unwrap());
    std::fs::set_permissions(two.path().join("index.js"), Permissions::from_mode(0o755)).unwrap();
    assert_ne!(first.1.digest, packed(two.path(), &[]).unwrap().1.digest);
}

#[test]
fn a_zip_file_gives_the_same_package_with_and_without_a_folder_around() {
    let function = function();
    let expected = packed(function.path(), &[]).unwrap();
    for top in ["", "function/", "./"] {
        let mut package = Vec::new();
        let zip = Cursor::new(zipped(function.path(), top));
        let summary = pack_zip(zip, &LIMITS, &mut package).unwrap();
        assert_eq!((package, summary), expected, "{top:?}");
    }
}

#[test]
fn what_is_ignored_stays_out_of_folders_and_zip_files_alike() {
    let function = function();
    put(function.path(), ".git/config", "");
    put(function.path(), "lib/.DS_Store", "");
    put(function.path(), "lib/ours/a.map", "");
    put(function.path(), "lib/ours/keep.map", "");
    put(function.path(), ".yunbaseignore", "# maps\n*.map\n!keep.map\n/node_modules/\n");
    let (package, summary) = packed(function.path(), &[]).unwrap();
    let into = function.path().join("unpacked");
    unpack(&mut package.as_slice(), &into, &LIMITS).unwrap();
    for gone in [".git", "lib/.DS_Store", "lib/ours/a.map", "node_modules"] {
        assert!(!into.join(gone).exists(), "{gone}");
    }
    assert!(into.join("lib/ours/keep.map").exists());
    std::fs::remove_dir_all(into).unwrap();
    let zip = Cursor::new(zipped(function.path(), ""));
    assert_eq!(pack_zip(zip, &LIMITS, &mut std::io::sink()).unwrap(), summary);
    let (_, fewer) = packed(function.path(), &["lib"]).unwrap();
    assert_eq!(fewer.files, summary.files - 2);
}

#[test]
fn a_link_out_of_the_folder_is_refused_with_what_to_do() {
    let function = function();
    symlink("../../shared", function.path().join("node_modules/shared")).unwrap();
    let error = packed(function.path(), &[]).unwrap_err().to_string();
    assert!(error.contains("node_modules/shared") && error.contains("--install-links"), "{error}");
}

#[test]
fn nothing_is_left_where_unpacking_fails_and_nothing_is_replaced() {
    let function = function();
    let (package, _) = packed(function.path(), &[]).unwrap();
    let nodes = tempfile::tempdir().unwrap();
    let into = nodes.path().join("unpacked");
    for length in [0, 100, 512, package.len() / 2, package.len() - 1024] {
        let cut = package.get(..length).unwrap();
        assert!(unpack(&mut &*cut, &into, &LIMITS).is_err(), "{length}");
        assert_eq!(nodes.path().read_dir().unwrap().count(), 0, "{length}");
    }
    std::fs::create_dir(&into).unwrap();
    assert!(unpack(&mut package.as_slice(), &into, &LIMITS).is_err());
}
