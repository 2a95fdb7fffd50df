//! Searches the text of a function's own code for the names of other functions.
//!
//! This is a guess, so only the conversion may use it: its result becomes a visible list that the owner confirms.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::LazyLock;

use regex_automata::meta::Regex;

use crate::packages::text::{code_of, groups, pattern, source_files};

/// Names of each kind that are taken from one package.
const NAMES_MAX: usize = 64;

/// A member or variable, and the string that is its value or its default.
static STRING: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"(\w+)['"]?\s*[:=]\s*(?:[\w.]+\s*(?:\|\||\?\?)\s*)?['"`]([\w-]{1,60})['"`]"#));
/// A function, and the string that is its first argument.
static ARGUMENT: LazyLock<Regex> = LazyLock::new(|| pattern(r#"(\w+)\(\s*['"`]([\w-]{1,60})['"`]\s*,"#));
/// The variable that holds the name of a callback.
static CALLBACK_VARIABLE: LazyLock<Regex> = LazyLock::new(|| pattern(r#"functionName['"]?\s*:\s*([\w.]+)"#));
/// A call of a function whose name is not a literal.
static COMPUTED_CALLEE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"callFunction\(\s*(?:\w|\{\s*\.\.\.|\{[^{}]*\bname\s*(?::\s*[^'"\s]|[,}]))"#));

/// The strings in a function's code that may name other functions.
#[derive(Debug, Default)]
pub(super) struct Names {
    /// As the callbacks of its orders and refunds.
    pub(super) callbacks: BTreeSet<String>,
    /// As the functions that it calls.
    pub(super) callees: BTreeSet<String>,
}

pub(super) fn search(package: &Path) -> io::Result<Names> {
    let files = source_files(package)?;
    let (mut uses_pay, mut computes_callee) = (false, false);
    let mut variables = BTreeSet::from(["functionName".to_owned()]);
    for file in &files {
        let code = code_of(file)?;
        uses_pay |= code.contains("cloudPay") || code.contains("unifiedOrder");
        computes_callee |= COMPUTED_CALLEE.is_match(&code);
        for [path, _] in groups(&CALLBACK_VARIABLE, &code).take(NAMES_MAX) {
            if !path.starts_with("event.") {
                variables.extend(path.rsplit('.').next().map(str::to_owned));
            }
        }
    }
    let mut found = Names::default();
    for file in &files {
        let code = code_of(file)?;
        if uses_pay {
            add(&mut found.callbacks, groups(&STRING, &code).filter(|[holder, _]| variables.contains(*holder)));
        }
        // A computed name usually comes from a constant, or from the first argument of a helper.
        if computes_callee || code.contains("callFunction") {
            let strings = groups(&STRING, &code).chain(groups(&ARGUMENT, &code));
            add(&mut found.callees, strings.filter(|[holder, _]| computes_callee || *holder == "name"));
        }
    }
    Ok(found)
}

fn add<'a>(names: &mut BTreeSet<String>, strings: impl Iterator<Item = [&'a str; 2]>) {
    for [_, name] in strings {
        if names.len() < NAMES_MAX {
            names.insert(name.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(source: &str) -> Names {
        let package = tempfile::tempdir().unwrap();
        std::fs::write(package.path().join("index.js"), source).unwrap();
        search(package.path()).unwrap()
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
            assert_eq!(Vec::from_iter(names(source).callbacks), expected, "{source}");
        }
    }

    #[test]
    fn called_functions_are_found() {
        for source in [
            "callFunction({ data: { state: 'paid' }, name: 'settle' })",
            "const NEXT = 'settle'; callFunction({ name: NEXT })",
            "const call = (name, data) => callFunction({ name, data }); collection('orders'); call('settle', event)",
        ] {
            assert_eq!(Vec::from_iter(names(source).callees), ["settle"], "{source}");
        }
    }
}
