//! What takes the place of each command of the vendor's CLI.

use yunbase_cli::language::Text;
use yunbase_cli::output::shell::word;
use yunbase_cli::text;

use super::{Command, ENV_OPTIONS, is_plain};
use crate::hosting::Site;
use crate::inferred::has_route;
use crate::layout::Layout;
use crate::tree::relative;

/// The options that need no counterpart, or whose values are now in `yunbase.json`.
const COVERED: [&str; 11] =
    ["--force", "--all", "--yes", "-y", "-r", "--region", "--runtime", "--ws", "--httpFn", "--path", "--dir"];

/// The first entry with which a verb begins applies.
const COUNTERPARTS: [(&str, &str); 21] = [
    ("login", "login"),
    ("logout", "logout"),
    ("fn deploy", "deploy --only NAME"),
    ("fn code update", "deploy --only NAME"),
    ("fn list", "fn list"),
    ("fn detail", "fn versions NAME"),
    ("fn invoke", "fn invoke NAME"),
    ("fn log", "fn logs NAME"),
    ("fn delete", "fn delete NAME"),
    ("fn run", "dev --functions DIR"),
    ("fn config", "fn config NAME"),
    ("fn trigger", "deploy"),
    ("config update", "deploy"),
    ("hosting list", "site versions"),
    ("hosting detail", "site versions"),
    ("storage upload", "storage cp"),
    ("storage download", "storage cp"),
    ("storage delete", "storage rm"),
    ("storage", "storage"),
    ("env list", "env list"),
    ("db", "db"),
];

/// The command line that has the same effect, if there is one.
pub(super) fn exact(command: &Command, layout: &Layout, sites: &[Site]) -> Option<String> {
    let call = &command.call;
    let is_covered = |name: &String| COVERED.contains(&&**name) || ENV_OPTIONS.contains(&&**name);
    if !call.options.keys().all(is_covered) || !call.arguments.iter().all(|it| is_plain(it)) {
        return None;
    }
    match (&*call.verb, sites) {
        ("login" | "logout" | "fn list", _) if call.arguments.is_empty() => Some(format!("yunbase {}", call.verb)),
        ("fn deploy" | "fn code update", _) if call.arguments.len() <= 1 => function_deploy(command, layout),
        ("hosting deploy", [site]) if site.is_whole(layout) => site.command(&command.folder),
        _ => None,
    }
}

fn function_deploy(command: &Command, layout: &Layout) -> Option<String> {
    let project = relative(&command.folder, &layout.project);
    let dir = command.option(&["--dir"]);
    let Some(name) = command.function(layout) else {
        let is_all = project == "." && command.option(&["--dir", "--path", "--httpFn"]).is_none();
        return is_all.then(|| "yunbase fn deploy --all".to_owned());
    };
    let folder = layout.functions.get(name)?;
    let is_same = dir.is_none_or(|dir| command.path(dir).as_ref() == Some(folder))
        && command.route().is_none_or(|path| has_route(layout, name, path));
    is_same.then(|| match &*project {
        "." => format!("yunbase deploy --only {name}"),
        _ => format!("yunbase deploy {} --only {name}", word(&project)),
    })
}

pub(super) fn advice(command: &Command, layout: &Layout, sites: &[Site]) -> Text {
    let verb = command.call.verb.as_str();
    if verb == "login" && !command.call.options.is_empty() {
        return text!(
            "this command signs in to the vendor; remove it, because `yunbase` reads its key from YUNBASE_SECRET_ID and YUNBASE_SECRET_KEY",
            "该命令登录的是云开发；请将其删除，`yunbase` 会从 YUNBASE_SECRET_ID 和 YUNBASE_SECRET_KEY 读取密钥"
        );
    }
    let counterpart = COUNTERPARTS.iter().find(|(start, _)| verb.starts_with(start));
    let counterpart = counterpart
        .map(|(_, line)| format!("yunbase {line}").replace("NAME", command.function(layout).unwrap_or("NAME")));
    if let Some(line) = exact(command, layout, sites).or(counterpart) {
        return text!(
            "this command acts on the old environment; replace it with `{line}`",
            "该命令操作的是旧环境；请改用 `{line}`"
        );
    }
    match verb.split_once(' ').unwrap_or((verb, "")) {
        ("hosting", _) | ("app", "deploy") => text!(
            "this command changes the old site; use one `yunbase site deploy DIR`, which replaces the whole site with DIR",
            "该命令修改的是旧网站；请改用一条 `yunbase site deploy DIR`，它会用 DIR 替换整个网站"
        ),
        ("deploy", _) | ("framework", "deploy") => text!(
            "this command deploys to the old environment; replace it with `yunbase deploy`, and for a site with its build command and `yunbase site deploy DIR`",
            "该命令会部署到旧环境；请改用 `yunbase deploy`，如有网站，再加上其构建命令和 `yunbase site deploy DIR`"
        ),
        ("service" | "routes", _) => text!(
            "`yunbase deploy` sets routes from the functions' HTTP triggers in yunbase.json; check them there, and remove this command",
            "`yunbase deploy` 会根据 yunbase.json 中云函数的 HTTP 触发器设置路由；请在该文件中核对，然后删除该命令"
        ),
        ("cloudrun" | "cloudrunfunction" | "run" | "runf" | "fun", _) => text!(
            "yunbase does not run containers; run this service yourself, and add it with `yunbase service set NAME --url URL`",
            "yunbase 不运行容器；请自行运行该服务，并用 `yunbase service set NAME --url URL` 添加"
        ),
        _ => text!(
            "yunbase has no such command; remove it if it acts on the old environment",
            "yunbase 没有对应的命令；如果它操作的是旧环境，请删除"
        ),
    }
}
