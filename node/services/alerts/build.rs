//! Compiles this crate's part of the node-to-node protocol.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let descriptors = protox::compile(["monitoring.proto"], ["proto"])?;
    Ok(tonic_prost_build::configure().trait_attribute(".", "#[trait_variant::make(Send)]").compile_fds(descriptors)?)
}
