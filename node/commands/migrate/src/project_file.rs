//! Creates `yunbase.json`, or edits it. The user's other members, comments and layout stay.

use jsonc_parser::ParseOptions;
use jsonc_parser::cst::{CstInputValue, CstObject, CstObjectProp, CstRootNode};
use serde_json::{Value, json};
use yunbase_base::policy::names::{
    AUTO_INDEXES, ENV_RESULT_BYTES, HOLD_CONNECTIONS, PREFIX_REDIRECTS, SHARED_WORKERS,
    STRICT_CALLBACKS,
};
use yunbase_cli::failure::CliError;

use crate::survey::{CLOSED, Survey};
use crate::text::{BYTE_ORDER_MARK, line_ending};
use crate::tree::Tree;

pub(crate) const NAME: &str = "yunbase.json";

/// Stands in for a blank line during an edit, because the library removes those next to a bracket.
const BLANK_LINE: &str = "//\u{1}";

/// Stages the file at `path` with the aliases, collections and policy that it lacks.
pub(crate) fn stage(tree: &mut Tree, path: &str, survey: &Survey) -> Result<(), CliError> {
    let existing = tree.json(path)?;
    let text = tree.current(path)?.unwrap_or_default();
    let merged = merge(text, &existing, survey).ok_or_else(|| {
        CliError::failed(format!(
            "{} must be an object in which `aliases` is an array and `collections` and `policy` are objects",
            tree.display(path)
        ))
    })?;
    tree.stage(path, merged)
}

fn merge(mut text: String, existing: &Value, survey: &Survey) -> Option<String> {
    let known = existing["aliases"]
        .as_array()
        .map_or(&[][..], Vec::as_slice);
    for alias in &survey.environments {
        if !known.iter().any(|known| known == alias) {
            text = edit(&text, |root| {
                root.array_value_or_create("aliases")?
                    .append(alias.as_str().into());
                Some(())
            })?;
        }
    }
    let mut add = |path: &[&str], value: Value| {
        if path
            .iter()
            .try_fold(existing, |object, name| object.get(name))
            .is_none()
        {
            text = set(&text, path, Some(&value))?;
        }
        Some(())
    };
    add(&["httpPaths"], json!("relative"))?;
    add(&["preset"], json!("production"))?;
    add(&["policy", SHARED_WORKERS], json!(true))?;
    // A project with a preset may be deployed already, and its behaviour must not change.
    if existing.get("preset").is_none() {
        add(&["policy", AUTO_INDEXES], json!(true))?;
        add(&["policy", PREFIX_REDIRECTS], json!(true))?;
        add(&["policy", STRICT_CALLBACKS], json!(true))?;
        add(&["policy", HOLD_CONNECTIONS], json!(true))?;
        add(&["policy", ENV_RESULT_BYTES], json!("4GiB"))?;
    }
    for (setting, chosen) in &survey.invoke_rules {
        add(&["policy", setting], chosen.rule.clone())?;
    }
    if let Some((mode, _)) = &survey.files.chosen {
        add(&["files", "rules"], json!(mode))?;
    }
    for name in survey.collections.difference(&survey.seeded) {
        let closed = survey.closed.contains(name).then(|| json!(CLOSED));
        match survey.declared_rules.get(name).cloned().or(closed) {
            Some(rules) => add(&["collections", name, "rules"], rules)?,
            None => add(&["collections", name], json!({}))?,
        }
    }
    Some(text)
}

/// Sets the member at `path`, creating the objects on the way, or removes it if `value` is `None`. Returns `None` if the
/// text is not JSON, or if something on the way is not an object.
pub(crate) fn set(text: &str, path: &[&str], value: Option<&Value>) -> Option<String> {
    let (name, parents) = path.split_last()?;
    edit(text, |mut object| {
        for parent in parents {
            object = match member(&object, parent) {
                Some(member) => member.object_value()?,
                None if value.is_none() => return Some(()),
                None => object.object_value_or_create(parent)?,
            };
        }
        match (member(&object, name), value) {
            (Some(member), Some(value)) if has_value(&member, value) => {}
            (Some(member), Some(value)) => member.set_value(input(value)),
            (None, Some(value)) => drop(object.append(name, input(value))),
            (_, None) => {
                while let Some(member) = member(&object, name) {
                    member.remove();
                }
            }
        }
        Some(())
    })
}

/// Of two members with one name, the last counts.
fn member(object: &CstObject, name: &str) -> Option<CstObjectProp> {
    let is_named = |member: &CstObjectProp| {
        let own = member.name().and_then(|own| own.decoded_value().ok());
        own.as_deref() == Some(name)
    };
    object.properties().into_iter().rfind(is_named)
}

/// The order of members matters, as in the keys of an index.
fn has_value(member: &CstObjectProp, value: &Value) -> bool {
    let text = member
        .value()
        .map(|own| own.to_string())
        .unwrap_or_default();
    let own = yunbase_base::lenient_json::parse(&text).map(|own| own.to_string());
    own.is_ok_and(|own| own == format!("{value}"))
}

pub(crate) fn edit(text: &str, change: impl FnOnce(CstObject) -> Option<()>) -> Option<String> {
    let body = text.trim_start_matches(BYTE_ORDER_MARK);
    let mark = &text[..text.len() - body.len()];
    let lines = body.split_inclusive('\n').map(|line| match line.trim() {
        "" if line.ends_with('\n') => format!("{BLANK_LINE}{line}"),
        _ => line.to_owned(),
    });
    let mut body: String = lines.collect();
    let parse = |body: &str| CstRootNode::parse(body, &ParseOptions::default()).ok();
    let mut root = parse(&body)?;
    if root.value().is_none() {
        let ending = line_ending(&body);
        if !body.is_empty() && !body.ends_with('\n') {
            body += ending;
        }
        root = parse(&format!("{body}{{}}{ending}"))?;
    }
    change(root.object_value()?)?;
    Some(format!("{mark}{root}").replace(BLANK_LINE, ""))
}

pub(crate) fn input(value: &Value) -> CstInputValue {
    match value {
        Value::Null => CstInputValue::Null,
        Value::Bool(value) => CstInputValue::Bool(*value),
        Value::Number(number) => CstInputValue::Number(number.to_string()),
        Value::String(text) => CstInputValue::String(text.clone()),
        Value::Array(items) => CstInputValue::Array(items.iter().map(input).collect()),
        Value::Object(members) => {
            let members = members
                .iter()
                .map(|(name, value)| (name.clone(), input(value)));
            CstInputValue::Object(members.collect())
        }
    }
}

#[cfg(test)]
mod tests;
