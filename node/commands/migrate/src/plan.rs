//! Works out all changes to a project, and the report, without writing anything.

use std::path::Path;

use yunbase_base::cluster::aliases::ALIASES_MAX;
use yunbase_cli::failure::CliError;
use yunbase_cli::language::Text;
use yunbase_cli::output::shell::word;
use yunbase_cli::text;

use crate::export::Export;
use crate::layout::{Kind, Layout};
use crate::report::{Changed, Domains, Finding, Report, Step, Task};
use crate::survey::{self, Survey};
use crate::tree::{Tree, child, is_outside};
use crate::{before_upload, commands, diff, hosting, inferred, install, phone_check, project_file, views, web};

/// Returns the project with its staged changes. `findings` are those about the export.
pub(crate) fn plan(
    folder: &Path,
    options: &install::Options,
    export: &Export,
    dry_run: bool,
    mut findings: Vec<Finding>,
) -> Result<(Tree, Report), CliError> {
    let mut tree = Tree::open(folder)?;
    let mut layout = Layout::find(&tree)?;
    for folder in layout.functions.values().filter(|it| is_outside(it)) {
        tree.include(folder)?;
    }
    let installed = install::stage(&mut tree, &layout, options, &mut findings)?;
    if layout.kind == Kind::MiniProgram {
        views::stage(&mut tree, &layout, &mut findings)?;
    }
    if options.deploy_on_upload {
        before_upload::stage(&mut tree, &layout, options)?;
    }
    let path = child(&layout.project, project_file::NAME);
    if let Some(text) = &export.project_file {
        tree.stage(&path, text.clone())?;
    }
    // The names and the project file of a build belong to its sources.
    let mut survey = Survey::default();
    let mut last_steps = Vec::new();
    if !installed.is_built {
        let commands = commands::find(&tree);
        inferred::stage_folders(&mut tree, &mut layout, &commands)?;
        let (sites, routes) = hosting::find(&tree, &layout, &commands, &mut findings);
        inferred::stage_routes(&mut tree, &mut layout, &commands, routes, &mut findings)?;
        last_steps.extend(commands::stage(&mut tree, &layout, &commands, &sites, &mut findings)?);
        last_steps.extend(hosting::step(&tree, &layout, &sites));
        let web = web::stage(&mut tree, &layout, options)?;
        let existing = tree.json(&path)?;
        survey = survey::run(&tree, &layout, &web, &existing, !dry_run, &mut findings);
        hosting::settings::report(&tree, &layout, options.env.as_deref(), !dry_run, &mut findings);
        survey.adjust(export, options, &existing, &mut findings);
        if export.is_pulled || yunbase_pull::has_pulled(&folder.join(&layout.project)) {
            // The code also names collections that the app has never had.
            let is_known =
                |name: &String| export.collections.contains_key(name) || survey.declared_rules.contains_key(name);
            survey.collections.retain(|name| is_known(name) || existing["collections"].get(name).is_some());
        }
        survey.files.settle(&layout.saved, &commands, export, &existing, &mut findings);
        project_file::stage(&mut tree, &layout.saved, &survey, &mut findings)?;
        inferred::stage_collections(&mut tree, &layout, &mut survey, &mut findings)?;
    }
    last_steps.extend(layout.report_other_apps(&tree, &mut findings));
    let check = match options.phone_check {
        true => Some(phone_check::stage(&mut tree, &layout, installed.is_built)?),
        false => None,
    };
    if installed.names_environment {
        // The install call has no effect on js-sdk.
        findings.retain(|finding| finding.task != Task::NameEnvironment || finding.kind == "web");
    }
    if survey.environments.len() > ALIASES_MAX {
        let count = survey.environments.len();
        let message = text!(
            "found {count} old environment names, and an environment can have {ALIASES_MAX} aliases; keep only those that are in use",
            "发现 {count} 个旧环境名，而一个环境最多只能有 {ALIASES_MAX} 个别名；请只保留仍在使用的"
        );
        findings.push(Finding::new(&path, None, "aliases", message));
    }
    findings.sort();
    findings.dedup();
    let settings = tree.json(&path)?;
    let mut report = Report {
        dry_run,
        kind: match layout.kind {
            Kind::MiniProgram => Text::fixed(layout.kind.name(), "小程序"),
            Kind::MiniGame => Text::fixed(layout.kind.name(), "小游戏"),
            other => Text::verbatim(other.name()),
        },
        root: tree.display(layout.root()),
        changes: tree.changes.iter().map(Changed::of).collect(),
        diff: dry_run.then(|| diff::unified(&tree.changes)),
        configure: match installed.is_built {
            true => vec![Step {
                topic: "build",
                message: text!(
                    "This is a build of migrated sources, so it keeps its client. Run this command again after each build. Run `yunbase deploy` in the folder of the sources.",
                    "这是已迁移源码的构建产物，因此保留其中的客户端。请在每次构建后重新运行本命令，并在源码目录中运行 `yunbase deploy`。"
                ),
            }],
            false => steps(&tree, &layout, &survey, &findings),
        },
        access: survey.access(&settings),
        without_rules: survey.without_rules(&path, &settings),
        aliases: survey.environments,
        collections: survey.collections,
        uncalled: survey.uncalled,
        for_anonymous: survey.for_anonymous,
        edits: Vec::new(),
        applied: Vec::new(),
        project_file: path,
        settings,
        command: command_line(folder, options),
        imported: None,
        pulled: None,
        findings,
        domains: Domains::of(if layout.kind == Kind::Web { &[] } else { &options.urls }),
    };
    report.configure.extend(last_steps);
    report.configure.extend(check);
    if !installed.is_built {
        let folder = tree.display(&layout.project);
        report.configure.push(doctor_step(&folder));
    }
    report.complete(&tree);
    Ok((tree, report))
}

/// The options that are left out have lasting effects.
fn command_line(folder: &Path, options: &install::Options) -> String {
    let mut words = vec![format!("yunbase migrate {}", word(folder))];
    words.extend(options.urls.iter().map(|url| format!("--url {}", word(url.http()))));
    words.extend(options.env.iter().map(|env| format!("--env {env}")));
    words.join(" ")
}

fn doctor_step(folder: &str) -> Step {
    Step {
        topic: "doctor",
        message: text!(
            "Before you go live, try the app on `yunbase dev`: run this command with its URL, deploy there, and click through every page as two users. Then run `yunbase doctor` in {folder}. It lists the requests that did not work, and their fixes.",
            "上线之前，请在 `yunbase dev` 上试用：用它的 URL 运行本命令并部署，以两个用户的身份操作每个页面，然后在 {folder} 中运行 `yunbase doctor`。它会列出没有成功的请求及其修复方法。"
        ),
    }
}

fn push_step(appid: &str, survey: &Survey) -> Text {
    let routes = survey.push_routes.iter();
    let routes = routes.map(|(kind, function)| match kind.as_str() {
        "*" => format!(" --route '*={function}'"),
        _ => format!(" --route {kind}={function}"),
    });
    let command =
        format!("yunbase wechat push set {appid} --token-file FILE --aes-key-file FILE{}", routes.collect::<String>());
    let mut kinds = survey.push_routes.keys();
    let goods = match kinds.any(|kind| kind.starts_with("xpay_")) {
        true => Text::fixed(
            " Every xpay_* event, including xpay_refund_notify, needs a route to a function that returns {ErrCode: 0} when it has done its work.",
            "每种 xpay_* 事件（包括 xpay_refund_notify）都要转发给一个云函数，该云函数处理完成后须返回 {ErrCode: 0}。",
        ),
        false => Text::fixed("", ""),
    };
    let chinese = goods.chinese();
    text!(
        "Route WeChat's message push with `{command}`, enter the printed URL at WeChat, and remove the routes in the vendor's console.{goods}",
        "用 `{command}` 转发微信的消息推送，把输出的 URL 填入微信公众平台，并删除云开发控制台中的转发规则。{chinese}"
    )
}

/// The reasons for which the environment must be named, each with its place; `None` if there are none.
fn environment_step(findings: &[Finding]) -> Option<Text> {
    let (mut english, mut chinese) = (Vec::new(), Vec::new());
    for finding in findings.iter().filter(|it| it.task == Task::NameEnvironment) {
        let place = format!("{}:{}", finding.file, finding.line.unwrap_or(1));
        let problem = finding.problem.as_ref().unwrap_or(&finding.message);
        english.push(format!("{problem} ({place})"));
        chinese.push(format!("{}（{place}）", problem.chinese()));
    }
    let (english, chinese) = (english.join(" and "), chinese.join("，"));
    (!english.is_empty()).then(|| {
        text!(
            "Run this command again with `--env NAME`, the environment to which you deploy, because {english}. Without it, every call fails if the name is not an alias, or if there is none and the cluster has a second environment.",
            "请加上 `--env NAME`（要部署到的环境）重新运行本命令，原因：{chinese}。否则，如果环境名不是别名，或者没有环境名而集群中有多个环境，所有调用都会失败。"
        )
    })
}

fn steps(tree: &Tree, layout: &Layout, survey: &Survey, findings: &[Finding]) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut add = |topic, message: Text| steps.push(Step { topic, message });
    if let Some(message) = environment_step(findings) {
        add("environment", message);
    }
    let appid = layout.appid.as_deref().unwrap_or("APPID");
    let purpose = match survey.uses_openapi {
        true => {
            text!(
                "Sign-in, cloud.openapi and open data need it; sign-in under `yunbase dev` does not",
                "登录、cloud.openapi 和开放数据都需要它；在 `yunbase dev` 下登录则不需要"
            )
        }
        false => text!("Sign-in needs it, except under `yunbase dev`", "登录需要它，但在 `yunbase dev` 下除外"),
    };
    let chinese = purpose.chinese();
    if layout.kind != Kind::Web || survey.uses_openapi {
        add(
            "appSecret",
            text!(
                "Store the AppSecret with `yunbase wechat set {appid} --secret-file FILE`. {purpose}.",
                "用 `yunbase wechat set {appid} --secret-file FILE` 保存 AppSecret。{chinese}。"
            ),
        );
    }
    if survey.uses_payment {
        add(
            "payment",
            text!(
                "cloudPay needs your own merchant credentials; store them with `yunbase wechat pay set MCH_ID`, and set `public_url` so that payment notices arrive.",
                "cloudPay 需要你自己的商户凭据；请用 `yunbase wechat pay set MCH_ID` 保存，并设置 `public_url`，以便接收支付通知。"
            ),
        );
    }
    if !survey.push_routes.is_empty() {
        add("push", push_step(appid, survey));
    }
    for step in &survey.steps {
        add(step.topic, step.message.clone());
    }
    let file = project_file::NAME;
    add(
        "rules",
        text!(
            "Copy the rules, indexes and time limits with --pull, or from the vendor's console into {file}; a project folder does not contain them. Add `\"afterUpdate\": true` to custom rules that you copy by hand.",
            "用 --pull 复制安全规则、索引和超时时间，或从云开发控制台抄写到 {file}；项目目录中没有这些内容。手工抄写的自定义规则请加上 `\"afterUpdate\": true`。"
        ),
    );
    if !survey.variables.is_empty() {
        let names: Vec<&str> = survey.variables.iter().map(String::as_str).collect();
        let names = names.join(", ");
        let message = text!(
            "Functions read the environment variables {names}. Copy those that are set in the vendor's console: secrets with `yunbase fn config FUNCTION --secret NAME` after the first deploy, and the others to `functions.FUNCTION.envVariables` in {file}. If a function cannot load without a secret, first give it a random value there, which the secret overrides.",
            "云函数会读取环境变量 {names}。请复制其中已在云开发控制台设置的变量：机密在首次部署后用 `yunbase fn config FUNCTION --secret NAME` 保存，其余写入 {file} 的 `functions.FUNCTION.envVariables`。如果云函数缺少某个机密就无法加载，请先在该处填入一个随机值，之后机密会覆盖它。"
        );
        add("variables", message);
    }
    let has_library_changes = tree.changes.iter().any(|change| survey::is_library(&change.path));
    if has_library_changes {
        add(
            "npm",
            text!(
                "Run this command again after each npm build (构建 npm), which replaces the converted files in miniprogram_npm.",
                "每次“构建 npm”都会覆盖 miniprogram_npm 中已转换的文件，之后请重新运行本命令。"
            ),
        );
    }
    let folder = tree.display(&layout.project);
    add(
        "deploy",
        text!(
            "Run `yunbase deploy` in {folder} to apply the aliases and collections, build their indexes, and deploy the functions.",
            "在 {folder} 中运行 `yunbase deploy`，使别名和集合生效，构建索引，并部署云函数。"
        ),
    );
    steps
}
