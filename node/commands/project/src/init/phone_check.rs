//! `--phone-check`: adds to the sample what `yunbase migrate --phone-check` adds to a project.

use serde_json::{Value, json};
use yunbase_cli::language::Text;

macro_rules! client_file {
    ($path:literal) => {
        include_str!(concat!("../../../../../client/js/", $path))
    };
}

const FILES: [(&str, &str); 5] = [
    ("cloudfunctions/yunbase-check/index.js", client_file!("src/check/function.cjs")),
    ("miniprogram/yunbase-check/index.js", client_file!("dist/check/index.js")),
    ("miniprogram/yunbase-check/index.json", client_file!("src/check/index.json")),
    ("miniprogram/yunbase-check/index.wxml", client_file!("src/check/index.wxml")),
    ("miniprogram/yunbase-check/index.wxss", client_file!("src/check/index.wxss")),
];

pub(super) static NEXT_STEP: Text = Text::fixed(
    "To check a phone, choose the compile mode yunbase-check, click Preview, and scan the code.",
    "要进行真机检查，请选择编译模式 yunbase-check，点击“预览”并扫码。",
);

/// Adds the page and its function to the sample's `files`, and declares them.
pub(super) fn add(files: &mut Vec<(&'static str, String)>) -> serde_json::Result<()> {
    let settings: Value = serde_json::from_str(client_file!("src/check/project.json"))?;
    let mode = &settings["compileMode"];
    for (path, text) in files.iter_mut().filter(|(path, _)| path.ends_with(".json")) {
        let mut file: Value = serde_json::from_str(text)?;
        match *path {
            "miniprogram/app.json" => {
                if let Some(pages) = file["pages"].as_array_mut() {
                    pages.push(mode["pathName"].clone());
                }
            }
            "project.config.json" => {
                file["condition"] = json!({ "miniprogram": { "list": [mode] } });
            }
            "yunbase.json" => {
                for (name, collection) in settings["collections"].as_object().into_iter().flatten() {
                    file["collections"][name] = collection.clone();
                }
            }
            _ => continue,
        }
        *text = format!("{file:#}\n");
    }
    files.extend(FILES.map(|(path, text)| (path, text.to_owned())));
    files.sort_unstable();
    Ok(())
}
