//! Turns the arguments of a request into the filters that the client would send.
//!
//! A value that is known only at run time becomes the caller's openid. A rule that compares a field with the caller
//! therefore refuses such a filter only if it would do so for every value.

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

/// The commands that rules understand, and those from which no rule follows.
const COMMANDS: [&str; 12] = ["all", "and", "elemMatch", "eq", "gt", "gte", "in", "lt", "lte", "neq", "nin", "or"];
const OTHER_COMMANDS: [&str; 10] =
    ["RegExp", "exists", "expr", "geoIntersects", "geoNear", "geoWithin", "mod", "nor", "not", "size"];

/// A field that a request compares.
#[derive(Debug)]
pub(super) struct Field {
    pub(super) path: String,
    /// Whether the value, or an element of it, is an openid.
    pub(super) has_openid: bool,
    pub(super) is_literal: bool,
    /// Whether the value comes from outside the code, such as from the event.
    pub(super) is_unknown: bool,
}

/// The filters that an expression can be, one for each branch of the code.
type Variants = Vec<Document>;

pub(super) struct Reader<'t, 'f> {
    tracer: &'t mut Tracer<'f>,
    objects: usize,
    pub(super) content: Content,
    /// Whether the filter is one of several objects.
    pub(super) has_alternatives: bool,
}

fn join(path: &str, name: &str) -> String {
    match path {
        "" => name.to_owned(),
        _ => format!("{path}.{name}"),
    }
}

impl<'t, 'f> Reader<'t, 'f> {
    pub(super) fn new(tracer: &'t mut Tracer<'f>) -> Self {
        Self { tracer, objects: 0, content: Content::default(), has_alternatives: false }
    }

    /// `step` is a call of `where`, `doc`, `match` or `geoNear`.
    pub(super) fn read_filter(&mut self, step: Option<Term>) {
        let Some(step) = step else {
            return self.content.filters.push(Document::new());
        };
        let variants = match self.tracer.shape(step) {
            Shape::Call("doc") => {
                let id = self.tracer.first_value(step);
                vec![doc! { "_id": self.value("_id", &id) }]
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
            Shape::Call(name) if COMMANDS.contains(&name) || OTHER_COMMANDS.contains(&name) => Some(name),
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
                _ => doc! { path: self.value(path, &values) },
            });
        }
        variants
    }

    fn value(&mut self, path: &str, terms: &[Term]) -> Bson {
        let only = terms.first().filter(|_| terms.len() == 1);
        let literal = match only.map(|term| self.tracer.shape(*term)) {
            Some(Shape::Text("" | CALLER)) => None,
            Some(Shape::Text(text)) => Some(Bson::from(text)),
            Some(Shape::Scalar(text)) => Some(text.parse().map_or(Bson::Boolean(text == "true"), Bson::Double)),
            _ => None,
        };
        self.content.compared.push(Field {
            path: path.to_owned(),
            has_openid: self.has_openid(path, terms),
            is_literal: literal.is_some(),
            is_unknown: terms.iter().any(|term| self.tracer.shape(*term) == Shape::Unknown),
        });
        literal.unwrap_or_else(|| CALLER.into())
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
        let both = [self.condition(path, &earlier, depth), self.operator(path, name, operands, depth)];
        self.combine("$and", &both)
    }

    fn operator(&mut self, path: &str, name: &str, operands: Vec<Vec<Term>>, depth: usize) -> Variants {
        let first = operands.first().cloned().unwrap_or_default();
        let operand = match name {
            "and" | "or" => {
                let elements = self.flatten(operands).into_iter();
                let clauses = elements.map(|(it, is_optional)| (self.condition(path, &it, depth), is_optional));
                let clauses: Vec<_> = clauses.collect();
                return match name {
                    "and" => self.all_of(clauses),
                    _ => self.combine("$or", &Vec::from_iter(clauses.into_iter().map(|it| it.0))),
                };
            }
            "eq" | "ne" | "neq" | "gt" | "gte" | "lt" | "lte" => self.value(path, &first),
            "in" | "nin" | "all" => {
                let elements: Vec<_> = first.iter().flat_map(|it| self.tracer.elements(*it)).collect();
                let values = elements.iter().map(|(it, _)| self.value(path, it));
                let mut values: Vec<Bson> = values.collect();
                // At most one element is the caller.
                let callers = values.iter().filter(|it| it.as_str() == Some(CALLER)).count();
                if callers > 1 || values.is_empty() || elements.iter().any(|(_, repeats)| *repeats) {
                    values.push(OTHER.into());
                }
                values.into()
            }
            "elemMatch" => {
                self.value(path, &[]);
                let inner = self.condition(path, &first, depth);
                let on_element = |it: Document| it.get(path).map(|it| doc! { path: { "$elemMatch": it.clone() } });
                return inner.into_iter().map(|it| on_element(it).unwrap_or_default()).collect();
            }
            _ => {
                self.value(path, &[]);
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
            if !terms.iter().any(|it| self.tracer.shape(*it) == Shape::Array) {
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
                clause.iter().map(move |it| list.iter().chain([it]).cloned().collect())
            });
            lists = longer.collect();
        }
        let filters = lists.into_iter().map(|mut list| match list.len() {
            0 | 1 => list.pop().unwrap_or_default(),
            _ => doc! { operator: list },
        });
        filters.collect()
    }
}
