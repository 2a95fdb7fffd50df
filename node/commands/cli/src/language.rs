//! The language of text that is written for a person: Chinese under a Chinese locale, otherwise English.
//!
//! Output that programs read, such as JSON, must never depend on it.

mod errors;

use std::borrow::Cow;
use std::fmt::{self, Display, Formatter};
use std::io::{self, IsTerminal as _};
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Serialize, Serializer};

use crate::output::Format;

pub use errors::translated;

/// Like the locale, this applies to the whole process.
static HAS_CHINESE_MESSAGES: AtomicBool = AtomicBool::new(false);

/// A language that the commands speak.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Language {
    /// The default.
    English,
    /// Simplified Chinese.
    Chinese,
}

impl Language {
    /// The language of the user, from the locale variables or else from the system's display language.
    pub fn current() -> Self {
        Self::of(|name| std::env::var(name).ok(), display_language)
    }

    /// Makes messages follow the locale, unless `--output` asks for JSON. A command that calls this must keep its messages
    /// out of its results.
    pub fn select(output: Option<Format>) {
        let is_chinese = matches!(output, None | Some(Format::Table)) && Self::current() == Self::Chinese;
        HAS_CHINESE_MESSAGES.store(is_chinese, Ordering::Relaxed);
    }

    /// The language of messages: English, unless the command has called [`Self::select`].
    pub fn of_messages() -> Self {
        match HAS_CHINESE_MESSAGES.load(Ordering::Relaxed) {
            true => Self::Chinese,
            false => Self::English,
        }
    }

    /// The language of the words that scripts and the editor extension search for in standard error, such as `error:`.
    pub fn of_markers() -> Self {
        match io::stderr().is_terminal() {
            true => Self::of_messages(),
            false => Self::English,
        }
    }

    /// Returns the argument that belongs to this language.
    pub fn pick<T>(self, english: T, chinese: T) -> T {
        match self {
            Self::English => english,
            Self::Chinese => chinese,
        }
    }

    /// Follows gettext: `LANGUAGE` is a list that overrides every locale but C.
    fn of(variable: impl Fn(&str) -> Option<String>, display_language: impl FnOnce() -> Option<String>) -> Self {
        let given = |name: &str| variable(name).filter(|value| !value.is_empty());
        let locale = ["LC_ALL", "LC_MESSAGES", "LANG"].into_iter().find_map(given);
        let Some(locale) = locale.or_else(display_language) else {
            return Self::English;
        };
        let locale = locale.split('@').next().unwrap_or_default();
        let (name, encoding) = locale.split_once('.').unwrap_or((locale, "UTF-8"));
        // The output is UTF-8, which a GBK terminal would garble.
        let is_utf8 = encoding.replace('-', "").eq_ignore_ascii_case("utf8");
        if !is_utf8 || matches!(name, "C" | "POSIX") {
            return Self::English;
        }
        let wanted = given("LANGUAGE").unwrap_or_else(|| name.to_owned());
        let known = wanted.split(':').find_map(Self::named);
        known.unwrap_or(Self::English)
    }

    /// The language of a name such as `zh_CN` or `zh-Hans-CN`.
    fn named(name: &str) -> Option<Self> {
        match name.split(['_', '-', '.', '@']).next()? {
            "zh" => Some(Self::Chinese),
            "en" | "C" | "POSIX" => Some(Self::English),
            _ => None,
        }
    }
}

/// A message in both languages. It serializes, displays and dereferences as the English one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Text {
    english: Cow<'static, str>,
    chinese: Cow<'static, str>,
}

/// Makes a [`Text`](crate::language::Text) from two format strings, which capture their arguments by name.
#[macro_export]
macro_rules! text {
    ($english:literal, $chinese:literal $(,)?) => {
        $crate::language::Text::new(format!($english), format!($chinese))
    };
}

/// Like `format!`, with an English and a Chinese format string, of which it uses that in the language of messages.
#[macro_export]
macro_rules! say {
    ($english:literal, $chinese:literal $(, $argument:expr)* $(,)?) => {
        match $crate::language::Language::of_messages() {
            $crate::language::Language::Chinese => format!($chinese $(, $argument)*),
            _ => format!($english $(, $argument)*),
        }
    };
}

/// Prints the result of `say!` as a line on standard error.
#[macro_export]
macro_rules! sayln {
    ($($argument:tt)*) => {
        eprintln!("{}", $crate::say!($($argument)*))
    };
}

impl Text {
    /// A message that is computed.
    pub fn new(english: impl Into<String>, chinese: impl Into<String>) -> Self {
        Self { english: Cow::Owned(english.into()), chinese: Cow::Owned(chinese.into()) }
    }

    /// A message that is constant.
    pub const fn fixed(english: &'static str, chinese: &'static str) -> Self {
        Self { english: Cow::Borrowed(english), chinese: Cow::Borrowed(chinese) }
    }

    /// A name, or the words of another program, which are not translated.
    pub fn verbatim(text: &str) -> Self {
        Self::new(text, text)
    }

    /// The message in `language`.
    pub fn get(&self, language: Language) -> &str {
        language.pick(&*self.english, &*self.chinese)
    }

    /// The message in the language of messages.
    pub fn localized(&self) -> &str {
        self.get(Language::of_messages())
    }

    /// The Chinese message, as a part of another one.
    pub fn chinese(&self) -> &str {
        &self.chinese
    }
}

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        &self.english
    }
}

impl Display for Text {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.pad(&self.english)
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.english)
    }
}

#[cfg(any(windows, target_os = "macos"))]
fn display_language() -> Option<String> {
    sys_locale::get_locale()
}

#[cfg(not(any(windows, target_os = "macos")))]
fn display_language() -> Option<String> {
    None
}

#[cfg(test)]
mod tests {
    use super::Language::{self, Chinese, English};

    #[test]
    fn variables_count_as_in_gettext_and_before_the_display_language() {
        for (variables, display, expected) in [
            ("", None, English),
            ("LANG=zh_CN.UTF-8", None, Chinese),
            ("LANG=zh_TW.utf8@radical", None, Chinese),
            ("LANG=zh_CN", None, Chinese),
            ("LANG=zh_CN.GBK", None, English),
            ("LANG=zhx", None, English),
            ("LANG=zh_CN LC_MESSAGES=en_US", None, English),
            ("LC_MESSAGES=en_US LC_ALL=zh_CN", None, Chinese),
            ("LC_ALL= LANGUAGE= LANG=zh_CN", None, Chinese),
            ("LANG=en_US LANGUAGE=fr:zh_CN:en", None, Chinese),
            ("LANG=zh_CN LANGUAGE=en:zh", None, English),
            ("LC_ALL=C LANGUAGE=zh", None, English),
            ("LC_ALL=C.UTF-8 LANGUAGE=zh", None, English),
            ("LANGUAGE=zh", None, English),
            ("", Some("zh-Hans-CN"), Chinese),
            ("", Some("de-DE"), English),
            ("LANGUAGE=zh", Some("en-US"), Chinese),
            ("LANG=en_US.UTF-8", Some("zh-CN"), English),
        ] {
            let variable = |name: &str| {
                let mut pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
                let (_, value) = pairs.find(|(key, _)| *key == name)?;
                Some(value.to_owned())
            };
            let found = Language::of(variable, || display.map(str::to_owned));
            assert_eq!(found, expected, "{variables} {display:?}");
        }
    }
}
