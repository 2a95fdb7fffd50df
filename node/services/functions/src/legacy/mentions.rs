//! Searches the text of a function's own code, without its dependencies, for what it uses.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use regex_automata::meta::Regex;
use yunbase_base::call::Failure;

use crate::calls::Parts;
use crate::packages::text::{code_of, groups, pattern, source_files};
use crate::record::VersionRecord;

/// Packages whose results are remembered.
pub(super) const PACKAGES_MAX: u64 = 10_000;
/// Names of callbacks, and of called functions, that are remembered for one package.
const NAMES_MAX: usize = 64;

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
    let (in_event, in_result) = (both("userInfo", "openId"), both("callFunction", r"\bopenid\b"));
    let id_in_event =
        r"userInfo\??\.openId\b|\bopenId\b[^{};]*\}\s*=\s*[\w.?]*userInfo|userInfo\s*:\s*\{[^{}]*\bopenId\b";
    let patterns = [
        (Sign::ReadsOpenid, format!("OPENID|x-wx-openid|{in_event}|{in_result}")),
        (Sign::ReadsIdInEvent, id_in_event.into()),
        (Sign::PlacesOrders, format!(r"unifiedOrder|cloudPay\[|{}", both("cloudPay", "functionName"))),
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
        (Sign::HasOwnTransport, r"functions\.invokeFunction|/v1/functions/".into()),
        (Sign::Writes, r"\.(?:update|set|add|remove)\(|callFunction".into()),
        (Sign::ComputesCallee, r#"callFunction\(\s*(?:\w|\{\s*\.\.\.|\{[^{}]*\bname\s*(?::\s*[^'"\s]|[,}]))"#.into()),
        (Sign::UsesPay, "cloudPay".into()),
        (Sign::ReadsOrderNumber, r"\b(?:outTradeNo|outRefundNo|attach)\b".into()),
        (Sign::AcceptsNotices, r#"\berrcode['"]?\s*:\s*0"#.into()),
        (Sign::TestsEventStatus, tests("(?:event|evt|e)", status, success)),
        (Sign::TestsStatus, tests(any, status, success)),
        (Sign::TestsMessageType, tests(any, "MsgType|Event", r#"['"`]\w+['"`]"#)),
        (Sign::TestsPaySource, r#"['"`]wx_paycallback"#.into()),
        (Sign::TestsPushSource, r#"['"`]wx_push"#.into()),
    ];
    patterns.map(|(sign, text)| (sign, pattern(&text))).into()
});

/// A member or variable, and the string that is its value or its default.
static STRING: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"(\w+)['"]?\s*[:=]\s*(?:[\w.]+\s*(?:\|\||\?\?)\s*)?['"`]([\w-]{1,60})['"`]"#));
/// The variable that holds the name of a callback.
static CALLBACK_VARIABLE: LazyLock<Regex> = LazyLock::new(|| pattern(r#"functionName['"]?\s*:\s*([\w.]+)"#));

/// The variables that hold the event or its members.
fn names_from_event(code: &str) -> BTreeSet<&str> {
    static TAKEN: LazyLock<Regex> = LazyLock::new(|| {
        pattern(r"(\w+|\{[^{}]*\})\s*=\s*event\b|\bmain[\s=]*(?:async\s*)?(?:function\s*)?\(\s*(\w+|\{[^{}]*\})")
    });
    let lists = groups(&TAKEN, code).flatten();
    let words = lists.flat_map(|list| list.split(|c: char| !c.is_alphanumeric() && c != '_'));
    words.filter(|word| !word.is_empty()).chain(["event"]).collect()
}

/// Whether `code` chooses what to do by a member of its event that WeChat does not send, such as `action`.
fn dispatches(code: &str) -> bool {
    static CHOICE: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"(?:switch\s*\(|[\w}]\[)\s*([\w.$?]+)\s*[)\]]|([\w.$?]+)\s*[!=]==?\s*['"`]"#));
    static OF_WECHAT: LazyLock<Regex> = LazyLock::new(|| {
        pattern(
            r"^[A-Z]|(?i:(?:code|state|status|id|no|fee|msg|(?:trade|bank|fee|msg)_?type|attach|subscribe|event|content|body|data|result|suggest|isrisky)$)",
        )
    });
    let taken = names_from_event(code);
    let is_own_member = |path: &str| {
        let (holder, member) = path.split_once('.').unwrap_or((path, path));
        taken.contains(holder.trim_end_matches('?')) && !member.contains('.') && !OF_WECHAT.is_match(member)
    };
    code.contains("tcb-router") || groups(&CHOICE, code).flatten().any(is_own_member)
}

/// Whether `code` takes the name of a callback, or the last members of an order, from its event.
fn takes_callback_from_event(code: &str) -> bool {
    static USED: LazyLock<Regex> = LazyLock::new(|| {
        pattern(r"functionName\s*:\s*(\w+)|unifiedOrder\(\s*(?:\{[^{}]*\.\.\.)?(\w+)[\w.]*[\s,]*[})]")
    });
    let taken = names_from_event(code);
    let mut used = groups(&USED, code).flatten().chain(["functionName"]);
    used.any(|name| taken.contains(name))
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
}

impl Mentions {
    pub(crate) fn has(&self, sign: Sign) -> bool {
        self.signs.contains(&sign)
    }

    /// Those of a package whose only file is `source`.
    #[cfg(test)]
    pub(crate) fn of(source: &str) -> Self {
        let package = tempfile::tempdir().unwrap();
        std::fs::write(package.path().join("index.js"), source).unwrap();
        search(package.path()).unwrap()
    }
}

impl Parts {
    /// What the code of a version mentions.
    pub(super) async fn mentions(&self, env: &str, version: &VersionRecord) -> Result<Arc<Mentions>, Failure> {
        if let Some(known) = self.legacy.mentions.get(&version.digest) {
            return Ok(known);
        }
        let found = Arc::new(self.packages.search(env, version, search).await?);
        self.legacy.mentions.insert(version.digest.clone(), found.clone());
        Ok(found)
    }

    /// Whether the code of a version reads `userInfo.openId`.
    pub(crate) async fn reads_id_in_event(&self, env: &str, version: &VersionRecord) -> Result<bool, Failure> {
        Ok(self.mentions(env, version).await?.has(Sign::ReadsIdInEvent))
    }
}

fn search(package: &Path) -> io::Result<Mentions> {
    let (mut found, files) = (Mentions::default(), source_files(package)?);
    let mut variables = BTreeSet::from(["functionName".to_owned()]);
    for file in &files {
        let code = code_of(file)?;
        let matching = SIGNS.iter().filter(|(_, pattern)| pattern.is_match(&code));
        found.signs.extend(matching.map(|(sign, _)| *sign));
        found.signs.extend(dispatches(&code).then_some(Sign::Dispatches));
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
    Ok(found)
}

/// A computed name usually comes from a constant, or from the first argument of a helper.
fn callees(files: &[PathBuf], is_computed: bool) -> io::Result<BTreeSet<String>> {
    static ARGUMENT: LazyLock<Regex> = LazyLock::new(|| pattern(r#"(\w+)\(\s*['"`]([\w-]{1,60})['"`]\s*,"#));
    let mut names = BTreeSet::new();
    for file in files {
        let code = code_of(file)?;
        if is_computed || code.contains("callFunction") {
            let strings = groups(&STRING, &code).chain(groups(&ARGUMENT, &code));
            let strings = strings.filter(|[holder, _]| is_computed || *holder == "name");
            names.extend(strings.take(NAMES_MAX - names.len()).map(|[_, name]| name.to_owned()));
        }
    }
    Ok(names)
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
            ("add({ openId: OPENID, name: event.userInfo })", [true, false]),
            ("(await cloud.callFunction(login)).result.openid", [true, false]),
            ("event.userInfo.nickName", [false, false]),
        ] {
            let (found, signs) = (Mentions::of(source), [Sign::ReadsOpenid, Sign::ReadsIdInEvent]);
            assert_eq!(signs.map(|sign| found.has(sign)), expected, "{source}");
        }
    }

    #[test]
    fn only_the_callbacks_that_the_code_chooses_are_named() {
        for (source, expected) in [
            ("unifiedOrder({ body: 'tea', \"functionName\": 'paid' })", &["paid"][..]),
            ("const own = { back: 'paid' }; unifiedOrder({ functionName: own.back })", &["paid"]),
            ("const functionName = event.back || 'paid'; unifiedOrder({ functionName })", &["paid"]),
            ("callFunction({ name: 'list' }); unifiedOrder({ functionName: event.name })", &[]),
            ("log({ functionName: 'list' })", &[]),
        ] {
            assert_eq!(Vec::from_iter(Mentions::of(source).callbacks), expected, "{source}");
        }
    }

    #[test]
    fn a_caller_chooses_the_callback_only_through_the_event() {
        for (source, expected) in [
            ("unifiedOrder({ functionName: event.back })", true),
            ("const { back } = event; unifiedOrder({ functionName: back })", true),
            ("main = async ({ functionName }) => unifiedOrder({ functionName })", true),
            ("main = (e) => unifiedOrder(e.order)", true),
            ("unifiedOrder({ functionName: 'paid', ...event })", true),
            ("unifiedOrder({ ...event, functionName: process.env.BACK })", false),
            ("const place = ({ functionName }) => unifiedOrder({ functionName })", false),
        ] {
            assert_eq!(Mentions::of(source).lets_caller_choose, expected, "{source}");
        }
    }
}
