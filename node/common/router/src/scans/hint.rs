//! Puts the advisor's findings into words for the owner.

use yunbase_base::call::is_system;
use yunbase_docdb_core::advice::{Advice, Finding};
use yunbase_docdb_core::op::IndexField;
use yunbase_insight::traces::scans::Hint;

const NO_INDEX: &str = "no index can help, so narrow the query or store its result";
/// A span keeps 1 KiB of its message.
const COMMANDS_MAX: usize = 3;
const NAME_BYTES_MAX: usize = 128;

/// The hint for the largest collection in `findings` that lacks an index.
pub(super) fn of_findings(env: &str, findings: &[Finding]) -> Option<Hint> {
    let weight = |one: &Finding| match one.advice {
        Advice::Create(_) | Advice::Building(_) => one.documents,
        Advice::Unused(_) | Advice::Nothing => 0,
    };
    let finding = findings.iter().max_by_key(|one| weight(one))?;
    let Finding { collection, documents, advice, .. } = finding;
    let remedy = match advice {
        Advice::Create(indexes) => {
            let commands = indexes.iter().take(COMMANDS_MAX);
            let commands: Vec<_> = commands.map(|fields| command(env, collection, fields)).collect();
            format!("add an index with {}", commands.join(" and "))
        }
        Advice::Building(name) => format!("its index `{}` is being built, so retry later", plain(name, "NAME")),
        Advice::Unused(_) | Advice::Nothing => NO_INDEX.to_owned(),
    };
    Some(Hint {
        documents: weight(finding),
        text: format!("scans collection `{collection}` ({documents} documents); {remedy}").into(),
        unindexed: matches!(advice, Advice::Create(_)).then(|| collection.to_string()),
    })
}

/// The hint for a long query that needs all that it reads.
pub(super) fn without_waste(collection: &str) -> Option<Hint> {
    (!is_system(collection)).then(|| Hint {
        documents: 0,
        text: format!("processes much of collection `{collection}`; {NO_INDEX}").into(),
        unindexed: None,
    })
}

fn command(env: &str, collection: &str, fields: &[IndexField]) -> String {
    let mut command = format!("yunbase db index create {}", plain(collection, "COLLECTION"));
    for field in fields {
        let direction = if field.descending { ":-1" } else { "" };
        command.extend([" ", plain(&field.path, "FIELD"), direction]);
    }
    format!("`{command} --env {env}`")
}

/// An end user can choose the fields of a query, and the owner may paste the command into a shell.
fn plain<'a>(name: &'a str, placeholder: &'a str) -> &'a str {
    let is_plain = name.len() <= NAME_BYTES_MAX
        && !name.starts_with('-')
        && name.chars().all(|c| c.is_alphanumeric() || "_-.".contains(c));
    if is_plain { name } else { placeholder }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_has_only_names_that_are_safe_to_paste() {
        let fields = ["城市.id", "a b", "--unique", "at"]
            .map(|path| IndexField { path: path.to_owned(), descending: path == "at" });
        assert_eq!(
            command("shop", "orders", &fields),
            "`yunbase db index create orders 城市.id FIELD FIELD at:-1 --env shop`"
        );
    }
}
