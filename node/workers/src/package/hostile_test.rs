//! Packages that somebody made to do harm.

use std::io::{Cursor, Write};
use std::path::Path;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use tar::{EntryType, Header};
use zip::write::SimpleFileOptions;

use super::unpack::fill;
use super::*;

const LIMITS: PackageLimits = PackageLimits { entries_max: 100, bytes_max: 20 << 20 };

/// An entry as no tool would write it.
fn entry(kind: EntryType, path: &[u8], link: &[u8], mode: u32, content: &[u8]) -> Vec<u8> {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(content.len() as u64);
    let old = header.as_old_mut();
    old.name[..path.len()].copy_from_slice(path);
    old.linkname[..link.len()].copy_from_slice(link);
    header.set_cksum();
    let mut bytes = header.as_bytes().to_vec();
    bytes.extend_from_slice(content);
    bytes.resize(bytes.len().next_multiple_of(512), 0);
    bytes
}

fn file(path: &str) -> Vec<u8> {
    entry(EntryType::Regular, path.as_bytes(), b"", 0o644, b"harm")
}

fn link(path: &str, target: &str) -> Vec<u8> {
    entry(EntryType::Symlink, path.as_bytes(), target.as_bytes(), 0o777, b"")
}

fn other(kind: EntryType) -> Vec<u8> {
    entry(kind, b"a", b"b", 0o644, b"")
}

fn long(kind: EntryType, name: &[u8]) -> Vec<u8> {
    [entry(kind, b"x", b"", 0, name), file("short")].concat()
}

/// Why a package of these entries is refused.
fn refusal(entries: &[Vec<u8>]) -> String {
    let package = [entries.concat(), vec![0; 1024]].concat();
    let folder = tempfile::tempdir().unwrap();
    // If the check of `..` fails, the entry still lands in the temporary folder.
    let inner = folder.path().join("one/two");
    std::fs::create_dir_all(&inner).unwrap();
    match fill(&mut package.as_slice(), &inner, &[], &LIMITS) {
        Err(PackageError::Refused(why)) => why,
        other => panic!("{entries:?}: {other:?}"),
    }
}

#[test]
fn each_trick_is_refused_with_the_entry_and_the_rule() {
    let many: Vec<_> = (0..=100).map(|name| file(&name.to_string())).collect();
    let deep = "d/".repeat(49);
    let deeper = format!("{deep}{deep}");
    let outside = tempfile::tempdir().unwrap();
    let absolute = format!("{}/a", outside.path().display());
    for (entries, parts) in [
        (vec![file(&absolute)], [absolute.as_str(), "absolute"]),
        (vec![file("a/../../b")], ["\"a/../../b\"", "`..`"]),
        (vec![file("a\\..\\b")], ["a\\\\..", "backslash"]),
        (vec![file("a\nb")], ["\"a\\nb\"", "control character"]),
        (vec![long(EntryType::GNULongName, b"a\0b\0")], ["\"a\\0b\"", "control character"]),
        (vec![long(EntryType::GNULongName, &[b'a'; 300])], ["aaa", "255 bytes"]),
        (vec![long(EntryType::GNULongName, &b"ab/".repeat(400))], ["ab/", "1024 bytes"]),
        (vec![long(EntryType::GNULongName, &vec![b'a'; 70_000])], ["extension", "70000"]),
        (vec![long(EntryType::GNULongName, deeper.as_bytes())], ["d/d", "64 folders"]),
        (vec![long(EntryType::XHeader, b"16 path=../evil\n")], ["\"../evil\"", "`..`"]),
        (vec![entry(EntryType::Regular, b"\xff", b"", 0o644, b"")], ["\u{fffd}", "UTF-8"]),
        (vec![file("Index.js"), file("index.js")], ["Index.js", "only in case"]),
        (vec![file("LIB/a"), file("lib/b")], ["LIB", "only in case"]),
        (vec![file("\u{e9}"), file("e\u{301}")], ["\u{e9}", "Unicode normalization"]),
        (vec![file("./.")], ["\"\"", "package root"]),
        (vec![file("a"), file("./a")], ["\"a\"", "twice"]),
        (vec![file("a"), file("a/b")], ["\"a/b\"", "a file"]),
        (vec![file("a/b"), link("a", "c")], ["\"a\"", "twice"]),
        (vec![link("a", "b"), file("a/c")], ["\"a/c\"", "under the symbolic link"]),
        (vec![link("a", &absolute)], [absolute.as_str(), "absolute"]),
        (vec![link("a/b", "../../c")], ["\"a/b\"", "outside the package"]),
        (vec![link("a/b", "c/../../d")], ["\"a/b\"", "only at the beginning"]),
        (vec![other(EntryType::Link)], ["\"a\"", "hard link"]),
        (vec![other(EntryType::Fifo)], ["\"a\"", "FIFO"]),
        (vec![other(EntryType::Block)], ["\"a\"", "device"]),
        (vec![entry(EntryType::Regular, b"a", b"", 0o4755, b"")], ["\"a\"", "setuid"]),
        (many, ["\"100\"", "100 files and folders"]),
        (vec![entry(EntryType::Regular, b"a", b"", 0o644, &vec![0; 21 << 20])], ["\"a\"", "bytes for all files"]),
        (vec![b"not a header".repeat(100)], ["not a tar file", "corrupt"]),
    ] {
        let why = refusal(&entries);
        assert!(parts.iter().all(|part| why.contains(part)), "{parts:?}: {why}");
    }
}

fn zip_refusal(name: &str, content: &[u8], change: impl Fn(&mut Vec<u8>)) -> String {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    zip.start_file("first", SimpleFileOptions::default()).unwrap();
    zip.start_file(name, SimpleFileOptions::default()).unwrap();
    zip.write_all(content).unwrap();
    let mut bytes = zip.finish().unwrap().into_inner();
    change(&mut bytes);
    let packed = pack_zip(Cursor::new(bytes), &LIMITS, &mut std::io::sink());
    packed.unwrap_err().to_string()
}

/// Writes over what stands at a distance from the last record of a kind.
fn patch(bytes: &mut [u8], kind: &[u8], at: usize, with: &[u8]) {
    let record = bytes.windows(4).rposition(|window| window == kind).unwrap();
    bytes[record + at..][..with.len()].copy_from_slice(with);
}

#[test]
fn zip_files_are_not_believed() {
    let (listed, end): (&[u8], &[u8]) = (b"PK\x01\x02", b"PK\x05\x06");
    let size = |size: u32| move |zip: &mut Vec<u8>| patch(zip, listed, 24, &size.to_le_bytes());
    for (why, part) in [
        (zip_refusal("../a", b"", |_| ()), "`..`"),
        (zip_refusal("a", b"harm", size(17 << 20)), "100 times its own size"),
        (zip_refusal("a", b"harm", size(3)), "longer than its declared size"),
        (zip_refusal("a", b"harm", size(5)), "shorter than its declared size"),
        (zip_refusal("a", b"harm", size(u32::MAX)), "exceeds the"),
        (zip_refusal("a", b"harm", |zip| patch(zip, listed, 16, b"1234")), "checksum"),
        (zip_refusal("a", b"harm", |zip| patch(zip, listed, 8, &[1])), "encrypted"),
        (zip_refusal("a", b"harm", |zip| patch(zip, end, 10, &[101])), "101 entries"),
        (zip_refusal("a", b"harm", |zip| patch(zip, end, 10, &[3])), "not a zip file"),
        (zip_refusal("a", b"harm", |zip| zip.truncate(zip.len() - 1)), "not a zip file"),
    ] {
        assert!(why.contains(part), "{part}: {why}");
    }
}

/// Whether all that is in a folder, through whatever links, lies in it.
fn stays_inside(folder: &Path) {
    let root = folder.canonicalize().unwrap();
    let mut folders = vec![root.clone()];
    while let Some(list) = folders.pop() {
        for entry in list.read_dir().unwrap() {
            let entry = entry.unwrap();
            if let Ok(real) = entry.path().canonicalize() {
                assert!(real.starts_with(&root), "{:?} leads to {real:?}", entry.path());
            }
            if entry.file_type().unwrap().is_dir() {
                folders.push(entry.path());
            }
        }
    }
}

#[test]
fn no_random_mix_of_entries_gets_out_of_the_folder() {
    let mut random = StdRng::seed_from_u64(7);
    let names = ["a", "b", "a", "b", "c", "..", ".", "", "A"];
    let mut whole = 0;
    // Deeper than five entries of three names can climb, in case the checks fail.
    let scratch = tempfile::tempdir().unwrap();
    let deep = scratch.path().join("d/".repeat(15));
    std::fs::create_dir_all(&deep).unwrap();
    for _ in 0..1500 {
        let outside = tempfile::tempdir_in(&deep).unwrap();
        let folder = outside.path().join("a");
        std::fs::create_dir(&folder).unwrap();
        let mut package = Vec::new();
        for _ in 0..random.random_range(1..6) {
            let mut path = || {
                let length = random.random_range(1..4);
                let names: Vec<&str> = (0..length).filter_map(|_| names.choose(&mut random).copied()).collect();
                match names.join("/") {
                    path if path.starts_with('/') => format!("{}{path}", outside.path().display()),
                    path => path,
                }
            };
            let (path, target) = (path(), path());
            package.extend(match random.random_range(0..3) {
                0 => file(&path),
                1 => entry(EntryType::Directory, path.as_bytes(), b"", 0o755, b""),
                _ => link(&path, &target),
            });
        }
        package.resize(package.len() + 1024, 0);
        whole += usize::from(fill(&mut package.as_slice(), &folder, &[], &LIMITS).is_ok());
        stays_inside(&folder);
        assert_eq!(outside.path().read_dir().unwrap().count(), 1);
    }
    assert!(whole > 100, "only {whole} packages were whole");
}

#[test]
fn damaged_zip_files_end_in_a_package_or_an_error() {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for name in ["index.js", "lib/a.js", "lib/b.js"] {
        zip.start_file(name, SimpleFileOptions::default().large_file(name == "lib/a.js")).unwrap();
        zip.write_all(&name.as_bytes().repeat(50)).unwrap();
    }
    zip.add_symlink("lib/c", "a.js", SimpleFileOptions::default()).unwrap();
    let good = zip.finish().unwrap().into_inner();
    pack_zip(Cursor::new(&good), &LIMITS, &mut std::io::sink()).unwrap();
    let mut random = StdRng::seed_from_u64(7);
    let mut refused = 0;
    for _ in 0..2000 {
        let mut bytes = good.clone();
        for _ in 0..random.random_range(1..4) {
            let at = random.random_range(0..bytes.len());
            bytes[at] = *[0, 1, 0x7f, 0xff, random.random()].choose(&mut random).unwrap();
        }
        refused += usize::from(pack_zip(Cursor::new(bytes), &LIMITS, &mut std::io::sink()).is_err());
    }
    assert!(refused > 300, "only {refused} were refused");
}
