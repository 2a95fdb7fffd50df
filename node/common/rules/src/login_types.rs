//! Refuses new rules that compare `auth.loginType` with a type that no user has.
//!
//! Such a comparison has the same result for everybody, so `==` locks the intended users out and `!=` admits them. Rules that
//! are already stored are not checked, because they must still load.

use bson::{Bson, RawDocument};
use yunbase_base::call::LoginType;

use crate::access::{AccessError, Rules};
use crate::ast::{AuthField, Expr, Expression, Kind};
use crate::parse::RuleError;

impl Rules {
    /// Reads an access document that is about to be set.
    pub fn parse_new(access: &RawDocument) -> Result<Self, AccessError> {
        let rules = Self::parse(access)?;
        for (name, value) in access.get_document("rule").into_iter().flatten().flatten() {
            if let Some(source) = value.as_str() {
                let named = |error| AccessError::Expression { name: name.as_str().to_owned(), error };
                Expression::parse_new(source).map_err(named)?;
            }
        }
        Ok(rules)
    }
}

impl Expression {
    /// Parses a condition that is about to be set.
    pub fn parse_new(source: &str) -> Result<Self, RuleError> {
        let expression = Self::parse(source)?;
        let Some((start, name)) = unknown_type(&expression.root) else {
            return Ok(expression);
        };
        Err(RuleError {
            position: source.get(..start).map_or(0, |before| before.chars().count()) + 1,
            message: format!("`auth.loginType` is never '{name:.40}'; use {}", replacement(name)),
        })
    }
}

/// The offset and the value of the first string that is compared with `auth.loginType`, and is not a login type.
fn unknown_type(expr: &Expr) -> Option<(usize, &str)> {
    let is_login_type = |operand: &Expr| operand.kind == Kind::Auth(Some(AuthField::LoginType));
    let compared = match &expr.kind {
        Kind::Compare(_, left, right) if is_login_type(left) => vec![&**right],
        Kind::Compare(_, left, right) if is_login_type(right) => vec![&**left],
        Kind::In(item, list) if is_login_type(item) && matches!(list.kind, Kind::List(_)) => list.children(),
        _ => return expr.children().into_iter().find_map(unknown_type),
    };
    compared.into_iter().find_map(|operand| match &operand.kind {
        Kind::Literal(Bson::String(name)) if LoginType::ALL.iter().all(|known| known.as_str() != name) => {
            Some((operand.span.start, name.as_str()))
        }
        _ => None,
    })
}

/// CloudBase has several types for WeChat, such as `WECHAT_PUBLIC` and `WECHAT_OPEN`.
fn replacement(name: &str) -> String {
    let (known, name) = (LoginType::ALL.map(LoginType::as_str), name.to_ascii_uppercase());
    match known.iter().find(|known| name.starts_with(**known)) {
        Some(meant) => format!("'{meant}'"),
        None => format!("one of {}", known.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use bson::{RawDocumentBuf, doc};

    use super::*;

    #[test]
    fn an_unknown_login_type_is_refused_in_new_rules_and_loads_in_stored_ones() {
        for (rule, expected) in [
            (
                "auth.loginType == 'WECHAT_PUBLIC'",
                "at character 19: `auth.loginType` is never 'WECHAT_PUBLIC'; use 'WECHAT'",
            ),
            ("doc.a == 1 && !('WECHAT_OPEN' !== auth.loginType)", "'WECHAT_OPEN'; use 'WECHAT'"),
            ("auth.loginType in ['EMAIL', 'anonymous']", "'anonymous'; use 'ANONYMOUS'"),
            ("auth.loginType != 'QQ'", "'QQ'; use one of ANONYMOUS, USERNAME, EMAIL, PHONE, CUSTOM, WECHAT"),
        ] {
            for name in ["read", "write", "afterUpdate"] {
                let access = RawDocumentBuf::try_from(&doc! { "mode": "CUSTOM", "rule": { name: rule } }).unwrap();
                let refusal = Rules::parse_new(&access).unwrap_err().to_string();
                assert!(refusal.starts_with(&format!("rule `{name}`")) && refusal.ends_with(expected), "{refusal}");
                Rules::parse(&access).unwrap();
            }
        }
    }

    #[test]
    fn known_login_types_and_other_strings_are_accepted() {
        for known in LoginType::ALL {
            Expression::parse_new(&format!("auth.loginType != '{}'", known.as_str())).unwrap();
        }
        Expression::parse_new("doc.loginType == 'QQ' || auth.loginType in doc.types").unwrap();
    }
}
