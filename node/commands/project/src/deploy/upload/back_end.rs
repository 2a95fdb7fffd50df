//! Refuses to upload a Mini Program that would use another back end than the one that is being deployed.
//!
//! The addresses and the environment are read from the literals of `install()` and `cloud.init()`. A value that the app
//! computes cannot be checked, so it is refused too.

use std::path::Path;

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, ObjectExpression, ObjectPropertyKind};
use oxc_ast_visit::Visit;
use oxc_span::SourceType;
use yunbase_base::text::read_file_lossy;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::say;

use crate::deploy::entry_module::visit;

/// The client and installed packages, which name no back end of the app.
const LIBRARIES: [&str; 3] = ["wx-cloud.js", "node_modules", "miniprogram_npm"];

/// What the deploy is known by.
pub(super) struct BackEnd {
    /// The address that phones use comes first.
    pub(super) urls: Vec<String>,
    /// The name of the environment, followed by its aliases.
    pub(super) envs: Vec<String>,
}

/// A string in a file; `None` if it is computed.
type Named = (String, Option<String>);

/// The back end that an app names.
#[derive(Default)]
pub(super) struct Choices {
    /// The file that is being read.
    file: String,
    /// For each call of `install()`, its addresses.
    urls: Vec<Vec<Named>>,
    /// For each call of `install()`, the environment that replaces those of `init()`, if any.
    installed_envs: Vec<Option<Named>>,
    initialized_envs: Vec<Named>,
}

impl Choices {
    /// Reads the scripts below `root`, except for those in the folder of `functions`.
    pub(super) fn read(root: &Path, functions: &Path) -> Result<Self, CliError> {
        let functions = functions.to_owned();
        let mut walk = ignore::WalkBuilder::new(root);
        walk.standard_filters(false).hidden(true).sort_by_file_name(Ord::cmp).filter_entry(move |entry| {
            entry.path() != functions && LIBRARIES.iter().all(|name| entry.file_name() != *name)
        });
        let mut choices = Self::default();
        for entry in walk.build() {
            let unreadable = |error: &dyn std::fmt::Display| {
                CliError::failed(say!("cannot read the Mini Program: {error}", "无法读取小程序：{error}"))
            };
            let path = entry.map_err(|error| unreadable(&error))?.into_path();
            let source_type = match path.extension().and_then(|ending| ending.to_str()) {
                Some("js") if path.is_file() => SourceType::unambiguous(),
                Some("ts") if path.is_file() => SourceType::ts(),
                _ => continue,
            };
            let code = read_file_lossy(&path).map_err(|error| unreadable(&error))?;
            choices.file = path.strip_prefix(root).unwrap_or(&path).display().to_string();
            // `miniprogram-ci` refuses a script that does not parse.
            visit(&code, source_type, &mut choices);
        }
        Ok(choices)
    }

    /// Fails unless every choice names `back_end`. One address of several suffices, because they are nodes of one cluster.
    pub(super) fn check(&self, back_end: &BackEnd) -> Result<(), CliError> {
        let is_among = |(_, value): &Named, known: &[String]| {
            value.as_ref().is_some_and(|value| known.iter().any(|one| one == value.trim_end_matches('/')))
        };
        let other_urls = self.urls.iter().find(|urls| !urls.iter().any(|url| is_among(url, &back_end.urls)));
        let is_replaced = self.installed_envs.iter().all(Option::is_some);
        let initialized = self.initialized_envs.iter().filter(|_| !is_replaced);
        let mut envs = self.installed_envs.iter().flatten().chain(initialized);
        let other =
            other_urls.and_then(|urls| urls.first()).or_else(|| envs.find(|env| !is_among(env, &back_end.envs)));
        let problem = match other {
            Some((file, Some(value))) => say!("{file} names `{value}`", "{file} 指定的是 `{value}`"),
            Some((file, None)) => say!("{file} computes its address or environment", "{file} 的地址或环境是计算得出的"),
            None if self.urls.is_empty() => say!("it has no call of `install()`", "其中没有 `install()` 调用"),
            None => return Ok(()),
        };
        let line = format!("install({{ url: '{}', env: '{}' }})", back_end.urls[0], back_end.envs[0]);
        let message = say!(
            "the Mini Program may use another back end than this deploy, because {problem}; write `{line}`, or run miniprogram-ci yourself",
            "小程序使用的后端可能不是本次部署的目标，因为{problem}；请写成 `{line}`，或自行运行 miniprogram-ci"
        );
        Err(CliError::new(Exit::Conflict, message))
    }

    fn named(&self, value: Option<&Expression<'_>>) -> Named {
        let literal = match value.map(Expression::get_inner_expression) {
            Some(Expression::StringLiteral(text)) => text.value.as_str().map(str::to_owned),
            _ => None,
        };
        (self.file.clone(), literal)
    }

    fn add_install(&mut self, options: &ObjectExpression<'_>) {
        let urls = match member(options, "urls").or_else(|| member(options, "url")) {
            Some(Some(Expression::ArrayExpression(list))) if !list.elements.is_empty() => {
                list.elements.iter().map(|url| self.named(url.as_expression())).collect()
            }
            Some(url) => vec![self.named(url)],
            None => return,
        };
        self.urls.push(urls);
        self.installed_envs.push(member(options, "env").map(|env| self.named(env)));
    }
}

impl<'a> Visit<'a> for Choices {
    fn enter_node(&mut self, node: AstKind<'a>) {
        let AstKind::CallExpression(call) = node else {
            return;
        };
        let Some(argument) = call.arguments.first() else {
            return;
        };
        let options = argument.as_expression().map(Expression::get_inner_expression);
        match (options, name_of(&call.callee)) {
            (Some(Expression::ObjectExpression(options)), Some("install")) => self.add_install(options),
            (Some(Expression::ObjectExpression(options)), Some("init")) if is_on_cloud(call) => {
                self.initialized_envs.extend(member(options, "env").map(|env| self.named(env)));
            }
            (_, Some("init")) if is_on_cloud(call) => self.initialized_envs.push(self.named(None)),
            _ => {}
        }
    }
}

/// The last name in an expression such as `wx.cloud.init`, or `(0, client.install)` as compilers write it.
fn name_of<'a>(expression: &'a Expression<'_>) -> Option<&'a str> {
    match expression.get_inner_expression() {
        Expression::Identifier(identifier) => Some(identifier.name.as_str()),
        Expression::SequenceExpression(sequence) => name_of(sequence.expressions.last()?),
        other => other.as_member_expression()?.static_property_name()?.as_str(),
    }
}

fn is_on_cloud(call: &CallExpression<'_>) -> bool {
    call.callee.get_member_expr().is_some_and(|member| name_of(member.object()) == Some("cloud"))
}

/// The value of the member `name`, or `Some(None)` if a spread may set it or a getter computes it.
#[expect(clippy::option_option, reason = "absent and unknown are different answers")]
fn member<'a, 'b>(options: &'a ObjectExpression<'b>, name: &str) -> Option<Option<&'a Expression<'b>>> {
    options.properties.iter().rev().find_map(|property| match property {
        ObjectPropertyKind::ObjectProperty(one) => one.key.is_specific_static_name(name).then_some(Some(&one.value)),
        ObjectPropertyKind::MethodProperty(one) => one.key.is_specific_static_name(name).then_some(None),
        ObjectPropertyKind::SpreadProperty(_) => Some(None),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_app_must_name_the_address_and_the_environment_of_the_deploy() {
        let back_end = BackEnd { urls: vec!["https://a.example".into()], envs: vec!["prod".into(), "cloud1".into()] };
        for (app, page, problem) in [
            ("require('./wx-cloud.js').install({ url: 'https://a.example/' })", "wx.cloud.init({ env: 'prod' })", ""),
            ("(0, e.install)({ urls: ['https://b.example', 'https://a.example'] })", "wx.cloud.init()", ""),
            ("install({ url: 'https://a.example', env: 'cloud1' })", "wx.cloud.init({ env: 'demo' })", ""),
            ("install({ url: 'http://127.0.0.1:7600' })", "", "app.js names `http://127.0.0.1:7600`"),
            ("install({ url: 'https://a.example' })", "Taro.cloud.init({ env: 'demo' })", "page.ts names `demo`"),
            ("install({ url: 'https://a.example' })", "wx.cloud.init(options as any)", "page.ts computes"),
            ("install({ url: config.url, env: 'prod' })", "", "app.js computes"),
            ("install({ url: 'https://a.example', ...staging })", "", "app.js computes"),
            ("install({ url: 'https://a.example', get env() { return stage } })", "", "app.js computes"),
            ("// install({ url: 'https://a.example' })", "plugin.install({ size: 1 })", "no call of"),
        ] {
            let root = tempfile::tempdir().unwrap();
            let functions = root.path().join("cloud");
            std::fs::create_dir(&functions).unwrap();
            for (name, code) in [("app.js", app), ("page.ts", page), ("cloud/f.js", "cloud.init({ env: CURRENT })")] {
                std::fs::write(root.path().join(name), code).unwrap();
            }
            match Choices::read(root.path(), &functions).unwrap().check(&back_end) {
                Ok(()) => assert_eq!(problem, "", "{app}"),
                Err(error) => assert!(!problem.is_empty() && error.to_string().contains(problem), "{app}: {error}"),
            }
        }
    }
}
