//! Finds the requests to the database. A request in a helper counts once for each call, with that call's arguments.

use std::collections::{BTreeMap, BTreeSet};

use bson::Document;

use super::collections;
use super::filters::{Field, Reader};
use super::sources::{Side, Sources};
use crate::flow::{Shape, Strings, Term, Tracer};

/// The steps of one query that are followed, over all branches of the code.
const STEPS_MAX: usize = 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Method {
    /// `get`, `count`, `watch` or an aggregation, to which rules apply alike.
    Read,
    /// The collection is the `from` of a `lookup`.
    Join,
    Add,
    Set,
    Update,
    Remove,
}

impl Method {
    fn of(name: &str) -> Option<Self> {
        Some(match name {
            "get" | "count" | "watch" | "end" => Self::Read,
            "lookup" => Self::Join,
            "add" => Self::Add,
            "set" => Self::Set,
            "update" => Self::Update,
            "remove" => Self::Remove,
            _ => return None,
        })
    }
}

/// What a request sends, as far as the code shows it.
#[derive(Debug, Default)]
pub(super) struct Content {
    /// One for each branch of the code.
    pub(super) filters: Vec<Document>,
    pub(super) compared: Vec<Field>,
    /// Whether the filter may have further fields.
    pub(super) has_unknown_filter: bool,
    /// Whether all this may belong to another collection that the same code serves.
    pub(super) is_ambiguous: bool,
}

#[derive(Debug)]
pub(super) struct Request {
    pub(super) file: String,
    pub(super) line: usize,
    pub(super) side: Side,
    pub(super) method: Method,
    pub(super) content: Content,
}

/// Each request with the name of its collection.
pub(super) fn find(sources: &Sources<'_>) -> Vec<(String, Request)> {
    sources.flow.trace(|tracer| {
        let mut requests = Vec::new();
        for site in sources.flow.sites() {
            let method = Method::of(site.name());
            let Some(method) = method.filter(|it| *it == Method::Join || site.is_on_query()) else {
                continue;
            };
            let names = |strings: Strings<'_>| collections::named_at(sources, site, strings);
            let found = tracer.for_each_caller(site, |tracer, call| read(tracer, call, method, &names));
            for (caller, contents) in found {
                let (file, line) = sources.place(caller);
                for (name, content) in contents.into_iter().filter(|_| !sources.is_unused(file)) {
                    let (file, side) = (file.to_owned(), sources.side(caller.file()));
                    requests.push((name, Request { file, line, side, method, content }));
                }
            }
        }
        requests
    })
}

fn read(
    tracer: &mut Tracer<'_>,
    call: Term,
    method: Method,
    names: &impl Fn(Strings<'_>) -> BTreeSet<String>,
) -> BTreeMap<String, Content> {
    let mut steps: BTreeMap<String, Vec<Option<Term>>> = BTreeMap::new();
    let mut is_untraced = false;
    let starts = match method {
        Method::Join => vec![(call, None)],
        _ => starts(tracer, call),
    };
    for (start, step) in starts {
        let mut name = tracer.first_argument(start);
        if method == Method::Join {
            name = tracer.member(&name, "from");
        }
        let untraced = tracer.untraced_query(start);
        is_untraced |= untraced.is_some();
        let strings = untraced.map_or_else(|| tracer.strings(&name), |it| it.argument(0).strings());
        for name in names(strings) {
            steps.entry(name).or_default().push(step);
        }
    }
    let (is_shared, has_merged) = (steps.len() > 1, tracer.has_merged);
    let contents = steps.into_iter().map(|(name, steps)| {
        let mut reader = Reader::new(tracer);
        steps.iter().for_each(|step| reader.read_filter(*step));
        let has_alternatives = reader.has_alternatives || steps.iter().flatten().count() > 1;
        let mut content = reader.content;
        content.has_unknown_filter |= is_untraced;
        content.is_ambiguous = is_shared && (has_merged || has_alternatives);
        (name, content)
    });
    contents.collect()
}

/// The calls of `collection()` that lead to `request`, each with the step whose filter the rules see: the last `where`
/// or `doc` of a query, or the first stage of an aggregation.
fn starts(tracer: &mut Tracer<'_>, request: Term) -> Vec<(Term, Option<Term>)> {
    let is_aggregation = tracer.shape(request) == Shape::Call("end");
    let (mut steps, mut starts, mut next) = (vec![(request, None)], Vec::new(), 0);
    while let Some(&(step, filter)) = steps.get(next) {
        next += 1;
        for earlier in tracer.receiver(step) {
            let (list, filter) = match tracer.shape(earlier) {
                Shape::Call("collection") => (&mut starts, filter),
                Shape::Call("where" | "doc") => (&mut steps, filter.or(Some(earlier))),
                Shape::Call("match" | "geoNear") => (&mut steps, Some(earlier)),
                Shape::Call(stage) if is_aggregation && stage != "aggregate" => (&mut steps, None),
                Shape::Call(_) => (&mut steps, filter),
                _ if tracer.untraced_query(earlier).is_some() => (&mut starts, filter),
                _ => continue,
            };
            if list.len() < STEPS_MAX && !list.contains(&(earlier, filter)) {
                list.push((earlier, filter));
            }
        }
    }
    starts
}
