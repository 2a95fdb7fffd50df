//! The budget for retries. A phone makes too few calls to keep one, so the node does, and tells each refused client whether to retry.

/// This many served requests pay for one retry.
const RETRY_COST: i32 = 10;
/// Bounds both savings and debt, so that neither a calm day nor a bad minute decides what happens in the next overload.
const BALANCE_MAX: i32 = 500 * RETRY_COST;

/// Who has been refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refused {
    /// An earlier attempt may have taken effect, and only a retry can tell. It is granted even on credit.
    Repetition,
    /// A user who was just served, and may be in the middle of a purchase.
    ActiveUser,
    /// Gets a retry only while half of the budget is left for the others.
    Newcomer,
}

/// The balance, in served requests.
#[derive(Debug, Default)]
pub(super) struct RetryBudget(i32);

impl RetryBudget {
    pub(super) fn served(&mut self) {
        self.0 = BALANCE_MAX.min(self.0 + 1);
    }

    /// Pays for a retry, if there is to be one.
    pub(super) fn grants(&mut self, refused: Refused) -> bool {
        let is_granted = match refused {
            Refused::Repetition => true,
            Refused::ActiveUser => self.0 >= RETRY_COST,
            Refused::Newcomer => self.0 >= BALANCE_MAX / 2,
        };
        if is_granted {
            self.0 = (self.0 - RETRY_COST).max(-BALANCE_MAX);
        }
        is_granted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_are_a_tenth_of_the_served_requests_and_repetitions_go_first() {
        let mut budget = RetryBudget::default();
        assert!(!budget.grants(Refused::ActiveUser) && budget.grants(Refused::Repetition));
        (0..100).for_each(|_| budget.served());
        assert!(!budget.grants(Refused::Newcomer));
        assert_eq!((0..100).filter(|_| budget.grants(Refused::ActiveUser)).count(), 9);

        (0..100_000).for_each(|_| budget.served());
        let mut granted = |refused| (0..1000).filter(|_| budget.grants(refused)).count();
        assert_eq!([granted(Refused::Newcomer), granted(Refused::ActiveUser)], [251, 249]);
    }
}
