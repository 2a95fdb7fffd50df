//! Converts functions, versions and calls between protocol messages and internal types.

use tonic::{Code as Class, Status};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids::adopt_request_id;
use yunbase_net::status::with_kind;
use yunbase_protocol::proto;
use yunbase_protocol::status::failed;
use yunbase_workers::Level;
use yunbase_workers::package::{Edits, SourceFiles};

use crate::config::{check_name, config_of, refused};
use crate::deploy::{Code, Deployment, SourceDeployment, Warnings};
use crate::packages::NewCode;
use crate::record::{LogRecord, Missed, VersionConfig, VersionRecord};
use crate::timers;

/// Next times of a timer that are shown.
const NEXT_TIMES: usize = 3;
/// Bytes of a zip file: as JSON, in base64, it has to fit into a message too.
const ZIP_BYTES_MAX: usize = 10 << 20;
/// Maximum path characters in a message.
const PATH_SHOWN_MAX: usize = 200;
/// Longest request id.
const REQUEST_ID_BYTES_MAX: usize = 128;

/// A function to be deployed.
pub(super) fn deployment(requested: proto::DeployedFunction) -> Result<Deployment, Failure> {
    check_name(&requested.name)?;
    let config = requested.config.unwrap_or_default();
    Ok(Deployment {
        config: config_of(&requested.name, config)?,
        code: match requested.package_path.is_empty() {
            true => Code::Live,
            false => Code::File { path: requested.package_path, version: requested.package_version },
        },
        name: requested.name,
        variables: requested.variables.into_iter().collect(),
        replaces_variables: requested.replaces_variables,
        base: signed(requested.base),
        force: requested.force,
    })
}

/// A deployment from uploaded source.
pub(super) fn source_deployment(requested: proto::DeploySourceRequest) -> Result<SourceDeployment, Failure> {
    let is_edited = !requested.files.is_empty() || !requested.removed.is_empty();
    let code = match (requested.zip.len(), is_edited) {
        (0, false) => None,
        (0, true) => Some(NewCode::Edits(Edits {
            written: requested.files.into_iter().map(written).collect::<Result<_, _>>()?,
            removed: requested.removed,
        })),
        (_, true) => {
            let message = "a zip file replaces all files; send either a zip file or file changes, not both";
            return Err(refused(message));
        }
        (bytes, false) if bytes > ZIP_BYTES_MAX => {
            let message = format!(
                "the zip file is {bytes} bytes; the limit per request is {ZIP_BYTES_MAX}; use `yunbase fn deploy` for larger packages"
            );
            let code = ErrorCode::ExceedRequestSizeLimit;
            return Err(Failure::new(code, message, Retry::Never));
        }
        (_, false) => Some(NewCode::Zip(requested.zip)),
    };
    Ok(SourceDeployment {
        name: requested.name,
        code,
        config: requested.config,
        base: signed(requested.base),
        force: requested.force,
    })
}

/// The path and content of a file to write. A file that was listed without text is rejected: writing would empty it.
fn written(file: proto::SourceFile) -> Result<(String, Vec<u8>), Failure> {
    match file.text {
        Some(text) => Ok((file.path, text.into_bytes())),
        None => Err(refused(format!(
            "the file {:?} has no text; omit unchanged files",
            file.path.chars().take(PATH_SHOWN_MAX).collect::<String>()
        ))),
    }
}

/// The files of a version.
pub(super) fn shown_source(number: i64, source: SourceFiles) -> proto::FunctionSourceResponse {
    let count = |count: u64| u32::try_from(count).unwrap_or(u32::MAX);
    let files =
        source.files.into_iter().map(|file| proto::SourceFile { path: file.path, bytes: file.bytes, text: file.text });
    proto::FunctionSourceResponse {
        number: unsigned(number),
        files: files.collect(),
        installed_files: count(source.installed_files),
        installed_bytes: source.installed_bytes,
        more_files: count(source.more_files),
    }
}

/// Validates the caller's request id. Replacing an invalid one would make a retry run the call again.
pub(super) fn request_id(requested: &str) -> Result<String, Failure> {
    let adopted = adopt_request_id(Some(requested), REQUEST_ID_BYTES_MAX);
    match adopted == requested {
        true => Ok(adopted),
        false => Err(refused(format!(
            "invalid request id: use at most {REQUEST_ID_BYTES_MAX} letters, digits, `-`, `_`, `.` and `:`"
        ))),
    }
}

fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

fn unsigned(value: i64) -> u64 {
    u64::try_from(value).unwrap_or(0)
}

fn small(value: i64) -> u32 {
    u32::try_from(value).unwrap_or(u32::MAX)
}

pub(super) fn shown_version(version: VersionRecord, now_ms: i64) -> proto::FunctionVersion {
    proto::FunctionVersion {
        number: unsigned(version.number),
        digest: version.digest,
        bytes: unsigned(version.size),
        files: small(version.files),
        config: Some(shown_config(version.config, now_ms)),
        created_at_ms: version.created_at_ms,
        created_by: version.created_by,
    }
}

fn shown_config(config: VersionConfig, now_ms: i64) -> proto::FunctionConfig {
    let timers = config.timers.into_iter().map(|timer| proto::TimerTrigger {
        next_ms: timers::next(&timer, now_ms, NEXT_TIMES),
        name: timer.name,
        cron: timer.cron,
        time_zone: timer.time_zone,
        missed: match timer.missed {
            Missed::Skip => "skip".to_owned(),
            Missed::Once => "once".to_owned(),
        },
        message: timer.message,
    });
    let changes = config.changes.into_iter().map(|change| proto::ChangeTrigger {
        retries: change.stated_retries().map(small),
        name: change.name,
        collection: change.collection,
        kinds: change.kinds,
        filter: change.filter,
    });
    let handler = match config.member.as_str() {
        "" => config.module,
        member => format!("{}.{member}", config.module),
    };
    proto::FunctionConfig {
        handler,
        timeout_s: small(config.timeout_s),
        memory_mib: small(config.memory_mib),
        concurrency: small(config.concurrency),
        timers: timers.collect(),
        changes: changes.collect(),
        http_paths: config.http_paths,
        allowed_hosts: config.allowed_hosts,
        repeatable: config.repeatable,
    }
}

pub(super) fn shown_call(call: LogRecord) -> proto::FunctionLogEntry {
    let lines = call.lines.into_iter().map(|line| proto::FunctionLogLine {
        at_ms: line.at_ms,
        level: match line.level {
            Level::Debug => "debug",
            Level::Info => "info",
            Level::Warn => "warn",
            Level::Error => "error",
        }
        .to_owned(),
        text: line.text,
    });
    proto::FunctionLogEntry {
        request_id: call.request_id,
        function: call.function,
        number: unsigned(call.version),
        started_at_ms: call.started_at_ms,
        took_us: unsigned(call.took_us),
        outcome: call.outcome,
        message: call.message,
        source: call.source.as_str().to_owned(),
        cold: call.cold,
        memory_kib: unsigned(call.memory_kib),
        lines: lines.collect(),
        cut_bytes: unsigned(call.cut_bytes),
        node: unsigned(call.node),
    }
}

/// A failure as a status.
#[allow(clippy::needless_pass_by_value)] // The shape that `map_err` wants.
pub(super) fn status_of(failure: Failure, request_id: &str) -> Status {
    let class = match failure.known_code() {
        Some(ErrorCode::InvalidParam | ErrorCode::FunctionParamInvalid) => Class::InvalidArgument,
        Some(ErrorCode::InvalidEnv | ErrorCode::FunctionNotFound | ErrorCode::FunctionQualifierNotFound) => {
            Class::NotFound
        }
        Some(ErrorCode::FunctionConflict) => Class::FailedPrecondition,
        Some(ErrorCode::PermissionDenied) => Class::PermissionDenied,
        Some(
            ErrorCode::ExceedRequestSizeLimit
            | ErrorCode::ExceedRequestLimit
            | ErrorCode::ExceedRatelimit
            | ErrorCode::ExceedConcurrentRequestLimit
            | ErrorCode::FunctionExceedResourceLimit
            | ErrorCode::ResourceInsufficient,
        ) => Class::ResourceExhausted,
        Some(ErrorCode::ServerTimeout | ErrorCode::ResourceNotInitial | ErrorCode::ResourceUnavailable) => {
            Class::Unavailable
        }
        // The function's own fault, not the service's.
        Some(
            ErrorCode::FunctionInvocationFailed
            | ErrorCode::FunctionStatusAbnormal
            | ErrorCode::FunctionTimeLimitExceeded
            | ErrorCode::FunctionMemoryLimitExceeded,
        ) => Class::Aborted,
        Some(ErrorCode::OutcomeUnknown) => Class::Unknown,
        _ => Class::Internal,
    };
    let retry = match failure.retry {
        Retry::Never => proto::Retry::Never,
        Retry::Safe => proto::Retry::Safe,
        Retry::SameSequence => proto::Retry::SameSequence,
    };
    with_kind(failed(class, &failure.code, failure.message, retry, request_id), failure.kind.as_deref())
}

/// The response to a deploy. The gravest warning comes last, so that no other hides it.
pub(super) fn deployed(functions: Vec<proto::FunctionInfo>, warnings: Warnings) -> proto::DeployFunctionsResponse {
    let Warnings { texts: mut warnings, no_node_runs } = warnings;
    if no_node_runs {
        let warning = "no node can run functions, so EVERY CALL WILL FAIL until a node is fixed; run `yunbase doctor` for the remedy";
        warnings.push(warning.to_owned());
    }
    proto::DeployFunctionsResponse { functions, warnings, no_node_runs: Some(no_node_runs) }
}
