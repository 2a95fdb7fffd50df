//! `yunbase status`: nodes, groups, leaders, lag, disks, jobs, and a one-sentence health summary.

mod jobs;
mod space;

use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::Args;
use console::Style;
use indicatif::{HumanBytes, HumanDuration};
use yunbase_client::proto::{AttacksStatus, ChunksStatus, FunctionsStatus, StatusRequest, StatusResponse};
use yunbase_client::status::is_degraded;

use self::jobs::Jobs;
use self::space::Space;
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::management::Management;
use crate::output::{line, styled_line};
use crate::target::TargetArgs;

/// Show cluster status: nodes, groups, leaders, lag and disks.
#[derive(Debug, Args)]
pub struct StatusCommand {
    #[command(flatten)]
    target: TargetArgs,
    /// Output format.
    #[arg(short = 'o', value_parser = ["table", "json", "jsonl"], default_value = "table")]
    output: String,
    /// Exit with 1 if the cluster is degraded: a node is down or unfit, a disk is full or has failed, files lack copies, or a job keeps failing
    #[arg(long)]
    check: bool,
    /// List every background job in the table, not only those that have failed
    #[arg(long)]
    jobs: bool,
}

impl StatusCommand {
    /// Runs the command: ok when every group can serve, else unavailable.
    pub async fn run(self) -> Exit {
        match self.ask().await {
            Ok((status, jobs, space)) => {
                match self.output.as_str() {
                    "json" => line(format_args!("{:#}", to_json(&status, &jobs, &space))),
                    "jsonl" => line(to_json(&status, &jobs, &space)),
                    _ => {
                        print_table(&status);
                        space.print();
                        jobs.print(self.jobs);
                    }
                }
                if !status.healthy {
                    Exit::Unavailable
                } else if self.check && (is_degraded(&status) || jobs.any_failing()) {
                    Exit::Failed
                } else {
                    Exit::Ok
                }
            }
            Err(problem) => conclude(Err(problem)),
        }
    }

    async fn ask(&self) -> Result<(StatusResponse, Jobs, Space), CliError> {
        let mut management = Management::of(&self.target.resolve()?).await?;
        // Concurrently, because each waits for the nodes that are down.
        let jobs = Jobs::fetch(&management);
        let space = Box::pin(Space::fetch(&management));
        let (status, jobs, space) = tokio::join!(management.status(StatusRequest {}), jobs, space);
        Ok((status?, Jobs::or_none(jobs), Space::or_none(space)))
    }
}

fn to_json(status: &StatusResponse, jobs: &Jobs, space: &Space) -> serde_json::Value {
    let nodes: Vec<_> = status
        .nodes
        .iter()
        .map(|node| {
            serde_json::json!({
                "id": node.id, "http": node.http_address, "peer": node.peer_address, "zone": node.zone,
                "reachable": node.reachable, "version": node.version, "uptime_s": node.uptime_s,
                "resident_bytes": node.resident_bytes, "groups_led": node.groups_led, "leaving": node.leaving,
                "chunks": node.chunks.as_ref().map(chunks_to_json),
                "functions": node.functions.as_ref().map(functions_to_json),
                "jobs": jobs.to_json(node.id), "space": space.to_json(node.id),
            })
        })
        .collect();
    let groups: Vec<_> = status
        .groups
        .iter()
        .map(|group| {
            let replicas: Vec<_> = group
                .replicas
                .iter()
                .map(|replica| {
                    serde_json::json!({
                        "node": replica.node, "voter": replica.voter, "reachable": replica.reachable,
                        "applied": replica.applied, "lag": replica.lag,
                    })
                })
                .collect();
            let leader = (group.leader != 0).then_some(group.leader);
            serde_json::json!({
                "id": group.id, "leader": leader, "term": group.term, "committed": group.committed,
                "environments": group.environments, "replicas": replicas,
            })
        })
        .collect();
    serde_json::json!({
        "cluster_id": status.cluster_id, "healthy": status.healthy, "sentence": status.sentence,
        "state": status.condition.as_ref().map(|condition| &condition.state),
        "nodes": nodes, "groups": groups,
    })
}

fn chunks_to_json(chunks: &ChunksStatus) -> serde_json::Value {
    serde_json::json!({
        "chunks": chunks.chunks, "plain_bytes": chunks.plain_bytes, "stored_bytes": chunks.stored_bytes,
        "free_bytes": chunks.free_bytes, "total_bytes": chunks.total_bytes,
        "damaged_chunks": chunks.damaged_chunks, "missing_copies": chunks.missing_copies,
        "repaired_copies": chunks.repaired_copies, "audits": chunks.audits,
        "audited_files": chunks.audited_files, "lost_chunks": chunks.lost_chunks, "problems": chunks.problems,
    })
}

fn functions_to_json(functions: &FunctionsStatus) -> serde_json::Value {
    let protections = functions.protections.iter().map(|protection| {
        serde_json::json!({
            "name": protection.name, "state": protection.state, "why": protection.why, "fix": protection.fix,
        })
    });
    serde_json::json!({
        "isolation": functions.isolation, "protections": protections.collect::<Vec<_>>(), "problem": functions.problem,
        "prewarmed": functions.prewarmed, "assigned": functions.assigned,
        "running": functions.running, "waiting": functions.waiting,
        "attacks": functions.attacks.as_ref().map(attacks_to_json),
    })
}

fn attacks_to_json(attacks: &AttacksStatus) -> serde_json::Value {
    let succeeded = attacks.succeeded.iter();
    let succeeded = succeeded.map(|attack| serde_json::json!({ "name": attack.name, "detail": attack.detail }));
    serde_json::json!({
        "tried": attacks.tried, "stopped": attacks.stopped,
        "succeeded": succeeded.collect::<Vec<_>>(), "problem": attacks.problem,
    })
}

/// What came of a node's attacks on its own sandbox, and a line for each that got through.
fn attacks_told(attacks: &AttacksStatus) -> Vec<String> {
    if !attacks.problem.is_empty() {
        return vec![format!("sandbox self-test: not run, {}", attacks.problem)];
    }
    let tried = attacks.tried;
    if attacks.succeeded.is_empty() {
        return vec![format!("sandbox self-test: {tried} attacks tried, all blocked")];
    }
    let mut told =
        vec![format!("sandbox self-test: {tried} attacks tried, {} blocked; these succeeded:", attacks.stopped)];
    let succeeded = attacks.succeeded.iter();
    told.extend(succeeded.map(|attack| format!("  {}: {}", attack.name, attack.detail)));
    told
}

/// Nothing where no function has been needed yet.
fn print_functions(status: &StatusResponse) {
    let told = |functions: &&FunctionsStatus| !functions.isolation.is_empty() || !functions.problem.is_empty();
    if !status.nodes.iter().any(|node| node.functions.as_ref().is_some_and(|f| told(&f))) {
        return;
    }
    line(format_args!(
        "\n{:<5} {:<12} {:>9} {:>9} {:>8} {:>8}",
        "NODE", "FUNCTIONS", "PREWARMED", "ASSIGNED", "RUNNING", "WAITING"
    ));
    for node in &status.nodes {
        let Some(functions) = node.functions.as_ref().filter(told) else {
            continue;
        };
        let isolation = match functions.problem.is_empty() {
            true => functions.isolation.as_str(),
            false => "disabled",
        };
        line(format_args!(
            "{:<5} {:<12} {:>9} {:>9} {:>8} {:>8}",
            node.id, isolation, functions.prewarmed, functions.assigned, functions.running, functions.waiting
        ));
        if !functions.problem.is_empty() {
            line(format_args!("      {}", functions.problem));
        }
        let mut remedies = std::collections::BTreeSet::new();
        for protection in &functions.protections {
            // What the host lacks follows the protections, and its reason is a whole sentence.
            if protection.name.starts_with("host_") {
                line(format_args!("      {}", protection.why));
            } else if protection.state != "enforced" {
                let (name, state, why) = (&protection.name, &protection.state, &protection.why);
                line(format_args!("      {name}: {state}, {why}"));
            }
            if !protection.fix.is_empty() && remedies.insert(&protection.fix) {
                line(format_args!("      to fix: {}", protection.fix));
            }
        }
        for told in functions.attacks.iter().flat_map(attacks_told) {
            line(format_args!("      {told}"));
        }
    }
}

fn print_chunks(status: &StatusResponse) {
    line(format_args!(
        "\n{:<5} {:>10} {:>12} {:>12} {:>12} {:>9} {:>9} {:>10}",
        "NODE", "CHUNKS", "CONTENT", "ON DISK", "FREE", "DAMAGED", "MISSING", "REPAIRED"
    ));
    for node in &status.nodes {
        let Some(chunks) = &node.chunks else {
            continue;
        };
        line(format_args!(
            "{:<5} {:>10} {:>12} {:>12} {:>12} {:>9} {:>9} {:>10}",
            node.id,
            chunks.chunks,
            HumanBytes(chunks.plain_bytes).to_string(),
            HumanBytes(chunks.stored_bytes).to_string(),
            HumanBytes(chunks.free_bytes).to_string(),
            chunks.damaged_chunks,
            chunks.missing_copies,
            chunks.repaired_copies
        ));
        for problem in &chunks.problems {
            line(format_args!("      {problem}"));
        }
    }
}

fn print_table(status: &StatusResponse) {
    // Scripts read this table from a pipe, so only a terminal gets the shorter forms.
    let is_terminal = io::stdout().is_terminal();
    let style = match (status.healthy, is_degraded(status)) {
        (true, false) => Style::new().green(),
        (true, true) => Style::new().yellow(),
        (false, _) => Style::new().red(),
    };
    styled_line(&style, &status.sentence);
    line("");
    line(format_args!("{:<5} {:<22} {:<13} {:>10} {:>10} {:>7}", "NODE", "HTTP", "STATE", "UPTIME", "MEMORY", "LEADS"));
    for node in &status.nodes {
        let state = match (node.reachable, node.leaving) {
            (true, false) => "up",
            (false, false) => "down",
            (true, true) => "leaving",
            (false, true) => "leaving, down",
        };
        let uptime = match is_terminal {
            true => HumanDuration(Duration::from_secs(node.uptime_s)).to_string(),
            false => format!("{}s", node.uptime_s),
        };
        line(format_args!(
            "{:<5} {:<22} {:<13} {:>10} {:>6} MiB {:>7}",
            node.id,
            node.http_address,
            state,
            uptime,
            node.resident_bytes >> 20,
            node.groups_led
        ));
    }
    // A single healthy node leads every group and has no lag.
    if !(is_terminal && status.healthy && status.nodes.len() == 1) {
        print_groups(status);
    }
    print_chunks(status);
    print_functions(status);
}

fn print_groups(status: &StatusResponse) {
    line(format_args!(
        "\n{:<6} {:<7} {:<6} {:>12}  {:<40} ENVIRONMENTS",
        "GROUP", "LEADER", "TERM", "COMMITTED", "REPLICAS (lag)"
    ));
    for group in &status.groups {
        let leader = if group.leader == 0 { "none".to_owned() } else { group.leader.to_string() };
        let replicas: Vec<String> = group
            .replicas
            .iter()
            .map(|replica| {
                let kind = if replica.voter { "" } else { "learner " };
                if replica.reachable {
                    format!("{kind}{} ({})", replica.node, replica.lag)
                } else {
                    format!("{kind}{} (down)", replica.node)
                }
            })
            .collect();
        line(format_args!(
            "{:<6} {:<7} {:<6} {:>12}  {:<40} {}",
            group.id,
            leader,
            group.term,
            group.committed,
            replicas.join(", "),
            group.environments.join(", ")
        ));
    }
}

#[cfg(test)]
mod tests {
    use yunbase_client::proto::SucceededAttack;

    use super::*;

    #[test]
    fn attacks_take_one_line_unless_some_succeed() {
        let mut attacks = AttacksStatus { tried: 27, stopped: 27, ..AttacksStatus::default() };
        assert_eq!(attacks_told(&attacks), ["sandbox self-test: 27 attacks tried, all blocked"]);
        attacks.stopped = 26;
        attacks.succeeded.push(SucceededAttack { name: "signal the node".into(), detail: "done".into() });
        let told = ["sandbox self-test: 27 attacks tried, 26 blocked; these succeeded:", "  signal the node: done"];
        assert_eq!(attacks_told(&attacks), told);
        let not_tried = AttacksStatus { problem: "no room".into(), ..AttacksStatus::default() };
        assert_eq!(attacks_told(&not_tried), ["sandbox self-test: not run, no room"]);
    }
}
