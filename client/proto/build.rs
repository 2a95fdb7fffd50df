//! Compiles the public protocol without needing `protoc` on the machine.

use std::path::PathBuf;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=yunbase");
    let mut compiler = protox::Compiler::new(["."])?;
    // The comments are the documentation of the API.
    compiler.include_source_info(true).include_imports(true);
    compiler.open_files([
        "yunbase/v1/data.proto",
        "yunbase/v1/cluster.proto",
        "yunbase/v1/feed.proto",
        "yunbase/v1/auth.proto",
        "yunbase/v1/operators.proto",
        "yunbase/v1/audit.proto",
        "yunbase/v1/storage.proto",
        "yunbase/v1/functions.proto",
        "yunbase/v1/rules.proto",
        "yunbase/v1/insight.proto",
        "yunbase/v1/aliases.proto",
        "yunbase/v1/sites.proto",
        "yunbase/v1/wechat.proto",
        "yunbase/v1/policies.proto",
        "yunbase/v1/security.proto",
        "yunbase/v1/backups.proto",
        "yunbase/v1/lifecycle.proto",
        "yunbase/v1/placement.proto",
        "yunbase/v1/documents.proto",
    ])?;
    // Encoded by the compiler: the types of `prost` do not know the options of our fields and lose them.
    let descriptors = PathBuf::from(std::env::var("OUT_DIR")?).join("yunbase.v1.bin");
    std::fs::write(descriptors, compiler.encode_file_descriptor_set())?;
    tonic_prost_build::configure()
        .trait_attribute(".", "#[trait_variant::make(Send)]")
        .bytes(".")
        .compile_fds(compiler.file_descriptor_set())?;
    Ok(())
}
