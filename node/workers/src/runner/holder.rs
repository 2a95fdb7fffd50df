//! What keeps a function's instances from further calls after their own calls have been answered.

/// As `worker/js/holds.js` has observed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    /// Work or a timer that the call did not await.
    Work,
    /// Something open whose end cannot be recognized.
    Connection,
}

/// The held instances of one version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct HeldCounts {
    work: usize,
    connections: usize,
}

impl HeldCounts {
    pub(crate) fn of(&mut self, holder: Holder) -> &mut usize {
        match holder {
            Holder::Work => &mut self.work,
            Holder::Connection => &mut self.connections,
        }
    }

    /// The more frequent holder, unless most of the `busy` instances are running calls.
    pub(crate) fn main_holder(self, busy: usize) -> Option<Holder> {
        let holder = match self.connections >= self.work {
            true => Holder::Connection,
            false => Holder::Work,
        };
        (2 * (self.work + self.connections) >= busy.max(1)).then_some(holder)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_held_instances_do_not_explain_a_shortage() {
        let found = [(0, 0, 0), (1, 1, 5), (2, 1, 5), (1, 2, 5)]
            .map(|(work, connections, busy)| HeldCounts { work, connections }.main_holder(busy));
        assert_eq!(found, [None, None, Some(Holder::Work), Some(Holder::Connection)]);
    }
}
