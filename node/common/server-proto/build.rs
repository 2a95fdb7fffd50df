//! Compiles this crate's protocol files, which may import those of the Rust SDK.

use std::path::{Path, PathBuf};

const PACKAGE_FOLDER: &str = "yunbase/v1";
const SDK_ROOT: &str = "../../../client/proto";

/// The protocol files below `root`, in a stable order.
fn files(root: &str) -> std::io::Result<Vec<PathBuf>> {
    let folder = Path::new(root).join(PACKAGE_FOLDER);
    println!("cargo:rerun-if-changed={}", folder.display());
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let file = entry?.path();
        if file.extension().is_some_and(|ending| ending == "proto") {
            files.push(file);
        }
    }
    files.sort();
    Ok(files)
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let of_sdk = files(SDK_ROOT)?;
    let mut compiler = protox::Compiler::new([SDK_ROOT, "."])?;
    // The comments are the documentation of the API.
    compiler.include_source_info(true).include_imports(true);
    compiler.open_files(&of_sdk)?.open_files(files(".")?)?;
    let descriptors = PathBuf::from(std::env::var("OUT_DIR")?).join("yunbase.v1.bin");
    std::fs::write(descriptors, compiler.encode_file_descriptor_set())?;

    let mut set = compiler.file_descriptor_set();
    let mut builder = tonic_prost_build::configure().trait_attribute(".", "#[trait_variant::make(Send)]").bytes(".");
    for file in &mut set.file {
        if !of_sdk.contains(&Path::new(SDK_ROOT).join(file.name())) {
            continue;
        }
        file.service.clear();
        let messages = file.message_type.iter().map(|message| message.name());
        for name in messages.chain(file.enum_type.iter().map(|one| one.name())) {
            let path = format!("::yunbase_protocol::proto::{name}");
            builder = builder.extern_path(format!(".yunbase.v1.{name}"), path);
        }
    }
    Ok(builder.compile_fds(set)?)
}
