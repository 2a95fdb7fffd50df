//! Asks the cluster to check or activate uploaded functions, and finds out which of them a refusal is about.

use std::path::PathBuf;

use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::{FailureKind, RefusedFunction};
use yunbase_base::functions::limits::DEPLOYED_MAX;
use yunbase_client::functions::{Deployed, DeployedFunction, Functions};
use yunbase_client::{Error, ErrorKind};

use super::broken::Broken;
use super::deployed::conflict;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::language::translated;
use yunbase_cli::say;

/// A function that differs from its live version.
pub(super) struct Due {
    pub(super) request: DeployedFunction,
    pub(super) folder: PathBuf,
}

/// The functions of one deploy on their way to being live.
pub(super) struct Activation {
    pub(super) functions: Functions,
    pub(super) skips_broken: bool,
    pub(super) due: Vec<Due>,
    pub(super) broken: Vec<Broken>,
    /// Whether a request may have taken effect, or may still be running.
    pub(super) is_unknown: bool,
}

impl Activation {
    /// Whether the functions are too many for one atomic request.
    pub(super) fn is_split(&self) -> bool {
        self.due.len() > DEPLOYED_MAX
    }

    /// Activates the due functions, or only checks them. Those that the cluster refuses move to `broken`; unless such
    /// functions are skipped, the others are then only checked.
    pub(super) async fn submit(&mut self, dry_run: bool) -> Result<Deployed, CliError> {
        let mut answers = Deployed::default();
        let mut done = 0;
        while done < self.due.len() {
            let batch = self.due[done..].iter().take(DEPLOYED_MAX);
            let batch: Vec<DeployedFunction> = batch.map(|due| due.request.clone()).collect();
            let dry_run = dry_run || (!self.skips_broken && !self.broken.is_empty());
            match self.functions.deploy(batch.clone(), dry_run).await {
                Ok(answer) => {
                    done += batch.len();
                    answers.functions.extend(answer.functions);
                    answers.warnings.extend(answer.warnings);
                    answers.no_node_runs = answer.no_node_runs;
                }
                Err(error) if is_invalid(&error) => self.set_aside(&batch, error).await?,
                Err(error) => return Err(self.explained(error, &batch).await),
            }
        }
        Ok(answers)
    }

    /// Checks by itself each function that a refusal names. Fails if none is at fault alone, as when two have the same path.
    async fn set_aside(&mut self, batch: &[DeployedFunction], refusal: Error) -> Result<(), CliError> {
        let named = refused_functions(&refusal);
        let is_named = |one: &DeployedFunction| named.iter().any(|function| function.name == one.name);
        let names_any = batch.iter().any(is_named);
        let before = self.broken.len();
        for suspect in batch.iter().filter(|one| !names_any || is_named(one)) {
            let checked = match batch.len() {
                1 => Err(refusal.clone()),
                _ => self.functions.deploy(vec![suspect.clone()], true).await,
            };
            let error = match checked {
                Ok(_) => continue,
                Err(error) if is_invalid(&error) => error,
                Err(error) => return Err(self.explained(error, batch).await),
            };
            let reason = error.message().to_owned();
            let fault = refused_functions(&error).into_iter().find_map(|function| function.fault);
            let exit = CliError::from(error).exit;
            for due in self.due.extract_if(.., |due| due.request.name == suspect.name) {
                let error = CliError::new(exit, &reason);
                self.broken.push(Broken::new(&suspect.name, &due.folder, error).with_fault(fault.clone()));
            }
        }
        match self.broken.len() > before {
            true => Ok(()),
            false => Err(refusal.into()),
        }
    }

    /// A refusal because of a concurrent deploy says whose that was.
    async fn explained(&mut self, error: Error, batch: &[DeployedFunction]) -> CliError {
        if error.is_unknown() {
            self.is_unknown = true;
            let message = say!(
                "{}; deploy again (functions that are already live are not affected)",
                "{}；请重新部署（已生效的云函数不受影响）",
                translated(&error)
            );
            return CliError::new(CliError::from(error).exit, message);
        }
        if error.kind() == ErrorKind::Refused
            && let Ok(live) = self.functions.list().await
        {
            let overtaken = live.iter().find_map(|live| {
                let asked = batch.iter().find(|asked| asked.name == live.name)?;
                let version = live.version.as_ref()?;
                (version.number != asked.base).then(|| conflict(&live.name, version))
            });
            if let Some(message) = overtaken {
                return CliError::new(Exit::Conflict, message);
            }
        }
        error.into()
    }
}

fn refused_functions(refusal: &Error) -> Vec<RefusedFunction> {
    match FailureKind::from_json(refusal.kind_json()) {
        Some(FailureKind::FunctionsRefused(functions)) => functions,
        _ => Vec::new(),
    }
}

fn is_invalid(error: &Error) -> bool {
    error.code() == ErrorCode::InvalidParam && !error.is_unknown()
}
