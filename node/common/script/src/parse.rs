//! The grammar: `const` declarations, and then one expression of literals, members and calls.

use std::collections::{HashMap, HashSet};

use serde_json::{Value as Json, json};

use crate::scan::Scanner;
use crate::value::Value;
use crate::{BYTES_MAX, DEPTH_MAX, calls};

pub(crate) struct Parser<'a> {
    pub(crate) scanner: Scanner<'a>,
    now_ms: i64,
    constants: HashMap<&'a str, Value>,
    /// What uses of constants may still copy. Each could otherwise double the size of a value.
    copies_left: usize,
}

fn check_depth(depth: usize) -> Result<(), String> {
    match depth {
        ..=DEPTH_MAX => Ok(()),
        _ => Err(format!("the query is nested more than {DEPTH_MAX} levels deep")),
    }
}

fn member_of(value: &Value, name: &str) -> Result<Value, String> {
    match value {
        // The longest real one has 40 bytes.
        Value::Name(path) if path.len() + name.len() < 100 => Ok(Value::Name(format!("{path}.{name}"))),
        _ => value.member(name).cloned().ok_or_else(|| format!("the value has no member `{name:.40}`")),
    }
}

impl<'a> Parser<'a> {
    pub(crate) fn new(text: &'a str, now_ms: i64) -> Self {
        let globals =
            [("db", "db"), ("_", "db.command"), ("$", "db.command.aggregate"), ("Date", "Date"), ("RegExp", "RegExp")];
        Self {
            scanner: Scanner { rest: text },
            now_ms,
            constants: globals.map(|(name, path)| (name, Value::Name(path.to_owned()))).into(),
            copies_left: BYTES_MAX,
        }
    }

    pub(crate) fn program(&mut self) -> Result<Value, String> {
        while ["const", "let", "var"].iter().any(|word| self.scanner.eat_word(word)) {
            self.declaration()?;
            self.scanner.eat(';');
        }
        self.scanner.eat_word("await");
        let value = self.expression(0)?;
        self.scanner.eat(';');
        match self.scanner.peek() {
            None => Ok(value),
            Some(_) => Err(self.scanner.unexpected("the end of the query")),
        }
    }

    fn declaration(&mut self) -> Result<(), String> {
        if !self.scanner.eat('{') {
            let name = self.scanner.name()?;
            self.scanner.expect('=')?;
            let value = self.expression(0)?;
            self.constants.insert(name, value);
            return Ok(());
        }
        let names = self.items('}', |parser| {
            let member = parser.scanner.name()?;
            Ok((member, if parser.scanner.eat(':') { parser.scanner.name()? } else { member }))
        })?;
        self.scanner.expect('=')?;
        let whole = self.expression(0)?;
        for (member, name) in names {
            self.charge(&whole, 0)?;
            self.constants.insert(name, member_of(&whole, member)?);
        }
        Ok(())
    }

    /// Pays for a copy of `value` at `depth`.
    fn charge(&mut self, value: &Value, depth: usize) -> Result<(), String> {
        if let Value::Name(_) = value {
            return Ok(());
        }
        let (own_depth, bytes) = value.measure();
        self.copies_left = self
            .copies_left
            .checked_sub(bytes)
            .ok_or_else(|| format!("its constants add more than {BYTES_MAX} bytes to the query"))?;
        check_depth(depth + own_depth)
    }

    /// Items with commas between them, up to `close`.
    fn items<T>(
        &mut self,
        close: char,
        mut item: impl FnMut(&mut Self) -> Result<T, String>,
    ) -> Result<Vec<T>, String> {
        let mut items = Vec::new();
        while !self.scanner.eat(close) {
            items.push(item(self)?);
            if !self.scanner.eat(',') {
                self.scanner.expect(close)?;
                break;
            }
        }
        Ok(items)
    }

    fn arguments(&mut self, depth: usize) -> Result<Vec<Value>, String> {
        self.items(')', |parser| parser.expression(depth + 1))
    }

    fn expression(&mut self, depth: usize) -> Result<Value, String> {
        check_depth(depth)?;
        // `new` changes nothing: `db.Geo.Point` and `Date` give the same with and without it.
        self.scanner.eat_word("new");
        let mut value = self.primary(depth)?;
        loop {
            value = match value {
                Value::Name(path) if self.scanner.eat('(') => {
                    calls::function(&path, self.arguments(depth)?, self.now_ms)?
                }
                value if !self.scanner.eat('.') => return Ok(value),
                value @ (Value::Name(_) | Value::Object(_)) => member_of(&value, self.scanner.name()?)?,
                value => {
                    let name = self.scanner.name()?;
                    self.scanner.expect('(')?;
                    let value = calls::method(value, name, self.arguments(depth)?)?;
                    // A method of a command wraps it, and so nests it without any bracket.
                    if let Value::Command(..) = value {
                        check_depth(depth + value.measure().0)?;
                    }
                    value
                }
            };
        }
    }

    fn primary(&mut self, depth: usize) -> Result<Value, String> {
        Ok(match self.scanner.peek() {
            Some('"' | '\'' | '`') => Value::Plain(self.scanner.string()?.into()),
            Some('0'..='9' | '-' | '+' | '.') => Value::Plain(self.scanner.number()?),
            Some('/') => {
                let (pattern, flags) = self.scanner.pattern()?;
                Value::Plain(json!({ "$regex": pattern, "$options": flags }))
            }
            _ if self.scanner.eat('[') => Value::List(self.items(']', |parser| parser.expression(depth + 1))?),
            _ if self.scanner.eat('{') => self.object(depth)?,
            _ if self.scanner.eat('(') => {
                let value = self.expression(depth + 1)?;
                self.scanner.expect(')')?;
                value
            }
            _ => match self.scanner.name()? {
                "true" => Value::Plain(true.into()),
                "false" => Value::Plain(false.into()),
                "null" => Value::Plain(Json::Null),
                name => self.constant(name, depth)?,
            },
        })
    }

    fn constant(&mut self, name: &str, depth: usize) -> Result<Value, String> {
        let value = self.constants.get(name).cloned();
        let value = value.ok_or_else(|| format!("`{name:.40}` is not defined; put quotes around a text"))?;
        self.charge(&value, depth)?;
        Ok(value)
    }

    fn object(&mut self, depth: usize) -> Result<Value, String> {
        let mut names = HashSet::new();
        let members = self.items('}', |parser| {
            let name = match parser.scanner.peek() {
                Some('"' | '\'') => parser.scanner.string()?,
                _ => parser.scanner.name()?.to_owned(),
            };
            // Dropping one of two conditions would widen a filter.
            if !names.insert(name.clone()) {
                return Err(format!("the member `{name:.40}` appears twice; combine conditions with _.and"));
            }
            let value = if parser.scanner.eat(':') {
                parser.expression(depth + 1)?
            } else {
                parser.constant(&name, depth + 1)?
            };
            Ok((name, value))
        })?;
        Ok(Value::Object(members))
    }
}
