//! Finds what the code of functions needs: packages and environment variables.

mod packages;
mod variables;

use super::Survey;
use super::sources::Sources;
use crate::report::{Finding, Task};
use crate::tree::Tree;
pub(super) use packages::Imports;
pub(crate) use packages::missing_package;

pub(super) fn find(tree: &Tree, sources: &Sources<'_>, survey: &mut Survey, findings: &mut Vec<Finding>) {
    for finding in findings.iter_mut().filter(|it| it.kind == "syntax") {
        // Unlike a page, no compiler comes between this file and the engine.
        if sources.layout.is_function(&finding.file) && finding.file.ends_with("js") {
            finding.task = Task::EditCode;
        }
    }
    packages::report(tree, sources, findings);
    variables::find(sources, survey, findings);
}
