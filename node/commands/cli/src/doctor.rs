//! `yunbase doctor`: lists what is unsafe or misconfigured, with the fix for each.

mod chinese;
mod refusals;

use std::time::Duration;

use clap::Args;
use console::style;
use serde_json::{Value, json};
use yunbase_client::proto::doctor_client::DoctorClient;
use yunbase_client::proto::{DiagnoseRequest, Finding, ListEnvironmentsRequest};

use crate::connection::Connection;
use crate::declarations;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::hidden_documents;
use crate::index_advice;
use crate::language::{Language, Text};
use crate::management::Management;
use crate::output::{Format, OutputArgs, Printed, line, print_note, print_warning};
use crate::sharing;
use crate::target::{Target, TargetArgs};

/// The checks that find functions which are open to callers that they were not written for.
const OPEN_FUNCTION_CHECKS: [&str; 4] = [
    "openid_function_open",
    "code_sender_open",
    "push_handler_open",
    "functions_unknown",
];
const WARNING_TIME_MAX: Duration = Duration::from_secs(10);

/// List what is unsafe or misconfigured. Exits with 1 if anything is found.
#[derive(Debug, Args)]
pub struct DoctorCommand {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl DoctorCommand {
    /// Runs the command.
    pub async fn run(self) -> Exit {
        match self.diagnose().await {
            Ok(0) => Exit::Ok,
            Ok(_) => Exit::Failed,
            Err(error) => conclude(Err(error)),
        }
    }

    /// Prints the findings, and returns their number.
    async fn diagnose(&self) -> Result<usize, CliError> {
        let target = self.target.resolve()?;
        let mut management = Management::of(&target).await?;
        let request = management.signed("Doctor/Diagnose", DiagnoseRequest {})?;
        let mut client = DoctorClient::new(management.channel());
        let findings = client.diagnose(request).await?.into_inner().findings;
        // A program that reads JSON may also read standard error.
        let mut language = Language::English;
        // A table would cut off the sentences.
        if self.output.format() == Format::Table {
            language = Language::current();
            for finding in &findings {
                print(finding, language);
            }
        } else {
            let rows = findings.iter().map(to_json).collect();
            self.output.printed(Printed::Rows(rows))?;
        }
        // Notes are not problems: neither they nor a failure to collect them changes the exit code.
        let notes = Box::pin(print_notes(&mut management, &target, language));
        let _ = tokio::time::timeout(WARNING_TIME_MAX, notes).await;
        let summary = match findings.len() {
            0 => crate::text!("no problems found", "未发现问题"),
            1 => crate::text!("1 problem found", "发现 1 个问题"),
            count => crate::text!("{count} problems found", "发现 {count} 个问题"),
        };
        eprintln!("{}", summary.get(language));
        Ok(findings.len())
    }
}

/// Warns of the functions of `env` that a change of sign-in or of a handler may have left open.
pub(crate) async fn warn_of_open_functions(connection: &Connection, env: &str) {
    let diagnosed = async {
        let request = connection.signed("Doctor/Diagnose", DiagnoseRequest {})?;
        DoctorClient::new(connection.channel())
            .diagnose(request)
            .await
    };
    let Ok(Ok(response)) = tokio::time::timeout(WARNING_TIME_MAX, Box::pin(diagnosed)).await else {
        return print_note(crate::say!(
            "cannot check which functions are open; run `yunbase doctor`",
            "无法检查哪些云函数对外开放；请运行 `yunbase doctor`"
        ));
    };
    for finding in response.into_inner().findings {
        if finding.env == env && OPEN_FUNCTION_CHECKS.contains(&finding.check.as_str()) {
            match Language::of_messages().pick(None, chinese::describe(&finding)) {
                Some(text) => print_warning(text.trim_end()),
                None => print_warning(format_args!("{}; {}", finding.problem, finding.fix)),
            }
        }
    }
}

async fn print_notes(management: &mut Management, target: &Target, language: Language) {
    let listed = management
        .list_environments(ListEnvironmentsRequest {})
        .await;
    let listed = listed.unwrap_or_default().environments.into_iter();
    let environments = Vec::from_iter(listed.map(|listed| Environment {
        cluster: target.clone(),
        env: listed.name,
    }));
    // These come first, because a node that is busy with scans may not answer the other checks in time.
    for environment in &environments {
        if let Some(note) = index_advice::note(management, environment).await {
            print_about(&environment.env, &note, language);
        }
    }
    for environment in &environments {
        if let Some(note) = refusals::note(environment).await {
            print_about(&environment.env, &note, language);
        }
    }
    for environment in environments {
        let env = &environment.env;
        let policy = management.policy(env).await.unwrap_or_default();
        let functions = sharing::list(&environment).await.unwrap_or_default();
        let notes = [
            sharing::note(&policy, &functions, env),
            sharing::closed_note(&functions),
            declarations::receivers_note(&functions),
            // An environment without functions will get the value of the project that is deployed to it.
            declarations::newest_note(&policy, env).filter(|_| !functions.is_empty()),
        ];
        for note in notes.iter().flatten() {
            print_about(env, note, language);
        }
        if let Ok(client) = environment.builder().connect_lazily()
            && let Some(note) = hidden_documents::note(&client, &[]).await
        {
            print_about(&environment.env, &note, language);
        }
    }
}

fn print_about(env: &str, note: &Text, language: Language) {
    let note = note.get(language);
    match language {
        Language::English => print_note(format_args!("environment {env}: {note}")),
        Language::Chinese => eprintln!("{}环境 {env}：{note}", style("提示：").for_stderr().cyan()),
    }
}

fn print(finding: &Finding, language: Language) {
    if language == Language::Chinese
        && let Some(text) = chinese::describe(finding)
    {
        return line(text);
    }
    let place = match (finding.node, finding.env.as_str()) {
        (0, "") => "cluster".to_owned(),
        (0, env) => format!("environment {env}"),
        (node, _) => format!("node {node}"),
    };
    // The names of collections may contain control characters.
    let problem = finding.problem.replace(char::is_control, "\u{fffd}");
    line(format_args!("{place}: {problem}\n  fix: {}\n", finding.fix));
}

fn to_json(finding: &Finding) -> Value {
    let given = |text: &String| (!text.is_empty()).then(|| text.clone());
    json!({
        "check": finding.check, "node": (finding.node != 0).then_some(finding.node), "env": given(&finding.env),
        "subject": given(&finding.subject), "problem": finding.problem, "fix": finding.fix,
    })
}
