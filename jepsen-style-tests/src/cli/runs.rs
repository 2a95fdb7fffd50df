//! The commands that run clusters.

use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use jepsen_style_tests::check::Validity;
use jepsen_style_tests::cluster::Mode;
use jepsen_style_tests::plan::{MUTANTS, Pair, SUITE, rotation};
use jepsen_style_tests::report::Run;
use jepsen_style_tests::report::summary::{self, Line};
use jepsen_style_tests::run::{RunOptions, judge_again, run};
use jepsen_style_tests::{nemesis, workload};

use super::{Common, RunArguments, simulate, subject};

/// How often a run of the short suite may be late before it counts as failed.
const LOOKS_MAX: usize = 3;
/// What one seed of the short suite is; it is the same each time, so that a failure repeats.
const SUITE_SEED: u64 = 20;

impl Common {
    fn mode(&self) -> Mode {
        match self.loopback {
            true => Mode::Loopback,
            false => Mode::best(),
        }
    }

    fn binary(&self) -> anyhow::Result<PathBuf> {
        if let Some(binary) = &self.binary {
            return Ok(binary.clone());
        }
        let own = std::env::current_exe().context("cannot locate the current executable")?;
        let beside = own.with_file_name("yunbase");
        match beside.exists() {
            true => Ok(beside),
            false => bail!(
                "no yunbase binary next to this program; run `cargo build --release -p yunbase`, or specify one with --binary"
            ),
        }
    }

    fn options(&self, pair: &Pair, seed: u64, out: PathBuf) -> anyhow::Result<RunOptions> {
        Ok(RunOptions {
            workload: pair.workload.to_owned(),
            nemeses: pair.nemeses.iter().map(|name| (*name).to_owned()).collect(),
            nodes: pair.nodes,
            clients: self.clients,
            time: pair.time,
            seed,
            out,
            mode: self.mode(),
            binary: self.binary()?,
            mutant: None,
        })
    }
}

/// Carries a run out, with a live line where somebody watches.
fn carry_out(options: &RunOptions) -> anyhow::Result<Run> {
    let is_watched = std::io::stderr().is_terminal();
    let progress = |line: &str| {
        if is_watched {
            eprint!("\r\x1b[K{line}");
            let _ = std::io::stderr().flush();
        }
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let outcome = runtime.block_on(async {
        let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
        tokio::select! {
            outcome = run(options, &progress) => Ok(outcome?),
            // What is dropped here cleans up after itself.
            _ = tokio::signal::ctrl_c() => bail!("interrupted"),
            _ = terminate.recv() => bail!("terminated"),
        }
    });
    if is_watched {
        eprint!("\r\x1b[K");
    }
    outcome
}

fn tell(run: &Run, out: &Path) {
    let counts = run.availability.operations;
    println!(
        "{:<8} {:<12} {:<40} seed {:<6} {:>6} ok {:>5} fail {:>4} info  {}",
        run.verdict.validity.word(),
        run.workload,
        run.nemeses.join(","),
        run.seed,
        counts.ok,
        counts.fail,
        counts.info,
        out.join("report.html").display(),
    );
    for anomaly in run.verdict.anomalies.iter().take(5) {
        println!("    {}: {}", anomaly.name, anomaly.explanation);
    }
    for note in run.verdict.notes.iter().take(5) {
        println!("    {note}");
    }
}

/// `run`
pub(super) fn one(arguments: RunArguments) -> anyhow::Result<bool> {
    let common = &arguments.common;
    let options = RunOptions {
        workload: arguments.workload,
        nemeses: arguments.nemesis,
        nodes: arguments.nodes,
        clients: common.clients,
        time: Duration::from_secs(arguments.time),
        seed: arguments.seed,
        out: common.out.clone(),
        mode: common.mode(),
        binary: common.binary()?,
        mutant: arguments.mutant,
    };
    let run = carry_out(&options)?;
    tell(&run, &options.out);
    Ok(run.verdict.validity == Validity::Valid)
}

/// `suite`
pub(super) fn suite(only: &[String], seconds: Option<u64>, common: &Common) -> anyhow::Result<bool> {
    let selected = suite_runs(only)?;
    let mut passed = 0;
    for &(at, pair) in &selected {
        let out = common.out.join(format!("{:02}-{}", at + 1, pair.workload));
        let time = seconds.map_or(pair.time, Duration::from_secs);
        let pair = Pair { time, ..*pair };
        let mut options = common.options(&pair, SUITE_SEED + at as u64, out)?;
        // Without root what happens between hosts and to disks cannot be; what is left still proves something.
        options.nemeses.retain(|name| is_possible(name, options.mode));
        let mut run = carry_out(&options)?;
        tell(&run, &options.out);
        for _ in 1..LOOKS_MAX {
            if !is_only_late(&run) {
                break;
            }
            std::fs::remove_dir_all(&options.out)?;
            run = carry_out(&options)?;
            tell(&run, &options.out);
        }
        passed += usize::from(run.verdict.validity == Validity::Valid);
    }
    let failed = selected.len() - passed;
    let word = if failed == 0 { "ok" } else { "FAILED" };
    println!("test result: {word}. {passed} passed; {failed} failed; the reports are in {}", common.out.display());
    Ok(failed == 0)
}

/// The workload and the first fault, which identify a run of the suite.
fn run_name(pair: &Pair) -> String {
    let fault = pair.nemeses.first().unwrap_or(&"none");
    format!("{}:{fault}", pair.workload)
}

/// The runs of the suite that `only` names by workload or by [`run_name`], or all, each with its index, which decides its seed.
fn suite_runs(only: &[String]) -> anyhow::Result<Vec<(usize, &'static Pair)>> {
    let is_named = |pair: &Pair, name: &str| name == pair.workload || name == run_name(pair);
    let is_known = |name: &str| SUITE.iter().any(|pair| is_named(pair, name));
    if let Some(unknown) = only.iter().find(|name| !is_known(name)) {
        let names: Vec<String> = SUITE.iter().map(run_name).collect();
        bail!("the suite has no workload or run `{unknown}`; choose from {}", names.join(", "));
    }
    let is_selected = |pair: &Pair| only.is_empty() || only.iter().any(|name| is_named(pair, name));
    Ok(SUITE.iter().enumerate().filter(|(_, pair)| is_selected(pair)).collect())
}

/// Whether nothing is wrong but that service came back late, which a machine that is busy with something else does too.
fn is_only_late(run: &Run) -> bool {
    !run.verdict.anomalies.is_empty() && run.verdict.caught().is_none()
}

fn is_possible(name: &str, mode: Mode) -> bool {
    nemesis::by_name(name).is_some_and(|nemesis| {
        let needs = nemesis.needs();
        needs.available().is_ok() && (mode == Mode::Namespaces || !needs.namespaces)
    })
}

/// What earlier soaks into the same folder came to.
fn kept_lines(file: &Path) -> anyhow::Result<Vec<Line>> {
    match std::fs::read(file) {
        Ok(text) => serde_json::from_slice(&text).with_context(|| format!("cannot read {}", file.display())),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", file.display())),
    }
}

/// All workloads, or those that are named in `only`.
fn workloads(only: &[String]) -> anyhow::Result<Vec<String>> {
    let all = workload::all();
    let mut names: Vec<String> = all.iter().map(|one| one.name().to_owned()).collect();
    if let Some(unknown) = only.iter().find(|name| !names.contains(name)) {
        bail!("unknown workload '{unknown}'; available workloads: {}", names.join(", "));
    }
    names.retain(|name| only.is_empty() || only.contains(name));
    Ok(names)
}

/// `soak`: goes on where an earlier one into the same folder ended.
pub(super) fn soak(minutes: u64, seed: u64, time: u64, only: &[String], common: &Common) -> anyhow::Result<bool> {
    let workloads = workloads(only)?;
    let nemeses: Vec<String> = nemesis::all()
        .iter()
        .map(|one| one.name().to_owned())
        .filter(|name| is_possible(name, common.mode()))
        .collect();
    std::fs::create_dir_all(&common.out)?;
    let binary = common.binary()?;
    let digest = subject::claim(&common.out, &binary)?;
    println!("soaking {}, BLAKE3 {digest}", binary.display());
    let kept = common.out.join("lines.json");
    let mut lines = kept_lines(&kept)?;
    // Seeds that the folder has seen would only repeat what is known.
    let first = lines.iter().map(|line| line.seed + 1).max();
    let began = Instant::now();
    let mut all_valid = true;
    for seed in first.unwrap_or(seed).max(seed).. {
        if began.elapsed() >= Duration::from_secs(minutes * 60) {
            break;
        }
        let (workload, chosen) = rotation(seed, &workloads, &nemeses).context("no workload to run")?;
        let name = format!("{seed:05}-{workload}");
        let usual = if seed % 4 == 3 { 5 } else { 3 };
        let needed = chosen.iter().filter_map(|name| nemesis::by_name(name)).map(|nemesis| nemesis.needs().nodes_min);
        let pair =
            Pair { workload: "", nemeses: &[], nodes: needed.fold(usual, usize::max), time: Duration::from_secs(time) };
        let mut options = common.options(&pair, seed, common.out.join(&name))?;
        options.workload = workload.to_owned();
        options.nemeses = chosen;
        // Within an hour somebody may well build anew.
        subject::claim(&common.out, &binary)?;
        let run = carry_out(&options)?;
        tell(&run, &options.out);
        all_valid &= run.verdict.validity == Validity::Valid;
        lines.push(Line::of(&run, name));
        std::fs::write(&kept, serde_json::to_vec(&lines)?)?;
        std::fs::write(common.out.join("summary.md"), summary::markdown(&lines))?;
        std::fs::write(common.out.join("index.html"), summary::page("Soak", &lines))?;
        // What a run has left on disk is only of use when it went wrong.
        if run.verdict.validity == Validity::Valid {
            std::fs::remove_dir_all(options.out.join("nodes"))?;
        }
    }
    println!("{}", summary::markdown(&lines));
    Ok(all_valid)
}

/// `mutants`
pub(super) fn mutants(only: &[String], common: &Common) -> anyhow::Result<bool> {
    let mut missed = 0;
    for mutant in MUTANTS {
        if !only.is_empty() && !only.iter().any(|name| name == mutant.name) {
            continue;
        }
        let Some(pair) = &mutant.caught_by else {
            let caught = simulate::catches(mutant)?;
            missed += usize::from(caught.is_none());
            let verdict = if caught.is_some() { "caught" } else { "MISSED" };
            let by = caught.unwrap_or_else(|| "nothing".to_owned());
            println!("{verdict} {:<28} by {by}", mutant.name);
            continue;
        };
        let mut options = common.options(pair, 1, common.out.join(mutant.name))?;
        options.mutant = Some(mutant.name.to_owned());
        let run = carry_out(&options)?;
        let caught = run.verdict.caught();
        let by = caught.map_or("nothing", |anomaly| &anomaly.name);
        let verdict = if caught.is_some() { "caught" } else { "MISSED" };
        println!("{verdict} {:<28} by {by}", mutant.name);
        if caught.is_none() {
            tell(&run, &options.out);
            missed += 1;
        }
    }
    Ok(missed == 0)
}

/// `render`
pub(super) fn render(folder: &Path) -> anyhow::Result<bool> {
    let mut run = Run::read(folder)?;
    let workload = workload::by_name(&run.workload).with_context(|| format!("unknown workload '{}'", run.workload))?;
    judge_again(&mut run, &*workload);
    run.render(folder)?;
    tell(&run, folder);
    Ok(run.verdict.validity == Validity::Valid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_selected_suite_run_keeps_its_index() {
        assert_eq!(suite_runs(&[]).unwrap().len(), SUITE.len());
        assert_eq!(suite_runs(&["files".to_owned()]).unwrap(), [(8, &SUITE[8]), (18, &SUITE[18])]);
        assert!(suite_runs(&["file".to_owned()]).is_err());
    }

    #[test]
    fn each_suite_run_has_one_row_in_the_test_plan() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../node/tests/plan.tsv");
        let plan = std::fs::read_to_string(file).unwrap();
        let mut planned: Vec<Vec<usize>> = plan
            .lines()
            .filter_map(|line| line.strip_prefix("chaos:")?.split_whitespace().next())
            .map(|name| suite_runs(&[name.to_owned()]).unwrap())
            .map(|runs| runs.iter().map(|(at, _)| *at).collect())
            .collect();
        planned.sort();
        let all: Vec<Vec<usize>> = (0..SUITE.len()).map(|at| vec![at]).collect();
        assert_eq!(planned, all, "add a row `chaos:WORKLOAD:FAULT` to {file}");
    }
}
