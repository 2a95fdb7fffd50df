//! Locates matches and their groups. It always uses the backtracking machine, which captures as PCRE does.

use std::ops::Range;

use super::machine::Machine;
use super::program::Program;
use super::translate::Dialect;
use super::{Flags, MACHINE_STEPS, anchor, charge_compilation, exceeded, parse, refused, work};
use crate::error::Result;

/// A regular expression compiled to report positions.
#[derive(Debug)]
pub(crate) struct Finder<'a> {
    pattern: &'a str,
    program: Program,
}

/// One match, in byte offsets.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) range: Range<usize>,
    /// `None` for a group that took no part in the match.
    pub(crate) groups: Vec<Option<Range<usize>>>,
}

impl<'a> Finder<'a> {
    /// Compiles `pattern` with the flags `i`, `m`, `s`, `x`.
    pub(crate) fn compile(pattern: &'a str, flags: &str) -> Result<Self> {
        let expr = parse(pattern, Flags::parse(flags)?, Dialect::Pcre)?;
        let program = Program::capturing(&anchor::exact(&expr)).map_err(refused)?;
        charge_compilation(pattern, program.instructions.len() as u64)?;
        Ok(Self { pattern, program })
    }

    /// The first match that starts at or after `from`, which must be a character boundary of `text`.
    pub(crate) fn find(&self, text: &str, from: usize) -> Result<Option<Found>> {
        let left = work::left();
        let setup = MACHINE_STEPS + self.program.slots as u64;
        let mut machine = Machine::new(&self.program, text, left.saturating_sub(setup));
        let range = machine.find(from);
        work::spend(left - machine.steps_left());
        let range = range.map_err(|_| exceeded(self.pattern))?;
        Ok(range.map(|range| Found { range, groups: machine.groups() }))
    }
}
