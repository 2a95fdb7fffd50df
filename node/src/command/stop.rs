//! The requests to stop a node: signals, console events, and the end of standard input.

use std::io;
use std::path::PathBuf;

use tokio::sync::mpsc;

/// The reason of a supervisor's request. With any other, a person is waiting.
pub(super) const PLANNED: &str = "terminate";

/// Listens from its creation on, so that a request during a long start is not lost.
pub(super) struct StopRequests(mpsc::Receiver<&'static str>);

impl StopRequests {
    /// With `stops_on_eof`, the end of standard input is a request too. `config` is the node's configuration file.
    #[cfg_attr(unix, allow(unused_variables, clippy::needless_pass_by_value))]
    pub(super) fn listen(stops_on_eof: bool, config: Option<PathBuf>) -> io::Result<Self> {
        let (sender, receiver) = mpsc::channel(1);
        // A listener lives as long as the runtime: Windows ends a process at once for an event that nobody listens for.
        macro_rules! forward {
            ($listener:expr, $reason:expr) => {
                let (mut listener, sender) = ($listener?, sender.clone());
                tokio::spawn(async move {
                    while listener.recv().await.is_some() {
                        // One waiting request is enough.
                        let _ = sender.try_send($reason);
                    }
                });
            };
        }
        #[cfg(unix)]
        {
            use tokio::signal::unix::{SignalKind, signal};
            forward!(signal(SignalKind::interrupt()), "interrupt");
            forward!(signal(SignalKind::terminate()), PLANNED);
        }
        #[cfg(windows)]
        {
            use tokio::signal::windows;
            forward!(windows::ctrl_c(), "interrupt");
            forward!(windows::ctrl_break(), "break");
            forward!(windows::ctrl_close(), "console closed");
            forward!(windows::ctrl_shutdown(), "shutdown");
            if let Some(config) = config {
                let sender = sender.clone();
                tokio::spawn(async move {
                    yunbase_project::dev::stop_requested(&config).await;
                    let _ = sender.try_send("dev stop");
                });
            }
        }
        if stops_on_eof {
            // Not a blocking task, for which the runtime would wait when it is dropped.
            let thread = std::thread::Builder::new().name("stdin".to_owned());
            thread.spawn(move || {
                // An input that cannot be read has ended too.
                let _ = io::copy(&mut io::stdin(), &mut io::sink());
                let _ = sender.try_send("end of input");
            })?;
        }
        Ok(Self(receiver))
    }

    /// Waits for the next request, and returns its reason.
    pub(super) async fn next(&mut self) -> &'static str {
        self.0.recv().await.unwrap_or("runtime stopped")
    }
}
