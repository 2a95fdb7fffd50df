//! The documents of `$group`, `$bucket` and `$bucketAuto`.

use bson::{RawBson, RawBsonRef, RawDocument};

use super::{Parser, check_members, count, object, optional, required, text_of};
use crate::aggregate::accumulator::{Accumulation, Accumulator};
use crate::aggregate::granularity::Granularity;
use crate::aggregate::stage::{BucketAuto, Group, GroupKey, Stage};
use crate::error::{Error, Result};
use crate::limits::{BUCKETS_MAX, GROUP_FIELDS_MAX};
use crate::sort::Sort;
use crate::value::compare::rank_of;
use crate::value::{compare, malformed, type_name};

impl Parser<'_> {
    pub(super) fn group(&self, spec: &RawDocument) -> Result<Group> {
        let id = required("$group", spec, "_id")?;
        Ok(Group { key: GroupKey::Value(self.expression(id)?), fields: self.accumulations("$group", spec)? })
    }

    /// All members but `_id`.
    fn accumulations(&self, stage: &str, spec: &RawDocument) -> Result<Vec<Accumulation>> {
        let mut fields: Vec<Accumulation> = Vec::new();
        for member in spec.iter() {
            let (name, value) = member.map_err(malformed)?;
            let name = name.as_str();
            if name == "_id" && stage == "$group" {
                continue;
            }
            if name.is_empty() || name.starts_with('$') || name.contains('.') || name == "_id" {
                return Err(Error::invalid(format!(
                    "'{name}' is not a valid field name in stage '{stage}'; use a name without '.' or '$'"
                )));
            }
            if fields.iter().any(|field| *field.name == *name) {
                return Err(Error::invalid(format!("stage '{stage}' has the field '{name}' twice; keep one")));
            }
            if fields.len() >= GROUP_FIELDS_MAX {
                return Err(Error::invalid(format!(
                    "stage '{stage}' has more than {GROUP_FIELDS_MAX} fields; remove some"
                )));
            }
            let (operator, argument) = self.group_field(stage, name, value)?;
            fields.push(Accumulation { name: name.into(), operator, argument });
        }
        Ok(fields)
    }

    fn group_field(
        &self,
        stage: &str,
        field: &str,
        value: RawBsonRef<'_>,
    ) -> Result<(Accumulator, crate::expr::Expression)> {
        let malformed_field = || {
            Error::invalid(format!(
                "field '{field}' of stage '{stage}' must be an object with one accumulator, such as {{$sum: 1}}"
            ))
        };
        let document = value.as_document().ok_or_else(malformed_field)?;
        let mut members = document.iter();
        let (Some(member), None) = (members.next(), members.next()) else {
            return Err(malformed_field());
        };
        let (name, argument) = member.map_err(malformed)?;
        self.accumulator(stage, field, name.as_str(), argument)
    }

    /// `output`, or a count.
    fn output(&self, stage: &str, spec: &RawDocument) -> Result<Vec<Accumulation>> {
        match optional(spec, "output")? {
            Some(output) => self.accumulations(stage, object(stage, output)?),
            None => Ok(vec![Accumulation {
                name: "count".into(),
                operator: Accumulator::Sum,
                argument: self.expression(RawBsonRef::Int32(1))?,
            }]),
        }
    }

    /// A group by boundary, sorted by it.
    pub(super) fn bucket(&self, spec: &RawDocument, out: &mut Vec<Stage>) -> Result<()> {
        let stage = "$bucket";
        check_members(stage, spec, &["groupBy", "boundaries", "default", "output"])?;
        let by = self.group_by(stage, required(stage, spec, "groupBy")?)?;
        let RawBsonRef::Array(list) = required(stage, spec, "boundaries")? else {
            return Err(Error::invalid("'boundaries' of stage '$bucket' must be an array"));
        };
        let mut boundaries: Vec<RawBson> = Vec::new();
        for boundary in list {
            let boundary = self.constant(stage, "boundaries", boundary.map_err(malformed)?)?;
            if let Some(last) = boundaries.last() {
                let (last, next) = (last.as_raw_bson_ref(), boundary.as_raw_bson_ref());
                if rank_of(last) != rank_of(next) || !compare(last, next).is_lt() {
                    return Err(Error::invalid(
                        "'boundaries' of stage '$bucket' must be of one type and in ascending order",
                    ));
                }
            }
            if boundaries.len() > BUCKETS_MAX {
                return Err(Error::invalid(format!(
                    "stage '$bucket' has more than {BUCKETS_MAX} buckets; use larger buckets"
                )));
            }
            boundaries.push(boundary);
        }
        let (Some(least), Some(most), true) = (boundaries.first(), boundaries.last(), boundaries.len() >= 2) else {
            return Err(Error::invalid("'boundaries' of stage '$bucket' needs at least two values"));
        };
        let default = match optional(spec, "default")? {
            None => None,
            Some(default) => {
                let default = self.constant(stage, "default", default)?;
                let value = default.as_raw_bson_ref();
                if compare(value, least.as_raw_bson_ref()).is_ge() && compare(value, most.as_raw_bson_ref()).is_lt() {
                    return Err(Error::invalid("'default' of stage '$bucket' must be outside the boundaries"));
                }
                Some(default)
            }
        };
        out.push(Stage::Group(Group {
            key: GroupKey::Bucket { by, boundaries, default },
            fields: self.output(stage, spec)?,
        }));
        out.push(Stage::Sort(Sort::parse(&bson::rawdoc! { "_id": 1 })?, None));
        Ok(())
    }

    pub(super) fn bucket_auto(&self, spec: &RawDocument) -> Result<BucketAuto> {
        let stage = "$bucketAuto";
        check_members(stage, spec, &["groupBy", "buckets", "output", "granularity"])?;
        let granularity = match optional(spec, "granularity")? {
            Some(name) => Some(Granularity::named(text_of(stage, "granularity", name)?)?),
            None => None,
        };
        let buckets = count(stage, required(stage, spec, "buckets")?, 1)?;
        if buckets > BUCKETS_MAX as u64 {
            return Err(Error::invalid(format!(
                "stage '$bucketAuto' has more than {BUCKETS_MAX} buckets; use larger buckets"
            )));
        }
        Ok(BucketAuto {
            by: self.group_by(stage, required(stage, spec, "groupBy")?)?,
            buckets,
            granularity,
            fields: self.output(stage, spec)?,
        })
    }

    fn group_by(&self, stage: &str, value: RawBsonRef<'_>) -> Result<crate::expr::Expression> {
        let is_expression = match value {
            RawBsonRef::String(text) => text.starts_with('$'),
            RawBsonRef::Document(_) => true,
            _ => false,
        };
        if !is_expression {
            return Err(Error::invalid(format!(
                "'groupBy' of stage '{stage}' must be a field path such as '$age' or an expression object, not a {}",
                type_name(value)
            )));
        }
        self.expression(value)
    }

    /// A value that is the same for all documents.
    pub(super) fn constant(&self, owner: &str, member: &str, value: RawBsonRef<'_>) -> Result<RawBson> {
        let expression = self.expression(value)?;
        let constant = expression.fold()?;
        constant.ok_or_else(|| {
            Error::invalid(format!(
                "'{member}' of '{owner}' takes constants, not expressions that depend on the document"
            ))
        })
    }
}
