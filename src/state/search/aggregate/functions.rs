//! The functions that an expression can call. Numbers come from `libm`, so all nodes agree on them.

use bytes::Bytes;

use super::expression::{number_of, truth};
use super::value::Value;
use crate::search::query::QueryError;

#[derive(Clone, Copy, Debug)]
pub(super) enum Function {
    /// A choice between two expressions, of which only one is evaluated.
    Case,
    Exists,
    OfNumber(fn(f64) -> f64),
    OfText(fn(Bytes) -> Value),
    OfTexts(fn(&[u8], &[u8]) -> usize),
    Substring,
}

impl Function {
    /// Returns the function with this name, and its number of arguments.
    pub(super) fn named(name: &[u8]) -> Option<(Function, usize)> {
        use Function::{OfNumber, OfText, OfTexts};
        Some(match name.to_ascii_lowercase().as_slice() {
            b"case" => (Function::Case, 3),
            b"exists" => (Function::Exists, 1),
            b"abs" => (OfNumber(f64::abs), 1),
            b"ceil" => (OfNumber(f64::ceil), 1),
            b"floor" => (OfNumber(f64::floor), 1),
            b"sqrt" => (OfNumber(f64::sqrt), 1),
            b"exp" => (OfNumber(libm::exp), 1),
            b"log" => (OfNumber(libm::log), 1),
            b"log2" => (OfNumber(libm::log2), 1),
            b"to_number" => (OfNumber(|number| number), 1),
            b"minute" => (OfNumber(|seconds| (seconds / 60.0).floor() * 60.0), 1),
            b"hour" => (OfNumber(|seconds| (seconds / 3600.0).floor() * 3600.0), 1),
            b"day" => (OfNumber(|seconds| (seconds / 86_400.0).floor() * 86_400.0), 1),
            b"to_str" => (OfText(Value::Text), 1),
            b"lower" => (OfText(|text| Value::Text(text.to_ascii_lowercase().into())), 1),
            b"upper" => (OfText(|text| Value::Text(text.to_ascii_uppercase().into())), 1),
            b"strlen" => (OfText(|text| Value::Number(text.len() as f64)), 1),
            b"startswith" => (OfTexts(|text, start| text.starts_with(start).into()), 2),
            b"contains" => (OfTexts(|text, part| memchr::memmem::find_iter(text, part).count()), 2),
            b"substr" => (Function::Substring, 3),
            _ => return None,
        })
    }

    /// Calls the function with as many arguments as [`Function::named`] has stated.
    pub(super) fn call(self, arguments: &[Value]) -> Result<Value, QueryError> {
        let invalid = || QueryError::Invalid("Error converting value to string".into());
        let text = |at: usize| arguments[at].to_text().ok_or_else(invalid);
        Ok(match self {
            Function::Exists => truth(!matches!(arguments[0], Value::Missing)),
            Function::Case => unreachable!("the expression chooses the branch"),
            _ if !arguments.iter().all(Value::exists) => Value::Null,
            Function::OfNumber(function) => Value::number(function(number_of(&arguments[0])?)),
            Function::OfText(function) => function(text(0)?),
            Function::OfTexts(function) => Value::Number(function(&text(0)?, &text(1)?) as f64),
            Function::Substring => {
                let (text, offset) = (text(0)?, number_of(&arguments[1])?.trunc());
                let (count, length) = (number_of(&arguments[2])?.trunc(), text.len() as f64);
                // A negative offset counts from the end, and a count of -1 reaches the end.
                let start = if offset < 0.0 { length + offset } else { offset };
                let start = (start as usize).min(text.len());
                let end = if count < 0.0 { length + count + 1.0 } else { start as f64 + count };
                Value::Text(text.slice(start..(end as usize).clamp(start, text.len())))
            }
        })
    }
}
