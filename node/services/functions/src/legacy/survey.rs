//! Reports what the guards protect and what they leave open, for `doctor` and for raising `compatibility`.

use std::collections::BTreeMap;

use yunbase_base::call::Failure;
use yunbase_base::policy::callers::{USERS, WECHAT};
use yunbase_base::system_store::Scope;

use super::callbacks::takes_notices;
use super::{Handler, Protection, Sign};
use crate::access::Exposure;
use crate::calls::Parts;
use crate::deploy::Live;
use crate::record::VersionRecord;

impl Parts {
    /// Whether the code of `version` may need its caller's openid.
    pub(crate) async fn reads_openid(&self, env: &str, version: &VersionRecord) -> Result<bool, Failure> {
        Ok(self.mentions(env, version).await?.has(Sign::ReadsOpenid))
    }

    /// Completes the exposure of each of `functions`, which have no list.
    pub(crate) async fn expose_by_source(
        &self,
        scope: &Scope,
        mut functions: Vec<(&VersionRecord, &mut Exposure)>,
    ) -> Result<(), Failure> {
        let mut reachable = Vec::new();
        for (version, exposure) in &mut functions {
            exposure.serves_callback = self.is_callee_of_callback(scope, version).await?;
            let Some((handler, how)) = self.protection(scope, version).await? else {
                exposure.is_open_by_mention = self.is_open_by_mention(scope, version).await?;
                continue;
            };
            exposure.handler = matches!(how, Protection::Open | Protection::Closed).then_some(handler);
            exposure.is_triggered |= how >= Protection::ClosedCallee;
            if handler != Handler::CodeSender && matches!(how, Protection::Closed | Protection::Status) {
                reachable.push(version.function.clone());
            }
        }
        if reachable.is_empty() || self.is_strict(scope) {
            return Ok(());
        }
        for (version, exposure) in functions {
            let code = self.mentions(&scope.env, version).await?;
            let may_call_any = code.has(Sign::ComputesCallee) || code.has(Sign::HasOwnTransport);
            exposure.relays_to.clone_from(&reachable);
            exposure.relays_to.retain(|name| may_call_any || code.callees.contains(name));
        }
        Ok(())
    }

    /// Whether `version`, which has no protection, is a handler. Only the text of a `SOURCE` exempts one.
    async fn is_open_by_mention(&self, scope: &Scope, version: &VersionRecord) -> Result<bool, Failure> {
        let name = &version.function;
        if !self.registry.handlers_of(scope, name).await?.is_empty() {
            return Ok(true);
        }
        Ok(self.is_strict(scope)
            && self.mentions(&scope.env, version).await?.has(Sign::TestsPaySource)
            && self.named_callbacks(scope).await?.callbacks.contains(name))
    }

    /// Those of `functions` that the guards protect, each with the callers that it needs at least.
    pub(crate) async fn guarded<'a>(
        &self,
        scope: &Scope,
        functions: &'a [Live],
    ) -> Result<BTreeMap<&'a str, Vec<&'a str>>, Failure> {
        // A deploy of the last moment counts too.
        self.legacy.named.invalidate(&scope.env);
        self.legacy.callees.invalidate_all();
        let mut callbacks = self.named_callbacks(scope).await?.callbacks.clone();
        let helpers = self.callees(scope, callbacks.clone()).await?;
        callbacks.extend(self.registry.callbacks(scope).await?);
        let routed = self.registry.push_handlers(scope).await?;
        let mut involved = Vec::new();
        for Live { version, .. } in functions {
            if [&callbacks, &*helpers, &routed].iter().any(|names| names.contains(&version.function)) {
                involved.push((version, self.mentions(&scope.env, version).await?));
            }
        }
        let mut guarded = BTreeMap::new();
        for (version, code) in &involved {
            let (name, mut callers) = (version.function.as_str(), Vec::new());
            let is_named = callbacks.contains(name);
            if routed.contains(name) || (is_named && self.is_meant_as_callback(scope, version).await?) {
                callers.push(WECHAT);
            } else if is_named {
                callers.push(USERS);
            } else if takes_notices(code) && !code.has(Sign::TestsPaySource) {
                let calling = involved.iter().filter(|(_, other)| other.callees.contains(name));
                callers.extend(calling.map(|(other, _)| other.function.as_str()));
            } else {
                continue;
            }
            guarded.insert(name, callers);
        }
        Ok(guarded)
    }
}
