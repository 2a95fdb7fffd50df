//! Clients: in each burst they do a few operations of any workload, and record what they were told.

mod documents;
mod once;
mod transactions;

use std::collections::BTreeMap;
use std::ops::Range;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::Instant;

use super::histories::Workload;
use super::link::{Failure, Link};
use super::schema::pause;
use super::world::World;
use crate::history::{Event, Kind, Value};

/// A client.
pub(super) struct Client {
    id: u64,
    world: World,
    link: Link,
    random: StdRng,
    until: Instant,
    /// The last value seen in each register: what to compare with.
    seen: BTreeMap<i64, i64>,
    /// The `_id` and the number of the seat that it holds.
    seat: Option<(i64, i64)>,
    /// Whether it has made a bulk write.
    has_restocked: bool,
}

/// An operation that has been invoked.
struct Open {
    workload: Workload,
    f: &'static str,
    value: Value,
}

impl Client {
    /// A client that works until `until`.
    pub(super) fn new(id: u64, world: &World, until: Instant) -> Self {
        Self {
            id,
            world: world.clone(),
            link: Link::new(world, until),
            random: StdRng::seed_from_u64(world.draw(|random| random.random())),
            until,
            seen: BTreeMap::new(),
            seat: None,
            has_restocked: false,
        }
    }

    /// Works until its time is over, or the run has failed.
    pub(super) async fn run(mut self) {
        loop {
            tokio::time::sleep_until(self.world.in_burst_after(Instant::now())).await;
            for _ in 0..self.draw(1..3) {
                if Instant::now() >= self.until || self.world.judge(|judge| !judge.violations().is_empty()) {
                    return;
                }
                // The history has the outcome.
                let _: Result<(), Failure> = self.operate().await;
            }
        }
    }

    async fn operate(&mut self) -> Result<(), Failure> {
        match self.draw(0..24) {
            0..4 => self.read_register().await,
            4..6 => self.write_register().await,
            6 => self.swap_register().await,
            7..10 => self.append().await,
            10..12 => self.transfer().await,
            12 => self.read_accounts().await,
            13 => self.request(false).await,
            14 => self.request(true).await,
            15 => self.call().await,
            16..19 => self.change_seat().await,
            19 => self.find_seat().await,
            20 => self.check_seats().await,
            21 => self.change_index().await,
            22 => self.restock().await,
            _ => self.read_stock().await,
        }
    }

    /// After the faults: writes once, and then reads what each checker needs for a verdict.
    pub(super) async fn observe(mut self) -> Option<()> {
        self.request(true).await.ok()?;
        loop {
            let outcomes = [
                self.read_register().await,
                self.read_lists().await,
                self.read_accounts().await,
                self.read_marks().await,
                self.check_seats().await,
                self.read_stock().await,
            ];
            if outcomes.iter().all(Result::is_ok) {
                return Some(());
            }
            pause(self.until).await?;
        }
    }

    fn draw(&mut self, range: Range<i64>) -> i64 {
        self.random.random_range(range)
    }

    fn record(&self, workload: Workload, kind: Kind, f: &str, value: Value) {
        self.world.event(format_args!("c{} {workload:?} {kind:?} {f} {value}", self.id));
        let event = Event { index: 0, time: 0, kind, process: self.id, f: f.to_owned(), value, error: None };
        self.world.histories(|histories| histories.record(workload, event));
    }

    fn invoke(&self, workload: Workload, f: &'static str, value: Value) -> Open {
        self.record(workload, Kind::Invoke, f, value.clone());
        Open { workload, f, value }
    }

    /// Records the end of an operation that returns a value.
    fn complete(&self, open: Open, result: Result<Value, Failure>) -> Result<(), Failure> {
        let (kind, value, outcome) = match result {
            Ok(value) => (Kind::Ok, value, Ok(())),
            Err(Failure::Refused) => (Kind::Fail, open.value, Err(Failure::Refused)),
            Err(Failure::Unknown) => (Kind::Info, open.value, Err(Failure::Unknown)),
        };
        self.record(open.workload, kind, open.f, value);
        outcome
    }

    /// Records the end of a write.
    fn settle<T>(&self, open: Open, result: Result<T, Failure>) -> Result<(), Failure> {
        let result = result.map(|_| open.value.clone());
        self.complete(open, result)
    }
}

fn pair(key: i64, value: Value) -> Value {
    Value::List(vec![Value::Int(key), value])
}
