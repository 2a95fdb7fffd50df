//! Shows staged changes as a unified diff.

use similar::TextDiff;

use crate::install::{CLIENT, VIEW_MODULE};
use crate::phone_check::PAGE_SCRIPT;
use crate::tree::{Change, file_name};

/// The diff of all files except the client and the page of the phone check, whose minified text would bury the rest.
pub(crate) fn unified(changes: &[Change]) -> String {
    let shown = changes
        .iter()
        .filter(|change| ![CLIENT, VIEW_MODULE].contains(&file_name(&change.path)))
        .filter(|change| change.after != PAGE_SCRIPT);
    let diffs = shown.map(|Change { path, before, after }| {
        let old_name = match before {
            Some(_) => format!("a/{path}"),
            None => "/dev/null".to_owned(),
        };
        TextDiff::from_lines(before.as_deref().unwrap_or_default(), after.as_str())
            .unified_diff()
            .header(&old_name, &format!("b/{path}"))
            .to_string()
    });
    diffs.collect()
}
