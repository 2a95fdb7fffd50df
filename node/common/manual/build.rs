//! Lists the pages of the manual and the files that they show or offer, so that the binary contains them.

use std::fmt::Write as _;
use std::path::Path;

const ROOT: &str = "../../..";
/// A link to a file outside these paths is shown as text.
const SOURCES: [&str; 11] = [
    "docs",
    "client/README.md",
    "client/README.zh-CN.md",
    "client/js/README.md",
    "client/js/README.zh-CN.md",
    "client/examples",
    "CHANGELOG.md",
    "CHANGELOG.zh-CN.md",
    "node/console/screenshots",
    "deploy/install/monitoring",
    "deploy/install/proxy",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut paths = Vec::new();
    for source in SOURCES {
        println!("cargo:rerun-if-changed={ROOT}/{source}");
        list(source.to_owned(), &mut paths)?;
    }
    paths.sort();
    let (mut pages, mut files) = (String::new(), String::new());
    for path in paths {
        let file = format!(r#"concat!(env!("CARGO_MANIFEST_DIR"), "/{ROOT}/{path}")"#);
        let Some(stem) = path.strip_suffix(".md") else {
            writeln!(files, "({path:?}, include_bytes!({file})),")?;
            continue;
        };
        let language = if stem.contains("zh-CN") { "Chinese" } else { "English" };
        let name = stem.trim_start_matches("docs/").trim_start_matches("zh-CN/").trim_end_matches(".zh-CN");
        let name = match name {
            "client/README" => "reference/rust-sdk".to_owned(),
            "client/js/README" => "reference/mini-program-client".to_owned(),
            "README" => String::new(),
            _ => name.to_lowercase(),
        };
        let fields = format!("name: {name:?}, language: Language::{language}, source: {path:?}");
        writeln!(pages, "Page {{ {fields}, text: include_str!({file}) }},")?;
    }
    let out = std::env::var("OUT_DIR")?;
    std::fs::write(Path::new(&out).join("pages.rs"), format!("&[{pages}]"))?;
    Ok(std::fs::write(Path::new(&out).join("files.rs"), format!("&[{files}]"))?)
}

fn list(path: String, paths: &mut Vec<String>) -> std::io::Result<()> {
    let on_disk = Path::new(ROOT).join(&path);
    if !on_disk.is_dir() {
        paths.push(path);
        return Ok(());
    }
    for entry in std::fs::read_dir(on_disk)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') {
            list(format!("{path}/{name}"), paths)?;
        }
    }
    Ok(())
}
