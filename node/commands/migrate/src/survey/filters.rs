//! Turns the arguments of a request into the filters that the client would send, and lists the fields that it writes.
//!
//! A value that is known only at run time becomes the caller's openid. A rule that compares a field with the caller
//! therefore refuses such a filter only if it would do so for every value. The exception is an id that the page took
//! from a document, a tapped element or its parameters.

use bson::{Bson, Document, doc};

use super::requests::Content;
use crate::flow::{Part, Shape, Term, Tracer, is_openid_name};

/// The rules engine replaces this by the caller's openid.
const CALLER: &str = "{openid}";
const OTHER: &str = "another value";
/// Objects can contain themselves. What lies beyond these limits counts as unknown.
const DEPTH_MAX: usize = 8;
const OBJECTS_MAX: usize = 256;
const VARIANTS_MAX: usize = 64;
/// The levels of written objects whose fields are listed.
const DATA_LEVELS_MAX: usize = 2;

/// The commands that rules understand, and those from which no rule follows.
const COMMANDS: [&str; 12] = [
    "all",
    "and",
    "elemMatch",
    "eq",
    "gt",
    "gte",
    "in",
    "lt",
    "lte",
    "neq",
    "nin",
    "or",
];
const OTHER_COMMANDS: [&str; 10] = [
    "RegExp",
    "exists",
    "expr",
    "geoIntersects",
    "geoNear",
    "geoWithin",
    "mod",
    "nor",
    "not",
    "size",
];

/// A field that a request compares or writes.
#[derive(Debug, Default)]
pub(super) struct Field {
    pub(super) path: String,
    /// Whether the value, or an element of it, is an openid.
    pub(super) has_openid: bool,
    /// Whether it is compared with an id that need not be the user's own openid.
    pub(super) is_any_user: bool,
    pub(super) is_literal: bool,
    /// Whether the value comes from outside the code, such as from the event.
    pub(super) is_unknown: bool,
    pub(super) is_list: bool,
}

/// The filters that an expression can be, one for each branch of the code.
type Variants = Vec<Document>;

pub(super) struct Reader<'t, 'f> {
    tracer: &'t mut Tracer<'f>,
    objects: usize,
    pub(super) content: Content,
    /// Whether the filter or the data is one of several objects.
    pub(super) has_alternatives: bool,
}

/// Whether the filter has neither an id nor a value that is known only at run time.
pub(super) fn is_fixed_list(filter: &Document) -> bool {
    let text = filter.to_string();
    !filter.contains_key("_id") && !text.contains(CALLER) && !text.contains(OTHER)
}

fn join(path: &str, name: &str) -> String {
    match path {
        "" => name.to_owned(),
        _ => format!("{path}.{name}"),
    }
}

impl<'t, 'f> Reader<'t, 'f> {
    pub(super) fn new(tracer: &'t mut Tracer<'f>) -> Self {
        Self {
            tracer,
            objects: 0,
            content: Content::default(),
            has_alternatives: false,
        }
    }

    /// `step` is a call of `where`, `doc`, `match` or `geoNear`.
    pub(super) fn read_filter(&mut self, step: Option<Term>) {
        let Some(step) = step else {
            return self.content.filters.push(Document::new());
        };
        let variants = match self.tracer.shape(step) {
            Shape::Call("doc") => {
                let id = self.tracer.first_value(step);
                vec![doc! { "_id": self.value("_id", &id, false) }]
            }
            shape => {
                let mut filter = self.tracer.first_argument(step);
                if shape == Shape::Call("geoNear") {
                    filter = self.tracer.member(&filter, "query");
                }
                self.condition("", &filter, 0)
            }
        };
        self.content.filters.extend(variants);
    }

    fn unknown(&mut self) -> Variants {
        self.content.has_unknown_filter = true;
        vec![Document::new()]
    }

    fn command(&self, term: Term) -> Option<&'f str> {
        match self.tracer.shape(term) {
            Shape::Call(name) if COMMANDS.contains(&name) || OTHER_COMMANDS.contains(&name) => {
                Some(name)
            }
            _ => None,
        }
    }

    fn has_openid(&self, path: &str, terms: &[Term]) -> bool {
        let mut shapes = terms.iter().map(|term| self.tracer.shape(*term));
        is_openid_name(path) || shapes.any(|it| matches!(it, Shape::Openid | Shape::Text(CALLER)))
    }

    /// The condition that one of `terms` places on the field `path`, or on the document if that is empty.
    fn condition(&mut self, path: &str, terms: &[Term], depth: usize) -> Variants {
        self.objects += 1;
        if depth > DEPTH_MAX || self.objects > OBJECTS_MAX {
            return self.unknown();
        }
        self.has_alternatives |= path.is_empty() && terms.len() > 1;
        // Beside other values of a field, an object is only the initial value of page data.
        let is_object = |term: &Term| self.tracer.shape(*term) == Shape::Object;
        let has_fields = path.is_empty() || terms.iter().all(is_object);
        let (mut variants, mut values) = (Vec::new(), Vec::new());
        for &term in terms {
            if let Some(name) = self.command(term) {
                variants.extend(self.apply(path, name, term, depth + 1));
            } else if has_fields {
                variants.extend(self.object(path, term, depth + 1));
            } else {
                values.push(term);
            }
        }
        if variants.is_empty() || !values.is_empty() {
            variants.push(match path {
                "" => Document::new(),
                _ => doc! { path: self.value(path, &values, false) },
            });
        }
        variants
    }

    fn value(&mut self, path: &str, terms: &[Term], is_list: bool) -> Bson {
        let only = terms.first().filter(|_| terms.len() == 1);
        let literal = match only.map(|term| self.tracer.shape(*term)) {
            Some(Shape::Text("" | CALLER)) => None,
            Some(Shape::Text(text)) => Some(Bson::from(text)),
            Some(Shape::Scalar(text)) => Some(
                text.parse()
                    .map_or(Bson::Boolean(text == "true"), Bson::Double),
            ),
            _ => None,
        };
        let is_any_user = terms
            .iter()
            .any(|term| self.tracer.shape(*term) == Shape::AnyOpenid);
        self.content.compared.push(Field {
            is_any_user,
            path: path.to_owned(),
            has_openid: self.has_openid(path, terms),
            is_literal: literal.is_some(),
            is_unknown: terms
                .iter()
                .any(|term| self.tracer.shape(*term) == Shape::Unknown),
            is_list,
        });
        literal.unwrap_or_else(|| Bson::from(if is_any_user { OTHER } else { CALLER }))
    }

    fn object(&mut self, path: &str, term: Term, depth: usize) -> Variants {
        let mut clauses = Vec::new();
        for (part, is_optional) in self.tracer.parts(term) {
            let variants = match part {
                Part::Field(name, value) => match name.strip_prefix('$') {
                    Some(operator) => self.operator(path, operator, vec![value], depth),
                    None => self.condition(&join(path, name), &value, depth),
                },
                Part::Spread(sources) => self.condition(path, &sources, depth),
                Part::Computed => self.unknown(),
            };
            clauses.push((variants, is_optional));
        }
        self.all_of(clauses)
    }

    /// A command that is called on another, as in `_.gt(1).and(_.lt(3))`, includes it.
    fn apply(&mut self, path: &str, name: &str, call: Term, depth: usize) -> Variants {
        let mut operands = match name {
            "and" | "or" => self.tracer.arguments(call),
            _ => vec![self.tracer.first_value(call)],
        };
        let mut earlier = self.tracer.receiver(call);
        earlier.retain(|term| self.command(*term).is_some());
        if earlier.is_empty() {
            return self.operator(path, name, operands, depth);
        }
        if name == "or" {
            operands.push(earlier);
            return self.operator(path, name, operands, depth);
        }
        let both = [
            self.condition(path, &earlier, depth),
            self.operator(path, name, operands, depth),
        ];
        self.combine("$and", &both)
    }

    fn operator(
        &mut self,
        path: &str,
        name: &str,
        operands: Vec<Vec<Term>>,
        depth: usize,
    ) -> Variants {
        let first = operands.first().cloned().unwrap_or_default();
        let operand = match name {
            "and" | "or" => {
                let elements = self.flatten(operands).into_iter();
                let clauses = elements
                    .map(|(it, is_optional)| (self.condition(path, &it, depth), is_optional));
                let clauses: Vec<_> = clauses.collect();
                return match name {
                    "and" => self.all_of(clauses),
                    _ => self.combine("$or", &Vec::from_iter(clauses.into_iter().map(|it| it.0))),
                };
            }
            "eq" | "ne" | "neq" | "gt" | "gte" | "lt" | "lte" => self.value(path, &first, false),
            "in" | "nin" | "all" => {
                let elements: Vec<_> = first
                    .iter()
                    .flat_map(|it| self.tracer.elements(*it))
                    .collect();
                let values = elements
                    .iter()
                    .map(|(it, _)| self.value(path, it, name == "all"));
                let mut values: Vec<Bson> = values.collect();
                // At most one element is the caller.
                let callers = values
                    .iter()
                    .filter(|it| it.as_str() == Some(CALLER))
                    .count();
                if callers > 1 || values.is_empty() || elements.iter().any(|(_, repeats)| *repeats)
                {
                    values.push(OTHER.into());
                }
                values.into()
            }
            "elemMatch" => {
                self.value(path, &[], true);
                let inner = self.condition(path, &first, depth);
                let on_element = |it: Document| {
                    it.get(path)
                        .map(|it| doc! { path: { "$elemMatch": it.clone() } })
                };
                return inner
                    .into_iter()
                    .map(|it| on_element(it).unwrap_or_default())
                    .collect();
            }
            _ => {
                self.value(path, &[], false);
                return vec![Document::new()];
            }
        };
        let operator = format!("${}", if name == "neq" { "ne" } else { name });
        vec![doc! { path: { operator: operand } }]
    }

    /// `and` and `or` take a list or several arguments.
    fn flatten(&mut self, operands: Vec<Vec<Term>>) -> Vec<(Vec<Term>, bool)> {
        let mut elements = Vec::new();
        for terms in operands {
            if !terms
                .iter()
                .any(|it| self.tracer.shape(*it) == Shape::Array)
            {
                elements.push((terms, false));
                continue;
            }
            for list in &terms {
                let own = self.tracer.elements(*list).into_iter();
                elements.extend(own.map(|(it, is_optional)| (it, is_optional || terms.len() > 1)));
            }
        }
        elements
    }

    /// Another clause never makes a rule refuse, so it suffices to try none and all of the optional ones.
    fn all_of(&mut self, mut clauses: Vec<(Variants, bool)>) -> Variants {
        clauses.sort_by_key(|(_, is_optional)| *is_optional);
        let required = clauses.partition_point(|(_, is_optional)| !is_optional);
        let clauses: Vec<Variants> = clauses.into_iter().map(|it| it.0).collect();
        let mut variants = self.combine("$and", &clauses[..required]);
        if required < clauses.len() {
            variants.extend(self.combine("$and", &clauses));
        }
        variants
    }

    fn combine(&mut self, operator: &str, clauses: &[Variants]) -> Variants {
        let mut lists = vec![Vec::new()];
        for clause in clauses {
            if lists.len() * clause.len() > VARIANTS_MAX {
                return self.unknown();
            }
            let longer = lists.iter().flat_map(|list: &Vec<Document>| {
                clause
                    .iter()
                    .map(move |it| list.iter().chain([it]).cloned().collect())
            });
            lists = longer.collect();
        }
        let filters = lists.into_iter().map(|mut list| match list.len() {
            0 | 1 => list.pop().unwrap_or_default(),
            _ => doc! { operator: list },
        });
        filters.collect()
    }

    /// `call` is one of `add`, `set` or `update`.
    pub(super) fn read_data(&mut self, call: Term) {
        let argument = self.tracer.first_argument(call);
        let data = self.tracer.member(&argument, "data");
        let is_known = |it: &Term| matches!(self.tracer.shape(*it), Shape::Object | Shape::Array);
        // node-sdk and js-sdk take the document itself.
        let has_data = data.iter().any(is_known);
        self.content.has_unknown_data |= !has_data && !data.is_empty();
        self.objects = 0;
        self.document("", if has_data { &data } else { &argument }, 0);
    }

    fn document(&mut self, path: &str, terms: &[Term], depth: usize) {
        self.has_alternatives |= path.is_empty() && terms.len() > 1;
        for &term in terms {
            let shape = self.tracer.shape(term);
            let is_known = matches!(shape, Shape::Object | Shape::Array);
            self.objects += usize::from(is_known);
            if !is_known || depth > DEPTH_MAX || self.objects > OBJECTS_MAX {
                self.content.has_unknown_data |= path.is_empty();
            } else if shape == Shape::Array {
                let items = self.tracer.items(&[term]);
                self.document(path, &items, depth + 1);
            } else {
                for (part, _) in self.tracer.parts(term) {
                    match part {
                        Part::Field(name, value) => self.field(join(path, name), &value, depth + 1),
                        Part::Spread(sources) => self.document(path, &sources, depth + 1),
                        Part::Computed => self.content.has_unknown_data |= path.is_empty(),
                    }
                }
            }
        }
    }

    fn field(&mut self, path: String, terms: &[Term], depth: usize) {
        let (mut values, mut is_list) = (Vec::new(), false);
        for &term in terms {
            let operands = match self.tracer.shape(term) {
                Shape::Array => vec![vec![term]],
                Shape::Call("push" | "unshift" | "addToSet" | "pull") => {
                    self.tracer.arguments(term)
                }
                _ => {
                    values.push(term);
                    continue;
                }
            };
            is_list = true;
            values.extend(self.flatten(operands).into_iter().flat_map(|it| it.0));
        }
        if path.split('.').count() < DATA_LEVELS_MAX {
            self.document(&path, &values, depth);
        }
        let has_openid = self.has_openid(&path, &values);
        self.content.written.push(Field {
            path,
            has_openid,
            is_list,
            ..Field::default()
        });
    }
}
