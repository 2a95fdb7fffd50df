//! A user's external identities, for the functions that run on the user's behalf.

use yunbase_base::call::EndUser;

use crate::Auth;
use crate::error::AuthResult;
use crate::records::{USERS, UserRecord};
use crate::store::Scope;
use crate::users::OPENID_PREFIX;

/// Ids of a user that an access token does not carry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KnownAs {
    /// The Mini Program that the user came from.
    pub appid: Option<String>,
    /// The id across the Mini Programs of one owner.
    pub unionid: Option<String>,
    /// The id that the developer's own server knows the user by.
    pub custom_id: Option<String>,
}

impl Auth {
    /// What else a user is known as.
    pub async fn known_as(&self, scope: &Scope, user: &EndUser) -> AuthResult<KnownAs> {
        let record: Option<UserRecord> = self.store.get(scope, USERS, &user.uid).await?;
        let identities = self.identities(scope, &user.uid).await?;
        let mut apps: Vec<_> =
            identities.into_iter().filter(|identity| identity.id.starts_with(OPENID_PREFIX)).collect();
        // An openid is valid only together with its own appid.
        apps.sort_by_key(|identity| identity.provider_user_id.as_ref() != Some(&user.openid));
        let (unionid, custom_id) = record.map_or((None, None), |record| (record.unionid, record.custom_id));
        Ok(KnownAs { appid: apps.into_iter().find_map(|identity| identity.provider), unionid, custom_id })
    }
}
