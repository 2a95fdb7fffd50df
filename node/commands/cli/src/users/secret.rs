//! Reads the secrets that are passed to a command, and generates passwords.
//!
//! Shells and editors add white space. It is removed from a secret that a service has issued. A password or key that the user
//! chose may have been set with it, so there it is kept, with a warning.

use std::fmt::Display;
use std::path::Path;

use rand::RngExt as _;
use yunbase_base::text;

use crate::failure::CliError;
use crate::language::Language;
use crate::output::print_warning;

/// Longest secret that is read.
const SECRET_BYTES_MAX: u64 = 4096;
/// Length of a password that is made up: some 95 bits.
const PASSWORD_CHARS: usize = 16;
/// Letters and digits that nobody takes for one another.
const ALPHABET: &[u8] = b"abcdefghijkmnpqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789";

/// White space, and the invisible characters that come with text copied from a web page.
fn is_padding(c: char) -> bool {
    c.is_whitespace() || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

/// Warns if a secret that is used as written begins or ends with white space.
pub fn warn_of_padding(secret: &str, source: impl Display) {
    if secret.trim_matches(is_padding) != secret {
        print_warning(Language::current().pick(
            format!("the secret in {source} begins or ends with white space, which counts as part of it"),
            format!("{source} 中的密码或密钥以空白字符开头或结尾，这些字符也算作它的一部分"),
        ));
    }
}

/// A secret that a service has issued: the first line that is not blank, trimmed. `-` is standard input.
pub fn read(path: &Path) -> Result<String, CliError> {
    let text = read_text(path)?;
    first_of(text.split(['\r', '\n']).map(|line| line.trim_matches(is_padding)), path)
}

/// The first line that is not empty, as written. A recovery file trims its passphrase itself.
pub fn read_passphrase(path: &Path) -> Result<String, CliError> {
    let line = first_of(read_text(path)?.lines(), path)?;
    if line.chars().all(is_padding) {
        let path = path.display();
        print_warning(Language::current().pick(
            format!("{path} begins with a line of white space, which is used as the secret; unless the secret was set that way, remove the line"),
            format!("{path} 的开头一行只有空白字符，它会被当作密码；除非当初就是这样设置的，否则请删除该行"),
        ));
    }
    Ok(line)
}

/// The password of an account or a repository: the first line that is not empty, as written.
pub fn read_password(path: &Path) -> Result<String, CliError> {
    read_passphrase(path).inspect(|password| warn_of_padding(password, path.display()))
}

/// The secret of an access key: the whole file without its final line ends, as the node reads it.
pub fn read_key(path: &Path) -> std::io::Result<String> {
    Ok(text::read_file(path)?.trim_end_matches(['\r', '\n']).to_owned())
}

fn first_of<'a>(mut lines: impl Iterator<Item = &'a str>, path: &Path) -> Result<String, CliError> {
    let line = lines.find(|line| !line.is_empty()).map(str::to_owned);
    line.ok_or_else(|| CliError::usage(format!("{} is empty", path.display())))
}

fn read_text(path: &Path) -> Result<String, CliError> {
    let read = if path == Path::new("-") {
        text::read(std::io::stdin(), SECRET_BYTES_MAX)
    } else {
        std::fs::File::open(path).and_then(|file| text::read(file, SECRET_BYTES_MAX))
    };
    let text = read.map_err(|error| CliError::failed(format!("cannot read {}: {error}", path.display())))?;
    // Not an error, because a backup repository may have been created with such a file.
    if text.len() as u64 >= SECRET_BYTES_MAX && !text.contains('\n') {
        eprintln!("warning: only the first {SECRET_BYTES_MAX} bytes of {} are used", path.display());
    }
    Ok(text)
}

/// A password, read or made up; says whether it was made up.
pub(crate) fn password(file: Option<&Path>) -> Result<(String, bool), CliError> {
    match file {
        Some(file) => Ok((read_password(file)?, false)),
        None => Ok((made_up(), true)),
    }
}

fn made_up() -> String {
    let mut random = rand::rng();
    loop {
        let password: String =
            (0..PASSWORD_CHARS).map(|_| char::from(ALPHABET[random.random_range(0..ALPHABET.len())])).collect();
        let digits = password.chars().any(|c| c.is_ascii_digit());
        if digits && password.chars().any(|c| c.is_ascii_alphabetic()) {
            return password;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_that_are_made_up_may_be_set() {
        for _ in 0..100 {
            let password = made_up();
            assert_eq!(password.len(), PASSWORD_CHARS);
            assert!(password.bytes().any(|byte| byte.is_ascii_digit()));
        }
    }

    #[test]
    fn white_space_is_removed_from_an_issued_secret_and_kept_in_a_password() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (text, password) in [
            ("a b \r\n", "a b "),
            ("\r\n\na b\n", "a b"),
            ("\ta b\u{3000}", "\ta b\u{3000}"),
            ("\u{200b}a b\u{a0}\n", "\u{200b}a b\u{a0}"),
            ("a b\r", "a b\r"),
            (" \r\na b\r\n", " "),
        ] {
            std::fs::write(file.path(), text).unwrap();
            assert_eq!(read(file.path()).unwrap(), "a b", "{text:?}");
            assert_eq!(read_password(file.path()).unwrap(), password);
        }
    }

    #[test]
    fn secrets_are_the_first_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("secret");
        std::fs::write(&path, "hush\nnot this\n").unwrap();
        assert_eq!(read(&path).unwrap(), "hush");
        std::fs::write(&path, b"\xff\xfeh\0i\0\r\0\n\0").unwrap();
        assert_eq!(read(&path).unwrap(), "hi");
        std::fs::write(&path, "\u{feff}hush\r\n").unwrap();
        assert_eq!(read(&path).unwrap(), "hush");
        std::fs::write(&path, "\n").unwrap();
        assert!(read(&path).is_err());
        assert!(read(&folder.path().join("absent")).is_err());
    }
}
