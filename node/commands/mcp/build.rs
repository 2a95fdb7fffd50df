//! Lists the English pages of the manual, so that the binary contains them.

use std::fmt::Write as _;
use std::path::Path;

const DOCS: &str = "../../../docs";
/// The list of pages, and the pages that are about the project, not about using it.
const LEFT_OUT: [&str; 7] =
    ["README", "architecture", "benchmark-methods", "benchmarks", "chaos-testing", "contributing", "testing"];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed={DOCS}");
    let mut names = Vec::new();
    for entry in std::fs::read_dir(DOCS)? {
        let file = entry?.file_name().to_string_lossy().into_owned();
        let name = file.strip_suffix(".md").filter(|name| !name.contains('.') && !LEFT_OUT.contains(name));
        names.extend(name.map(str::to_owned));
    }
    names.sort();
    let mut list = String::from("&[");
    for name in names {
        write!(list, r#"("{name}", include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/{DOCS}/{name}.md"))),"#)?;
    }
    Ok(std::fs::write(Path::new(&std::env::var("OUT_DIR")?).join("pages.rs"), list + "]")?)
}
