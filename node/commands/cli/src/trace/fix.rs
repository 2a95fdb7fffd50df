//! The words for the fixes that nodes name, from the texts of the console.

use std::sync::LazyLock;

use serde_json::Value;
use yunbase_base::failure_kind::FailureKind;
use yunbase_server_proto::Span;

use crate::language::Text;

static CATALOGS: LazyLock<[Value; 2]> = LazyLock::new(|| {
    [
        include_str!("../../../../console/src/i18n/en/fixes.json"),
        include_str!("../../../../console/src/i18n/zh/fixes.json"),
    ]
    .map(|json| serde_json::from_str(json).unwrap_or_default())
});

/// The fix of a failed request, as a command where there is one.
pub(crate) fn of(span: &Span, env: &str) -> Option<Text> {
    if span.fix == "add_index" && matches!(FailureKind::from_json(&span.kind), Some(FailureKind::IndexAdvised { .. })) {
        return words("/namedIndex", "", env);
    }
    words(&format!("/fix/{}", span.fix), &span.subject, env)
}

/// The text at a JSON pointer. An app chose `subject`, so only a plain name is put into a command that may be pasted.
pub(crate) fn words(pointer: &str, subject: &str, env: &str) -> Option<Text> {
    let is_plain =
        subject.starts_with(char::is_alphanumeric) && subject.chars().all(|c| c.is_alphanumeric() || "_-".contains(c));
    let name = if is_plain { subject } else { "NAME" };
    let [english, chinese] = CATALOGS.each_ref().map(|catalog| {
        let template = catalog.pointer(pointer)?.as_str()?;
        Some(template.replace("{{env}}", env).replace("{{name}}", name))
    });
    Some(Text::new(english?, chinese?))
}
