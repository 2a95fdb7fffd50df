//! Function packages: whatever is accepted must pack again to the same content.

use std::io::{Cursor, Write as _};

use yunbase_workers::package::{Edits, PackageLimits, Summary, pack_edited, pack_zip, read_source};
use zip::CompressionMethod;
use zip::write::SimpleFileOptions;

const LIMITS: PackageLimits = PackageLimits { entries_max: 64, bytes_max: 1 << 20 };
const BLOCK_BYTES: usize = 512;
const SOURCE: &[u8] = b"exports.main = async () => 'aaaaaaaaaaaaaaaaaaaaaaaa'";

fn repack(package: &[u8]) -> Option<(Summary, Vec<u8>)> {
    let (base, mut packed) = (Some(Cursor::new(package)), Vec::new());
    let summary = pack_edited(base, Edits::default(), &LIMITS, &mut packed).ok()?;
    Some((summary, packed))
}

fn check_packed(summary: &Summary, packed: &[u8]) {
    assert_eq!(repack(packed).map(|again| again.0).as_ref(), Some(summary));
    assert!(read_source(&mut &*packed).is_ok());
}

pub(crate) fn tar(input: &[u8]) -> bool {
    // Mutations would almost never pass the checksum of a header.
    let mut input = input.to_vec();
    let blocks = input.as_chunks_mut::<BLOCK_BYTES>().0.iter_mut();
    for block in blocks.filter(|block| block[257..].starts_with(b"ustar")) {
        let mut header = tar::Header::from_byte_slice(block).clone();
        header.set_cksum();
        block.copy_from_slice(header.as_bytes());
    }
    drop(read_source(&mut &*input));
    let accepted = repack(&input).inspect(|(summary, packed)| check_packed(summary, packed));
    accepted.is_some()
}

pub(crate) fn zip(input: &[u8]) -> bool {
    let mut packed = Vec::new();
    let Ok(summary) = pack_zip(Cursor::new(input), &LIMITS, &mut packed) else {
        return false;
    };
    assert!(read_source(&mut &*packed).is_ok());
    // Packing again leaves out empty folders, so only then does the digest settle.
    let (again, packed) = repack(&packed).expect("a package can be packed again");
    assert_eq!((again.files, again.bytes), (summary.files, summary.bytes));
    check_packed(&again, &packed);
    true
}

pub(crate) fn zip_seeds() -> Vec<Vec<u8>> {
    let archive = |method, is_large| {
        let options = SimpleFileOptions::default().compression_method(method);
        let options = options.large_file(is_large);
        let mut writer = zip::ZipWriter::new(Cursor::new(Vec::new()));
        writer.add_directory("lib", options)?;
        writer.add_directory("empty", options)?;
        for name in ["index.js".to_owned(), format!("lib/{}.js", "长".repeat(40))] {
            writer.start_file(name, options)?;
            writer.write_all(SOURCE)?;
        }
        writer.add_symlink("lib/link.js", "../index.js", options)?;
        writer.finish().map(Cursor::into_inner)
    };
    let kinds = [(CompressionMethod::Stored, false), (CompressionMethod::Deflated, true)];
    let archives = kinds.map(|(method, is_large)| archive(method, is_large));
    archives.map(|archive| archive.expect("writing to memory succeeds")).into()
}

pub(crate) fn tar_seeds() -> Vec<Vec<u8>> {
    let mut packed = Vec::new();
    pack_zip(Cursor::new(&zip_seeds()[0]), &LIMITS, &mut packed).expect("the seed is valid");
    let mut builder = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_ustar();
    header.set_size(SOURCE.len() as u64);
    header.set_mode(0o644);
    let extended = builder.append_pax_extensions([("path", &b"index.js"[..])]);
    let appended = extended.and_then(|()| builder.append_data(&mut header, "short", SOURCE));
    let pax = appended.and_then(|()| builder.into_inner());
    vec![packed, pax.expect("writing to memory succeeds")]
}
