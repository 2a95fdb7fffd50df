//! Runs a case on both databases and decides whether they agree.

use super::case::Case;
use super::difference::{Aspect, Difference};
use super::ours::Yunbase;
use super::theirs::Mongod;
use super::{explained, ties};

pub(super) enum Verdict {
    Same { is_refused: bool, is_indexed: bool },
    Explained(&'static str),
    Different(Box<Difference>),
}

pub(super) struct Judge {
    yunbase: Yunbase,
    mongod: Mongod,
}

impl Judge {
    pub(super) fn start() -> Self {
        Self { yunbase: Yunbase::default(), mongod: Mongod::start() }
    }

    pub(super) fn verdict(&mut self, case: &Case) -> Verdict {
        let (ours, is_indexed) = self.yunbase.answer(case);
        let theirs = self.mongod.answer(case);
        let same = Verdict::Same { is_refused: ours.is_err(), is_indexed };
        let Some(aspect) = Aspect::of(&ours, &theirs) else {
            return same;
        };
        let difference = Difference { case: case.clone(), aspect, ours, theirs };
        if ties::is_only_in_ties(&mut self.mongod, &difference) {
            return same;
        }
        if Aspect::of(&difference.ours, &self.mongod.unoptimized_answer(case)).is_none() {
            return Verdict::Explained(explained::OPTIMIZER);
        }
        match explained::reason(&difference) {
            Some(reason) => Verdict::Explained(reason),
            None => Verdict::Different(Box::new(difference)),
        }
    }
}
