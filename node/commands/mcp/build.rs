//! Lists the English pages of the manual, so that the binary contains them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

const DOCS: &str = "../../../docs";
/// The sections that are about using yunbase.
const SECTIONS: [&str; 4] = ["start", "guides", "operate", "reference"];
/// The pages elsewhere that these sections rely on.
const ADDED: [&str; 2] = ["internals/state.md", "../CHANGELOG.md"];
const LEFT_OUT: &str = "reference/benchmarks.md";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut paths = ADDED.map(str::to_owned).to_vec();
    for section in SECTIONS {
        println!("cargo:rerun-if-changed={DOCS}/{section}");
        for entry in std::fs::read_dir(Path::new(DOCS).join(section))? {
            paths.push(format!("{section}/{}", entry?.file_name().to_string_lossy()));
        }
    }
    let mut pages = BTreeMap::new();
    for path in paths.iter().filter(|path| *path != LEFT_OUT) {
        let Some(name) = path.rsplit('/').next().and_then(|file| file.strip_suffix(".md")) else { continue };
        if let Some(other) = pages.insert(name.to_lowercase(), path) {
            return Err(format!("the pages {other} and {path} have the same name; rename one").into());
        }
    }
    let mut list = String::from("&[");
    for (name, path) in pages {
        let text = format!(r#"include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/{DOCS}/{path}"))"#);
        write!(list, r#"Page {{ name: "{name}", path: "{}", text: {text} }},"#, path.trim_start_matches("../"))?;
    }
    Ok(std::fs::write(Path::new(&std::env::var("OUT_DIR")?).join("pages.rs"), list + "]")?)
}
