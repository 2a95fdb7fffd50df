//! The tools, each as the command line that carries it out.

use serde_json::{Map, Value, json};

use self::Kind::{Object, Switch, Text};
use self::Passed::{Flag, Input, Position};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Text,
    /// Passed as JSON, so it is never taken for the name of a file.
    Object,
    Switch,
}

#[derive(Clone, Copy)]
enum Passed {
    /// A required value, after `--`.
    Position,
    /// A required value, on standard input.
    Input(&'static str),
    /// An optional value, as `--NAME=VALUE`.
    Flag(&'static str),
}

/// Its name, its type, how the command takes it, and its description.
struct Parameter(&'static str, Kind, Passed, &'static str);

pub(crate) struct Tool {
    pub(crate) name: &'static str,
    pub(crate) description: &'static str,
    pub(crate) writes: bool,
    /// Empty for the tools of the manual.
    command: &'static [&'static str],
    parameters: &'static [Parameter],
}

/// What a call of a tool runs.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Invocation {
    /// The command and its flags.
    pub(crate) words: Vec<String>,
    pub(crate) positions: Vec<String>,
    pub(crate) input: String,
}

const COLLECTION: Parameter = Parameter("collection", Text, Position, "Collection name");
const USER: Parameter = Parameter(
    "user",
    Text,
    Flag("as"),
    "Run as this end user (id, openid, name or address), under the access rules. Omitted or empty: an administrator",
);
const SCRIPT: Parameter = Parameter(
    "script",
    Text,
    Input("-"),
    r#"One statement, such as db.collection("orders").where({price: _.gt(5)}).limit(10).get()"#,
);

const fn reads(
    name: &'static str,
    command: &'static [&'static str],
    description: &'static str,
    parameters: &'static [Parameter],
) -> Tool {
    Tool { name, description, writes: false, command, parameters }
}

const fn writes(
    name: &'static str,
    command: &'static [&'static str],
    description: &'static str,
    parameters: &'static [Parameter],
) -> Tool {
    Tool { writes: true, ..reads(name, command, description, parameters) }
}

pub(crate) const TOOLS: &[Tool] = &[
    reads(
        "list_collections",
        &["db", "collection", "list"],
        "List the collections of the environment. Those named _sys.* belong to the system and cannot be queried",
        &[],
    ),
    reads(
        "list_indexes",
        &["db", "index", "list"],
        "List the indexes of a collection. The database built those marked `automatic` for the query in `cause`",
        &[COLLECTION],
    ),
    reads(
        "get_rules",
        &["rules", "get"],
        "Show the access rules of a collection; `_sys.files` selects those for files",
        &[COLLECTION],
    ),
    reads(
        "query",
        &["db", "run", "--dry-run"],
        "Run a query in the language of wx.cloud.database(). For a change, only count the documents that it would touch",
        &[SCRIPT, USER],
    ),
    reads(
        "test_rule",
        &["rules", "test"],
        "Check whether the access rules would allow a request",
        &[
            COLLECTION,
            Parameter("action", Text, Position, "read, create, update or delete"),
            Parameter("openid", Text, Flag("openid"), "auth.openid of the caller"),
            Parameter("login_type", Text, Flag("login-type"), "anonymous, username, email, phone, custom or wechat"),
            Parameter("before", Object, Flag("before"), "The document before the request"),
            Parameter("after", Object, Flag("after"), "The document after the request"),
            Parameter("rule", Object, Flag("rule"), "Custom rules to evaluate instead of the stored ones"),
        ],
    ),
    reads("list_functions", &["fn", "list"], "List the deployed functions", &[]),
    reads(
        "function_logs",
        &["fn", "logs", "--limit=20"],
        "Show the output of the latest 20 calls of a function",
        &[
            Parameter("function", Text, Position, "Function name"),
            Parameter("errors", Switch, Flag("errors"), "Only failed calls"),
        ],
    ),
    reads(
        "failed_requests",
        &["trace"],
        "List the latest failed requests of apps and functions, with the fix where it is known",
        &[],
    ),
    reads(
        "trace",
        &["trace"],
        "Show a request: its caller, the function's output and stack, the calls that it made, and the rules that refused it",
        &[Parameter("request_id", Text, Position, "From a client's error, or from failed_requests")],
    ),
    reads(
        "search_manual",
        &[],
        "Return the sections of the manual that best match some words",
        &[Parameter("words", Text, Position, "Keywords in English or Chinese, or an error code")],
    ),
    reads(
        "read_manual",
        &[],
        "Return a page of the manual, one of its sections, or a sample file that it links to",
        &[Parameter("page", Text, Position, "A name such as functions, payments#refunds or zh-CN/payments")],
    ),
    writes(
        "change_documents",
        &["db", "run", "--yes"],
        "Run an add, update, set or remove. Use `query` first to see how many documents it touches",
        &[SCRIPT, USER],
    ),
    writes("create_collection", &["db", "collection", "create"], "Create an empty collection", &[COLLECTION]),
    writes(
        "create_index",
        &["db", "index", "create"],
        "Start building an index",
        &[
            COLLECTION,
            Parameter("fields", Object, Position, r#"Paths in key order, such as {"owner": 1, "at": -1}"#),
            Parameter("unique", Switch, Flag("unique"), "Reject documents with a duplicate key"),
        ],
    ),
    writes(
        "set_rules",
        &["rules", "set"],
        "Set the access rules of a collection",
        &[
            COLLECTION,
            Parameter("mode", Text, Position, "readonly, private, adminwrite, adminonly or custom"),
            Parameter("rule", Object, Flag("rule"), r#"For custom: {"read": ..., "write": ...}"#),
        ],
    ),
    writes(
        "call_function",
        &["fn", "invoke"],
        "Call a function, which may change data",
        &[
            Parameter("function", Text, Position, "Function name"),
            Parameter("event", Object, Flag("data"), "The event"),
            USER,
        ],
    ),
];

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Text => "string",
            Object => "object",
            Switch => "boolean",
        }
    }
}

impl Tool {
    /// The JSON Schema of its arguments.
    pub(crate) fn schema(&self) -> Map<String, Value> {
        let (mut properties, mut required) = (Map::new(), Vec::new());
        for Parameter(name, kind, passed, description) in self.parameters {
            properties.insert((*name).to_owned(), json!({ "type": kind.name(), "description": description }));
            required.extend((!matches!(passed, Flag(_))).then_some(*name));
        }
        let members = [
            ("type", json!("object")),
            ("properties", properties.into()),
            ("required", json!(required)),
            ("additionalProperties", json!(false)),
        ];
        members.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// Checks the arguments. None of them can become an option of the command.
    pub(crate) fn invocation(&self, mut arguments: Map<String, Value>) -> Result<Invocation, String> {
        let mut invocation = Invocation {
            words: self.command.iter().map(|word| (*word).to_owned()).collect(),
            positions: Vec::new(),
            input: String::new(),
        };
        for Parameter(name, kind, passed, _) in self.parameters {
            let value = match (kind, arguments.remove(*name).unwrap_or_default(), passed) {
                (_, Value::Null, Flag(_)) | (Switch, Value::Bool(false), _) => continue,
                (Switch, Value::Bool(true), Flag(flag)) => {
                    invocation.words.push(format!("--{flag}"));
                    continue;
                }
                // Agents fill in the optional parameters that they do not need.
                (_, Value::String(text), Flag(_)) if text.is_empty() => continue,
                (Text, Value::String(text), _) => text,
                (Object, object @ Value::Object(_), _) => object.to_string(),
                _ => return Err(format!("`{name}` must have the type {}", kind.name())),
            };
            match passed {
                Position => invocation.positions.push(value),
                Flag(flag) => invocation.words.push(format!("--{flag}={value}")),
                Input(word) => {
                    invocation.positions.push((*word).to_owned());
                    invocation.input = value;
                }
            }
        }
        match arguments.keys().next() {
            Some(name) => Err(format!("the tool `{}` has no parameter `{name:.64}`", self.name)),
            None => Ok(invocation),
        }
    }
}
