//! The methods of `cloud.openapi`: the built-in table, and those that an environment adds.
//!
//! The path at WeChat cannot be derived from a method's name, so every method needs an entry.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use bson::doc;
use serde::{Deserialize, Serialize};
use yunbase_base::system_store::or_empty;

use self::Encoding::{Get, Json, Multipart};
use crate::error::{Error, Result, excerpt};
use crate::records::METHODS;
use crate::{Context, Wechat};

/// Methods that one environment may add. WeChat has a few hundred in all.
const ADDED_MAX: usize = 500;
/// Longest name, path or argument name.
const TEXT_BYTES_MAX: usize = 200;
/// Arguments that one method may send in the query.
const QUERY_ARGUMENTS_MAX: usize = 16;

/// How the arguments are sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Encoding {
    /// POST with a JSON object.
    Json,
    /// GET with a query.
    Get,
    /// POST with a form, which may contain files.
    Multipart,
}

impl Encoding {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Json => "json",
            Get => "get",
            Multipart => "multipart",
        }
    }

    pub(crate) fn parse(name: &str) -> Result<Self> {
        let name = if name.is_empty() { "json" } else { name };
        let mut all = [Json, Get, Multipart].into_iter();
        all.find(|one| one.as_str() == name).ok_or_else(|| {
            let name = excerpt(name);
            Error::Argument(format!("unknown encoding `{name}`; use json, get or multipart"))
        })
    }
}

/// How one method reaches WeChat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Method {
    #[serde(rename = "_id")]
    pub(crate) name: String,
    pub(crate) path: String,
    pub(crate) encoding: Encoding,
    /// Arguments that go into the query whatever the encoding is.
    pub(crate) query: Vec<String>,
    #[serde(skip)]
    pub(crate) built_in: bool,
}

const TABLE: &str = include_str!("methods.txt");

static BUILT_IN: LazyLock<Vec<Method>> = LazyLock::new(|| rows().filter_map(parse_row).collect());

/// Whether a proxy could resolve `target` to a place outside the path of the base URL.
pub(super) fn leads_up(target: &str) -> bool {
    let path = target.split('?').next().unwrap_or_default();
    let path = percent_encoding::percent_decode_str(path).decode_utf8_lossy();
    path.contains("..")
}

/// The starts of the paths at which WeChat names arguments in camelCase. The SDK converts all names to snake_case.
const CAMEL_CASE_PATHS: [&str; 4] =
    ["/wxaapi/broadcast/", "/wxaapi/log/jserr_", "/wxaapi/newtmpl/", "/wxaapi/userlog/"];
/// The same for PascalCase.
const PASCAL_CASE_PATHS: [&str; 2] = ["/tcb/describeextensionuploadinfo", "/tcb/describesmsrecords"];

/// A spelling of names other than snake_case.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Case {
    Camel,
    Pascal,
}

fn rows() -> impl Iterator<Item = &'static str> {
    TABLE.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

fn parse_row(row: &str) -> Option<Method> {
    let mut words = row.split(' ');
    Some(Method {
        name: words.next()?.to_owned(),
        encoding: Encoding::parse(words.next()?).ok()?,
        path: words.next()?.to_owned(),
        query: words.map(str::to_owned).collect(),
        built_in: true,
    })
}

pub(super) fn built_in(name: &str) -> Option<&'static Method> {
    BUILT_IN.iter().find(|method| method.name == name)
}

impl Method {
    /// The spelling that the names of arguments must be restored to, if any.
    pub(super) fn case(&self) -> Option<Case> {
        let is_among = |starts: &[&str]| starts.iter().any(|start| self.path.starts_with(start));
        match is_among(&PASCAL_CASE_PATHS) {
            true => Some(Case::Pascal),
            false => is_among(&CAMEL_CASE_PATHS).then_some(Case::Camel),
        }
    }

    fn check(&self) -> Result<()> {
        let fits = |text: &str, others: &str| {
            (1..=TEXT_BYTES_MAX).contains(&text.len())
                && text.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c))
        };
        let problem = if !fits(&self.name, "._") {
            format!(
                "invalid method name `{}`: use up to {TEXT_BYTES_MAX} letters, digits, `.` and `_`, as in `shortlink.generate`",
                excerpt(&self.name)
            )
        } else if !self.path.starts_with('/') || !fits(&self.path, "/._-?=&") || leads_up(&self.path) {
            format!(
                "invalid path `{}`: give a path of up to {TEXT_BYTES_MAX} characters without a host or `..`, as in `/wxa/genwxashortlink`",
                excerpt(&self.path)
            )
        } else if self.query.len() > QUERY_ARGUMENTS_MAX || !self.query.iter().all(|name| fits(name, "_")) {
            format!("invalid query arguments: give up to {QUERY_ARGUMENTS_MAX} names of letters, digits and `_`")
        } else {
            return Ok(());
        };
        Err(Error::Argument(problem))
    }
}

impl Wechat {
    /// The method `name`. One that the environment has added takes precedence.
    pub(super) async fn method(&self, context: &Context, name: &str) -> Result<Method> {
        let (store, scope) = self.store(context);
        if name.len() <= TEXT_BYTES_MAX
            && let Some(added) = store.get(&scope, METHODS, name).await?
        {
            return Ok(added.record);
        }
        built_in(name).cloned().ok_or_else(|| {
            let name = excerpt(name);
            Error::UnknownMethod(match name.starts_with("templateMessage.") {
                true => format!(
                    "WeChat has discontinued `{name}`; send a subscription message with `subscribeMessage.send`"
                ),
                false => format!("unknown method `{name}`; add it with `yunbase wechat api set {name} --path PATH`"),
            })
        })
    }

    async fn added_methods(&self, context: &Context) -> Result<Vec<Method>> {
        let (store, scope) = self.store(context);
        let page = store.page(&scope, METHODS, doc! {}, &[], Vec::new(), 2 * ADDED_MAX);
        Ok(page.await?.records)
    }

    /// All methods of the environment, by name.
    pub(crate) async fn methods(&self, context: &Context) -> Result<Vec<Method>> {
        let added = self.added_methods(context).await?;
        let all = BUILT_IN.iter().cloned().chain(added);
        let mut by_name = BTreeMap::new();
        by_name.extend(all.map(|method| (method.name.clone(), method)));
        Ok(by_name.into_values().collect())
    }

    pub(crate) async fn set_method(&self, context: &Context, method: &Method) -> Result<()> {
        method.check()?;
        let added = self.added_methods(context).await?;
        if added.iter().filter(|one| one.name != method.name).count() >= ADDED_MAX {
            return Err(Error::Argument(format!(
                "an environment can add at most {ADDED_MAX} methods; remove one first"
            )));
        }
        self.put(context, METHODS, &method.name, method).await
    }

    /// Returns whether the method had been added.
    pub(crate) async fn remove_method(&self, context: &Context, name: &str) -> Result<bool> {
        let (store, scope) = self.store(context);
        let filter = doc! { "_id": name };
        Ok(or_empty(store.remove(&scope, METHODS, &filter, false).await)? > 0)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_row_of_the_table_is_a_valid_method() {
        for row in rows() {
            let method = parse_row(row).expect(row);
            assert!(method.check().is_ok(), "{row}");
            assert!(!row.contains("  ") && !row.contains("access_token"), "{row}");
            assert!(method.encoding != Get || method.query.is_empty(), "{row}");
        }
    }

    #[test]
    fn the_table_is_sorted_and_has_no_name_twice() {
        for pair in BUILT_IN.windows(2) {
            assert!(pair[0].name < pair[1].name, "{}", pair[1].name);
        }
    }

    #[test]
    fn earlier_names_make_the_same_request_as_present_ones() {
        #[rustfmt::skip]
        let names = [
            ("customerServiceMessage.getTempMedia", "officialAccount.media.get"),
            ("customerServiceMessage.uploadTempMedia", "officialAccount.media.upload"),
            ("ocr.vehicleLicense", "ocr.drivingLicense"),
            ("subscribeMessage.addTemplate", "officialAccount.newtmpl.addTemplate"),
            ("subscribeMessage.deleteTemplate", "officialAccount.newtmpl.delTemplate"),
            ("subscribeMessage.getCategory", "officialAccount.newtmpl.getCategory"),
            ("subscribeMessage.getPubTemplateKeyWordsById", "officialAccount.newtmpl.getPubTemplateKeywords"),
            ("subscribeMessage.getPubTemplateTitleList", "officialAccount.newtmpl.getPubTemplateTitles"),
            ("subscribeMessage.getTemplateList", "officialAccount.newtmpl.getTemplate"),
        ];
        for (earlier, present) in names {
            let renamed = Method { name: present.to_owned(), ..built_in(earlier).unwrap().clone() };
            assert_eq!(Some(&renamed), built_in(present));
        }
        // Any other shared path is a mistake, such as a deletion that creates.
        let paths: BTreeSet<_> = BUILT_IN.iter().map(|method| &method.path).collect();
        assert_eq!(paths.len() + names.len(), BUILT_IN.len());
    }

    #[test]
    fn dots_lead_up_only_in_the_path() {
        assert_eq!(["/%2e%2E/x", "/a/..", "/a.b?c=.."].map(leads_up), [true, true, false]);
    }

    #[test]
    fn a_path_cannot_lead_to_another_host() {
        for path in ["", "wxa/x", ".other.test/", "@other.test/", "/a b", "/a#", "/../x"] {
            let method = Method { path: path.to_owned(), ..BUILT_IN[0].clone() };
            assert!(method.check().is_err(), "{path}");
        }
    }
}
