//! The function that points js-sdk at the cluster, and the edits that add it to a script or update its address.

use std::ops::Range;

use oxc_ast::ast::{Expression, Function, Statement};
use yunbase_base::collections::check_env_name;

use super::inits::{Inits, Origin};
use crate::script::{self, Script, range};
use crate::text::{line_ending, splice};

pub(crate) const WRAPPER: &str = "withYunbase";

/// Older versions need the colon of the protocol. A node takes `clientId` for the name of the environment. Most versions
/// of js-sdk 2 and 3 create their sign-in client within `init`, and only the latest move it to a registered address.
const SOURCE: &str = "\
/* eslint-disable */
// Points js-sdk at yunbase. `yunbase migrate` keeps `cluster` up to date.
function withYunbase(sdk) {
  const cluster = CLUSTER;
  const [protocol, host] = cluster.url.split('//');
  const init = (options) => {
    const env = cluster.env || options.env;
    const app = sdk.init(Object.assign({}, options, { env, clientId: env }));
    app.registerEndPoint('//' + host + '/web', protocol);
    if (app.registerEndPointWithKey) app.registerEndPointWithKey({ key: 'GATEWAY', url: '//' + host + '/v1', protocol });
    if (app.oauthInstance) app.oauthInstance.oauth2client.apiOrigin = cluster.url;
    return app;
  };
  return sdk && { init };
}
/* eslint-enable */";

/// The replacements that make [`SOURCE`] strict TypeScript, in which `init` keeps its type.
const TYPES: [(&str, &str); 4] = [
    ("(sdk) {", "<Sdk>(sdk: Sdk): Sdk {"),
    ("(options) =>", "(options: any) =>"),
    ("sdk.init(", "(sdk as any).init("),
    ("{ init }", "({ init } as any)"),
];

pub(crate) fn is_wrapper(function: &Function<'_>) -> bool {
    let name = function.id.as_ref();
    name.is_some_and(|name| name.name.as_str() == WRAPPER)
}

/// The `cluster` object of a wrapper that a script already has.
#[derive(Debug)]
pub(super) struct Wrapper {
    object: Range<usize>,
    url: String,
    env: String,
}

impl Wrapper {
    /// `None` if the user has changed the object to something other than two fixed strings.
    pub(super) fn of(function: &Function<'_>) -> Option<Self> {
        let Statement::VariableDeclaration(first) = function.body.as_ref()?.statements.first()? else {
            return None;
        };
        let Some(Expression::ObjectExpression(object)) = &first.declarations.first()?.init else {
            return None;
        };
        let member = |name: &str| {
            let mut members = object.properties.iter().filter_map(|it| it.as_property());
            let member = members.find(|member| member.key.is_specific_static_name(name))?;
            script::string(&member.value).map(str::to_owned)
        };
        (object.properties.len() == 2).then_some(Self {
            object: range(&**object),
            url: member("url")?,
            env: member("env").filter(|env| env.is_empty() || check_env_name(env).is_ok())?,
        })
    }

    pub(super) fn env(&self) -> Option<&str> {
        (!self.env.is_empty()).then_some(self.env.as_str())
    }
}

/// `text` with each `init` of js-sdk wrapped. No line of a script moves.
pub(super) fn edit(text: &str, script: &Script, inits: &Inits, url: &str, env: Option<&str>) -> String {
    let cluster = format!("{{ url: '{url}', env: '{}' }}", env.unwrap_or_default());
    let mut edits = Vec::new();
    for init in inits.calls.iter().filter(|it| it.origin == Origin::JsSdk) {
        let Range { start, end } = init.sdk;
        // As in `return(sdk).init()`.
        let follows_word = text[..start].ends_with(char::is_alphanumeric);
        let space = if follows_word { " " } else { "" };
        edits.push((start..start, format!("{space}{WRAPPER}(")));
        edits.push((end..end, ")".to_owned()));
    }
    for wrapper in &inits.wrappers {
        if wrapper.url != url || wrapper.env() != env {
            edits.push((wrapper.object.clone(), cluster.clone()));
        }
    }
    // The scripts of a page may be modules, which do not see each other's functions.
    for block in &script.blocks {
        let is_needed = inits
            .calls
            .iter()
            .any(|init| matches!(init.origin, Origin::JsSdk | Origin::Wrapped) && block.contains(&init.sdk.start));
        let mut wrappers = inits.wrappers.iter();
        let is_present = inits.has_own_wrapper || wrappers.any(|it| block.contains(&it.object.start));
        if is_needed && !is_present {
            let mut source = format!("\n\n{SOURCE}").replace('\n', line_ending(text));
            for (plain, typed) in TYPES.iter().filter(|_| script.is_typescript()) {
                source = source.replace(plain, typed);
            }
            let end = text[..block.end].trim_end().len();
            edits.push((end..end, source.replace("CLUSTER", &cluster)));
        }
    }
    splice(text, edits)
}
