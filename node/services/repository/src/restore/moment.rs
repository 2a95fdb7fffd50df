//! Finds a moment in a timeline whose clock may have been wrong.
//!
//! A clock that is wrong for a while passes some times twice, and leaps over as many. If a moment occurs twice, the passage
//! in which it falls into such a leap is the wrong one. If that does not decide, the later passage is taken, which loses nothing.

use futures::StreamExt as _;
use yunbase_base::clock::now_ms;
use yunbase_docdb_core::Position;

use crate::chain::Chain;
use crate::error::{Error, Result, shown};
use crate::format::TakenBy;
use crate::order::{CLOCK_SLACK_MS, is_later};

/// Follows all changes.
pub(super) const END: Position = Position { log_index: u64::MAX, op: u32::MAX };

/// Where a moment is.
pub(super) struct Moment<'a> {
    pub(super) chain: &'a Chain,
    /// The changes before it precede the moment, whatever their times.
    pub(super) dated_from: Position,
    /// Whether a wrong clock allows another reading.
    pub(super) is_uncertain: bool,
}

impl<'a> Moment<'a> {
    pub(super) fn plain(chain: &'a Chain) -> Self {
        Self { chain, dated_from: Position::default(), is_uncertain: false }
    }
}

/// A part of a backup in which the clock was not set back.
#[derive(Clone, Copy)]
struct Passage {
    /// The number of the backup.
    backup: usize,
    start: Position,
    first_ms: i64,
    last_ms: i64,
    /// Its times on both sides of the moment.
    before_ms: i64,
    after_ms: Option<i64>,
}

/// The passages of consecutive backups, as they concern one moment.
struct Passages {
    at_ms: i64,
    all: Vec<Passage>,
}

impl Passages {
    fn begin(&mut self, backup: usize, start: Position, ms: i64) {
        self.all.push(Passage {
            backup,
            start,
            first_ms: ms,
            last_ms: ms,
            before_ms: ms,
            after_ms: (ms > self.at_ms).then_some(ms),
        });
    }

    fn add(&mut self, position: Position, ms: i64) {
        let Some(last) = self.all.last_mut() else {
            return;
        };
        if is_later(last.last_ms, ms) {
            let backup = last.backup;
            return self.begin(backup, position, ms);
        }
        last.last_ms = last.last_ms.max(ms);
        if last.after_ms.is_none() {
            match ms > self.at_ms {
                true => last.after_ms = Some(ms),
                false => last.before_ms = ms,
            }
        }
    }

    /// Ends a backup. `until_ms` is the latest time that it saw, which may be that of an earlier passage.
    fn end(&mut self, backup: usize, until_ms: i64) {
        let mut earlier = self.all.iter().rev().skip(1).take_while(|one| one.backup == backup);
        if earlier.all(|one| is_later(until_ms, one.last_ms)) {
            self.add(END, until_ms);
        }
    }

    /// The passage that has the moment, and whether another one has it too.
    fn choose(&self) -> Option<(Passage, bool)> {
        let at_ms = self.at_ms;
        let mut begun = self.all.iter().copied().filter(|one| one.first_ms <= at_ms);
        let (mut chosen, mut is_twice) = (begun.next()?, false);
        for later in begun {
            if chosen.last_ms <= at_ms || !is_later(chosen.last_ms, later.first_ms) {
                chosen = later;
                continue;
            }
            let repeated_ms = chosen.last_ms - later.first_ms;
            let leaps = |one: Passage| one.after_ms.unwrap_or(at_ms) - one.before_ms >= repeated_ms / 10 * 9;
            is_twice = true;
            if leaps(chosen) || !leaps(later) {
                chosen = later;
            }
        }
        Some((chosen, is_twice))
    }
}

/// The backups to search, oldest first: only `best`, unless the clock of its timeline was set back.
fn to_search<'a>(chains: &'a [Chain], best: &'a Chain, at_ms: i64) -> Vec<&'a Chain> {
    let is_continuous = |chain: &Chain| chain.lineage.taken_by != TakenBy::Command;
    let own = chains.iter().filter(|one| one.shares_timeline(best) && is_continuous(one));
    let own: Vec<&Chain> = own.skip_while(|one| !(one.head.from_ms..=one.head.until_ms).contains(&at_ms)).collect();
    let (mut found, mut next_ms, mut was_set_back) = (Vec::new(), now_ms(), false);
    for chain in own.into_iter().rev() {
        let is_ahead = is_later(chain.head.until_ms, next_ms);
        if is_ahead || chain.head.from_ms <= at_ms {
            found.push(chain);
        }
        was_set_back |= is_ahead;
        next_ms = next_ms.min(chain.head.from_ms);
    }
    found.reverse();
    match was_set_back && is_continuous(best) {
        true => found,
        false => vec![best],
    }
}

/// Locates `at_ms` in the timeline of `best`, the newest backup whose period contains it.
pub(super) async fn locate<'a>(chains: &'a [Chain], best: &'a Chain, at_ms: i64) -> Result<Moment<'a>> {
    let searched = to_search(chains, best, at_ms);
    if searched.len() == 1 && at_ms >= best.head.until_ms {
        return Ok(Moment::plain(best));
    }
    let mut passages = Passages { at_ms, all: Vec::new() };
    for (backup, chain) in searched.iter().enumerate() {
        let head = &chain.head;
        passages.begin(backup, Position::default(), head.from_ms);
        let mut reads = chain.read(chain.links().await?);
        while let Some(events) = reads.next().await {
            // The restore itself reports a damaged segment.
            for event in events.or_else(|error| error.into_damage().map(|_| Vec::new()))? {
                if event.position > head.consistent && event.position <= head.whole {
                    passages.add(event.position, event.at_ms);
                }
            }
        }
        passages.end(backup, head.until_ms);
    }
    let Some((passage, is_twice)) = passages.choose() else {
        return Ok(Moment::plain(best));
    };
    let (chain, now_ms) = (searched[passage.backup], now_ms());
    let precedes_future = passage.after_ms.is_some_and(|ms| is_later(ms, now_ms));
    // Whatever is dated in the future was written before the present.
    if precedes_future && (at_ms - now_ms).abs() <= CLOCK_SLACK_MS {
        return Ok(Moment { chain: searched[searched.len() - 1], dated_from: END, is_uncertain: true });
    }
    if chain.head.until_ms < at_ms {
        return Err(Error::NotFound(format!(
            "no backup of environment `{}` contains {}, except one whose clock was ahead; the nearest restorable moment is {}",
            chain.env,
            shown(at_ms),
            shown(chain.head.until_ms)
        )));
    }
    Ok(Moment { chain, dated_from: passage.start, is_uncertain: is_twice || precedes_future })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each backup lists minutes: its beginning, its changes and its end. Returns the backup and the change at which the
    /// chosen passage starts, and whether the moment occurs twice.
    fn chosen(backups: &[&[i64]], at: i64) -> (usize, u64, bool) {
        let ms = |minute: i64| minute * 60_000;
        let mut passages = Passages { at_ms: ms(at), all: Vec::new() };
        for (backup, minutes) in backups.iter().enumerate() {
            let last = minutes.len() - 1;
            passages.begin(backup, Position::default(), ms(minutes[0]));
            for (log_index, minute) in (1..).zip(&minutes[1..last]) {
                passages.add(Position { log_index, op: 0 }, ms(*minute));
            }
            passages.end(backup, ms(minutes[last]));
        }
        let (passage, is_twice) = passages.choose().unwrap();
        (passage.backup, passage.start.log_index, is_twice)
    }

    #[test]
    fn after_a_clock_that_was_ahead_the_later_passage_has_the_moment() {
        let one: &[&[i64]] = &[&[1000, 1010, 1490, 1015, 1020, 1490]];
        assert_eq!(chosen(one, 1012), (0, 0, false));
        assert_eq!([1017, 1030, 1400].map(|at| chosen(one, at)), [(0, 3, true); 3]);
        let two: &[&[i64]] = &[&[1000, 1010, 1490, 1490], &[1015, 1020, 3000]];
        assert_eq!(chosen(two, 1012), (0, 0, false));
        assert_eq!([1017, 1400].map(|at| chosen(two, at)), [(1, 0, true); 2]);
        assert_eq!(chosen(two, 2000), (1, 0, false));
    }

    #[test]
    fn after_a_clock_that_was_behind_the_earlier_passage_keeps_its_moments() {
        let one: &[&[i64]] = &[&[1000, 1005, 1010, 531, 1015, 1020]];
        assert_eq!(chosen(one, 1007), (0, 0, true));
        assert_eq!(chosen(one, 1012), (0, 3, false));
        let two: &[&[i64]] = &[&[1000, 1005, 1010, 1010], &[531, 531, 1015, 1020]];
        assert_eq!(chosen(two, 1007), (0, 0, true));
        assert_eq!(chosen(two, 1017), (1, 0, false));
    }
}
