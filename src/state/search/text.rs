//! Splits text into words and tags, and finds the stems of words.

use std::borrow::Cow;

use super::{Field, FieldKind, Language};

/// Returns `text` in lower case. If it is not UTF-8, only its ASCII letters change.
pub fn lower_case(text: &[u8]) -> Cow<'_, [u8]> {
    if text.iter().all(|byte| byte.is_ascii() && !byte.is_ascii_uppercase()) {
        return Cow::Borrowed(text);
    }
    match str::from_utf8(text) {
        Ok(text) if !text.is_ascii() => {
            text.chars().flat_map(char::to_lowercase).collect::<String>().into_bytes().into()
        }
        _ => text.to_ascii_lowercase().into(),
    }
}

/// Returns whether a byte ends a word, unless a backslash precedes it.
pub fn is_separator(byte: u8) -> bool {
    byte.is_ascii() && !byte.is_ascii_alphanumeric() && !matches!(byte, b'_' | b'\\')
}

/// Returns the words of a text in lower case, including stop words. A backslash makes the next byte
/// part of a word, and is dropped.
pub fn words(text: &[u8]) -> impl Iterator<Item = Cow<'_, [u8]>> {
    let mut rest = text;
    let next = move || {
        rest = &rest[rest.iter().position(|byte| !is_separator(*byte))?..];
        let (mut end, mut has_escapes) = (0, false);
        while let Some(byte) = rest.get(end).filter(|byte| !is_separator(**byte)) {
            has_escapes |= *byte == b'\\';
            end += if *byte == b'\\' { 2 } else { 1 };
        }
        let word;
        (word, rest) = rest.split_at(end.min(rest.len()));
        Some(match has_escapes {
            true => Cow::Owned(lower_case(&unescaped(word)).into_owned()),
            false => lower_case(word),
        })
    };
    std::iter::from_fn(next).filter(|word| !word.is_empty())
}

fn unescaped(word: &[u8]) -> Vec<u8> {
    let mut bytes = word.iter().copied();
    let next =
        || bytes.next().and_then(|byte| if byte == b'\\' { bytes.next() } else { Some(byte) });
    std::iter::from_fn(next).collect()
}

/// Like [`words`], for a value of a text field. With `INDEXEMPTY`, the empty text is a word.
pub(super) fn words_of<'t>(field: &Field, text: &'t [u8]) -> impl Iterator<Item = Cow<'t, [u8]>> {
    let empty = (field.indexes_empty && text.is_empty()).then_some(Cow::Borrowed(text));
    empty.into_iter().chain(words(text))
}

/// Returns the tags in a value of a tag field.
pub fn tags<'t>(field: &Field, text: &'t [u8]) -> impl Iterator<Item = Cow<'t, [u8]>> + use<'t> {
    let (separator, keeps_case) = match field.kind {
        FieldKind::Tag { separator, is_case_sensitive } => (separator, is_case_sensitive),
        _ => (None, true),
    };
    let keeps_empty = field.indexes_empty;
    text.split(move |byte| Some(*byte) == separator)
        .map(move |tag| if separator.is_some() { tag.trim_ascii() } else { tag })
        .filter(move |tag| keeps_empty || !tag.is_empty())
        .map(move |tag| if keeps_case { Cow::Borrowed(tag) } else { lower_case(tag) })
}

/// A longer word is its own stem. The stemmers need more than linear time.
const STEMMED_BYTES_MAX: usize = 64;

impl Language {
    /// Returns the stem of a word in lower case. It starts with the same byte as the word.
    pub(super) fn stem(self, word: &[u8]) -> Cow<'_, [u8]> {
        // Redis does not stem shorter words either.
        let has_stem = (4..=STEMMED_BYTES_MAX).contains(&word.len());
        let Some(Ok(text)) = has_stem.then(|| str::from_utf8(word)) else { return word.into() };
        match rust_stemmers::Stemmer::create(self.algorithm()).stem(text) {
            Cow::Owned(stem) if stem.as_bytes().first() == word.first() => stem.into_bytes().into(),
            _ => word.into(),
        }
    }

    /// Returns whether `stem` is the stem of `word`.
    pub(super) fn has_stem(self, word: &[u8], stem: &[u8]) -> bool {
        word.first() == stem.first() && *self.stem(word) == *stem
    }
}
