//! `POST …/commands`: MongoDB shell commands, for administrators.
//!
//! All commands are parsed before the first is executed, so a malformed command causes no partial execution. They are not
//! a transaction, however. An unsupported field that would change the effect of a command is rejected with an error that
//! names it.

use bson::raw::{CStr, cstr};
use bson::{RawArray, RawBsonRef, RawDocument, RawDocumentBuf};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids;
use yunbase_docdb_core::op::{FindOp, Op, OpReply, UpdateOp};

use crate::actions::insert::with_id;
use crate::actions::update::{operators, replacement};
use crate::actions::{self, CallContext, Family, unexpected_reply, unreadable};
use crate::envelope::Answer;
use crate::params::{Params, wrong};

/// Options of a command or statement, and the keys under which the database expects them in the filter.
const FILTER_OPTIONS: [(&str, &CStr); 3] =
    [("let", cstr!("$let")), ("hint", cstr!("$hint")), ("collation", cstr!("$collation"))];

/// A command, as the operations that it takes.
enum Command {
    Find { op: Op, limit: u64 },
    Count(Op),
    Insert(Op),
    Update(Vec<Op>),
    Delete(Vec<Op>),
}

/// Carries out the member `commands`, one after the other.
pub(super) async fn run(params: &Params<'_>, context: &CallContext<'_>) -> Result<Answer, Failure> {
    context.require_administrator("running commands")?;
    actions::check(params, context)?;
    let commands = params.documents("commands")?;
    let commands_max = params.limits.commands_max;
    if commands.len() > commands_max {
        return Err(wrong("commands", &format!("at most {commands_max} commands")));
    }
    let commands = commands.iter().map(|command| parse(command, params)).collect::<Result<Vec<_>, _>>()?;
    for command in &commands {
        if let Command::Update(ops) | Command::Delete(ops) = command {
            for op in ops {
                actions::empty_branch::check(op)?;
            }
        }
    }
    let mut data = String::from("{\"list\":[");
    for (index, command) in commands.into_iter().enumerate() {
        data.push_str(if index == 0 { "[" } else { ",[" });
        carry_out(command, context, &mut data).await.map_err(|mut failure| {
            failure.message = format!("command {index}: {}", failure.message);
            failure
        })?;
        data.push(']');
        if data.len() > params.limits.answer_bytes_max {
            let message = "the results of these commands are too large for one response; send fewer commands";
            return Err(Failure::new(ErrorCode::ExceedRequestSizeLimit, message, Retry::Never));
        }
    }
    data.push_str("]}");
    Ok(Answer::of(data))
}

fn parse(command: &RawDocument, params: &Params<'_>) -> Result<Command, Failure> {
    let first = command.iter().next();
    let (name, target) =
        first.ok_or_else(|| wrong("commands", "commands, not empty objects"))?.map_err(|error| unreadable(&error))?;
    let name = name.as_str();
    let known: &[&str] = match name {
        "find" => &["filter", "sort", "projection", "skip", "limit", "let", "hint", "collation"],
        "count" => &["query", "let", "hint", "collation"],
        "insert" => &["documents", "ordered"],
        "update" => &["updates", "ordered", "let"],
        "delete" => &["deletes", "ordered", "let"],
        _ => {
            let shown: String = name.chars().filter(|c| !c.is_control()).take(64).collect();
            let message = format!("the command `{shown}` is not supported by this version");
            return Err(Failure::new(ErrorCode::InvalidAction, message, Retry::Never));
        }
    };
    let collection = target
        .as_str()
        .filter(|text| text.len() <= params.limits.name_bytes_max)
        .ok_or_else(|| wrong(name, "a collection name"))?
        .to_owned();
    let fields = Fields::of(command, name, known)?;
    if fields.get("ordered").is_some_and(|value| value != RawBsonRef::Boolean(true)) {
        return Err(wrong("ordered", "true, because commands always stop at the first failure"));
    }
    Ok(match name {
        "find" => {
            let limit = fields
                .count("limit")?
                .filter(|limit| *limit > 0)
                .unwrap_or(params.limits.find_limit_default)
                .min(params.limits.find_limit_max);
            let find = FindOp {
                filter: fields.with_options(fields.document("filter")?.unwrap_or_default()),
                projection: fields.document("projection")?.unwrap_or_default(),
                sort: fields.document("sort")?.unwrap_or_default(),
                skip: fields.count("skip")?.unwrap_or(0),
                limit: Some(limit),
                after: Vec::new(),
            };
            let op = Op::Find { collection, find };
            Command::Find { op, limit }
        }
        "count" => Command::Count(Op::Count {
            collection,
            filter: fields.with_options(fields.document("query")?.unwrap_or_default()),
        }),
        "insert" => {
            let documents = fields.documents("documents", params)?;
            let mut new_ids = ids::DocumentIds::default();
            let documents = documents
                .iter()
                .map(|document| with_id(document, None, || new_ids.next(params.now_unix_ms)))
                .collect::<Result<_, _>>()?;
            Command::Insert(Op::Insert { collection, documents })
        }
        "update" => {
            let updates = fields.documents("updates", params)?;
            let op = |update: &RawDocumentBuf| {
                Ok(Op::Update { collection: collection.clone(), update: update_of(update, &fields, params)? })
            };
            Command::Update(updates.iter().map(op).collect::<Result<_, Failure>>()?)
        }
        _ => {
            let deletes = fields.documents("deletes", params)?;
            let op = |delete: &RawDocumentBuf| {
                let known = ["q", "limit", "hint", "collation"];
                let statement = Fields::of_element(delete, "deletes", &known)?;
                let multi = match statement.count("limit")? {
                    Some(0) => true,
                    Some(1) => false,
                    _ => return Err(wrong("limit", "0 (all matches) or 1")),
                };
                Ok(Op::Remove {
                    collection: collection.clone(),
                    filter: fields.with_options(statement.with_options(statement.needed("q")?)),
                    multi,
                })
            };
            Command::Delete(deletes.iter().map(op).collect::<Result<_, Failure>>()?)
        }
    })
}

fn update_of(update: &RawDocumentBuf, command: &Fields<'_>, params: &Params<'_>) -> Result<UpdateOp, Failure> {
    let known = ["q", "u", "multi", "upsert", "arrayFilters", "hint", "collation"];
    let fields = Fields::of_element(update, "updates", &known)?;
    let change = match fields.get("u") {
        Some(RawBsonRef::Array(stages)) => {
            let mut pipeline = RawDocumentBuf::new();
            pipeline.append(cstr!("$pipeline"), RawBsonRef::Array(stages));
            pipeline
        }
        _ => fields.needed("u")?,
    };
    let first = change.iter().next().transpose().map_err(|error| unreadable(&error))?;
    let replace = !first.is_some_and(|(name, _)| name.as_str().starts_with('$'));
    let multi = fields.flag("multi")?;
    if replace && multi {
        return Err(wrong("multi", "false when `u` is a whole document"));
    }
    let mut change = if replace { replacement(change)? } else { operators(&change)? };
    match fields.get("arrayFilters") {
        None | Some(RawBsonRef::Null) => {}
        Some(RawBsonRef::Array(filters)) if filters.is_empty() => {}
        Some(filters @ RawBsonRef::Array(_)) if !replace => {
            change.append(cstr!("$arrayFilters"), filters);
        }
        Some(_) => {
            return Err(wrong("arrayFilters", "an array, and only when `u` has operators"));
        }
    }
    Ok(UpdateOp {
        filter: command.with_options(fields.with_options(fields.needed("q")?)),
        update: change,
        replace,
        upsert: fields.flag("upsert")?,
        multi,
        return_document: false,
        sort: RawDocumentBuf::new(),
        upsert_id: ids::document_id(params.now_unix_ms),
    })
}

async fn carry_out(command: Command, context: &CallContext<'_>, out: &mut String) -> Result<(), Failure> {
    match command {
        Command::Find { op, limit } => {
            let OpReply::Found { documents, next } = context.run(op).await? else {
                return Err(unexpected_reply());
            };
            if !next.is_empty() && (documents.len() as u64) < limit {
                let message = "the requested documents do not fit in one result; request fewer";
                return Err(Failure::new(ErrorCode::ExceedRequestSizeLimit, message, Retry::Never));
            }
            for (index, document) in documents.iter().enumerate() {
                if index > 0 {
                    out.push(',');
                }
                actions::write_found(out, document, Family::Rest)?;
            }
        }
        Command::Count(op) => match context.run(op).await? {
            OpReply::Counted { count } => out.push_str(&format!("{{\"n\":{count},\"ok\":1}}")),
            _ => return Err(unexpected_reply()),
        },
        Command::Insert(op) => match context.run(op).await? {
            OpReply::Inserted { ids } => {
                out.push_str(&format!("{{\"n\":{},\"ok\":1}}", ids.len()));
            }
            _ => return Err(unexpected_reply()),
        },
        Command::Delete(ops) => {
            let mut removed_sum = 0_u64;
            for op in ops {
                match context.run(op).await? {
                    OpReply::Removed { removed } => removed_sum += removed,
                    _ => return Err(unexpected_reply()),
                }
            }
            out.push_str(&format!("{{\"n\":{removed_sum},\"ok\":1}}"));
        }
        Command::Update(ops) => update_all(ops, context, out).await?,
    }
    Ok(())
}

async fn update_all(ops: Vec<Op>, context: &CallContext<'_>, out: &mut String) -> Result<(), Failure> {
    let (mut touched, mut changed) = (0_u64, 0_u64);
    let mut upserted = String::new();
    for (index, op) in ops.into_iter().enumerate() {
        let OpReply::Updated { matched, modified, upserted_id, .. } = context.run(op).await? else {
            return Err(unexpected_reply());
        };
        touched += matched;
        changed += modified;
        if let Some(id) = upserted_id {
            touched += 1;
            if !upserted.is_empty() {
                upserted.push(',');
            }
            upserted.push_str(&format!("{{\"index\":{index},\"_id\":"));
            actions::write_id(&mut upserted, &id)?;
            upserted.push('}');
        }
    }
    out.push_str(&format!("{{\"n\":{touched},\"nModified\":{changed}"));
    if !upserted.is_empty() {
        out.push_str(&format!(",\"upserted\":[{upserted}]"));
    }
    out.push_str(",\"ok\":1}");
    Ok(())
}

/// The members of a command or of an element in one, all of them known.
struct Fields<'a>(&'a RawDocument);

impl<'a> Fields<'a> {
    fn of(command: &'a RawDocument, name: &str, known: &[&str]) -> Result<Self, Failure> {
        for member in command.iter().skip(1) {
            let (member, _) = member.map_err(|error| unreadable(&error))?;
            if !known.contains(&member.as_str()) {
                return Err(unknown(name, member.as_str()));
            }
        }
        Ok(Self(command))
    }

    fn of_element(element: &'a RawDocument, list: &str, known: &[&str]) -> Result<Self, Failure> {
        for member in element {
            let (member, _) = member.map_err(|error| unreadable(&error))?;
            if !known.contains(&member.as_str()) {
                return Err(unknown(list, member.as_str()));
            }
        }
        Ok(Self(element))
    }

    fn get(&self, name: &str) -> Option<RawBsonRef<'a>> {
        self.0.get(name).ok().flatten()
    }

    fn document(&self, name: &str) -> Result<Option<RawDocumentBuf>, Failure> {
        match self.get(name) {
            None | Some(RawBsonRef::Null) => Ok(None),
            Some(RawBsonRef::Document(document)) => Ok(Some(document.to_owned())),
            Some(_) => Err(wrong(name, "an object")),
        }
    }

    /// `filter` with the options among these members. The database checks their values.
    fn with_options(&self, mut filter: RawDocumentBuf) -> RawDocumentBuf {
        for (name, key) in FILTER_OPTIONS {
            match self.get(name) {
                None | Some(RawBsonRef::Null) => {}
                Some(value) => filter.append(key, value),
            }
        }
        filter
    }

    fn needed(&self, name: &str) -> Result<RawDocumentBuf, Failure> {
        self.document(name)?.ok_or_else(|| wrong(name, "an object"))
    }

    fn documents(&self, name: &str, params: &Params<'_>) -> Result<Vec<RawDocumentBuf>, Failure> {
        let documents_max = params.limits.insert_documents_max;
        let expected = || wrong(name, &format!("an array of 1 to {documents_max} objects"));
        let array: &RawArray = self.get(name).and_then(RawBsonRef::as_array).ok_or_else(expected)?;
        let documents = array
            .into_iter()
            .map(|element| {
                let element = element.map_err(|error| unreadable(&error))?;
                let document = element.as_document().ok_or_else(expected)?;
                Ok(document.to_owned())
            })
            .collect::<Result<Vec<_>, Failure>>()?;
        if documents.is_empty() || documents.len() > documents_max {
            return Err(expected());
        }
        Ok(documents)
    }

    fn flag(&self, name: &str) -> Result<bool, Failure> {
        match self.get(name) {
            None | Some(RawBsonRef::Null) => Ok(false),
            Some(RawBsonRef::Boolean(value)) => Ok(value),
            Some(_) => Err(wrong(name, "true or false")),
        }
    }

    fn count(&self, name: &str) -> Result<Option<u64>, Failure> {
        let whole = match self.get(name) {
            None | Some(RawBsonRef::Null) => return Ok(None),
            Some(RawBsonRef::Int32(number)) => u64::try_from(number).ok(),
            Some(RawBsonRef::Int64(number)) => u64::try_from(number).ok(),
            Some(RawBsonRef::Double(number)) if number.fract() == 0.0 && (0.0..9e15).contains(&number) => {
                Some(number as u64)
            }
            Some(_) => None,
        };
        whole.map(Some).ok_or_else(|| wrong(name, "a non-negative integer"))
    }
}

fn unknown(place: &str, member: &str) -> Failure {
    let shown: String = member.chars().filter(|c| !c.is_control()).take(64).collect();
    let message = format!("`{shown}` in `{place}` is not supported by this version; omit it");
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}
