//! Handles what editors and copy-paste do to a config file: text encodings, line endings and
//! invisible characters.

use std::borrow::Cow;

/// An encoding error: the line number, if known, and the message.
pub(super) type EncodingError = (Option<usize>, String);

/// Decodes UTF-8, or UTF-16 with a byte-order mark, and converts line endings to `\n`.
pub(super) fn decode(bytes: &[u8]) -> Result<String, EncodingError> {
    let text = match bytes {
        [0xef, 0xbb, 0xbf, rest @ ..] => utf8(rest)?,
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes)?.into(),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes)?.into(),
        _ => utf8(bytes)?,
    };
    if text.contains('\0') {
        return Err((
            None,
            "contains zero bytes, so it is UTF-16 or not a text file; save it as UTF-8".into(),
        ));
    }
    Ok(match text.contains('\n') {
        true => text.replace("\r\n", "\n"),
        false => text.replace('\r', "\n"),
    })
}

fn utf8(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|error| {
        let (before, after) = bytes.split_at(error.valid_up_to());
        let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
        (Some(line), format!("byte 0x{:02X} is not UTF-8; save the file as UTF-8", after[0]))
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, EncodingError> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let text: Result<String, _> =
        char::decode_utf16(pairs.iter().map(|pair| unit(*pair))).collect();
    match text {
        Ok(text) if rest.is_empty() => Ok(text),
        _ => Err((None, "is not valid UTF-16; save it as UTF-8".to_owned())),
    }
}

/// Returns the first character in `text` that is invisible or looks like an ordinary space.
pub(super) fn first_invisible(text: &str) -> Option<char> {
    text.chars().find(|character| match character {
        // The last one is white space that shows as a dash.
        ' ' | '\t' | '\n' | '\u{1680}' => false,
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' => true,
        '\u{2060}'..='\u{2069}' | '\u{feff}' => true,
        _ => character.is_control() || character.is_whitespace(),
    })
}

/// Refuses a path that starts with `~` or `$`. Only a shell expands these, so the directory would
/// get that literal name.
pub fn refuse_shell_expansion(path: &str) -> Result<(), String> {
    let Some(first) = path.chars().next().filter(|first| matches!(first, '~' | '$')) else {
        return Ok(());
    };
    Err(format!(
        "begins with {first}, which only a shell expands; write the full path, for example \
         \"/var/lib/arakoon\", or \"./{path}\" if the name is meant literally"
    ))
}

/// Fails if `path` holds a URL such as `s3://bucket/path`, which would name the local directory `s3:`.
/// The URL may have been joined to a directory already.
pub fn refuse_url(path: &str) -> Result<(), String> {
    let Some((before, _)) = path.split_once("://") else { return Ok(()) };
    let scheme = before.rsplit('/').next().unwrap_or(before);
    let is_scheme = scheme.starts_with(|it: char| it.is_ascii_alphabetic())
        && scheme.chars().all(|it| it.is_ascii_alphanumeric() || "+-.".contains(it));
    match is_scheme {
        true => Err(format!(
            "is a URL, but only local paths are supported; name a local or mounted path, and copy \
             the files with another tool. If a directory \"{scheme}:\" is meant, write one slash after it"
        )),
        false => Ok(()),
    }
}
