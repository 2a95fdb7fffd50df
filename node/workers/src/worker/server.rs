//! The task of a worker that runs an HTTP server. It gives out leases and collects output; requests do not pass through it.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::{Duration, Instant};

use serde::Serialize;
use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::Worker;
use super::calls::{self, Calls};
use crate::call::{Completion, Reason, Version};
use crate::limits::{
    SERVER_AGE_MAX, SERVER_DRAIN_MAX, SERVER_LAST_LINES, SERVER_OUTPUT_EVERY, SERVER_SHORT_DRAIN, START_MAX,
};
use crate::runner::{Job, Place};
use crate::sandbox::Connector;
use crate::server::{Endpoint, Host, Lease};

/// What `js/server.js` needs.
#[derive(Serialize)]
pub(super) struct Settings {
    port: u16,
    variables: BTreeMap<&'static str, String>,
}

impl Settings {
    pub(super) fn of((host, connector): (&dyn Host, &Connector)) -> Self {
        Self { port: connector.port, variables: host.variables(START_MAX + SERVER_AGE_MAX + SERVER_DRAIN_MAX) }
    }
}

impl Worker {
    /// Answers `jobs` with leases until nobody sends there any more and all leases have ended, or until the server exits.
    pub(crate) async fn serve_requests(
        mut self,
        version: &Version,
        (host, connector): (&dyn Host, Connector),
        mut jobs: mpsc::Receiver<Job>,
        place: &Place,
    ) {
        let (started, (endpoint, mut releases)) = (Instant::now(), Endpoint::new(connector));
        let mut ticks = interval(SERVER_OUTPUT_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut drained = pin!(sleep(Duration::ZERO));
        let (mut leases, mut is_open, mut permit) = (0_usize, true, None);
        let has_exited = loop {
            // A node stops its runner after its ports, when only WebSockets still have leases.
            if !is_open && (leases == 0 || place.is_runner_stopping()) {
                break false;
            }
            let next = tokio::select! {
                message = self.link.receive() => match self.note(message, &mut Calls::default()) {
                    true => None,
                    false => break true,
                },
                job = jobs.recv(), if is_open => {
                    is_open = job.is_some();
                    if !is_open {
                        permit = place.permit_to_drain();
                        let time = permit.as_ref().map_or(SERVER_SHORT_DRAIN, |_| SERVER_DRAIN_MAX);
                        drained.as_mut().reset((Instant::now() + time).into());
                    }
                    job
                }
                Some(()) = releases.recv() => {
                    leases -= 1;
                    place.done()
                }
                _ = ticks.tick() => {
                    if !host.is_current() {
                        break false;
                    }
                    if started.elapsed() >= SERVER_AGE_MAX {
                        place.close();
                    }
                    self.report(host, None);
                    None
                }
                () = &mut drained, if !is_open => break false,
            };
            if let Some(mut job) = next {
                leases += 1;
                let lease = Lease { endpoint: endpoint.clone(), is_cold: job.queued < started };
                // If nobody waits for it, the lease is dropped and so released.
                if let Some((_, caller)) = job.request.take() {
                    drop(caller.send(lease));
                }
                job.answer(Ok(Completion::default()));
            }
        };
        match has_exited {
            true => place.crashed(),
            false => place.close(),
        }
        let how = self.end(&mut Calls::default(), !has_exited).await;
        let exit = has_exited.then(|| self.why_gone(how, version));
        self.report(host, exit.as_ref());
        drop(permit);
        jobs.close();
        while let Some(job) = jobs.recv().await {
            place.give_back(job);
        }
    }

    fn report(&mut self, host: &dyn Host, exit: Option<&Reason>) {
        let mut output = std::mem::take(&mut self.strays);
        output.merge(self.pipes.take());
        if !output.lines.is_empty() || output.cut_bytes > 0 || exit.is_some() {
            self.memory.look_again(&self.sandbox);
            let ended = calls::ended(output, Duration::ZERO, false, self.memory.kib);
            host.printed(ended, exit);
        }
    }

    /// `why` a server has not started, followed by the end of its output.
    pub(super) fn with_last_lines(&self, mut why: String) -> String {
        let lines = self.strays.lines.iter().map(|line| line.text.as_str());
        // The frames of a Node.js stack would push the error itself out.
        let lines = lines.filter(|text| !text.trim().is_empty() && !text.starts_with("    at "));
        let lines: Vec<&str> = lines.collect();
        for text in &lines[lines.len().saturating_sub(SERVER_LAST_LINES)..] {
            why.push('\n');
            why.push_str(&text[..text.floor_char_boundary(200)]);
        }
        why
    }
}
