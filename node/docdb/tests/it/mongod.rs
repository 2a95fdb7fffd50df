//! A differential test against MongoDB: both databases run the same random cases, and must return the same values with
//! the same types, or both return an error. `mongod/cases.grammar` describes the cases, and [`explained`] lists the
//! accepted differences.
//!
//! | Variable | Meaning |
//! |---|---|
//! | `YUNBASE_MONGOD` | Path of the `mongod` program. Required; `deploy/test` sets it. |
//! | `YUNBASE_SEED` | Seed of the cases. |
//! | `YUNBASE_CASES` | Number of cases. |
//! | `YUNBASE_CASE` | One case, as a failure prints it, to run instead of random ones. |

mod case;
mod difference;
mod explained;
mod grammar;
mod judge;
mod notation;
mod ours;
mod reduce;
mod report;
mod server;
mod theirs;
mod ties;

use std::env;

use case::Case;
use grammar::Grammar;
use judge::{Judge, Verdict};
use report::Report;

const SEED: u64 = 30;
const CASES: u64 = 30_000;
/// Cases that share documents and indexes. MongoDB takes far longer to create an index than to run a case.
const CASES_PER_FIXTURE: usize = 60;

/// Runs a case and records the verdict. Returns whether the databases agree.
fn run(judge: &mut Judge, case: &Case, report: &mut Report) -> bool {
    match judge.verdict(case) {
        Verdict::Same { is_refused, is_indexed } => {
            report.add_same(is_refused, is_indexed);
            return true;
        }
        Verdict::Explained(reason) => report.add_explained(reason),
        Verdict::Different(difference) => {
            report.add_difference(*difference, |found| reduce::reduce(judge, found));
        }
    }
    false
}

fn setting(name: &str, default: u64) -> u64 {
    env::var(name)
        .map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{name} must be a whole number, not {text:?}")))
}

#[test]
fn random_cases_give_what_mongod_gives() {
    let (seed, cases) = (setting("YUNBASE_SEED", SEED), setting("YUNBASE_CASES", CASES));
    let mut grammar = Grammar::load(seed);
    let mut judge = Judge::start();
    let mut report = Report::default();
    if let Ok(text) = env::var("YUNBASE_CASE") {
        run(&mut judge, &Case(notation::parse(&text)), &mut report);
    } else {
        while report.cases() < cases {
            let (fixture, requests) = grammar.fixture(CASES_PER_FIXTURE);
            // If the indexes admit different documents, every request would repeat that difference.
            if run(&mut judge, &fixture, &mut report) {
                for case in &requests {
                    run(&mut judge, case, &mut report);
                }
            }
        }
    }
    println!("YUNBASE_SEED={seed}: {report}");
    assert!(
        report.is_clean(),
        "yunbase differs from MongoDB with YUNBASE_SEED={seed}; set YUNBASE_CASE to a case above to run it alone"
    );
}
