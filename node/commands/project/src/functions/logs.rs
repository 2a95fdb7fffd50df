//! `yunbase fn logs`: the output and outcome of calls.

use clap::Args;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use yunbase_base::error_code::ErrorCode;
use yunbase_client::functions::LogQuery;

use super::{Session, entry};
use yunbase_cli::failure::CliError;
use yunbase_cli::function_logs::{parse_moment, search};
use yunbase_cli::moment::shown;
use yunbase_cli::output::{Format, OutputArgs, Printed, line, print_note};

#[derive(Debug, Args)]
pub(super) struct LogArgs {
    /// Function name [default: all]
    name: Option<String>,
    /// Print new calls until interrupted
    #[arg(long, short = 'f')]
    follow: bool,
    /// Show calls since this long ago (90s, 10m, 2h, 7d) or since this time (2026-05-01T14:30:00+08:00)
    #[arg(long, value_parser = parse_moment)]
    since: Option<i64>,
    /// Show calls until this long ago or until this time
    #[arg(long, value_parser = parse_moment, conflicts_with = "follow")]
    until: Option<i64>,
    /// Show only failed calls
    #[arg(long)]
    errors: bool,
    /// Show only calls that logged a line containing this text
    #[arg(long, value_name = "TEXT")]
    grep: Option<String>,
    /// Show only the call with this request id
    #[arg(long, value_name = "ID")]
    request_id: Option<String>,
    /// Show at most this many past calls
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1000))]
    limit: u32,
}

impl LogArgs {
    pub(super) async fn run(self, session: &Session, output: OutputArgs) -> Result<Option<Printed>, CliError> {
        let (follow, limit, until) = (self.follow, self.limit, self.until);
        // The logs of a deleted function remain, so an unknown name is not an error.
        if let Some(name) = &self.name
            && let Err(error) = session.functions.describe(name).await
            && error.code() == ErrorCode::FunctionNotFound
        {
            print_note(format_args!("function `{name}` does not exist"));
        }
        let query = self.query();
        let (entries, rest) = match follow {
            true => (session.functions.logs(query).right_stream(), None),
            false => {
                let found = search(&session.target, &query, until).await?;
                (stream::iter(found.calls).map(Ok).left_stream(), found.continue_until_ms)
            }
        };
        let mut entries = std::pin::pin!(entries);
        let format = output.format();
        let (mut rows, mut count) = (Vec::new(), 0_u64);
        while let Some(call) = entries.try_next().await? {
            count += 1;
            match format {
                Format::Table => line(entry::text(&call)),
                // An array would have no end.
                Format::Json if !follow => rows.push(entry::json(&call)),
                Format::Json | Format::Jsonl => line(entry::json(&call)),
            }
        }
        if count >= u64::from(limit) {
            eprintln!("output reached --limit {limit}; older calls may exist");
        }
        if let Some(rest) = rest.map(shown) {
            eprintln!("the search stopped at {rest}; to search older calls, repeat it with --until {rest}");
        }
        Ok((format == Format::Json).then_some(Printed::Rows(rows)))
    }

    fn query(self) -> LogQuery {
        LogQuery {
            function: self.name.unwrap_or_default(),
            since_ms: self.since.unwrap_or_default(),
            failures: self.errors,
            text: self.grep.unwrap_or_default(),
            request_id: self.request_id.unwrap_or_default(),
            limit: self.limit,
            follow: self.follow,
        }
    }
}
