//! The plan of `fn rollback` and `site rollback`: what differs between the live version and the one that returns.

use serde_json::{Map, Value, json};
use tonic::{Response, Status};
use yunbase_server_proto::function_rollbacks_client::FunctionRollbacksClient;
use yunbase_server_proto::site_rollbacks_client::SiteRollbacksClient;
use yunbase_server_proto::{PlanFunctionRollbackRequest, PlanSiteRollbackRequest, RollbackDifference, RollbackPlan};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;
use crate::language::Language;
use crate::output::{Format, OutputArgs, Printed, plain, print_note, print_warning};
use crate::{say, sayln};

/// What a rollback changes.
#[derive(Debug)]
pub struct Plan {
    plan: RollbackPlan,
    env: String,
    /// Empty for a site.
    function: String,
}

impl Plan {
    /// The plan for `function`, or for the site.
    pub async fn of(target: &Environment, function: Option<&str>, to: Option<u64>) -> Result<Self, CliError> {
        let connection = Connection::of(&target.cluster).await?;
        let (env, number) = (target.env.clone(), to.unwrap_or_default());
        let answer: Result<Response<RollbackPlan>, Status> = match function {
            Some(name) => {
                let name = name.to_owned();
                let request = PlanFunctionRollbackRequest { env, name, number };
                let request = connection.signed("FunctionRollbacks/PlanFunctionRollback", request)?;
                let mut client = FunctionRollbacksClient::new(connection.channel());
                client.plan_function_rollback(request).await
            }
            None => {
                let request = PlanSiteRollbackRequest { env, number };
                let request = connection.signed("SiteRollbacks/PlanSiteRollback", request)?;
                let mut client = SiteRollbacksClient::new(connection.channel());
                client.plan_site_rollback(request).await
            }
        };
        Ok(Self {
            plan: answer?.into_inner(),
            env: target.env.clone(),
            function: function.unwrap_or_default().to_owned(),
        })
    }

    /// The numbers of the live version and of the one that returns.
    pub fn versions(&self) -> (u64, u64) {
        (self.plan.live, self.plan.number)
    }

    fn print(&self) {
        let (plan, (live, number)) = (&self.plan, self.versions());
        let mut lines: Vec<String> = plan.changes.iter().map(change_line).collect();
        if plan.omitted_files > 0 {
            lines.push(say!("and {} more files", "以及另外 {} 个文件", plan.omitted_files));
        }
        if lines.is_empty() {
            lines.push(say!("nothing to change", "无需改动"));
        }
        sayln!(
            "from version {live} to version {number}:\n  {}",
            "从版本 {live} 到版本 {number}：\n  {}",
            lines.join("\n  ")
        );
        let command = format!("yunbase fn config {} --env {}", self.function, self.env);
        if !plan.kept_variables.is_empty() {
            let names = Vec::from_iter(plan.kept_variables.iter().map(|one| one.name.as_str())).join(", ");
            print_warning(say!(
                "these variables stay as they are, and were different when version {number} was last live: {names}; check them with `{command}`",
                "以下环境变量保持不变，但与版本 {number} 上次在线时不同：{names}；请用 `{command}` 核对"
            ));
        }
        if plan.variables_unknown {
            print_note(say!(
                "variables stay as they are, and those of version {number} were not recorded; check them with `{command}`",
                "环境变量保持不变，版本 {number} 当时的取值没有记录；请用 `{command}` 核对"
            ));
        }
    }

    fn add_to(&self, result: &mut Map<String, Value>) {
        let listed = |all: &[RollbackDifference]| -> Value {
            let row = |one: &RollbackDifference| json!({ "kind": one.kind, "name": one.name, "live": one.live, "target": one.target });
            all.iter().map(row).collect()
        };
        result.insert("changes".to_owned(), listed(&self.plan.changes));
        match self.function.is_empty() {
            true => result.insert("omitted_files".to_owned(), self.plan.omitted_files.into()),
            false => result.insert("kept_variables".to_owned(), listed(&self.plan.kept_variables)),
        };
    }
}

/// Prints `plan` on standard error, and adds it to `result` unless that is a table. A rollback goes ahead without a plan, which
/// may have failed for the same reason as the live version.
pub fn report(plan: Result<Plan, CliError>, mut result: Printed, output: OutputArgs) -> Printed {
    match plan {
        Ok(plan) => {
            plan.print();
            if let Printed::Value(Value::Object(members)) = &mut result
                && output.format() != Format::Table
            {
                plan.add_to(members);
            }
        }
        Err(error) => print_warning(say!("cannot compare the versions: {error}", "无法对比两个版本：{error}")),
    }
    result
}

fn change_line(change: &RollbackDifference) -> String {
    let kind = change.kind.as_str();
    let chinese = match kind {
        "code" => "代码",
        "setting" => "设置",
        "timer" => "定时触发器",
        "trigger" => "数据库触发器",
        "path" => "HTTP 路径",
        "file" => "文件",
        other => other,
    };
    let item = format!("{} {}", Language::of_messages().pick(kind, chinese), change.name);
    let item = item.trim_end();
    let line = match (&change.live, &change.target) {
        (Some(live), Some(target)) => {
            say!("change {item} from {live} to {target}", "修改{item}：从 {live} 改为 {target}")
        }
        (None, Some(target)) => say!("add {item} {target}", "添加{item} {target}"),
        _ => say!("remove {item}", "移除{item}"),
    };
    plain(&line)
}
