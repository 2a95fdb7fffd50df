//! Runs one part of an undo: it plans a page of documents, applies it, and goes on until the part is over.
//!
//! One command is under way at a time, so the writes of customers pass between them. The node stores no position of an undo: the caller
//! has it, and the history marks what has been reverted.

use std::time::{Duration, Instant};

use bson::{RawDocumentBuf, doc};
use serde::{Deserialize, Serialize};
use yunbase_auth::grpc::Call;
use yunbase_base::call::{Failure, malformed};
use yunbase_base::clock::now_ms;
use yunbase_base::system_store::{Scope, raw};
use yunbase_docdb_core::history::{self, Author, Conflict, Counts, Plan, Resolutions, Reverted, Selection, Undo};
use yunbase_docdb_core::value::decode_value;
use yunbase_functions::record::{CHANGES, ChangeRecord};
use yunbase_server_proto as proto;
use yunbase_wechat::{GoingBack, UndoneMoney};

use super::{HistoryService, check_origin, invalid, shown, unlinks};

/// How long a part goes on, so that its caller can show progress.
const PART_TIME: Duration = Duration::from_secs(1);
/// A part also ends with this many conflicts, which bounds its response.
const PART_CONFLICTS: usize = 500;
/// Most operations, fields and counters in a request.
const LIST_MAX: usize = 100;
/// Most triggers of one collection that a preview counts.
const TRIGGERS_MAX: usize = 1000;

/// Where an undo continues.
#[derive(Serialize, Deserialize)]
struct Cursor {
    /// Names the undo among those of its caller.
    name: String,
    until_ms: i64,
    /// An encoded `_id`, in hexadecimal.
    from: String,
}

impl Cursor {
    fn of(request: &proto::UndoRequest, scope: &Scope) -> Result<Self, Failure> {
        if request.after.is_empty() {
            return Ok(Self {
                name: scope.request_id.clone(),
                until_ms: match request.until_ms {
                    0 => now_ms(),
                    given => given,
                },
                from: String::new(),
            });
        }
        let bytes = hex::decode(&request.after).map_err(|_| wrong_cursor())?;
        bson::deserialize_from_slice(&bytes).map_err(|_| wrong_cursor())
    }
}

fn wrong_cursor() -> Failure {
    invalid("`after` is not the `next` of an earlier response")
}

fn selection(request: &proto::UndoRequest, until_ms: i64) -> Result<Selection, Failure> {
    check_origin(&request.origin)?;
    let lists = [&request.operations, &request.fields, &request.counters];
    if lists.iter().any(|list| list.len() > LIST_MAX) {
        return Err(invalid(format!(
            "an undo takes at most {LIST_MAX} operations, fields and counters; select an origin and a period instead"
        )));
    }
    let has_period = (!request.origin.is_empty(), request.since_ms != 0);
    match (request.operations.is_empty(), has_period) {
        (true, (true, true)) if request.since_ms > until_ms => Err(invalid("the period ends before it begins")),
        (true, (true, true)) => {
            Ok(Selection::Period { origin: request.origin.clone(), since_ms: request.since_ms, until_ms })
        }
        (false, (false, false)) => {
            let parse = |id: &String| {
                let number = u64::from_str_radix(id, 16).ok();
                number.filter(|_| id.len() == 16).ok_or_else(|| {
                    invalid(format!(
                        "`{id:.64}` is not the id of an operation, which has 16 hexadecimal digits; see `yunbase db history`"
                    ))
                })
            };
            let ids = request.operations.iter().map(parse);
            Ok(Selection::Operations(ids.collect::<Result<_, _>>()?))
        }
        _ => Err(invalid("select either operations, or an origin and the beginning of a period")),
    }
}

fn runs_triggers(request: &proto::UndoRequest, records: &[ChangeRecord]) -> Result<bool, Failure> {
    match (request.triggers.as_str(), records.first()) {
        ("skip", _) => Ok(false),
        ("", Some(first)) if !request.dry_run => Err(invalid(format!(
            "function `{}` has a trigger on this collection, which could repeat its work; set `triggers` to `run` or `skip`",
            first.function
        ))),
        ("run" | "", _) => Ok(true),
        (other, _) => Err(invalid(format!("`triggers` is `{other:.20}`; use `run` or `skip`"))),
    }
}

fn described(conflict: Conflict) -> Result<proto::UndoConflict, Failure> {
    let (id, _) = decode_value(&conflict.id, false)?;
    Ok(proto::UndoConflict {
        document: raw(&doc! { "_id": id })?.into_bytes().into(),
        reason: conflict.reason.name().to_owned(),
        field: conflict.field,
        values: conflict.values.into_bytes().into(),
    })
}

pub(super) async fn run(
    service: &HistoryService,
    call: &Call,
    request: &proto::UndoRequest,
) -> Result<proto::UndoResponse, Failure> {
    let (scope, collection) = (&call.scope, &request.collection);
    let mut cursor = Cursor::of(request, scope)?;
    let selection = selection(request, cursor.until_ms)?;
    let filter = doc! { "trigger.collection": collection };
    let records = service.documents.page(scope, CHANGES, filter, &[], Vec::new(), TRIGGERS_MAX);
    let records: Vec<ChangeRecord> = records.await?.records;
    let runs_triggers = runs_triggers(request, &records)?;
    let by = call.admitted.access.by();
    let name = format!("{by} {}", cursor.name);
    let author = Author {
        on_behalf: yunbase_base::audit::record::bounded(&by, 128),
        ..Author::new(history::UNDO.to_owned(), name.as_bytes())
    };
    let undo = Undo {
        operation: author.operation,
        selection,
        fields: request.fields.clone(),
        filter: match &request.filter {
            Some(filter) => RawDocumentBuf::from_bytes(filter.to_vec()).map_err(malformed)?,
            None => RawDocumentBuf::new(),
        },
        removes_inserted: request.remove_inserted,
        resolutions: Resolutions { counters: request.counters.clone(), overwrites: request.overwrite },
        triggers: records.iter().map(|record| record.trigger.counted().map_err(invalid)).collect::<Result<_, _>>()?,
    };
    let triggers = records.into_iter().map(|record| proto::UndoTrigger {
        function: record.function,
        name: record.trigger.name,
        runs: 0,
    });
    let mut response = proto::UndoResponse {
        operation: shown(author.operation),
        until_ms: cursor.until_ms,
        triggers: triggers.collect(),
        ..Default::default()
    };
    let (store, map) = (service.documents.clone(), service.map.clone());
    let records = GoingBack { store, scope: scope.clone(), map, now_ms: now_ms() };
    let mut money = UndoneMoney::new(records, collection, &undo, request.dry_run);
    let began = Instant::now();
    let mut is_writing = false;
    let pages = async {
        loop {
            let from = hex::decode(&cursor.from).map_err(|_| wrong_cursor())?;
            let mut plan = Box::pin(unlinks::plan(service, scope, collection, &undo, from)).await?;
            Box::pin(money.before(&plan, cursor.from.is_empty() && plan.next.is_empty())).await?;
            if !request.dry_run && !plan.candidates.is_empty() {
                let step = plan.step(&undo, author.clone(), runs_triggers)?;
                is_writing = true;
                let reply = service.documents.run(scope, step.into_op(collection)).await?;
                is_writing = false;
                let reverted: Reverted = reply.try_into()?;
                plan.counts = reverted.counts;
                for (at, reason) in reverted.conflicts {
                    let candidate = plan.candidates.get(at as usize);
                    plan.conflicts.extend(candidate.map(|one| Conflict::new(&one.id, reason)));
                }
            }
            cursor.from = hex::encode(&plan.next);
            add(&mut response, plan)?;
            if cursor.from.is_empty() {
                break;
            }
            if began.elapsed() >= PART_TIME || response.conflicts.len() >= PART_CONFLICTS {
                response.next = hex::encode(raw(&cursor)?.as_bytes());
                break;
            }
        }
        Ok::<(), Failure>(())
    };
    let written = Box::pin(pages).await;
    // The earlier pages stay written if a later one fails or is refused.
    let held = Box::pin(money.finish(!is_writing)).await;
    written?;
    response.held_notices = held?;
    Ok(response)
}

fn add(response: &mut proto::UndoResponse, plan: Plan) -> Result<(), Failure> {
    let Counts { reverted, restored, removed, unchanged } = plan.counts;
    response.reverted += reverted;
    response.restored += restored;
    response.removed += removed;
    response.unchanged += unchanged + plan.undone_before;
    response.kept += plan.kept;
    response.reach_ms = plan.since_ms;
    response.other_collections.extend(plan.other_collections);
    for (trigger, runs) in response.triggers.iter_mut().zip(plan.trigger_runs) {
        trigger.runs += runs;
    }
    for conflict in plan.conflicts {
        response.conflicts.push(described(conflict)?);
    }
    Ok(())
}

/// What the audit log says about a part.
pub(super) fn audit_detail(request: &proto::UndoRequest, response: Option<&proto::UndoResponse>) -> String {
    let selected = match request.operations.is_empty() {
        true => format!("origin {}", request.origin),
        false => format!("operations {}", request.operations.join(",")),
    };
    match response {
        Some(done) => format!(
            "undo {} wrote {} documents; {selected}",
            done.operation,
            done.reverted + done.restored + done.removed
        ),
        None => selected,
    }
}
