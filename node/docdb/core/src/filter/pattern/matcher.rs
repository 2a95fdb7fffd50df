//! Chooses the engine for a pattern and runs it within the work budget.

use std::sync::Arc;

use super::linear::{self, Linear};
use super::machine::{Exhausted, Machine};
use super::program::Program;
use super::translate::Dialect;
use super::{Flags, MACHINE_STEPS, anchor, parse, refused, work};
use crate::error::Result;

#[derive(Debug, Clone)]
pub(super) enum Matcher {
    Linear(Linear, FinalNewline),
    Backtracking(Arc<Program>),
}

/// How a linear pattern is matched against a text that ends in a newline.
#[derive(Debug, Clone)]
pub(super) enum FinalNewline {
    /// As against any other text.
    Ordinary,
    /// The text is searched with and without the newline.
    Optional,
    /// By the backtracking machine.
    Exact(Arc<Program>),
}

impl Matcher {
    pub(super) fn compile(pattern: &str, flags: Flags, dialect: Dialect) -> Result<Self> {
        let expr = parse(pattern, flags, dialect)?;
        let is_pcre = dialect == Dialect::Pcre;
        let program = || {
            let program = if is_pcre { Program::new(&anchor::exact(&expr)) } else { Program::new(&expr) };
            program.map(Arc::new).map_err(refused)
        };
        let hir = if is_pcre { linear::hir_of(&anchor::simplified(&expr)) } else { linear::hir_of(&expr) };
        let Some(hir) = hir else {
            return program().map(Self::Backtracking);
        };
        let linear = Linear::new(&hir).map_err(refused)?;
        let final_newline = if is_pcre && anchor::needs_exact(&expr) {
            FinalNewline::Exact(program()?)
        } else if is_pcre && anchor::has_loose_end(&expr) {
            FinalNewline::Optional
        } else {
            FinalNewline::Ordinary
        };
        Ok(Self::Linear(linear, final_newline))
    }

    /// The approximate number of states and instructions.
    pub(super) fn size(&self) -> u64 {
        match self {
            Self::Linear(linear, FinalNewline::Exact(program)) => {
                linear.size().saturating_add(program.instructions.len() as u64)
            }
            Self::Linear(linear, _) => linear.size(),
            Self::Backtracking(program) => program.instructions.len() as u64,
        }
    }

    pub(super) fn is_match(&self, text: &str) -> Result<bool, Exhausted> {
        match (self, text.strip_suffix('\n')) {
            (Self::Backtracking(program), _) | (Self::Linear(_, FinalNewline::Exact(program)), Some(_)) => {
                backtrack(program, text)
            }
            (Self::Linear(linear, FinalNewline::Optional), Some(body)) => {
                Ok(search(linear, body)? || search(linear, text)?)
            }
            (Self::Linear(linear, _), _) => search(linear, text),
        }
    }
}

fn search(linear: &Linear, text: &str) -> Result<bool, Exhausted> {
    if work::spend(linear.cost(text)) { Ok(linear.is_match(text.as_bytes())) } else { Err(Exhausted) }
}

fn backtrack(program: &Program, text: &str) -> Result<bool, Exhausted> {
    let left = work::left();
    let mut machine = Machine::new(program, text, left.saturating_sub(MACHINE_STEPS));
    let found = machine.find(0);
    work::spend(left - machine.steps_left());
    Ok(found?.is_some())
}
