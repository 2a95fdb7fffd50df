//! Keeps a worker's charge against the memory budget up to date, also during a long call and between calls.

use std::sync::{Arc, Weak};

use super::Worker;
use crate::activity::{Activity, Doing};
use crate::limits::MEMORY_LOOK_EVERY;
use crate::runner::Charge;
use crate::sandbox::Gauge;

/// A worker that does nothing is measured only at every such look.
const IDLE_LOOKS: u32 = 5;

impl Worker {
    /// From now on `charge` follows its memory, until it is dropped. An earlier charge is returned.
    pub(crate) fn charge_to(&mut self, charge: Charge) {
        let charge = Arc::downgrade(self.charge.insert(Arc::new(charge)));
        let (gauge, activity) = (self.sandbox.gauge(), self.activity().clone());
        self.ways.spawn(follow(charge, gauge, activity));
    }

    pub(crate) fn charge(&self) -> Weak<Charge> {
        self.charge.as_ref().map(Arc::downgrade).unwrap_or_default()
    }
}

async fn follow(charge: Weak<Charge>, gauge: Gauge, activity: Arc<Activity>) {
    let (mut computed, mut skipped) = (None, 0);
    loop {
        yunbase_jobs::pause(MEMORY_LOOK_EVERY).await;
        let Some(charge) = charge.upgrade() else {
            return;
        };
        let before = computed.replace(activity.counters().computed);
        skipped += 1;
        if before != computed || activity.doing() == Doing::Computing || skipped >= IDLE_LOOKS {
            charge.set_kib(gauge.private_kib());
            skipped = 0;
        }
    }
}
