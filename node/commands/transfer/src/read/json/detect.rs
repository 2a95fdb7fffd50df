//! The first pass over a JSON file: finds the documents, checks what encloses them, and recognizes the product.
//!
//! JSON lines are only sampled. An array or an enclosing object is scanned to its end.

use std::io::{self, BufRead, Read};

use serde::de::IgnoredAny;
use serde_json::Value;

use super::cursor::{Cursor, Fault};
use super::messages::{self, Message};
use super::outline::{COLLECTIONS_MAX, Kind, Node};
use super::{JsonOptions, JsonPlan, LEANCLOUD_HEADER, Layout, content, first_data_line, rewrite};
use crate::read::products::{self, Product};

/// The product is recognized from the first rows, up to either limit.
const SAMPLE_ROWS_MAX: usize = 1000;
const SAMPLE_BYTES_MAX: u64 = 256 << 10;
/// Collections of one file that are sampled for Firestore values.
const SAMPLED_COLLECTIONS_MAX: usize = 16;

/// Usual names of the member that holds the documents.
const WRAPPER_NAMES: &str = "results result data documents docs records rows items list";
/// Usual names of the members beside it, in lower case and without underscores.
const ENVELOPE_NAMES: &str = "affecteddocs classname code count errcode errmsg hasmore limit message meta msg \
    next nextpagetoken offset ok page pager pagesize previous requestid skip status success total totalcount";

/// Opens the decoded text at an offset.
type Open<'a, R> = &'a mut dyn FnMut(u64) -> io::Result<R>;

/// Decides how to read a file. `target` is the collection being imported into; it selects among those of the file.
pub(in crate::read) fn inspect<R: BufRead>(
    open: Open<'_, R>,
    options: &JsonOptions,
    target: Option<&str>,
) -> Result<JsonPlan, Message> {
    let mut inspection = Inspection { open, options, target };
    let mut plan = inspection.locate()?;
    let sample = inspection.sample(&plan)?;
    plan.product = options
        .product
        .or(plan.product)
        .or_else(|| products::recognize(&sample))
        .filter(|product| *product != Product::None);
    if let Some(product) = plan.product {
        plan.notes.push(messages::product(product));
        if product.has_caveats() {
            let mut rows = plan.rows(inspection.open(plan.start)?);
            let mut text = Vec::new();
            while rows.read(&mut text)?.is_some() {}
            plan.notes.extend(rows.seen.notes());
        }
    }
    if plan.product != Some(Product::Unicloud) && sample.iter().any(products::has_object_id) {
        plan.notes.push(messages::object_ids());
    }
    Ok(plan)
}

struct Inspection<'a, R> {
    open: Open<'a, R>,
    options: &'a JsonOptions,
    target: Option<&'a str>,
}

/// A collection in a file that can hold several.
struct Collection<'a> {
    name: &'a str,
    documents: Option<&'a Node>,
}

impl<R: BufRead> Inspection<'_, R> {
    fn open(&mut self, offset: u64) -> Result<R, Message> {
        Ok((self.open)(offset)?)
    }

    fn plan(&self, layout: Layout, start: u64) -> JsonPlan {
        JsonPlan {
            layout,
            product: None,
            source: None,
            start,
            notes: Vec::new(),
            long_numbers: self.options.long_numbers,
            keep_last_key: self.options.keep_last_key,
        }
    }

    /// A plan for the values of `node`, which is inside the top-level object.
    fn plan_of(&self, node: &Node, source: &str) -> JsonPlan {
        let layout = match node.kind {
            Kind::Object => Layout::Keyed,
            _ => Layout::Wrapped,
        };
        JsonPlan { source: Some(source.to_owned()), ..self.plan(layout, node.start) }
    }

    fn allows(&self, product: Product) -> bool {
        self.options.product.is_none_or(|forced| forced == product)
    }

    fn sample(&mut self, plan: &JsonPlan) -> Result<Vec<Value>, Message> {
        let mut rows = plan.rows(self.open(plan.start)?);
        let (mut sample, mut text) = (Vec::new(), Vec::new());
        while sample.len() < SAMPLE_ROWS_MAX && rows.count() < SAMPLE_BYTES_MAX && rows.read_text(&mut text)?.is_some()
        {
            sample.extend(rewrite::parse(&text, rows.dialect).ok().filter(Value::is_object));
        }
        Ok(sample)
    }

    fn locate(&mut self) -> Result<JsonPlan, Message> {
        let JsonOptions { layout, from, .. } = self.options;
        let mut beginning = Vec::new();
        let mut reader = self.open(0)?.take(SAMPLE_BYTES_MAX);
        reader.read_to_end(&mut beginning)?;
        let beginning = content(&beginning);
        let mut lines = self.plan(Layout::Lines, 0);
        if beginning.starts_with(LEANCLOUD_HEADER) {
            lines.product = Some(Product::Leancloud);
        }
        if *layout == Some(Layout::Lines) && from.is_none() {
            return Ok(lines);
        }

        let mut cursor = Cursor::new(self.open(0)?);
        let mut root = Node::default();
        let outcome = root.read(&mut cursor, 0).and_then(|()| cursor.peek());
        let is_forced = layout.is_some() || from.is_some();
        match (root.kind, outcome) {
            (_, Err(Fault::Io(error))) => Err(error.into()),
            // Read as lines, the array would be imported only in part.
            (Kind::Scalar, _) if matches!(first_data_line(beginning), Some([b'[', ..])) => {
                Err(messages::leading_text())
            }
            (Kind::Scalar, _) if !is_forced => Ok(lines),
            (Kind::Scalar, _) => Err(messages::layout_mismatch()),
            (Kind::Array, Ok(None)) => match (layout, from) {
                (None | Some(Layout::Array), None) => Ok(self.plan(Layout::Array, root.start)),
                _ => Err(messages::layout_mismatch()),
            },
            (Kind::Object, Ok(None)) => self.locate_in(&root),
            (Kind::Object, Ok(Some(next)))
                if !is_forced && (matches!(next, b'{' | b',') || !encloses(&root, beginning)) =>
            {
                if matches!(wrapped(&root), Some((path, _)) if is_one_of(WRAPPER_NAMES, &path)) {
                    lines.notes.push(messages::several_wrappers());
                }
                Ok(lines)
            }
            (Kind::Object, Err(_)) if !is_forced && !encloses(&root, beginning) => Ok(lines),
            (_, Ok(Some(_))) => Err(messages::trailing_text(cursor.line())),
            (_, Err(Fault::Truncated)) => Err(messages::truncated(cursor.line())),
            (_, Err(Fault::Malformed(line))) => Err(messages::malformed(line)),
            (_, Err(Fault::TooLong(line))) => Err(messages::value_too_long(line)),
        }
    }

    /// Finds the documents of a file that consists of one object.
    fn locate_in(&mut self, root: &Node) -> Result<JsonPlan, Message> {
        let Some(plan) = self.locate_enclosed(root)? else {
            let mut plan = self.plan(Layout::Lines, 0);
            if root.member("_id").is_none() {
                let names = containers(root);
                if root.holds_objects(Kind::Object) || !names.is_empty() {
                    plan.notes.push(messages::single_document());
                }
            }
            return Ok(plan);
        };
        if self.options.layout.is_some_and(|layout| layout != plan.layout) {
            return Err(messages::layout_mismatch());
        }
        match std::iter::once(root).chain(&root.members).find_map(Node::duplicate_name) {
            Some(name) => Err(messages::duplicate_member(name)),
            None => Ok(plan),
        }
    }

    fn locate_enclosed(&mut self, root: &Node) -> Result<Option<JsonPlan>, Message> {
        let JsonOptions { layout, from, .. } = self.options;
        if let Some(list) = firestore_collections(root)
            && self.allows(Product::Firestore)
        {
            if !list.is_fully_recorded() {
                return Err(messages::too_many_collections(COLLECTIONS_MAX as u64));
            }
            return self.choose(&keyed(list), Product::Firestore).map(Some);
        }
        if is_db_init(root) && self.allows(Product::Unicloud) {
            return self.choose_in_db_init(root).map(Some);
        }
        let may_be_firestore = self.allows(Product::Firestore) && root.holds_objects(Kind::Object);
        if may_be_firestore && is_map_of_collections(root) {
            for node in root.members.iter().take(SAMPLED_COLLECTIONS_MAX) {
                if self.has_firestore_values(node)? {
                    return self.choose(&keyed(root), Product::Firestore).map(Some);
                }
            }
        }
        if let Some(path) = from {
            let node = find(root, path)
                .filter(|node| node.kind != Kind::Scalar)
                .ok_or_else(|| messages::source_not_found(path, &containers(root)))?;
            return Ok(Some(self.plan_of(node, path)));
        }
        if *layout == Some(Layout::Keyed) {
            return Ok(Some(self.plan(Layout::Keyed, root.start)));
        }
        if let Some((path, node)) = wrapped(root) {
            return Ok(Some(self.unwrap(root, &path, node)));
        }
        if *layout == Some(Layout::Wrapped) {
            let names = containers(root);
            return match (names.as_slice(), names.first().and_then(|path| find(root, path))) {
                ([path], Some(node)) => Ok(Some(self.unwrap(root, path, node))),
                ([], _) => Err(messages::layout_mismatch()),
                _ => Err(messages::several_collections(&names)),
            };
        }
        if layout.is_some() {
            return Err(messages::layout_mismatch());
        }
        let is_keyed = may_be_firestore && (self.options.product.is_some() || self.has_firestore_values(root)?);
        Ok(is_keyed.then(|| JsonPlan { product: Some(Product::Firestore), ..self.plan(Layout::Keyed, root.start) }))
    }

    fn has_firestore_values(&mut self, node: &Node) -> Result<bool, Message> {
        let sample = self.sample(&self.plan(Layout::Keyed, node.start))?;
        Ok(products::recognize(&sample) == Some(Product::Firestore))
    }

    fn unwrap(&self, root: &Node, path: &str, node: &Node) -> JsonPlan {
        let mut plan = self.plan_of(node, path);
        plan.notes.push(messages::unwrapped(path));
        if path == "documents" && root.member("nextPageToken").is_some() {
            plan.notes.push(messages::more_pages());
        }
        plan
    }

    /// Selects the collection named by `--from`, the only one, or the one named like the target.
    fn choose(&self, all: &[Collection<'_>], product: Product) -> Result<JsonPlan, Message> {
        let named = |name: &str| all.iter().find(|collection| collection.name == name);
        let filled: Vec<&Collection<'_>> = all.iter().filter(|one| one.documents.is_some()).collect();
        let names: Vec<String> = filled.iter().map(|one| one.name.to_owned()).collect();
        let chosen = match (&self.options.from, filled.as_slice()) {
            (Some(from), _) => named(from).ok_or_else(|| messages::source_not_found(from, &names)),
            (None, []) => Err(messages::no_documents()),
            (None, [only]) => Ok(self.target.and_then(named).unwrap_or(only)),
            (None, _) => self.target.and_then(named).ok_or_else(|| messages::several_collections(&names)),
        }?;
        let documents = chosen.documents.ok_or_else(messages::no_documents)?;
        let mut plan = self.plan_of(documents, chosen.name);
        plan.product = Some(product);
        let others: Vec<String> = names.into_iter().filter(|name| name != chosen.name).collect();
        if !others.is_empty() {
            plan.notes.push(messages::other_collections(chosen.name, &others));
        }
        Ok(plan)
    }

    fn choose_in_db_init(&self, root: &Node) -> Result<JsonPlan, Message> {
        let collections =
            root.members.iter().map(|node| Collection { name: &node.name, documents: node.member("data") });
        let mut plan = self.choose(&collections.collect::<Vec<_>>(), Product::Unicloud)?;
        if let Some(chosen) = plan.source.as_deref().and_then(|name| root.member(name)) {
            if chosen.member("index").is_some_and(|index| index.objects > 0) {
                plan.notes.push(messages::indexes_not_created());
            }
            if chosen.member("schema").is_some() {
                plan.notes.push(messages::schema_not_imported());
            }
        }
        Ok(plan)
    }
}

fn is_one_of(names: &str, name: &str) -> bool {
    let name = name.replace('_', "").to_ascii_lowercase();
    names.split_ascii_whitespace().any(|known| known == name)
}

/// The array of documents in a wrapper, and its path. An object with any member that could be data is not a wrapper.
fn wrapped(node: &Node) -> Option<(String, &Node)> {
    let is_envelope = |member: &&Node| member.kind != Kind::Array && is_one_of(ENVELOPE_NAMES, &member.name);
    let mut rest = node.members.iter().filter(|member| !is_envelope(member));
    let inner = rest.next().filter(|_| node.is_fully_recorded())?;
    if rest.any(|other| other.name != inner.name) {
        return None;
    }
    let is_usual = is_one_of(WRAPPER_NAMES, &inner.name);
    match inner.kind {
        Kind::Array if is_usual && (inner.objects > 0 || inner.others == 0) => Some((inner.name.clone(), inner)),
        Kind::Array if node.members.len() == 1 && inner.holds_objects(Kind::Array) => Some((inner.name.clone(), inner)),
        Kind::Object if is_usual => wrapped(inner).map(|(path, array)| (format!("{}.{path}", inner.name), array)),
        _ => None,
    }
}

/// Whether a damaged first object encloses the documents, as opposed to being one bad row among others.
fn encloses(root: &Node, beginning: &[u8]) -> bool {
    let mut lines = beginning.split(|byte| *byte == b'\n').skip(1);
    let is_lines = lines
        .find(|line| !line.trim_ascii().is_empty())
        .is_some_and(|line| line.starts_with(b"{") && serde_json::from_slice::<IgnoredAny>(line).is_ok());
    let is_wrapper = wrapped(root).is_some_and(|(_, array)| array.objects > 2 || is_one_of(WRAPPER_NAMES, &array.name));
    let is_keyed = root.holds_objects(Kind::Object) && root.member("_id").is_none();
    !is_lines && (is_wrapper || is_keyed)
}

/// Whether `root` has the form `{"collection": {"data": [...], "index": [...], "schema": {...}}, ...}`.
fn is_db_init(root: &Node) -> bool {
    let is_part = |part: &Node| match part.name.as_str() {
        "data" => part.kind == Kind::Array && part.others == 0,
        "index" => part.kind != Kind::Scalar,
        "schema" => part.kind == Kind::Object,
        _ => false,
    };
    let is_collection = |node: &Node| node.is_fully_recorded() && node.members.iter().all(is_part);
    root.is_fully_recorded()
        && root.members.iter().all(is_collection)
        && root.members.iter().any(|node| node.member("data").is_some() || node.member("index").is_some())
        && wrapped(root).is_none()
}

/// The inner object of `{"__collections__": {"collection": {"id": {...}}}}`.
fn firestore_collections(root: &Node) -> Option<&Node> {
    let list = root.member("__collections__")?;
    let is_alone = root.members.iter().all(|member| member.name == list.name);
    (is_alone && list.kind == Kind::Object && list.others == 0).then_some(list)
}

/// Whether `root` can be `{"collection": {"id": {...}}}`.
fn is_map_of_collections(root: &Node) -> bool {
    let is_collection = |node: &Node| node.others == 0 && node.member("__collections__").is_none();
    root.is_fully_recorded() && root.members.iter().all(is_collection)
}

fn keyed(list: &Node) -> Vec<Collection<'_>> {
    let collections = list.members.iter().map(|node| Collection { name: &node.name, documents: Some(node) });
    collections.collect()
}

/// The member at a path of one or two names.
fn find<'a>(root: &'a Node, path: &str) -> Option<&'a Node> {
    root.member(path).or_else(|| {
        let (outer, inner) = path.split_once('.')?;
        root.member(outer)?.member(inner)
    })
}

/// The paths of the members that could hold documents.
fn containers(root: &Node) -> Vec<String> {
    let is_container = |node: &&Node| node.holds_objects(Kind::Array) || node.holds_objects(Kind::Object);
    let mut paths = Vec::new();
    for outer in &root.members {
        if is_container(&outer) {
            paths.push(outer.name.clone());
        } else {
            let inner = outer.members.iter().filter(is_container);
            paths.extend(inner.map(|inner| format!("{}.{}", outer.name, inner.name)));
        }
    }
    paths
}
