//! Compiles the protocol between nodes without needing `protoc` on the machine.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let descriptors = protox::compile(["proto/yunbase/peer/v1/peer.proto"], ["proto"])?;
    tonic_prost_build::configure()
        .trait_attribute(".", "#[trait_variant::make(Send)]")
        .bytes(".")
        .compile_fds(descriptors)?;
    Ok(())
}
