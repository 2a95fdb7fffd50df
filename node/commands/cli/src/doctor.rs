//! `yunbase doctor`: lists what is unsafe or misconfigured, with the fix for each.

use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use yunbase_client::proto::doctor_client::DoctorClient;
use yunbase_client::proto::{DiagnoseRequest, Finding, ListEnvironmentsRequest};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::hidden_documents;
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
        // A table would cut off the sentences.
        if self.output.format() == Format::Table {
            findings.iter().for_each(print);
        } else {
            let rows = findings.iter().map(to_json).collect();
            self.output.printed(Printed::Rows(rows))?;
        }
        // Notes are not problems: neither they nor a failure to collect them changes the exit code.
        let notes = Box::pin(print_notes(&mut management, &target));
        let _ = tokio::time::timeout(hidden_documents::TIME_MAX, notes).await;
        match findings.len() {
            0 => eprintln!("no problems found"),
            1 => eprintln!("1 problem found"),
            count => eprintln!("{count} problems found"),
        }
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
        return print_note("cannot check which functions are open; run `yunbase doctor`");
    };
    for finding in response.into_inner().findings {
        if finding.env == env && OPEN_FUNCTION_CHECKS.contains(&finding.check.as_str()) {
            print_warning(format_args!("{}; {}", finding.problem, finding.fix));
        }
    }
}

async fn print_notes(management: &mut Management, target: &Target) {
    let listed = management
        .list_environments(ListEnvironmentsRequest {})
        .await;
    for listed in listed.unwrap_or_default().environments {
        let environment = Environment {
            cluster: target.clone(),
            env: listed.name,
        };
        if let Some(note) = sharing::note(management, &environment).await {
            print_note(format_args!("environment {}: {note}", environment.env));
        }
        if let Ok(client) = environment.builder().connect_lazily()
            && let Some(note) = hidden_documents::note(&client, &[]).await
        {
            print_note(format_args!("environment {}: {note}", environment.env));
        }
    }
}

fn print(finding: &Finding) {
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
