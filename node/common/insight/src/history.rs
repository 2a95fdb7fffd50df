//! Metrics history at several resolutions. Steps are aligned to the clock, so that the steps of all nodes match. Short
//! steps are retained briefly and long steps for longer.

use std::collections::VecDeque;
use std::ops::Range;

use prost::Message as _;
use yunbase_net::peer_proto::Figures;

/// How many steps of one length are kept.
#[derive(Debug, PartialEq, Eq)]
pub struct Tier {
    pub step_ms: i64,
    pub(crate) steps: usize,
}

impl Tier {
    /// The retention period.
    pub(crate) fn retention_ms(&self) -> i64 {
        self.step_ms * self.steps as i64
    }
}

/// The finest tier that covers `back_ms`, or else the coarsest.
pub(crate) fn covering_tier(tiers: &'static [Tier], back_ms: i64) -> &'static Tier {
    let covering_tier = tiers.iter().find(|tier| tier.retention_ms() >= back_ms);
    covering_tier.unwrap_or(&tiers[tiers.len() - 1])
}

/// Steps of all lengths.
pub(crate) struct History(Vec<Steps>);

/// Steps of one length.
struct Steps {
    tier: &'static Tier,
    /// Each with its number since 1970, ascending. Encoded: most figures of most steps are small or zero.
    ended: VecDeque<(i64, Box<[u8]>)>,
    /// The current step.
    open: Option<(i64, Figures)>,
}

impl History {
    pub(crate) fn new(tiers: &'static [Tier]) -> Self {
        let steps = tiers.iter().map(|tier| Steps { tier, ended: VecDeque::new(), open: None });
        Self(steps.collect())
    }

    /// Changes the figures of the moment `at_ms`.
    pub(crate) fn update(&mut self, at_ms: i64, change: impl Fn(&mut Figures)) {
        for steps in &mut self.0 {
            change(steps.at(at_ms));
        }
    }

    /// Calls `take` with the start time and figures of each `step_ms` step that starts in `span`.
    pub(crate) fn each(&self, step_ms: i64, span: &Range<i64>, mut take: impl FnMut(i64, &Figures)) {
        let Some(steps) = self.0.iter().find(|steps| steps.tier.step_ms == step_ms) else {
            return;
        };
        let begins = |number: i64| Some(number * step_ms).filter(|at_ms| span.contains(at_ms));
        for (number, encoded) in &steps.ended {
            if let Some(at_ms) = begins(*number)
                && let Ok(figures) = Figures::decode(&**encoded)
            {
                take(at_ms, &figures);
            }
        }
        if let Some((number, figures)) = &steps.open
            && let Some(at_ms) = begins(*number)
        {
            take(at_ms, figures);
        }
    }
}

impl Steps {
    fn at(&mut self, at_ms: i64) -> &mut Figures {
        let number = at_ms.div_euclid(self.tier.step_ms);
        // A late sample counts in the open step. If it is more than one step late, the clock has gone back: discard the steps that
        // are now in the future.
        if self.open.take_if(|(open, _)| number + 1 < *open).is_some() {
            self.ended.retain(|(ended, _)| *ended < number);
        }
        if let Some((ended, figures)) = self.open.take_if(|(open, _)| *open < number) {
            if self.ended.len() >= self.tier.steps {
                self.ended.pop_front();
            }
            self.ended.push_back((ended, figures.encode_to_vec().into_boxed_slice()));
        }
        let open = self.open.get_or_insert_with(|| (number, Figures::default()));
        &mut open.1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIERS: &[Tier] = &[Tier { step_ms: 10, steps: 3 }, Tier { step_ms: 100, steps: 2 }];

    fn kept(history: &History, step_ms: i64) -> Vec<(i64, u64)> {
        let mut kept = Vec::new();
        history.each(step_ms, &(0..i64::MAX), |at_ms, figures| {
            kept.push((at_ms, figures.reads));
        });
        kept
    }

    fn read_at(history: &mut History, times: impl IntoIterator<Item = i64>) {
        for at_ms in times {
            history.update(at_ms, |figures| figures.reads += 1);
        }
    }

    #[test]
    fn short_steps_are_forgotten_and_long_ones_have_them_all() {
        let mut history = History::new(TIERS);
        read_at(&mut history, 1_000..1_250);
        assert_eq!(kept(&history, 10), [(1_210, 10), (1_220, 10), (1_230, 10), (1_240, 10)]);
        assert_eq!(kept(&history, 100), [(1_000, 100), (1_100, 100), (1_200, 50)]);
        read_at(&mut history, [1_300]);
        assert_eq!(kept(&history, 100), [(1_100, 100), (1_200, 50), (1_300, 1)]);
        let mut within = 0;
        history.each(10, &(1_230..1_240), |_, figures| within += figures.reads);
        assert_eq!(within, 10);
    }

    #[test]
    fn a_clock_that_goes_back_takes_what_was_ahead_of_it_away() {
        let mut history = History::new(TIERS);
        read_at(&mut history, [100, 110, 120]);
        // Late sample.
        read_at(&mut history, [119]);
        assert_eq!(kept(&history, 10), [(100, 1), (110, 1), (120, 2)]);
        read_at(&mut history, [105]);
        assert_eq!(kept(&history, 10), [(100, 1)]);
        assert_eq!(kept(&history, 100), [(100, 5)]);
    }

    #[test]
    fn the_shortest_steps_that_go_back_far_enough_are_chosen() {
        for (back_ms, step_ms) in [(0, 10), (30, 10), (31, 100), (200, 100), (9_999, 100)] {
            assert_eq!(covering_tier(TIERS, back_ms).step_ms, step_ms, "{back_ms}");
        }
    }
}
