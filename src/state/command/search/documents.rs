//! Reads the values that RETURN and LOAD name from a hash or a JSON document.

use std::cell::Cell;

use bytes::Bytes;

use crate::command::outcome::Failure;
use crate::json::{self, Budget, Kind, Number, Path};
use crate::keyspace::{Elements, Type, View};
use crate::search::aggregate::Value;
use crate::search::{Schema, Source};

/// Where a value is in a document.
pub(super) enum Selector {
    Key,
    HashField(Bytes),
    Path(Path),
    /// The name is neither in the schema nor a path. Redis leaves it out without an error.
    Nothing,
}

impl Selector {
    /// Resolves the name of a field of the schema, a field of a hash, or a JSONPath.
    pub(super) fn new(
        schema: &Schema,
        name: &Bytes,
        budget: &mut Budget,
    ) -> Result<Selector, json::Exceeded> {
        let path = schema.field(name).map(|(_, field)| &field.path);
        budget.scan(schema.fields.len() + Path::BYTE_WORK * path.unwrap_or(name).len())?;
        Ok(match (schema.source, path) {
            (_, None) if name == "__key" => Selector::Key,
            (Source::Hash, _) => Selector::HashField(path.unwrap_or(name).clone()),
            (Source::Json, None) if !name.starts_with(b"$") => Selector::Nothing,
            (Source::Json, _) => {
                budget.hold(Path::BYTE_WORK * path.unwrap_or(name).len())?;
                Path::parse(path.unwrap_or(name)).map_or(Selector::Nothing, Selector::Path)
            }
        })
    }
}

/// How the matches of a JSONPath become a value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// The first match. A number stays a number.
    First,
    /// The first match as text. A number keeps all of its digits.
    FirstAsText,
    /// The text of a JSON array of all matches, as in dialect 3.
    All,
}

enum Content<'v, 'a> {
    Hash(Elements<'v, 'a>),
    Json(Bytes),
    Absent,
}

/// A document that has been looked up. The view is charged for what is read from it.
pub(super) struct Loaded<'v, 'a> {
    key: Bytes,
    content: Content<'v, 'a>,
    /// Whether a path has been evaluated on the document.
    has_credit: Cell<bool>,
}

impl<'v, 'a> Loaded<'v, 'a> {
    pub(super) fn open(view: &'v View<'a>, key: &Bytes) -> Result<Loaded<'v, 'a>, Failure> {
        let content = match view.find(key)? {
            Some(hash) if hash.header.kind == Type::Hash => Content::Hash(view.elements(&hash)?),
            Some(json) if json.header.kind == Type::Json => Content::Json(json.content()),
            _ => Content::Absent,
        };
        Ok(Loaded { key: key.clone(), content, has_credit: Cell::new(false) })
    }

    /// Returns all fields of a hash, or a JSON document under the name `$`.
    pub(super) fn all(&self, form: Form) -> Result<Vec<(Bytes, Value)>, Failure> {
        let mut all = Vec::new();
        match &self.content {
            Content::Hash(hash) => hash.scan(0, false, &mut |found| {
                all.push((found.name, Value::Text(found.value)));
                Ok(true)
            })?,
            Content::Json(text) if form == Form::All => {
                all.push(("$".into(), Value::Text([b"[", &text[..], b"]"].concat().into())));
            }
            Content::Json(text) => all.push(("$".into(), Value::Text(text.clone()))),
            Content::Absent => {}
        }
        Ok(all)
    }

    /// Returns one value. The caller must charge it before it reads another one.
    pub(super) fn get(
        &self,
        selector: &Selector,
        form: Form,
        budget: &mut Budget,
    ) -> Result<Value, Failure> {
        match (selector, &self.content) {
            (Selector::Key, _) => Ok(Value::Text(self.key.clone())),
            (Selector::HashField(name), Content::Hash(hash)) => {
                Ok(hash.get(name)?.map_or(Value::Missing, Value::Text))
            }
            (Selector::Path(path), Content::Json(text)) => {
                if !self.has_credit.replace(true) {
                    budget.paths.next_document();
                }
                budget.briefly(|budget| select(path, text, form, budget)).map_err(Failure::from)
            }
            _ => Ok(Value::Missing),
        }
    }
}

fn select(
    path: &Path,
    text: &[u8],
    form: Form,
    budget: &mut Budget,
) -> Result<Value, json::Exceeded> {
    let matches = path.select(json::Value::new(text), budget)?;
    let Some(first) = matches.first() else { return Ok(Value::Missing) };
    if form == Form::All {
        let mut array = Vec::new();
        for (at, value) in matches.iter().enumerate() {
            array.push(if at == 0 { b'[' } else { b',' });
            budget.append(&mut array, value.text())?;
        }
        array.push(b']');
        return Ok(Value::Text(array.into()));
    }
    budget.scan(first.text().len())?;
    let copy = |text: &[u8]| Value::Text(Bytes::copy_from_slice(text));
    Ok(match (first.kind(), first.as_number()) {
        (_, Some(number)) if form == Form::First => Value::number(number.to_f64()),
        (_, Some(Number::Float(_))) => {
            copy(first.text().strip_suffix(b".0").unwrap_or(first.text()))
        }
        (Kind::Null, _) => Value::Null,
        (Kind::Boolean, _) => Value::Number(u8::from(first.as_bool() == Some(true)).into()),
        _ => first.as_str().map_or_else(|| copy(first.text()), |string| copy(string.as_bytes())),
    })
}
