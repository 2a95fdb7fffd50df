//! The accumulator states of one group.

use bson::{RawBsonRef, RawDocument};

use super::{Accumulation, State, broken, spill_record};
use crate::error::Result;
use crate::limits::AGGREGATE_MEMORY_BYTES_MAX;
use crate::query::exceeded;
use crate::value::malformed;
use crate::value::writer::Writer;

/// Bytes that the percentile and N accumulators of one group may hold. Spilling does not help beyond this, because a
/// group is merged in memory.
const GROUP_BYTES_MAX: usize = AGGREGATE_MEMORY_BYTES_MAX;

/// The states of one group, in the order of its accumulations.
pub(in crate::aggregate) struct States<'p>(Vec<State<'p>>);

impl<'p> States<'p> {
    /// The states of an empty group with the key `id`.
    pub(in crate::aggregate) fn new(fields: &'p [Accumulation], id: RawBsonRef<'_>) -> Result<Self> {
        let mut states = Vec::with_capacity(fields.len());
        for field in fields {
            states.push(State::new(&field.operator, id)?);
        }
        Ok(Self(states))
    }

    /// Adds one document. Returns by how many bytes the states have grown.
    pub(in crate::aggregate) fn add(&mut self, fields: &[Accumulation], document: &RawDocument) -> Result<usize> {
        let mut grown = 0;
        for (state, field) in self.0.iter_mut().zip(fields) {
            grown += state.add(&field.argument, document)?;
        }
        if grown > 0 {
            self.check_size()?;
        }
        Ok(grown)
    }

    fn check_size(&self) -> Result<()> {
        let sizes = self.0.iter().map(|state| match state {
            State::Select(selection) => selection.peak_bytes(),
            State::Percentile(_, samples) => size_of_val(samples.as_slice()),
            _ => 0,
        });
        if sizes.sum::<usize>() > GROUP_BYTES_MAX {
            return Err(exceeded(
                &format!("the limit of {GROUP_BYTES_MAX} bytes for the values of one group"),
                "use smaller groups, a smaller 'n' or fewer percentile accumulators",
            ));
        }
        Ok(())
    }

    /// Appends the results.
    pub(in crate::aggregate) fn write(&mut self, fields: &[Accumulation], out: &mut Writer) -> Result<()> {
        for (state, field) in self.0.iter_mut().zip(fields) {
            state.write(field.name.as_bytes(), out)?;
        }
        Ok(())
    }

    /// Serializes the group as a document of `id` and the states. `out` is scratch space.
    pub(in crate::aggregate) fn record(&mut self, id: RawBsonRef<'_>, out: &mut Writer) -> Result<Vec<u8>> {
        out.begin();
        out.value(b"", id)?;
        for state in &mut self.0 {
            state.write_state(out)?;
        }
        Ok(spill_record(out))
    }

    /// Adds the [`record`](Self::record) of a later part of the input.
    pub(in crate::aggregate) fn merge(&mut self, record: &RawDocument) -> Result<()> {
        let mut written = record.iter().skip(1);
        for state in &mut self.0 {
            let (_, value) = written.next().ok_or_else(broken)?.map_err(malformed)?;
            state.merge(value)?;
        }
        self.check_size()
    }

    /// Bytes of the states of an empty group.
    pub(in crate::aggregate) fn size(fields: &[Accumulation]) -> usize {
        size_of::<Self>() + fields.len() * size_of::<State<'_>>()
    }
}
