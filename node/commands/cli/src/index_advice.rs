//! Turns the indexes that the database suggests into `db index create` commands, for `doctor` and `db explain`.
//!
//! End users choose the field names of their queries, so no shell may interpret any part of one.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use yunbase_base::policy::names::AUTO_INDEXES;
use yunbase_client::Client;
use yunbase_client::proto::SlowQueriesRequest;
use yunbase_server_proto::AdvisedQuery;
use yunbase_server_proto::query_advice_client::QueryAdviceClient;

use crate::ejson;
use crate::environment::Environment;
use crate::language::Text;
use crate::management::Management;
use crate::output::{print_note, shell};

/// The most slow queries that a node lists.
const QUERIES_MAX: u32 = 200;
/// The most commands in a note. Those for the costliest queries come first.
const COMMANDS_MAX: usize = 10;
/// The most builds in a note.
const BUILDS_MAX: usize = 10;

#[derive(PartialEq)]
struct Field {
    path: String,
    /// `1`, `-1` or `"2dsphere"`.
    direction: Value,
}

/// The elements of an array that may be missing.
pub(crate) fn items(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

fn fields_of(index: &Value) -> Vec<Field> {
    let field = |field: &Value| Field {
        path: field["path"].as_str().unwrap_or_default().to_owned(),
        direction: field["direction"].clone(),
    };
    items(&index["fields"]).iter().map(field).collect()
}

/// The fields of a described index, as `db index create` takes them.
pub(crate) fn field_arguments(index: &Value) -> String {
    arguments(&fields_of(index))
}

fn is_plain(next: char) -> bool {
    next.is_alphanumeric() || matches!(next, '_' | '.')
}

fn arguments(fields: &[Field]) -> String {
    let word = |Field { path, direction }: &Field| {
        // PowerShell may read a word that starts with a digit as a number.
        let is_word = path.chars().all(is_plain) && !path.starts_with(char::is_numeric);
        match direction.as_i64().filter(|_| is_word)? {
            1 => Some(path.clone()),
            _ => Some(format!("{path}:-1")),
        }
    };
    if let Some(words) = fields.iter().map(word).collect::<Option<Vec<_>>>() {
        return words.join(" ");
    }
    let member = |field: &Field| format!("\"{}\":{}", escaped(&field.path), field.direction);
    let members: Vec<String> = fields.iter().map(member).collect();
    shell::example(&format!("'{{{}}}'", members.join(",")))
}

/// The content of a JSON string, without any character that a shell or a terminal acts on.
fn escaped(path: &str) -> String {
    let mut text = String::new();
    for next in path.chars() {
        if is_plain(next) || next == '-' {
            text.push(next);
        } else {
            let mut buffer = [0; 2];
            let units = next.encode_utf16(&mut buffer).iter();
            text.extend(units.map(|unit| format!("\\u{unit:04x}")));
        }
    }
    text
}

fn command(env: &str, collection: &str, fields: &[Field]) -> String {
    let (env, name, fields) = (shell::word(env), shell::word(collection), arguments(fields));
    match collection.starts_with('-') {
        true => format!("yunbase db index create --env {env} -- {name} {fields}"),
        false => format!("yunbase db index create {name} {fields} --env {env}"),
    }
}

/// The command that declares an index with the fields of a described one.
pub(crate) fn create_command(env: &str, collection: &str, index: &Value) -> String {
    command(env, collection, &fields_of(index))
}

/// Prints the commands for the indexes that an explained query lacks.
pub(crate) fn print_for_plan(env: &str, plan: &Value) {
    for index in items(&plan["suggestedIndexes"]) {
        let collection = index["collection"].as_str().unwrap_or_default();
        let command = create_command(env, collection, index);
        print_note(format_args!("an index would help this query:\n  {command}"));
    }
}

/// The note of `doctor` for an environment with unfinished indexes, for which [`note`] has no command.
pub(crate) async fn builds_note(client: &Client) -> Option<Text> {
    let described = client.list_collections().await.ok()?.into_iter();
    let collections: Vec<Value> = described.map(ejson::to_json).collect();
    let names = builds(&collections).join(", ");
    (!names.is_empty()).then(|| {
        crate::text!(
            "these indexes are still being built, and serve no query yet: {names}",
            "以下索引仍在构建，尚不能用于查询：{names}"
        )
    })
}

/// The unfinished indexes, as `COLLECTION.INDEX`.
fn builds(collections: &[Value]) -> Vec<String> {
    let name = |described: &Value| escaped(described["name"].as_str().unwrap_or_default());
    let mut names = Vec::new();
    for collection in collections {
        let declared = items(&collection["indexes"]).iter();
        let all = declared.chain(items(&collection["automaticIndexes"]));
        for index in all.filter(|index| index["state"] == "building") {
            names.push(format!("{}.{}", name(collection), name(index)));
        }
    }
    names.truncate(BUILDS_MAX);
    names
}

/// The note of `doctor` for an environment whose slow queries lack indexes.
pub(crate) async fn note(management: &Management, target: &Environment) -> Option<Text> {
    let env = &target.env;
    let request = SlowQueriesRequest { env: env.clone(), limit: QUERIES_MAX };
    let request = management.signed("QueryAdvice/ListAdvisedQueries", request);
    let mut advice = QueryAdviceClient::new(management.channel());
    let response = advice.list_advised_queries(request.ok()?).await.ok()?;
    let queries = response.into_inner().queries;
    if queries.iter().all(|one| one.suggested_indexes.is_empty()) {
        return None;
    }
    let client = target.builder().connect_lazily().ok()?;
    let described = client.list_collections().await.ok()?.into_iter();
    let collections: Vec<Value> = described.map(ejson::to_json).collect();
    let commands = missing(env, &queries, &collections).join("\n  ");
    if commands.is_empty() {
        return None;
    }
    let settings = management.policy(env).await.ok()?.settings;
    let setting = settings.iter().find(|one| one.name == AUTO_INDEXES)?;
    Some(match setting.value == "true" {
        true => crate::text!(
            "slow queries lack indexes; `{AUTO_INDEXES}` builds one only once it pays off, within its limits, and while no disk is nearly full; check `yunbase status`, or create them now:\n  {commands}",
            "慢查询缺少索引；`{AUTO_INDEXES}` 只在收益超过开销、未达上限且磁盘空间充足时才会创建；请查看 `yunbase status`，或立即创建：\n  {commands}"
        ),
        false => crate::text!(
            "slow queries lack indexes; have them built with `yunbase policy set {AUTO_INDEXES}=true --env {env}`, or create those that your app needs:\n  {commands}",
            "慢查询缺少索引；请运行 `yunbase policy set {AUTO_INDEXES}=true --env {env}` 自动创建，或自行创建应用需要的索引：\n  {commands}"
        ),
    })
}

/// The commands for the suggestions that still apply. A slow query is listed for a day after its last run.
fn missing(env: &str, queries: &[AdvisedQuery], collections: &[Value]) -> Vec<String> {
    let by_name: BTreeMap<&str, &Value> =
        collections.iter().filter_map(|one| Some((one["name"].as_str()?, one))).collect();
    let mut commands = Vec::new();
    for advised in queries {
        let used = advised.query.as_ref().map_or("", |one| one.index.as_str());
        for suggested in &advised.suggested_indexes {
            let Ok(keys) = serde_json::from_str::<Map<String, Value>>(&suggested.keys) else {
                continue;
            };
            let field = |(path, direction)| Field { path, direction };
            let fields: Vec<Field> = keys.into_iter().map(field).collect();
            let collection = by_name.get(suggested.collection.as_str());
            let command = command(env, &suggested.collection, &fields);
            if collection.is_some_and(|one| lacks(one, &fields, used)) && !commands.contains(&command) {
                commands.push(command);
            }
        }
    }
    commands.truncate(COMMANDS_MAX);
    commands
}

/// Whether a collection has neither gained nor declined an index on `fields`. The query was slow despite the index `used`.
fn lacks(collection: &Value, fields: &[Field], used: &str) -> bool {
    let serves = |index: &Value| {
        index["name"] != used
            && index["state"] != "failed"
            && index["sparse"] != true
            && index["partialFilterExpression"].is_null()
            && fields_of(index).starts_with(fields)
    };
    let listed = |member: &str| items(&collection[member]).iter();
    !listed("indexes").chain(listed("automaticIndexes")).any(serves)
        && listed("declinedIndexes").all(|index| fields_of(index) != fields)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use yunbase_server_proto::SuggestedIndex;

    use super::*;

    fn index(path: &str) -> Value {
        json!({"fields": [{"path": path, "direction": 1}, {"path": "at", "direction": -1}]})
    }

    #[test]
    fn ordinary_names_need_no_quotes() {
        assert_eq!(
            create_command("prod", "订单", &index("买家.open_id")),
            "yunbase db index create 订单 买家.open_id at:-1 --env prod"
        );
        assert_eq!(create_command("prod", "-a", &index("b")), "yunbase db index create --env prod -- -a b at:-1");
    }

    #[test]
    fn other_field_names_stay_text_in_every_shell() {
        for path in
            ["a$(b)`c`", "it's \"x\"", "--unique", "a:-1", "{a", "%A%!^&", "’;”", "\n\u{1b}\u{202e}😀", "a\\", "1e3"]
        {
            let argument = field_arguments(&index(path));
            let json = &argument[1..argument.len() - 1];
            assert!(!json.contains(&argument[..1]), "{argument}");
            let is_inert = |next: char| is_plain(next) || "{}:,-\\\"'".contains(next);
            assert!(json.chars().all(is_inert), "{argument}");
            let keys = ejson::parse_document("FIELDS", json).unwrap();
            assert_eq!(Vec::from_iter(keys.keys()), [path, "at"]);
        }
    }

    #[test]
    fn unfinished_indexes_are_named_in_printable_form() {
        let one = |name: &str, state: &str| json!({"name": name, "state": state});
        let collections = [
            json!({
                "name": "订单", "indexes": [one("a", "ready"), one("b", "building"), one("c", "failed")],
                "automaticIndexes": [one("auto_d\n_-1", "building")],
            }),
            json!({"name": "users", "indexes": [one("e", "ready")]}),
        ];
        assert_eq!(builds(&collections), ["订单.b", "订单.auto_d\\u000a_-1"]);
    }

    #[test]
    fn a_suggestion_is_printed_once_and_only_while_it_applies() {
        let query = |collection: &str, path: &str| AdvisedQuery {
            query: None,
            suggested_indexes: vec![SuggestedIndex {
                collection: collection.to_owned(),
                keys: format!(r#"{{"{path}":1,"at":-1}}"#),
            }],
        };
        let mut failed = index("failed");
        failed["state"] = "failed".into();
        let collection = json!({
            "name": "c", "indexes": [index("declared"), failed],
            "automaticIndexes": [index("automatic")], "declinedIndexes": [index("declined")],
        });
        let paths = ["new", "declared", "automatic", "declined", "failed", "new"];
        let mut queries = Vec::from(paths.map(|path| query("c", path)));
        queries.push(query("dropped", "new"));
        assert_eq!(
            missing("e", &queries, &[collection]),
            ["new", "failed"].map(|path| create_command("e", "c", &index(path)))
        );
    }
}
