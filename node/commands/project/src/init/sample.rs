//! The files of the sample Mini Program.
//!
//! The files in `sample/` form a valid project with the default settings, so that they can be linted and type-checked.
//! Other settings replace those defaults.

pub(super) const DEFAULT_URL: &str = "http://127.0.0.1:7600";
pub(super) const DEFAULT_ENV: &str = "demo";
/// The AppID that WeChat DevTools accepts without an account.
pub(super) const DEFAULT_APPID: &str = "touristappid";

/// Pairs each path with the contents of that file in `sample/`.
macro_rules! embedded {
    ($($path:literal),* $(,)?) => {
        [$(($path, include_str!(concat!("sample/", $path)))),*]
    };
}

/// Returns the path and contents of every file. The arguments must not contain characters that need quoting.
pub(super) fn files(urls: &[String], env: &str, appid: &str) -> Vec<(&'static str, String)> {
    let address = match urls {
        [url] => format!("url: '{url}'"),
        _ => format!("urls: ['{}']", urls.join("', '")),
    };
    let app = include_str!("sample/miniprogram/app.js")
        .replace(&format!("url: '{DEFAULT_URL}'"), &address)
        .replace(&format!("env: '{DEFAULT_ENV}'"), &format!("env: '{env}'"));
    let project = include_str!("sample/project.config.json")
        .replace(DEFAULT_APPID, appid)
        .replace("yunbase deploy", &super::deploy_command(urls, env));
    let sample = embedded![
        "README.md",
        "yunbase.json",
        "cloudfunctions/summary/index.js",
        "cloudfunctions/summary/package.json",
        "miniprogram/app.json",
        "miniprogram/app.wxss",
        "miniprogram/words.js",
        "miniprogram/pages/board/board.js",
        "miniprogram/pages/board/board.json",
        "miniprogram/pages/board/board.wxml",
        "miniprogram/pages/board/board.wxss",
    ];
    let others = [
        // Stored without the dot, so that it does not apply to this repository.
        (".gitignore", include_str!("sample/gitignore")),
        ("miniprogram/wx-cloud.js", include_str!("../../../../../client/js/dist/wx-cloud.js")),
        ("miniprogram/wx-cloud.wxs", include_str!("../../../../../client/js/dist/wx-cloud.wxs")),
    ];
    let mut files = vec![("project.config.json", project), ("miniprogram/app.js", app)];
    let unchanged = sample.into_iter().chain(others);
    files.extend(unchanged.map(|(path, text)| (path, text.to_owned())));
    files.sort_unstable();
    files
}
