//! `auth.getUserInfoForAdmin`: the details of an end user that an administrator can read.

use std::time::Instant;

use yunbase_auth::Auth;
use yunbase_base::call::Failure;

use super::CallContext;
use crate::envelope::Answer;
use crate::params::Params;

/// The action's name.
pub(crate) const ACTION: &str = "auth.getUserInfoForAdmin";

/// Answers with the user that `uuid`, or `platform` and `platformId`, name.
pub(crate) async fn user_info(auth: &Auth, params: &Params<'_>, context: &CallContext<'_>) -> Result<Answer, Failure> {
    let timeout = context.deadline.saturating_duration_since(Instant::now());
    let scope = auth.scope(&context.env, context.request_id, timeout, None)?;
    let (uuid, platform) = (params.text("uuid")?, params.text("platform")?);
    let platform_id = params.text("platformId")?;
    let user = auth.user_info_for_admin(&scope, uuid.as_deref(), platform.as_deref(), platform_id.as_deref()).await?;
    Ok(Answer::of(user.to_string()))
}
