//! Compiles the node-to-node protocol without needing `protoc` on the machine.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let files = ["node", "joining", "addresses"].map(|name| format!("proto/yunbase/peer/v1/{name}.proto"));
    let descriptors = protox::compile(files, ["proto"])?;
    tonic_prost_build::configure()
        .trait_attribute(".", "#[trait_variant::make(Send)]")
        .bytes(".")
        .compile_fds(descriptors)?;
    Ok(())
}
