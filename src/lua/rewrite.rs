//! What becomes of a script before it is compiled. Only strings and comments have to be told from the rest.
//!
//! Lua computes `a ^ b` of numbers itself, with the C library's `pow`, whose last bit depends on processor and version,
//! and nothing can be put in its place. So `a ^ b` becomes `a ^ arakoon_power ^ b`: the operator groups from the
//! right, and that value's metamethod is asked both times (`prelude/main.lua`).
//!
//! `return redis.call(..)` becomes `return (redis.call(..))`, and so with its like: otherwise the script's own
//! frame would be gone when the command fails, and with it the line that the error is to name.

const POWER: &[u8] = b"^ arakoon_power ^";
const FUNCTIONS: [&[u8]; 7] =
    [b"call(", b"pcall(", b"acl_check_cmd(", b"log(", b"set_repl(", b"setresp(", b"sha1hex("];

/// The script with both replaced.
pub fn rewrite(script: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(script.len() + 64);
    // How many brackets are open, and at which of them a call began that has one more around it.
    let (mut open, mut wrapped) = (0_usize, Vec::new());
    let mut at = 0;
    while at < script.len() {
        let rest = &script[at..];
        let skipped = match rest[0] {
            b'"' | b'\'' => quoted(rest),
            b'-' if rest.starts_with(b"--") => {
                let comment = &rest[2..];
                2 + bracketed(comment).unwrap_or_else(|| line(comment))
            }
            b'[' => bracketed(rest).unwrap_or(1),
            b'^' => {
                out.extend_from_slice(POWER);
                at += 1;
                continue;
            }
            b'(' => {
                open += 1;
                1
            }
            b')' => {
                open = open.saturating_sub(1);
                if wrapped.pop_if(|begun| *begun == open).is_some() {
                    out.push(b')');
                }
                1
            }
            byte if is_word(byte) => {
                let length = rest.iter().take_while(|byte| is_word(**byte)).count();
                let behind = &rest[length..];
                let blanks = behind.iter().take_while(|byte| byte.is_ascii_whitespace()).count();
                let called = is_call(&behind[blanks..]);
                if &rest[..length] == b"return" && called {
                    out.extend_from_slice(&rest[..length + blanks]);
                    out.push(b'(');
                    wrapped.push(open);
                    at += length + blanks;
                    continue;
                }
                length
            }
            _ => 1,
        };
        out.extend_from_slice(&rest[..skipped]);
        at += skipped;
    }
    out
}

/// Whether a call of one of [`FUNCTIONS`] begins there.
fn is_call(text: &[u8]) -> bool {
    let function = text.strip_prefix(b"redis.").or_else(|| text.strip_prefix(b"server."));
    function.is_some_and(|function| FUNCTIONS.iter().any(|name| function.starts_with(name)))
}

fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

/// Bytes of a string in quotes, up to the end of its line if it has no end.
fn quoted(text: &[u8]) -> usize {
    let mut at = 1;
    while at < text.len() {
        match text[at] {
            b'\\' => at += 1,
            b'\n' => return at,
            byte if byte == text[0] => return at + 1,
            _ => {}
        }
        at += 1;
    }
    text.len()
}

/// Bytes of a string or comment in long brackets, if it begins there.
fn bracketed(text: &[u8]) -> Option<usize> {
    let level = text.strip_prefix(b"[")?.iter().take_while(|byte| **byte == b'=').count();
    if text.get(level + 1) != Some(&b'[') {
        return None;
    }
    let end = [&b"]"[..], &vec![b'='; level], b"]"].concat();
    let body = level + 2;
    let found = text[body..].windows(end.len()).position(|window| window == end);
    Some(found.map_or(text.len(), |found| body + found + end.len()))
}

fn line(text: &[u8]) -> usize {
    text.iter().position(|byte| *byte == b'\n').unwrap_or(text.len())
}

#[test]
fn only_the_operator_is_replaced() {
    let same = |script: &str| assert_eq!(rewrite(script.as_bytes()), script.as_bytes());
    same("return ('^'):find(\"^a\\\"^\") -- ^\n");
    same("--[[ ^ ]] --[==[ ]] ^ ]==] return [=[ ^ ]] ]=]");
    same("return t[1][2], '^\\'^'");
    same("return redis.calls(1) .. returned.redis.call(2)");
    let call =
        rewrite(b"if x then return redis.call('get)', (k)) .. ')' end return  redis.pcall(f())");
    let expected =
        "if x then return (redis.call('get)', (k))) .. ')' end return  (redis.pcall(f()))";
    assert_eq!(String::from_utf8_lossy(&call), expected);
    assert_eq!(rewrite(b"a[1]^2"), b"a[1]^ arakoon_power ^2");
    assert_eq!(rewrite(b"'a'^b --x^\n^c"), b"'a'^ arakoon_power ^b --x^\n^ arakoon_power ^c");
}
