//! The OpenAPI 3.1 description of the JSON management API, generated from the protocol's descriptors and their comments.
//!
//! A message that is used in both directions has two schemas. In responses, every field is present except message fields
//! and `optional` fields. In requests (`…Input`), no field is required. Methods with streaming requests have no JSON form
//! and are omitted.

use std::collections::BTreeSet;

use prost_reflect::{
    DescriptorPool, EnumDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, MethodDescriptor,
    ServiceDescriptor,
};
use serde_json::{Map, Value, json};

use super::bytes_form::{BytesForm, BytesForms};
use super::cause::FAILURE;

/// The protobuf package that is described.
const PACKAGE: &str = "yunbase.v1";
/// Place of the `syntax` line in a file descriptor: the comment above it is about the whole file.
const SYNTAX_PATH: [i32; 1] = [12];

const ABOUT: &str = "Every node serves this API on its HTTP port. It exposes the gRPC API of `client/proto/yunbase/v1` on the same paths, using the Connect protocol (https://connectrpc.com/docs/protocol).

* 64-bit integers are JSON numbers; a node never returns one above 2^53.
* BSON documents are Extended JSON: canonical in responses, canonical or relaxed in requests.
* Fields omitted from a request take their default value: an empty string, 0, `false` or no documents.
* Operations marked `x-stream` return any number of messages. The request and responses are `application/connect+json`: each message is in an envelope with a one-byte flags field and a four-byte big-endian length. The last envelope has flag 2 and contains `{}`, or `{\"error\": …}` with the schema `Error`.";

/// Describes every service of the protocol in `pool`.
pub fn document(pool: &DescriptorPool) -> Value {
    let mut services: Vec<ServiceDescriptor> =
        pool.services().filter(|service| service.package_name() == PACKAGE).collect();
    services.sort_by(|left, right| left.name().cmp(right.name()));
    let methods: Vec<MethodDescriptor> = services
        .iter()
        .flat_map(|service| service.methods().collect::<Vec<_>>())
        .filter(|method| !method.is_client_streaming())
        .collect();
    let mut schemas = Schemas { forms: BytesForms::of(pool), requests: BTreeSet::new(), answers: BTreeSet::new() };
    for method in &methods {
        collect(&method.input(), &mut schemas.requests);
        collect(&method.output(), &mut schemas.answers);
    }
    let paths: Map<String, Value> =
        methods.iter().map(|method| (path(method), json!({ "post": schemas.operation(method) }))).collect();
    json!({
        "openapi": "3.1.0",
        "info": { "title": "yunbase management API", "version": "v1", "description": ABOUT },
        "tags": services.iter().map(tag).collect::<Vec<_>>(),
        // Service descriptions say which calls need no token.
        "security": [{ "bearer": [] }, {}],
        "paths": paths,
        "components": {
            "securitySchemes": { "bearer": {
                "type": "http",
                "scheme": "bearer",
                "description": "The access token of an operator (`Operators.SignIn`), or an API key, `<secretId>.<secretKey>`.",
            } },
            "responses": { "Error": {
                "description": "The request failed.",
                "content": { "application/json": { "schema": reference("Error") } },
            } },
            "schemas": schemas.all(pool),
        },
    })
}

/// The path of a method, for JSON as for gRPC.
pub(super) fn path(method: &MethodDescriptor) -> String {
    format!("/{}/{}", method.parent_service().full_name(), method.name())
}

fn tag(service: &ServiceDescriptor) -> Value {
    let file = service.parent_file();
    let about = [comment(&file, &SYNTAX_PATH), comment(&file, service.path())];
    let about: Vec<String> = about.into_iter().flatten().collect();
    json!({ "name": service.name(), "description": about.join("\n\n") })
}

/// Adds a message and all that it holds to `found`.
fn collect(message: &MessageDescriptor, found: &mut BTreeSet<String>) {
    if !message.is_map_entry() && !found.insert(message.full_name().to_owned()) {
        return;
    }
    for field in message.fields() {
        match field.kind() {
            Kind::Message(held) => collect(&held, found),
            Kind::Enum(held) => {
                found.insert(held.full_name().to_owned());
            }
            _ => {}
        }
    }
}

/// Whether a schema describes a request or a response.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Request,
    Answer,
}

struct Schemas {
    forms: BytesForms,
    /// Full names of the messages and enumerations that requests may hold.
    requests: BTreeSet<String>,
    /// Likewise for responses.
    answers: BTreeSet<String>,
}

impl Schemas {
    fn operation(&self, method: &MethodDescriptor) -> Value {
        let streams = method.is_server_streaming();
        let content_type = if streams { "application/connect+json" } else { "application/json" };
        let content = |message: &MessageDescriptor, direction| {
            let schema = reference(&self.message_name(message, direction));
            json!({ content_type: { "schema": schema } })
        };
        let mut operation = json!({
            "operationId": format!("{}.{}", method.parent_service().name(), method.name()),
            "tags": [method.parent_service().name()],
        });
        if let Some(text) = comment(&method.parent_file(), method.path()) {
            operation["description"] = text.into();
        }
        if streams {
            operation["x-stream"] = true.into();
        }
        operation["requestBody"] = json!({ "required": true, "content": content(&method.input(), Direction::Request) });
        operation["responses"] = json!({
            "200": {
                "description": if streams { "One message for each event." } else { "The response." },
                "content": content(&method.output(), Direction::Answer),
            },
            "default": { "$ref": "#/components/responses/Error" },
        });
        operation
    }

    fn all(&self, pool: &DescriptorPool) -> Value {
        let mut schemas = Map::new();
        for message in pool.all_messages() {
            for (direction, used) in [(Direction::Request, &self.requests), (Direction::Answer, &self.answers)] {
                if used.contains(message.full_name()) {
                    let name = self.message_name(&message, direction);
                    schemas.insert(name, self.message(&message, direction));
                }
            }
        }
        for held in pool.all_enums() {
            if self.requests.contains(held.full_name()) || self.answers.contains(held.full_name()) {
                schemas.insert(short_name(held.full_name()), enumeration(&held));
            }
        }
        schemas.insert(
            "Document".into(),
            json!({
                "type": "object",
                "additionalProperties": true,
                "description": "A BSON document in Extended JSON, such as `{\"n\": {\"$numberInt\": \"1\"}}`.",
            }),
        );
        schemas.insert("Error".into(), error());
        schemas.insert("ErrorCause".into(), cause());
        schemas.sort_keys();
        schemas.into()
    }

    fn message_name(&self, message: &MessageDescriptor, direction: Direction) -> String {
        let name = short_name(message.full_name());
        if direction == Direction::Request && self.answers.contains(message.full_name()) {
            format!("{name}Input")
        } else {
            name
        }
    }

    fn message(&self, message: &MessageDescriptor, direction: Direction) -> Value {
        let mut properties = Map::new();
        let mut required = Vec::new();
        for field in message.fields() {
            let name = field.json_name().to_owned();
            if direction == Direction::Answer && self.is_always_there(&field) {
                required.push(name.clone());
            }
            properties.insert(name, self.field(&field, direction));
        }
        if message.full_name() == FAILURE {
            properties.insert("cause".into(), reference("ErrorCause"));
        }
        let mut about: Vec<String> = comment(&message.parent_file(), message.path()).into_iter().collect();
        for choice in message.oneofs().filter(|oneof| !oneof.is_synthetic()) {
            let names: Vec<String> = choice.fields().map(|field| format!("`{}`", field.json_name())).collect();
            about.push(format!("At most one of {} may be set.", names.join(", ")));
        }
        let mut schema = json!({ "type": "object" });
        if !about.is_empty() {
            schema["description"] = about.join("\n\n").into();
        }
        schema["properties"] = properties.into();
        if !required.is_empty() {
            schema["required"] = required.into();
        }
        schema
    }

    /// Whether responses include the field even when empty.
    fn is_always_there(&self, field: &FieldDescriptor) -> bool {
        let may_be_nothing =
            matches!(field.kind(), Kind::Bytes) && !field.is_list() && self.forms.get(field) != BytesForm::Base64;
        !field.supports_presence() && !may_be_nothing
    }

    fn field(&self, field: &FieldDescriptor, direction: Direction) -> Value {
        let mut schema = match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                let value = self.value(&entry.map_entry_value_field(), direction);
                json!({ "type": "object", "additionalProperties": value })
            }
            _ if field.is_list() => {
                json!({ "type": "array", "items": self.value(field, direction) })
            }
            _ => self.value(field, direction),
        };
        if let Some(text) = comment(&field.parent_file(), field.path()) {
            schema["description"] = text.into();
        }
        schema
    }

    /// The schema of one value of a field.
    fn value(&self, field: &FieldDescriptor, direction: Direction) -> Value {
        let integer = |format: &str| json!({ "type": "integer", "format": format });
        match field.kind() {
            Kind::Double | Kind::Float => json!({ "type": ["number", "null"] }),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => integer("int32"),
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => integer("int64"),
            Kind::Uint32 | Kind::Fixed32 => integer("uint32"),
            Kind::Uint64 | Kind::Fixed64 => integer("uint64"),
            Kind::Bool => json!({ "type": "boolean" }),
            Kind::String => json!({ "type": "string" }),
            Kind::Bytes => match self.forms.get(field) {
                BytesForm::Base64 => json!({ "type": "string", "contentEncoding": "base64" }),
                BytesForm::Document => reference("Document"),
                BytesForm::Json => json!({}),
            },
            Kind::Message(message) => reference(&self.message_name(&message, direction)),
            Kind::Enum(held) => reference(&short_name(held.full_name())),
        }
    }
}

fn enumeration(held: &EnumDescriptor) -> Value {
    let file = held.parent_file();
    let names: Vec<String> = held.values().map(|value| value.name().to_owned()).collect();
    let mut about: Vec<String> = comment(&file, held.path()).into_iter().collect();
    about.extend(held.values().filter_map(|value| {
        let text = comment(&file, value.path())?;
        Some(format!("* `{}`: {text}", value.name()))
    }));
    let mut schema = json!({ "type": "string", "enum": names });
    if !about.is_empty() {
        schema["description"] = about.join("\n").into();
    }
    schema
}

fn error() -> Value {
    json!({
        "type": "object",
        "properties": {
            "code": {
                "type": "string",
                "enum": [
                    "canceled", "unknown", "invalid_argument", "deadline_exceeded", "not_found", "already_exists",
                    "permission_denied", "resource_exhausted", "failed_precondition", "aborted", "out_of_range",
                    "unimplemented", "internal", "unavailable", "data_loss", "unauthenticated",
                ],
            },
            "message": { "type": "string", "description": "A description of the error and how to fix it." },
            "requestId": { "type": "string", "description": "The id that identifies the request in the logs." },
            "reason": {
                "type": "string",
                "description": "The error code used by the CloudBase clients, such as `DATABASE_COLLECTION_NOT_EXIST`.",
            },
            "retry": {
                "type": "string",
                "enum": ["never", "safe", "same-sequence"],
                "description": "`never`: the same request will fail again. `safe`: the request had no effect and can be retried after a delay. `same-sequence`: the request may have been applied.",
            },
            "cause": reference("ErrorCause"),
        },
        "required": ["code", "message"],
    })
}

fn cause() -> Value {
    json!({
        "type": "object",
        "description": "The kind and parameters of a common error, for showing it in another language. The member `cause` describes the parameter `cause`, which is another error message.",
        "properties": {
            "kind": { "type": "string", "description": "A stable name, such as `duplicate_key`." },
            "parameters": { "type": "object", "additionalProperties": { "type": "string" } },
            "cause": reference("ErrorCause"),
        },
        "required": ["kind", "parameters"],
    })
}

fn reference(schema: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{schema}") })
}

/// `yunbase.v1.WatchedChange.Kind` as `WatchedChangeKind`.
fn short_name(full_name: &str) -> String {
    let name = full_name.strip_prefix(PACKAGE).unwrap_or(full_name);
    name.replace('.', "")
}

/// The comment above the element at `path` in a .proto file.
fn comment(file: &FileDescriptor, path: &[i32]) -> Option<String> {
    let info = file.file_descriptor_proto().source_code_info.as_ref()?;
    let place = info.location.iter().find(|place| place.path == path)?;
    let lines: Vec<&str> = place.leading_comments().lines().map(str::trim).collect();
    let text = lines.join("\n").trim().to_owned();
    (!text.is_empty()).then_some(text)
}

#[cfg(test)]
mod tests {
    use yunbase_server_proto::FILE_DESCRIPTOR_SET;

    use super::*;

    fn made() -> Value {
        document(&DescriptorPool::decode(FILE_DESCRIPTOR_SET).unwrap())
    }

    /// The console's types are made from the file.
    #[test]
    fn the_file_is_what_the_protocol_says() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../console/openapi.json");
        let text = serde_json::to_string_pretty(&made()).unwrap() + "\n";
        if std::env::var_os("YUNBASE_WRITE_OPENAPI").is_some() {
            std::fs::write(file, &text).unwrap();
            // `deploy/cargo` compiles a copy of the source.
            if let Ok(clone) = std::env::var("YUNBASE_CLONE") {
                std::fs::write(format!("{clone}/node/console/openapi.json"), &text).unwrap();
            }
        }
        assert!(
            std::fs::read_to_string(file).unwrap() == text,
            "{file} is out of date: run this test with YUNBASE_WRITE_OPENAPI=1, then `node/console/run api-types`"
        );
    }

    #[test]
    fn schemas_say_what_is_always_there() {
        let document = made();
        let schemas = &document["components"]["schemas"];
        assert_eq!(schemas["RoleInput"].get("required"), None);
        assert_eq!(schemas["Role"]["required"], json!(["role", "env"]));
        // A oneof, an optional field, and a field that may be empty.
        assert_eq!(schemas["Response"]["required"], json!(["id", "leader"]));
        assert_eq!(schemas["Updated"]["required"], json!(["matched", "modified"]));
        assert_eq!(schemas["WatchedChange"]["required"], json!(["kind"]));
        let documents = &schemas["Insert"]["properties"]["documents"];
        assert_eq!(documents["items"]["$ref"], "#/components/schemas/Document");
    }

    #[test]
    fn every_reference_leads_somewhere() {
        fn check(value: &Value, document: &Value) {
            if let Some(target) = value.get("$ref").and_then(Value::as_str) {
                let place = target.strip_prefix('#').unwrap();
                assert!(document.pointer(place).is_some(), "{target}");
            }
            match value {
                Value::Object(members) => members.values().for_each(|value| check(value, document)),
                Value::Array(values) => values.iter().for_each(|value| check(value, document)),
                _ => {}
            }
        }
        let document = made();
        check(&document, &document);
        assert!(document["paths"].get("/yunbase.v1.Cluster/Status").is_some());
        let by_grpc_only = document["paths"].get("/yunbase.v1.Storage/Commit");
        assert_eq!(by_grpc_only, None);
    }
}
