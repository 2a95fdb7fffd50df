//! Reads `.env` files. Quotes, comments and values of several lines follow dotenv 16. A `#` within a value, and the `\r` of a
//! Windows path, stay as in dotenv 8.

use yunbase_cli::say;

const QUOTES: [char; 3] = ['"', '\'', '`'];

/// A value from a file.
pub(super) struct Variable {
    pub(super) value: String,
    pub(super) doubt: Option<Doubt>,
}

/// Why a value may not be the intended one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Doubt {
    HashKept,
    QuoteKept,
    KeyCut,
}

impl Variable {
    pub(super) fn new(value: &str) -> Self {
        Self { value: value.to_owned(), doubt: None }
    }
}

impl Doubt {
    /// The note for the variable `name`. It omits the value, which may be a secret.
    pub(super) fn note(self, name: &str) -> String {
        let what = match self {
            Self::HashKept => {
                say!("the text from ` #` on is read as part of the value", "` #` 及其后的内容被当作值的一部分")
            }
            Self::QuoteKept => say!(
                "no quote ends the value, so it is read as one line with its opening quote",
                "值的末尾没有引号，因此只读取一行，并保留开头的引号"
            ),
            Self::KeyCut => say!("only the first line of the key is read", "只读取了密钥的第一行"),
        };
        say!(
            "variable `{name}` in .env or .env.local: {what}; put the whole value in quotes",
            ".env 或 .env.local 中的变量 `{name}`：{what}；请把整个值放在引号中"
        )
    }
}

/// The variables of a file, in its order. Lines that assign nothing are ignored.
pub(super) fn parse(text: &str) -> Vec<(String, Variable)> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let (mut variables, mut rest) = (Vec::new(), text.as_str());
    while !rest.is_empty() {
        let line = first_line(rest);
        if let Some((name, value)) = assignment(line) {
            rest = &rest[line.len() - value.trim_start().len()..];
            let variable = match quoted(rest) {
                Some((value, after)) => {
                    rest = after;
                    Variable::new(&value)
                }
                None => unquoted(value),
            };
            variables.push((name.to_owned(), variable));
        }
        rest = rest.split_once('\n').map_or("", |(_, next)| next);
    }
    variables
}

fn first_line(text: &str) -> &str {
    text.split('\n').next().unwrap_or_default()
}

/// The name and the rest of a line of the form `NAME=value` or `NAME: value`, which may begin with `export`.
fn assignment(line: &str) -> Option<(&str, &str)> {
    let with_colon = line.split_once(": ").filter(|(name, _)| !name.contains('='));
    let (name, value) = with_colon.or_else(|| line.split_once('='))?;
    let name = match name.trim().split_once(char::is_whitespace) {
        Some(("export", name)) => name.trim(),
        _ => name.trim(),
    };
    (!name.starts_with('#')).then_some((name, value))
}

/// The quoted value with which `text` begins, and the text after it.
fn quoted(text: &str) -> Option<(String, &str)> {
    let quote = text.chars().next().filter(|first| QUOTES.contains(first))?;
    let body = &text[1..];
    let end = closing_quote(body, quote)?;
    let value = match quote {
        // Private keys are written on one line this way.
        '"' => body[..end].replace("\\r\\n", "\r\n").replace("\\n", "\n"),
        _ => body[..end].to_owned(),
    };
    Some((value, &body[end + 1..]))
}

/// A value of one line may contain its own kind of quote, as JSON does. One of several lines may not, so that a forgotten
/// quote does not take in the variables below it.
fn closing_quote(body: &str, quote: char) -> Option<usize> {
    let line = first_line(body).trim_end();
    let in_line = || line.match_indices(quote).map(|(at, _)| at);
    let is_bare = |at: &usize| !body[..*at].ends_with('\\');
    let precedes_hash = |at: &usize| line[at + 1..].trim_start().starts_with('#');
    let is_last = |at: &usize| {
        let after = &body[at + 1..];
        let next = after.trim_start_matches(|c: char| c.is_whitespace() && c != '\n');
        next.is_empty() || next.starts_with('\n') || (next.starts_with('#') && next.len() < after.len())
    };
    let first_bare = body.match_indices(quote).map(|(at, _)| at).find(is_bare);
    in_line()
        .filter(is_bare)
        .find(is_last)
        .or_else(|| first_bare.filter(is_last))
        .or_else(|| in_line().find(is_last))
        .or_else(|| in_line().find(precedes_hash))
}

/// Without quotes, a comment cannot be distinguished from a part of the value, so it is kept and reported.
fn unquoted(text: &str) -> Variable {
    let value = text.trim();
    let mut later_words = value.split_whitespace().skip(1);
    let doubt = if value.starts_with(QUOTES) {
        Some(Doubt::QuoteKept)
    } else if value.starts_with("-----BEGIN") && !value.contains("-----END") {
        Some(Doubt::KeyCut)
    } else {
        (value.starts_with("# ") || later_words.any(|word| word.starts_with('#'))).then_some(Doubt::HashKept)
    };
    Variable { doubt, ..Variable::new(value) }
}

#[cfg(test)]
mod tests {
    use super::Doubt::{HashKept, KeyCut, QuoteKept};
    use super::parse;

    #[test]
    fn a_value_is_read_whole_or_reported_and_the_next_one_is_not_affected() {
        for (written, value, doubt) in [
            ("A=\"-----BEGIN KEY-----\nB=\n-----END KEY-----\"", "-----BEGIN KEY-----\nB=\n-----END KEY-----", None),
            ("A='\n# 一\n' # key", "\n# 一\n", None),
            ("A=\"a \\\"b\\\"\nc\"", "a \\\"b\\\"\nc", None),
            ("A=\"abc\" # live key", "abc", None),
            ("A=\"abc\"#live", "abc", None),
            ("A=\"abc\"\u{3000}# the \"live\"", "abc", None),
            ("A='a # b'", "a # b", None),
            ("A=`it's \"a\"`", "it's \"a\"", None),
            ("A=\"{\"color\":\"#fff\"}\"", "{\"color\":\"#fff\"}", None),
            (r#"A="a\r\nb\n""#, "a\r\nb\n", None),
            (r#"A="C:\repo\""#, r"C:\repo\", None),
            (r"A='a\n'", r"a\n", None),
            ("# A=\"\n export\tA = b: c= ", "b: c=", None),
            ("A: b=", "b=", None),
            ("A= ", "", None),
            ("A=\"\"", "", None),
            ("A=pa#ss#", "pa#ss#", None),
            ("A=#fff", "#fff", None),
            ("A=#", "#", None),
            ("A=abc # live key", "abc # live key", Some(HashKept)),
            ("A= # unset", "# unset", Some(HashKept)),
            ("A=Shop #1", "Shop #1", Some(HashKept)),
            ("A=\"abc", "\"abc", Some(QuoteKept)),
            ("A='abc';", "'abc';", Some(QuoteKept)),
            ("A=-----BEGIN KEY-----\nabc\n-----END KEY-----", "-----BEGIN KEY-----", Some(KeyCut)),
        ] {
            for line_end in ["\n", "\r\n", "\r"] {
                let read = parse(&format!("{written}\nZ=\"#z\"").replace('\n', line_end));
                let read: Vec<_> = read.iter().map(|(name, it)| (name.as_str(), it.value.as_str(), it.doubt)).collect();
                assert_eq!(read, [("A", value, doubt), ("Z", "#z", None)], "{written}");
            }
        }
    }
}
