//! Generates cases from `cases.grammar`, whose first lines describe its syntax.

use std::collections::HashMap;

use bson::{Bson, Document, doc};
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

use super::case::Case;
use super::notation::{parse, show};
use crate::generate::{any_value, expressions, pipelines, requests, rng, typed};

pub(super) struct Grammar {
    /// The alternatives of each rule. An alternative with a weight is repeated.
    rules: HashMap<String, Vec<String>>,
    rng: StdRng,
    /// The indexes of the current fixture.
    indexes: Vec<Document>,
}

impl Grammar {
    pub(super) fn load(seed: u64) -> Self {
        // Read at run time, so that a change needs no compilation.
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/mongod/cases.grammar");
        let mut rules: HashMap<String, Vec<String>> = HashMap::new();
        let mut rule = "";
        let text = std::fs::read_to_string(path).unwrap();
        for mut line in text.lines() {
            if line.is_empty() || line.trim_start().starts_with('#') {
                continue;
            }
            if !line.starts_with(' ') {
                (rule, line) = line.split_once(" =").unwrap();
            }
            for alternative in line.split(" | ").map(str::trim).filter(|it| !it.is_empty()) {
                let weighted = alternative.split_once("* ");
                let (weight, alternative) =
                    weighted.and_then(|(weight, rest)| Some((weight.parse().ok()?, rest))).unwrap_or((1, alternative));
                let alternatives = rules.entry(rule.to_owned()).or_default();
                alternatives.extend(std::iter::repeat_n(alternative.to_owned(), weight));
            }
        }
        Self { rules, rng: rng(seed), indexes: Vec::new() }
    }

    /// Returns a case that reads a new fixture, and the other cases on that fixture: `count` in all.
    pub(super) fn fixture(&mut self, count: usize) -> (Case, Vec<Case>) {
        let mut fixture = parse(&self.expand("<fixture>"));
        let requests = fixture.remove("requests").unwrap();
        let request = format!("<{}>", requests.as_str().unwrap());
        if let Ok(documents) = fixture.get_array_mut("main") {
            for (id, document) in documents.iter_mut().enumerate() {
                let mut numbered = doc! { "_id": id as i32 };
                numbered.extend(document.as_document().unwrap().clone());
                *document = numbered.into();
            }
        }
        let case = |request: Document| {
            let mut case = fixture.clone();
            case.extend(request);
            Case(case)
        };
        let read_all = case(doc! { "op": "find" });
        self.indexes = read_all.indexes("indexes");
        let others = (1..count).map(|_| case(parse(&self.expand(&request))));
        (read_all, others.collect())
    }

    fn expand(&mut self, template: &str) -> String {
        let mut text = String::new();
        let mut rest = template;
        while let Some((before, after)) = rest.split_once('<') {
            text.push_str(before);
            let is_inside = |it: char| matches!(it, 'a'..='z' | '0'..='9' | '_' | '?' | '*');
            match after.split_once('>') {
                Some((reference, after)) if reference.chars().all(is_inside) => {
                    text.push_str(&self.expand_reference(reference));
                    rest = after;
                }
                _ => {
                    text.push('<');
                    rest = after;
                }
            }
        }
        text + rest
    }

    fn expand_reference(&mut self, reference: &str) -> String {
        let (name, counts) = match (reference.strip_suffix('?'), reference.split_once('*')) {
            (Some(name), _) => (name, 0..=1),
            (_, Some((name, most))) => (name, 1..=most.parse::<u32>().unwrap()),
            _ => (reference, 1..=1),
        };
        let count = self.rng.random_range(counts);
        let parts: Vec<_> = (0..count).map(|_| self.expand_rule(name)).collect();
        parts.join(", ")
    }

    fn expand_rule(&mut self, name: &str) -> String {
        let Some(alternatives) = self.rules.get(name) else {
            return show(&self.generate(name));
        };
        let alternative = alternatives.choose(&mut self.rng).unwrap().clone();
        self.expand(&alternative)
    }

    /// The rules that are written in Rust.
    fn generate(&mut self, name: &str) -> Bson {
        let rng = &mut self.rng;
        match name {
            "any_value" => any_value(rng, 1),
            "scalar" => requests::scalar(rng),
            "value" => requests::value(rng, 2),
            "document" => requests::document(rng).into(),
            "path" => requests::path(rng).into(),
            "filter" => requests::filter(rng, 2).into(),
            "operators" => requests::operators(rng, 1).into(),
            "update" => requests::update(rng).into(),
            "sort" => requests::sort(rng).into(),
            "projection" => requests::projection(rng).into(),
            "number" => typed::number(rng),
            "typed_update" => typed::typed_update(rng).into(),
            "scalar_sort" => typed::scalar_sort(rng).into(),
            "full_document" => expressions::full_document(rng).into(),
            "expression" => expressions::expression(rng, 3),
            "other_documents" => pipelines::other_documents(rng).into(),
            "pipeline" => pipelines::pipeline(rng).into(),
            "indexed_path" => {
                let keys = self.indexes.iter().flat_map(|it| it.get_document("key"));
                let paths: Vec<_> = keys.flat_map(Document::keys).collect();
                paths.choose(rng).map_or("_id".into(), |it| Bson::from(*it))
            }
            // With a hint for a sparse or partial index, MongoDB omits the documents that the index lacks.
            "complete_index" => {
                let is_complete =
                    |index: &&Document| !index.contains_key("sparse") && !index.contains_key("partialFilterExpression");
                let complete: Vec<_> = self.indexes.iter().filter(is_complete).collect();
                let form = if rng.random() { "name" } else { "key" };
                let hint = complete.choose(rng).and_then(|index| index.get(form));
                hint.cloned().unwrap_or("_id_".into())
            }
            _ => panic!("cases.grammar has no rule <{name}>"),
        }
    }
}
