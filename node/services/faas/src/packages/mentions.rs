//! Searches the text of a function's own code, without its dependencies, for what it uses.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use regex_automata::meta::Regex;
use regex_automata::util::syntax;
use yunbase_base::call::Failure;

use super::{Packages, failed, on_thread};
use crate::record::VersionRecord;

/// Packages whose results are remembered.
pub(super) const PACKAGES_MAX: u64 = 10_000;
/// Enough for a bundle that contains its dependencies.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// Names of callbacks, and of called functions, that are remembered for one package.
const NAMES_MAX: usize = 64;
const SOURCE_EXTENSIONS: [&str; 5] = ["js", "cjs", "mjs", "ts", "py"];
const DEPENDENCY_FOLDERS: [&str; 2] = ["node_modules", "site-packages"];

/// Something that code does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sign {
    /// It may read the caller's openid: from the context, the event, the headers or another function.
    ReadsOpenid,
    /// It reads `userInfo.openId`.
    ReadsIdInEvent,
    /// It places an order or a refund with WeChat Pay.
    PlacesOrders,
    /// It uses `cloudPay`, whose results have the members of a notice.
    UsesPay,
    /// It reads a member by which a notice names its order.
    ReadsOrderNumber,
    /// It calls functions, and writes a notice or a pushed message or asks WeChat Pay for one.
    WritesEvents,
    /// It calls functions through a bundled SDK, or without one.
    HasOwnTransport,
    /// It changes documents, or calls a function that may.
    Writes,
    /// It calls a function whose name is not a literal.
    ComputesCallee,
    /// It has the result that accepts a notice.
    AcceptsNotices,
    /// It tests the status of a notice in its event.
    TestsEventStatus,
    /// It tests such a status in any object.
    TestsStatus,
    /// It tests such a status only if there is one.
    ToleratesNoStatus,
    /// It also serves other events than those of WeChat.
    Dispatches,
    /// It tests the type of a pushed message.
    TestsMessageType,
    /// It has the `SOURCE` of payment notices.
    TestsPaySource,
    /// It has the `SOURCE` of pushed messages.
    TestsPushSource,
}

static SIGNS: LazyLock<Vec<(Sign, Regex)>> = LazyLock::new(|| {
    let both = |a: &str, b: &str| format!("(?s:{a}.*{b}|{b}.*{a})");
    // Only a test that an absent member fails counts, which `resultCode == 'FAIL'` is not.
    let tests = |object: &str, names: &str, value: &str| {
        let member = format!(r"(?:{object}\??\.)?(?:{names})\b");
        format!(
            r#"[^.\w]{member}\s*[!=]==?\s*{value}|{value}\s*[!=]==?\s*{member}|(?:if|switch)\s*\(\s*!?{member}\s*\)"#
        )
    };
    let status = "resultCode|returnCode|tradeState";
    let (any, success) = (r"[\w.]+", r#"['"`]?[\w.]*(?:SUCCESS|OK)\b['"`]?"#);
    let (in_event, in_result) = (
        both("userInfo", "openId"),
        both("callFunction", r"\bopenid\b"),
    );
    let id_in_event = r"userInfo\??\.openId\b|\bopenId\b[^{};]*\}\s*=\s*[\w.?]*userInfo|userInfo\s*:\s*\{[^{}]*\bopenId\b";
    let patterns = [
        (
            Sign::ReadsOpenid,
            format!("OPENID|x-wx-openid|{in_event}|{in_result}"),
        ),
        (Sign::ReadsIdInEvent, id_in_event.into()),
        (
            Sign::PlacesOrders,
            format!(
                r"unifiedOrder|cloudPay\[|{}",
                both("cloudPay", "functionName")
            ),
        ),
        (
            Sign::ToleratesNoStatus,
            format!(
                r"(?:{status})\s*&&\s*[\w.?]*(?:{status})\s*!=|![\w.?]*(?:{status})\s*\|\|\s*[\w.?]*(?:{status})\s*=="
            ),
        ),
        (
            Sign::WritesEvents,
            both(
                "(?:callFunction|/v1/functions/)",
                r#"(?:\b(?:resultCode|returnCode|MsgType)['"]?\s*:|\.query(?:Order|Refund)\()"#,
            ),
        ),
        (
            Sign::HasOwnTransport,
            r"functions\.invokeFunction|/v1/functions/".into(),
        ),
        (
            Sign::Writes,
            r"\.(?:update|set|add|remove)\(|callFunction".into(),
        ),
        (
            Sign::ComputesCallee,
            r#"callFunction\(\s*(?:\w|\{\s*\.\.\.|\{[^{}]*\bname\s*(?::\s*[^'"\s]|[,}]))"#.into(),
        ),
        (Sign::UsesPay, "cloudPay".into()),
        (
            Sign::ReadsOrderNumber,
            r"\b(?:outTradeNo|outRefundNo|attach)\b".into(),
        ),
        (Sign::AcceptsNotices, r#"\berrcode['"]?\s*:\s*0"#.into()),
        (
            Sign::TestsEventStatus,
            tests("(?:event|evt|e)", status, success),
        ),
        (Sign::TestsStatus, tests(any, status, success)),
        (
            Sign::TestsMessageType,
            tests(any, "MsgType|Event", r#"['"`]\w+['"`]"#),
        ),
        (Sign::TestsPaySource, r#"['"`]wx_paycallback"#.into()),
        (Sign::TestsPushSource, r#"['"`]wx_push"#.into()),
    ];
    patterns.map(|(sign, text)| (sign, pattern(&text))).into()
});

/// Libraries that run the callbacks of several calls in the async context of one.
static CONTEXT_LOSER: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r#"(?:require\s*\(|from)\s*['"`](bluebird|q|request-promise|when|rsvp|promise|es6-promise|lie|dataloader|p-queue)['"`/]"#,
    )
});
/// Other packages return its promises, so it also counts as an indirect dependency.
const BLUEBIRD: &str = "bluebird";

/// A member or variable, and the string that is its value or its default.
static STRING: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r#"(\w+)['"]?\s*[:=]\s*(?:[\w.]+\s*(?:\|\||\?\?)\s*)?['"`]([\w-]{1,60})['"`]"#)
});
/// The variable that holds the name of a callback.
static CALLBACK_VARIABLE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"functionName['"]?\s*:\s*([\w.]+)"#));

/// The variables that hold the event or its members.
fn names_from_event(code: &str) -> BTreeSet<&str> {
    static TAKEN: LazyLock<Regex> = LazyLock::new(|| {
        pattern(
            r"(\w+|\{[^{}]*\})\s*=\s*event\b|\bmain[\s=]*(?:async\s*)?(?:function\s*)?\(\s*(\w+|\{[^{}]*\})",
        )
    });
    let lists = groups(&TAKEN, code).flatten();
    let words = lists.flat_map(|list| list.split(|c: char| !c.is_alphanumeric() && c != '_'));
    words
        .filter(|word| !word.is_empty())
        .chain(["event"])
        .collect()
}

/// Whether `code` chooses what to do by a member of its event that WeChat does not send, such as `action`.
fn dispatches(code: &str) -> bool {
    static CHOICE: LazyLock<Regex> = LazyLock::new(|| {
        pattern(r#"(?:switch\s*\(|[\w}]\[)\s*([\w.$?]+)\s*[)\]]|([\w.$?]+)\s*[!=]==?\s*['"`]"#)
    });
    static OF_WECHAT: LazyLock<Regex> = LazyLock::new(|| {
        pattern(
            r"^[A-Z]|(?i:(?:code|state|status|id|no|fee|msg|(?:trade|bank|fee|msg)_?type|attach|subscribe|event|content|body|data|result|suggest|isrisky)$)",
        )
    });
    let taken = names_from_event(code);
    let is_own_member = |path: &str| {
        let (holder, member) = path.split_once('.').unwrap_or((path, path));
        taken.contains(holder.trim_end_matches('?'))
            && !member.contains('.')
            && !OF_WECHAT.is_match(member)
    };
    code.contains("tcb-router") || groups(&CHOICE, code).flatten().any(is_own_member)
}

/// Whether `code` takes the name of a callback, or the last members of an order, from its event.
fn takes_callback_from_event(code: &str) -> bool {
    static USED: LazyLock<Regex> = LazyLock::new(|| {
        pattern(
            r"functionName\s*:\s*(\w+)|unifiedOrder\(\s*(?:\{[^{}]*\.\.\.)?(\w+)[\w.]*[\s,]*[})]",
        )
    });
    let taken = names_from_event(code);
    let mut used = groups(&USED, code).flatten().chain(["functionName"]);
    used.any(|name| taken.contains(name))
}

fn pattern(text: &str) -> Regex {
    let ascii = syntax::Config::new().unicode(false).utf8(false);
    let built = Regex::builder().syntax(ascii).build(text);
    built.expect("the patterns are constant")
}

/// The first two groups of each match.
fn groups<'t>(pattern: &'static Regex, text: &'t str) -> impl Iterator<Item = [&'t str; 2]> {
    let matches = pattern.captures_iter(text);
    matches.map(move |found| [1, 2].map(|at| found.get_group(at).map_or("", |span| &text[span])))
}

/// What a function's code mentions.
#[derive(Debug, Default)]
pub(crate) struct Mentions {
    signs: BTreeSet<Sign>,
    /// The functions that it names as payment callbacks.
    pub(crate) callbacks: BTreeSet<String>,
    /// Whether its caller can name others.
    pub(crate) lets_caller_choose: bool,
    /// The strings that may name a function that it calls.
    pub(crate) callees: BTreeSet<String>,
    context_loser: Option<String>,
}

impl Mentions {
    pub(crate) fn has(&self, sign: Sign) -> bool {
        self.signs.contains(&sign)
    }

    /// Those of a package whose only file is `source`.
    #[cfg(test)]
    pub(crate) fn of(source: &str) -> Self {
        let package = tempfile::tempdir().unwrap();
        fs::write(package.path().join("index.js"), source).unwrap();
        search(package.path()).unwrap()
    }
}

impl Packages {
    /// What the code of a version mentions.
    pub(crate) async fn mentions(
        &self,
        env: &str,
        version: &VersionRecord,
    ) -> Result<Arc<Mentions>, Failure> {
        if let Some(known) = self.0.mentions.get(&version.digest) {
            return Ok(known);
        }
        Box::pin(self.ready(env, version)).await?;
        let folder = self.0.cache.folder.join(&version.digest);
        let found = on_thread(move || search(&folder).map_err(|error| failed(&error))).await?;
        let found = Arc::new(found);
        self.0
            .mentions
            .insert(version.digest.clone(), found.clone());
        Ok(found)
    }

    /// A library with which the overlapping calls of `version` can run as each other's users.
    pub(crate) async fn context_loser(
        &self,
        env: &str,
        version: &VersionRecord,
    ) -> Result<Option<String>, Failure> {
        // A server gets its user from each request.
        if version.config.concurrency <= 1 || version.config.is_server() {
            return Ok(None);
        }
        Ok(self.mentions(env, version).await?.context_loser.clone())
    }
}

fn search(package: &Path) -> io::Result<Mentions> {
    let (mut found, files) = (Mentions::default(), source_files(package)?);
    let mut variables = BTreeSet::from(["functionName".to_owned()]);
    for file in &files {
        let code = code_of(file)?;
        let matching = SIGNS.iter().filter(|(_, pattern)| pattern.is_match(&code));
        found.signs.extend(matching.map(|(sign, _)| *sign));
        found
            .signs
            .extend(dispatches(&code).then_some(Sign::Dispatches));
        if let Some([name, _]) = groups(&CONTEXT_LOSER, &code).next() {
            found.context_loser = Some(name.to_owned());
        }
        for [path, _] in groups(&CALLBACK_VARIABLE, &code).take(NAMES_MAX) {
            if !path.starts_with("event.") {
                variables.extend(path.rsplit('.').next().map(str::to_owned));
            }
        }
    }
    if found.has(Sign::PlacesOrders) {
        for file in &files {
            let code = code_of(file)?;
            found.lets_caller_choose |= takes_callback_from_event(&code);
            for [variable, name] in groups(&STRING, &code) {
                if variables.contains(variable) && found.callbacks.len() < NAMES_MAX {
                    found.callbacks.insert(name.to_owned());
                }
            }
        }
    }
    found.callees = callees(&files, found.has(Sign::ComputesCallee))?;
    if fs::symlink_metadata(package.join("node_modules").join(BLUEBIRD)).is_ok() {
        found.context_loser.get_or_insert_with(|| BLUEBIRD.into());
    }
    Ok(found)
}

/// A computed name usually comes from a constant, or from the first argument of a helper.
fn callees(files: &[PathBuf], is_computed: bool) -> io::Result<BTreeSet<String>> {
    static ARGUMENT: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"(\w+)\(\s*['"`]([\w-]{1,60})['"`]\s*,"#));
    let mut names = BTreeSet::new();
    for file in files {
        let code = code_of(file)?;
        if is_computed || code.contains("callFunction") {
            let strings = groups(&STRING, &code).chain(groups(&ARGUMENT, &code));
            let strings = strings.filter(|[holder, _]| is_computed || *holder == "name");
            names.extend(
                strings
                    .take(NAMES_MAX - names.len())
                    .map(|[_, name]| name.to_owned()),
            );
        }
    }
    Ok(names)
}

/// Links are not followed.
fn source_files(package: &Path) -> io::Result<Vec<PathBuf>> {
    let (mut files, mut folders) = (Vec::new(), vec![package.to_owned()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            let extension = path.extension().unwrap_or_default();
            if kind.is_dir() && !DEPENDENCY_FOLDERS.iter().any(|name| path.ends_with(name)) {
                folders.push(path);
            } else if kind.is_file() && SOURCE_EXTENSIONS.iter().any(|known| extension == *known) {
                files.push(path);
            }
        }
    }
    files.sort();
    Ok(files)
}

/// The text of a file without the comments that begin a line. A check that is commented out protects nothing.
fn code_of(file: &Path) -> io::Result<String> {
    static COMMENT: LazyLock<Regex> =
        LazyLock::new(|| pattern(r"(?m)^[ \t]*(?://.*|/\*(?s:.*?)\*/)"));
    let mut bytes = Vec::new();
    (File::open(file)?.take(FILE_BYTES_MAX)).read_to_end(&mut bytes)?;
    let parts = COMMENT.split(&bytes);
    Ok(parts
        .map(|span| String::from_utf8_lossy(&bytes[span.range()]))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_of_the_openid_are_found() {
        for (source, expected) in [
            ("event.userInfo?.openId", [true, true]),
            ("const { openId } = event.userInfo || {}", [true, true]),
            ("({ userInfo: { openId } }) => 1", [true, true]),
            (
                "add({ openId: OPENID, name: event.userInfo })",
                [true, false],
            ),
            (
                "(await cloud.callFunction(login)).result.openid",
                [true, false],
            ),
            ("event.userInfo.nickName", [false, false]),
        ] {
            let (found, signs) = (
                Mentions::of(source),
                [Sign::ReadsOpenid, Sign::ReadsIdInEvent],
            );
            assert_eq!(signs.map(|sign| found.has(sign)), expected, "{source}");
        }
    }

    #[test]
    fn only_the_callbacks_that_the_code_chooses_are_named() {
        for (source, expected) in [
            (
                "unifiedOrder({ body: 'tea', \"functionName\": 'paid' })",
                &["paid"][..],
            ),
            (
                "const own = { back: 'paid' }; unifiedOrder({ functionName: own.back })",
                &["paid"],
            ),
            (
                "const functionName = event.back || 'paid'; unifiedOrder({ functionName })",
                &["paid"],
            ),
            (
                "callFunction({ name: 'list' }); unifiedOrder({ functionName: event.name })",
                &[],
            ),
            ("log({ functionName: 'list' })", &[]),
        ] {
            assert_eq!(
                Vec::from_iter(Mentions::of(source).callbacks),
                expected,
                "{source}"
            );
        }
    }

    #[test]
    fn a_caller_chooses_the_callback_only_through_the_event() {
        for (source, expected) in [
            ("unifiedOrder({ functionName: event.back })", true),
            (
                "const { back } = event; unifiedOrder({ functionName: back })",
                true,
            ),
            (
                "main = async ({ functionName }) => unifiedOrder({ functionName })",
                true,
            ),
            ("main = (e) => unifiedOrder(e.order)", true),
            ("unifiedOrder({ functionName: 'paid', ...event })", true),
            (
                "unifiedOrder({ ...event, functionName: process.env.BACK })",
                false,
            ),
            (
                "const place = ({ functionName }) => unifiedOrder({ functionName })",
                false,
            ),
        ] {
            assert_eq!(
                Mentions::of(source).lets_caller_choose,
                expected,
                "{source}"
            );
        }
    }

    #[test]
    fn libraries_that_lose_the_context_are_found() {
        for (source, expected) in [
            (
                "const rp = require('request-promise')",
                Some("request-promise"),
            ),
            ("import Q from \"q\"", Some("q")),
            ("require('request-promise-native'); require('qs')", None),
            ("// 旧的 require('q')", None),
        ] {
            assert_eq!(Mentions::of(source).context_loser.as_deref(), expected);
        }
        let package = tempfile::tempdir().unwrap();
        fs::create_dir_all(package.path().join("node_modules/bluebird")).unwrap();
        assert_eq!(
            search(package.path()).unwrap().context_loser.unwrap(),
            BLUEBIRD
        );
    }
}
