//! The groups of commands in `yunbase --help`. clap has only one heading for subcommands, so each group is rendered
//! separately into the help template. Parsing, completion and suggestions do not depend on the groups.

use clap::Command;
use yunbase_cli::language::Language;

/// Each heading, in English and Chinese, with its commands, in the order shown.
#[rustfmt::skip]
const GROUPS: [([&str; 2], &[&str]); 5] = [
    (["Start", "入门"], &["init", "dev", "deploy", "migrate"]),
    (["Build", "开发"], &["db", "fn", "storage", "site", "wechat", "service", "ai", "form", "trace", "mcp"]),
    (["Access", "权限"], &["user", "auth", "rules", "policy", "key", "operator", "login", "logout", "whoami", "audit"]),
    (["Operate", "运维"], &["setup", "serve", "config", "status", "doctor", "alert", "env", "backup", "recovery", "cluster", "cert"]),
    (["Other", "其他"], &["bench", "completion", "help"]),
];

/// Makes the help of `program` list its commands by group.
pub(super) fn add(program: Command, language: Language) -> Command {
    let style = *program.get_styles().get_header();
    let names = GROUPS.iter().flat_map(|(_, names)| *names);
    let width = names.map(|name| name.len()).max().unwrap_or_default();
    let mut template = "{about}\n\n{usage-heading} {usage}\n\n".to_owned();
    for ([english, chinese], names) in GROUPS {
        let heading = language.pick(english, chinese);
        let rows = names.iter().filter_map(|name| row(&program, name, width, language));
        let group = Command::new(heading)
            .disable_help_subcommand(true)
            .subcommands(rows)
            .help_template(format!("{style}{heading}:{style:#}\n{{subcommands}}"))
            .render_help();
        template += &format!("{}\n", group.ansi());
    }
    template += &format!("{style}Options:{style:#}\n{{options}}{{after-help}}");
    program.help_template(template)
}

/// The line of a command, unless it is hidden on this system. Padding the name aligns all groups.
fn row(program: &Command, name: &str, width: usize, language: Language) -> Option<Command> {
    let row = Command::new(format!("{name:width$}"));
    if name == "help" {
        // clap adds this command only when it parses.
        return Some(
            row.about(language.pick("Print this message or the help of a command", "显示本帮助或某个命令的帮助")),
        );
    }
    let command = program.find_subcommand(name)?;
    let about = command.get_about().cloned().unwrap_or_default();
    (!command.is_hide_set()).then(|| row.about(about))
}

#[cfg(test)]
mod tests {
    use super::super::command;
    use super::*;

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let mut program = command();
        let help = program.render_help().to_string();
        for command in program.get_subcommands() {
            let name = command.get_name();
            let rows = help.matches(&format!("\n  {name} ")).count();
            assert_eq!(rows, usize::from(!command.is_hide_set()), "{name}");
        }
        for name in GROUPS.iter().flat_map(|(_, names)| *names) {
            assert!(program.find_subcommand(name).is_some(), "{name}");
        }
    }

    #[test]
    fn commands_keep_their_own_help_and_are_suggested() {
        for (line, expected) in [
            ("yunbase help wechat pay", "Usage: yunbase wechat pay"),
            ("yunbase auth wechat -h", "Commands:\n  set "),
            ("yunbase wechta", "'wechat'"),
        ] {
            let printed = command().try_get_matches_from(line.split(' ')).unwrap_err();
            assert!(printed.to_string().contains(expected), "{printed}");
        }
    }
}
