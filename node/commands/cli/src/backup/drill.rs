//! `yunbase backup drill`.

use clap::Args;
use serde_json::{Value, json};
use yunbase_client::proto::StartRestoreRequest;
use yunbase_repository::{CLUSTER, SAMPLE_BYTES, drill, shown};
use yunbase_server_proto::{DrillResult, RunRestoreRequest};

use super::Shared;
use super::remote::Remote;
use super::restore::SourceArgs;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::Printed;

#[derive(Debug, Args)]
pub(super) struct DrillArgs {
    #[command(flatten)]
    source: SourceArgs,
    /// Download a random sample of the files, of at most this size; the others are looked up in the repository's listing
    #[arg(long, value_name = "MIB", default_value_t = (SAMPLE_BYTES >> 20) as u32)]
    sample_mib: u32,
    /// Download and compare all files
    #[arg(long, conflicts_with = "sample_mib")]
    complete: bool,
}

fn row(result: &DrillResult) -> Value {
    json!({
        "environment": result.env,
        "passed": result.problems.is_empty(),
        "at": (result.at_ms > 0).then(|| shown(result.at_ms)),
        "documents": result.documents,
        "content_bytes": result.content_bytes,
        "sampled": result.listed_bytes > 0,
        "listed_bytes": result.listed_bytes,
        "pending_blocks": result.pending_blocks,
        "compared_with_live": result.compared_with_live,
        "problems": result.problems,
    })
}

pub(super) async fn run(shared: &Shared, args: &DrillArgs) -> Result<(), CliError> {
    let source = &args.source;
    let sample_bytes = match args.complete {
        true => u64::MAX,
        false => u64::from(args.sample_mib) << 20,
    };
    let repository = source.repository.open().await?;
    let cluster = Remote::connect(shared.target.resolve()?).await?;
    let mut request = source.request(shared, &repository).await?;
    let (mut requests, mut results) = (vec![request.clone()], Vec::new());
    if shared.all {
        request.skips_damaged = true;
        let everything = source.everything(&repository, cluster.clone(), &request).await?;
        let chosen = everything.restores.iter().map(|restore| RunRestoreRequest {
            restore: Some(StartRestoreRequest {
                env: restore.plan().target.clone(),
                at_ms: source.at.unwrap_or(0),
                ..Default::default()
            }),
            timeline: restore.describe().source.unwrap_or_default().timeline,
            ..Default::default()
        });
        requests = chosen.collect();
        results.extend(everything.missing.into_iter().map(|env| DrillResult {
            env,
            problems: vec!["it has no usable backup".to_owned()],
            ..Default::default()
        }));
    }
    for request in requests {
        if let Some(selected) = request.restore.as_ref().filter(|selected| selected.env != CLUSTER) {
            eprintln!("drilling {}", selected.env);
            let result = drill(&repository, cluster.clone(), request, sample_bytes).await?;
            if result.listed_bytes > 0 {
                eprintln!(
                    "only a sample of the files was compared; {} MiB more were found in the listing, and --complete compares them too",
                    result.listed_bytes.div_ceil(1 << 20)
                );
            }
            if result.pending_blocks > 0 {
                eprintln!(
                    "warning: {} blocks of files have not been uploaded yet, and cannot be restored",
                    result.pending_blocks
                );
            }
            results.push(result);
        }
    }
    if results.is_empty() {
        return Err(CliError::new(Exit::NotFound, "the repository has no backup of an environment to drill"));
    }
    shared.output.printed(Printed::Rows(results.iter().map(row).collect()))?;
    let failed = results.iter().filter(|result| !result.problems.is_empty());
    let failed: Vec<String> =
        failed.map(|one| format!("the drill of {} failed: {}", one.env, one.problems.join("; "))).collect();
    match failed.is_empty() {
        true => Ok(()),
        false => Err(CliError::failed(failed.join("\n"))),
    }
}
