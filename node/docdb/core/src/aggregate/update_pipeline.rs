//! The pipeline of an update: stages that transform one document into one document.

use bson::{RawDocument, RawDocumentBuf};

use super::chain::{Chain, Flow, Operator, Sink};
use super::parse::Parser;
use super::shape::Shaping;
use super::stage::Stage;
use super::stream::Replacing;
use crate::error::{Error, Result};
use crate::expr::Bindings;
use crate::value::{check_document, malformed};
use crate::work_meter::charge;

const ALLOWED: [&str; 6] = ["$set", "$addFields", "$project", "$unset", "$replaceRoot", "$replaceWith"];

/// A parsed update pipeline.
#[derive(Debug, Clone)]
pub(crate) struct UpdatePipeline(Vec<Stage>);

impl UpdatePipeline {
    pub(crate) fn parse(stages: &[&RawDocument], bindings: Bindings<'_>) -> Result<Self> {
        for stage in stages {
            for element in stage.iter() {
                let (name, _) = element.map_err(malformed)?;
                if !ALLOWED.contains(&name.as_str()) {
                    return Err(not_allowed(name.as_str()));
                }
            }
        }
        let stages: Vec<_> = stages.iter().map(|&stage| stage.to_owned()).collect();
        Parser::new(bindings).pipeline(&stages).map(Self)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The output of the last stage.
    pub(crate) fn apply(&self, document: &RawDocument) -> Result<RawDocumentBuf> {
        let mut output = Output(document.to_owned());
        for stage in &self.0 {
            let input = std::mem::take(&mut output.0);
            charge(1, input.as_bytes().len())?;
            let mut end = Chain::new(&mut [], &mut output);
            match stage {
                Stage::Shape(shape) => Shaping::new(shape).push(&input, &mut end)?,
                Stage::ReplaceRoot(root) => Replacing(root).push(&input, &mut end)?,
                other => return Err(not_allowed(other.name())),
            };
        }
        Ok(output.0)
    }
}

struct Output(RawDocumentBuf);

impl Sink for Output {
    fn take(&mut self, document: &RawDocument) -> Result<Flow> {
        check_document(document)?;
        self.0 = document.to_owned();
        Ok(Flow::More)
    }
}

fn not_allowed(name: &str) -> Error {
    Error::operator(format!(
        "stage '{}' is not allowed in an update; use {}",
        name.chars().take(60).collect::<String>(),
        ALLOWED.join(", ")
    ))
}
