//! Proves control of the names in an order, and finds out which of them fail.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::Context as _;
use instant_acme::{AuthorizationStatus, ChallengeStatus, ChallengeType, Error, Identifier, Order, OrderStatus};

use super::client::{is_problem, problem_of};
use super::order::POLLING;
use super::{Acme, Challenges};

/// The names that the authority does not certify, each with the reason.
#[derive(Debug, Clone, Default)]
pub(super) struct FailedNames(pub(super) BTreeMap<String, String>);

impl FailedNames {
    /// Those of `names` that `error` is about, if any.
    pub(super) fn of(error: &anyhow::Error, names: &[String]) -> Option<Self> {
        if let Some(failed) = error.downcast_ref::<Self>() {
            return Some(failed.clone());
        }
        let problem = problem_of(error)?;
        let is_refusal = is_problem(error, "rejectedIdentifier") || is_problem(error, "caa");
        let refused = names.iter().filter_map(|name| {
            let identifier = Some(Identifier::Dns(name.clone()));
            let reason = match problem.subproblems.iter().find(|one| one.identifier == identifier) {
                Some(subproblem) => subproblem.to_string(),
                // A single refused name appears only in the text.
                None => problem.detail.clone().filter(|text| is_refusal && mentions(text, name))?,
            };
            Some((name.clone(), format!("was refused: {reason}")))
        });
        Some(Self(refused.collect())).filter(|failed| !failed.0.is_empty())
    }
}

fn mentions(text: &str, name: &str) -> bool {
    text.split([' ', '"', ':', ',']).any(|word| word == name)
}

impl fmt::Display for FailedNames {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reasons = self.0.iter().map(|(name, reason)| format!("{name} {reason}"));
        formatter.write_str(&reasons.collect::<Vec<_>>().join("; "))
    }
}

impl std::error::Error for FailedNames {}

impl Acme {
    /// Makes `order` ready to be finalized.
    pub(super) async fn validate(&self, order: &mut Order) -> anyhow::Result<()> {
        let validation = async {
            self.answer_challenges(order).await?;
            anyhow::Ok(order.poll_ready(&POLLING).await?)
        };
        let is_timeout = |error: &anyhow::Error| matches!(error.downcast_ref(), Some(Error::Timeout(None)));
        let error = match validation.await {
            Ok(OrderStatus::Ready) => return Ok(()),
            Ok(_) => anyhow::anyhow!("the authority declared the order invalid"),
            Err(error) if problem_of(&error).is_some() || is_timeout(&error) => error,
            Err(error) => return Err(error),
        };
        let failed = failed_names(order, is_timeout(&error)).await?;
        Err(if failed.0.is_empty() { error } else { failed.into() })
    }

    async fn answer_challenges(&self, order: &mut Order) -> anyhow::Result<()> {
        let mut authorizations = order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization?;
            if authorization.status != AuthorizationStatus::Pending {
                continue;
            }
            let challenge = authorization.challenge(ChallengeType::TlsAlpn01);
            let mut challenge = challenge.context("the authority does not offer TLS-ALPN-01")?;
            let domain = challenge.identifier().to_string();
            let digest = challenge.key_authorization().digest().as_ref().to_vec();
            Challenges(&self.records).publish(&domain, &digest).await?;
            // The authority may reuse a challenge that an earlier order has started.
            if challenge.status == ChallengeStatus::Pending {
                challenge.set_ready().await?;
            }
        }
        Ok(())
    }
}

async fn failed_names(order: &mut Order, is_timeout: bool) -> anyhow::Result<FailedNames> {
    let mut failed = FailedNames::default();
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let state = authorization.refresh().await?;
        let problem = state.challenges.iter().find_map(|one| one.error.as_ref());
        let reason = match (state.status, problem) {
            (AuthorizationStatus::Valid, _) => continue,
            (_, Some(problem)) => problem.to_string(),
            (AuthorizationStatus::Invalid, None) => "the authority gave no reason".to_owned(),
            (_, None) if is_timeout => "timed out".to_owned(),
            (_, None) => continue,
        };
        let reason = format!(
            "failed validation (it must resolve to this cluster and reach its HTTP port at port 443): {reason}"
        );
        failed.0.insert(state.identifier().to_string(), reason);
    }
    Ok(failed)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn only_the_names_that_a_refusal_is_about_fail() {
        let names = ["a.test", "www.a.test"].map(str::to_owned);
        let failed = |kind: &str, detail: &str, subproblems: Value| {
            let kind = format!("urn:ietf:params:acme:error:{kind}");
            let problem = json!({ "type": kind, "detail": detail, "subproblems": subproblems });
            let error = anyhow::Error::new(Error::Api(serde_json::from_value(problem).unwrap()));
            let failed = FailedNames::of(&error.context("failed"), &names);
            failed.map(|failed| failed.0.into_keys().collect::<Vec<_>>())
        };
        let text = r#"Cannot issue for "www.a.test": forbidden"#;
        assert_eq!(failed("rejectedIdentifier", text, json!([])).unwrap(), ["www.a.test"]);
        assert_eq!(failed("malformed", text, json!([])), None);
        let subproblems = json!([{ "identifier": { "type": "dns", "value": "a.test" } }]);
        assert_eq!(failed("compound", "", subproblems).unwrap(), ["a.test"]);
    }
}
