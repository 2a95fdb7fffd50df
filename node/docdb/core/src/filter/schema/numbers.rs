//! Gives the numbers of a document the types that a schema requires.
//!
//! JavaScript has one type of number, so its clients send 10 as an `int` and 9.5 as a `double`, whatever the field is meant to
//! hold. A number is converted only if the schema refuses its type, and only to a type that has exactly the same value.

use bson::spec::ElementType;
use bson::{RawArray, RawArrayBuf, RawBson, RawBsonRef, RawDocument, RawDocumentBuf};

use super::{Additional, ArrayRules, Dependency, ObjectRules, Schema, passed};
use crate::error::Result;
use crate::value::compare::Number;
use crate::value::malformed;

impl Schema {
    /// The document with its numbers converted; `None` if none is.
    pub(crate) fn with_number_types(&self, document: &RawDocument) -> Result<Option<RawDocumentBuf>> {
        Ok(match self.converted(RawBsonRef::Document(document))? {
            Some(RawBson::Document(converted)) => Some(converted),
            _ => None,
        })
    }

    fn converted(&self, value: RawBsonRef<'_>) -> Result<Option<RawBson>> {
        let (mut result, mut further) = (None, Vec::from_iter(&self.all));
        match (value, &self.types) {
            (RawBsonRef::Document(document), _) => {
                result = self.object.converted(document)?.map(RawBson::Document);
                for (name, dependency) in &self.object.dependencies {
                    if let Dependency::Schema(schema) = dependency
                        && document.get(name).map_err(malformed)?.is_some()
                    {
                        further.push(schema);
                    }
                }
            }
            (RawBsonRef::Array(array), _) => result = self.array.converted(array)?.map(RawBson::Array),
            (_, Some(types)) if !types.contains(&value.element_type()) => {
                result = Number::of(value).and_then(|number| exactly_as(number, types));
            }
            _ => {}
        }
        result = converted_by_all(further, latest(result.as_ref(), value))?.or(result);
        for alternatives in [&self.any, &self.one] {
            result = converted_by_first(alternatives, latest(result.as_ref(), value))?.or(result);
        }
        Ok(result)
    }
}

impl ObjectRules {
    fn converted(&self, document: &RawDocument) -> Result<Option<RawDocumentBuf>> {
        let (mut result, mut is_changed) = (RawDocumentBuf::new(), false);
        for element in document.iter() {
            let (name, value) = element.map_err(malformed)?;
            let named = self.properties.iter().filter(|(known, _)| known == name.as_str());
            let mut schemas: Vec<&Schema> = named.map(|(_, schema)| schema).collect();
            for (pattern, schema) in &self.patterns {
                if pattern.matches(Some(RawBsonRef::String(name.as_str())))? {
                    schemas.push(schema);
                }
            }
            if let (true, Some(Additional::Like(schema))) = (schemas.is_empty(), &self.additional) {
                schemas.push(schema);
            }
            let converted = converted_by_all(schemas, value)?;
            is_changed |= converted.is_some();
            result.append(name, latest(converted.as_ref(), value));
        }
        Ok(is_changed.then_some(result))
    }
}

impl ArrayRules {
    fn converted(&self, array: &RawArray) -> Result<Option<RawArrayBuf>> {
        let additional = match &self.additional {
            Some(Additional::Like(schema)) => Some(&**schema),
            _ => None,
        };
        let (mut result, mut is_changed) = (RawArrayBuf::new(), false);
        for (index, element) in array.into_iter().enumerate() {
            let value = element.map_err(malformed)?;
            let converted = converted_by_all(self.each.as_deref().or(self.places.get(index)).or(additional), value)?;
            is_changed |= converted.is_some();
            result.push(latest(converted.as_ref(), value));
        }
        Ok(is_changed.then_some(result))
    }
}

fn latest<'a>(converted: Option<&'a RawBson>, value: RawBsonRef<'a>) -> RawBsonRef<'a> {
    converted.map_or(value, RawBson::as_raw_bson_ref)
}

fn converted_by_all<'s>(
    schemas: impl IntoIterator<Item = &'s Schema>,
    value: RawBsonRef<'_>,
) -> Result<Option<RawBson>> {
    let mut result = None;
    for schema in schemas {
        result = schema.converted(latest(result.as_ref(), value))?.or(result);
    }
    Ok(result)
}

/// The first conversion that satisfies its alternative, unless the value satisfies one as it is.
fn converted_by_first(alternatives: &[Schema], value: RawBsonRef<'_>) -> Result<Option<RawBson>> {
    if passed(alternatives, "", value)? > 0 {
        return Ok(None);
    }
    for schema in alternatives {
        if let Some(converted) = schema.converted(value)?
            && schema.of_value("", converted.as_raw_bson_ref())?.is_none()
        {
            return Ok(Some(converted));
        }
    }
    Ok(None)
}

/// `number` as the first of `types` that holds it exactly.
fn exactly_as(number: Number, types: &[ElementType]) -> Option<RawBson> {
    types.iter().find_map(|wanted| match wanted {
        ElementType::Int32 => i32::try_from(number.as_exact_i64()?).ok().map(RawBson::Int32),
        ElementType::Int64 => number.as_exact_i64().map(RawBson::Int64),
        ElementType::Double => {
            let rounded = number.as_f64();
            number.compare(Number::Double(rounded)).is_eq().then_some(RawBson::Double(rounded))
        }
        _ => None,
    })
}
