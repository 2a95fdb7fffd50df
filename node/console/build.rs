//! Rebuilds this crate when a file is added to `dist`; `rust-embed` tracks only the files that it has embedded.

fn main() {
    println!("cargo:rerun-if-changed=dist");
}
