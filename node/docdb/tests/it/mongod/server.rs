//! A private `mongod` process and a minimal `OP_MSG` client for it.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use bson::error::ErrorKind;
use bson::{Document, doc};
use tempfile::TempDir;

const OP_MSG: i32 = 2013;
/// The error code that stands for a reply whose text is not UTF-8. MongoDB has no negative codes.
pub(super) const INVALID_UTF8: i32 = -1;
/// The message header, the flags, and the kind of the only section.
const PREFIX_BYTES: usize = 21;
/// The longest wait for the server to start or to reply.
const TIMEOUT: Duration = Duration::from_secs(120);

struct Process {
    child: Child,
    folder: TempDir,
}

impl Process {
    fn last_log_lines(&self) -> String {
        let log = fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        lines[lines.len().saturating_sub(10)..].join("\n")
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub(super) struct Server {
    process: Process,
    stream: TcpStream,
}

impl Server {
    pub(super) fn start() -> Self {
        let program = std::env::var_os("YUNBASE_MONGOD")
            .expect("YUNBASE_MONGOD must be the path of mongod; `deploy/test` installs it");
        let folder = tempfile::tempdir().unwrap();
        let address = TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr()).unwrap();
        let child = Command::new(&program)
            .args(["--bind_ip", "127.0.0.1", "--nounixsocket", "--quiet"])
            .args(["--port", &address.port().to_string()])
            .args(["--wiredTigerCacheSizeGB", "0.25"])
            .args(["--setParameter", "enableTestCommands=1"])
            .arg("--dbpath")
            .arg(folder.path())
            .stdout(File::create(folder.path().join("log")).unwrap())
            .spawn()
            .unwrap_or_else(|error| panic!("cannot start {}: {error}", program.display()));
        let mut process = Process { child, folder };
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Ok(stream) = TcpStream::connect(address) {
                stream.set_nodelay(true).unwrap();
                stream.set_read_timeout(Some(TIMEOUT)).unwrap();
                return Self { process, stream };
            }
            assert!(
                process.child.try_wait().unwrap().is_none() && Instant::now() < deadline,
                "mongod did not start:\n{}",
                process.last_log_lines()
            );
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Sends a command and returns the reply, which may report an error.
    pub(super) fn command(&mut self, database: &str, mut command: Document) -> Document {
        command.insert("$db", database);
        self.exchange(&command).unwrap_or_else(|error| {
            let log = self.process.last_log_lines();
            panic!("mongod did not reply to {command}: {error}\n{log}")
        })
    }

    fn exchange(&mut self, command: &Document) -> io::Result<Document> {
        let body = command.to_vec().map_err(io::Error::other)?;
        let length = (PREFIX_BYTES + body.len()) as i32;
        let mut message = [length, 0, 0, OP_MSG, 0].map(i32::to_le_bytes).concat();
        message.push(0);
        message.extend(body);
        self.stream.write_all(&message)?;
        self.stream.read_exact(&mut [0; PREFIX_BYTES])?;
        // The whole reply is read before it is parsed, so the connection stays usable.
        match Document::from_reader(&mut self.stream) {
            Err(error) if matches!(error.kind, ErrorKind::Utf8Encoding { .. }) => {
                Ok(doc! { "code": INVALID_UTF8, "errmsg": "the reply contains invalid UTF-8" })
            }
            reply => reply.map_err(io::Error::other),
        }
    }
}
