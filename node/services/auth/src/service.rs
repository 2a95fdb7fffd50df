//! The gRPC service `Auth`: managing the end users of an environment, for the command line and the console.

use std::sync::Arc;
use std::time::Duration;

use tonic::{Code, Request, Response, Status};
use yunbase_base::audit::record::Act;
use yunbase_base::call::Failure;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::Action;
use yunbase_protocol::proto;
use yunbase_protocol::proto::auth_server::{Auth as AuthRpc, AuthServer};

use crate::admin::Named;
use crate::error::{AuthError, Reason};
use crate::grpc::{Authenticator, Call, CallError};
use crate::records::{self, UserRecord};
use crate::sign_in::NewUser;
use crate::store::Scope;
use crate::{Auth, AuthResult};

/// Users on a page, unless the request says.
const PAGE_DEFAULT: u32 = 100;
/// Largest request: none holds more than a name, a password or a secret.
const MESSAGE_BYTES_MAX: usize = 64 << 10;

/// The service.
pub struct AuthService {
    auth: Arc<Auth>,
    authenticator: Authenticator,
    timeout: Duration,
}

impl AuthService {
    /// A service over `auth`; each request is answered within `timeout`.
    pub fn new(auth: Arc<Auth>, authenticator: Authenticator, timeout: Duration) -> Self {
        Self { auth, authenticator: authenticator.with_status(|failure, _| refused(failure)), timeout }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> AuthServer<Self> {
        AuthServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Lets in who may do `action` in `env`.
    async fn admit<T>(
        &self,
        request: &Request<T>,
        method: &str,
        action: Action,
        env: &str,
    ) -> Result<(Scope, Call), Status> {
        let method = format!("Auth/{method}");
        let call = self.authenticator.begin(request, &method, action, env).await?;
        let scope = self.auth.scope(env, &call.origin.request_id, self.timeout, None).map_err(status_of)?;
        Ok((scope, call))
    }

    /// The user whom a request names by `uid`, or else by any id in `username`.
    async fn user(&self, scope: &Scope, uid: &str, username: &str) -> AuthResult<UserRecord> {
        match Named::of(uid, username)? {
            Named::Username(id) => self.auth.resolve_user(scope, id).await,
            by_uid @ Named::Uid(_) => self.auth.named(scope, by_uid).await,
        }
    }

    /// Lifts the ban of a removed account, unless the request names an account that exists.
    async fn lift_ban(&self, scope: &Scope, (uid, username): (&str, &str)) -> AuthResult<Option<String>> {
        match self.user(scope, uid, username).await {
            Err(error) if error.reason == Reason::UserNotFound => {
                self.auth.lift_ban(scope, if uid.is_empty() { username } else { uid }).await
            }
            _ => Ok(None),
        }
    }

    /// The user on whom `action` is about to be done, and its audit entry. Entries outlast users, so they hold only the uid,
    /// and nothing of a name that found nobody.
    async fn subject(
        &self,
        scope: &Scope,
        call: &Call,
        action: &'static str,
        (uid, username): (&str, &str),
    ) -> Result<(UserRecord, Act), Status> {
        match self.user(scope, uid, username).await {
            Ok(user) => {
                let act = Act::new(action, &user.uid);
                Ok((user, act))
            }
            Err(error) => call.finish(Act::new(action, ""), Err(error)).await,
        }
    }
}

impl Auth {
    /// The scope of an authorized call, with the default deadline.
    pub(crate) fn scope_of(&self, call: &Call) -> Result<Scope, Status> {
        let timeout = self.limits.request_deadline;
        self.scope(&call.scope.env, &call.scope.request_id, timeout, None).map_err(status_of)
    }
}

impl CallError for AuthError {
    fn audit_code(&self) -> String {
        self.reason.action_code().to_owned()
    }

    fn into_status(self, _: &Call) -> Status {
        status_of(self)
    }
}

#[allow(clippy::needless_pass_by_value)] // The shape that `map_err` wants.
fn refused(failure: Failure) -> Status {
    let code = match failure.known_code() {
        Some(ErrorCode::InvalidEnv) => Code::NotFound,
        _ => Code::PermissionDenied,
    };
    Status::new(code, failure.to_string())
}

#[allow(clippy::needless_pass_by_value)] // The shape that `map_err` wants.
pub(crate) fn status_of(error: AuthError) -> Status {
    let code = match error.reason {
        // Not how the administrator signed in, but what was asked for.
        Reason::Unauthenticated | Reason::TokenExpired => Code::FailedPrecondition,
        reason => Code::from_i32(reason.number()),
    };
    Status::new(code, error.message)
}

fn shown(user: UserRecord) -> proto::EndUser {
    proto::EndUser {
        uid: user.uid,
        username: user.username.unwrap_or_default(),
        name: user.profile.name.unwrap_or_default(),
        created_from: user.created_from,
        custom_id: user.custom_id.unwrap_or_default(),
        openid: user.openid.unwrap_or_default(),
        unionid: user.unionid.unwrap_or_default(),
        disabled: user.disabled,
        has_password: user.password.is_some(),
        created_at_ms: user.created_at_ms,
        updated_at_ms: user.updated_at_ms,
    }
}

fn shown_session(session: records::SessionRecord) -> proto::Session {
    proto::Session {
        id: session.id,
        login_type: session.login_type,
        created_at_ms: session.created_at_ms,
        refreshed_at_ms: session.refreshed_at_ms,
        expires_at_ms: session.expires_at_ms,
    }
}

impl AuthRpc for AuthService {
    async fn list_users(
        &self,
        request: Request<proto::ListUsersRequest>,
    ) -> Result<Response<proto::ListUsersResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, _) = self.admit(&request, "ListUsers", Action::UserView, env).await?;
        let asked = request.into_inner();
        let (mut users, more) = if asked.username.is_empty() {
            let limit = if asked.limit == 0 { PAGE_DEFAULT } else { asked.limit };
            self.auth.list_users(&scope, &asked.after, u64::from(limit)).await.map_err(status_of)?
        } else {
            let found = self.auth.users_known_as(&scope, &asked.username).await;
            let found = found.map_err(status_of)?.into_iter();
            let mut users: Vec<UserRecord> = found.map(|(user, _)| user).collect();
            // Whoever has lost an account knows only its former address.
            let former = self.auth.users_formerly_at(&scope, &asked.username).await;
            users.extend(former.map_err(status_of)?);
            (users, false)
        };
        let named = self.auth.name_by_contact(&scope, &mut users);
        named.await.map_err(status_of)?;
        Ok(Response::new(proto::ListUsersResponse { users: users.into_iter().map(shown).collect(), more }))
    }

    async fn create_user(
        &self,
        request: Request<proto::CreateUserRequest>,
    ) -> Result<Response<proto::CreateUserResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, call) = self.admit(&request, "CreateUser", Action::UserChange, env).await?;
        let asked = request.into_inner();
        let new = NewUser {
            username: asked.username,
            password: Some(asked.password).filter(|password| !password.is_empty()),
            profile: records::Profile {
                name: Some(asked.name).filter(|name| !name.is_empty()),
                ..records::Profile::default()
            },
        };
        let outcome = self.auth.create_user(&scope, new).await;
        let uid = outcome.as_ref().map_or("", |user| user.uid.as_str());
        let act = Act::new("user.create", uid);
        let user = call.finish(act, outcome).await?;
        Ok(Response::new(proto::CreateUserResponse { user: Some(shown(user)) }))
    }

    async fn set_user_disabled(
        &self,
        request: Request<proto::SetUserDisabledRequest>,
    ) -> Result<Response<proto::SetUserDisabledResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, call) = self.admit(&request, "SetUserDisabled", Action::UserChange, env).await?;
        let asked = request.into_inner();
        let action = if asked.disabled { "user.disable" } else { "user.enable" };
        let named = (&*asked.uid, &*asked.username);
        if !asked.disabled
            && let Some(uid) = self.lift_ban(&scope, named).await.map_err(status_of)?
        {
            call.audit(Act::new(action, &uid)).await;
            let user = proto::EndUser { uid, ..proto::EndUser::default() };
            return Ok(Response::new(proto::SetUserDisabledResponse { user: Some(user) }));
        }
        let (user, act) = self.subject(&scope, &call, action, named).await?;
        let outcome = self.auth.set_disabled(&scope, &user.uid, asked.disabled);
        let user = call.finish(act, call.outside_restore(outcome).await).await?;
        Ok(Response::new(proto::SetUserDisabledResponse { user: Some(shown(user)) }))
    }

    async fn delete_user(
        &self,
        request: Request<proto::DeleteUserRequest>,
    ) -> Result<Response<proto::DeleteUserResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, call) = self.admit(&request, "DeleteUser", Action::UserChange, env).await?;
        let asked = request.into_inner();
        let named = (&*asked.uid, &*asked.username);
        let (user, act) = self.subject(&scope, &call, "user.delete", named).await?;
        let outcome = call.outside_restore(self.auth.delete_user(&scope, &user.uid)).await;
        call.finish(act, outcome).await?;
        Ok(Response::new(proto::DeleteUserResponse { uid: user.uid }))
    }

    async fn reset_password(
        &self,
        request: Request<proto::ResetPasswordRequest>,
    ) -> Result<Response<proto::ResetPasswordResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, call) = self.admit(&request, "ResetPassword", Action::UserChange, env).await?;
        let asked = request.into_inner();
        let named = (&*asked.uid, &*asked.username);
        let (user, act) = self.subject(&scope, &call, "user.reset_password", named).await?;
        let outcome = self.auth.reset_password(&scope, &user, &asked.password).await;
        call.finish(act, outcome).await?;
        Ok(Response::new(proto::ResetPasswordResponse { uid: user.uid }))
    }

    async fn list_sessions(
        &self,
        request: Request<proto::ListSessionsRequest>,
    ) -> Result<Response<proto::ListSessionsResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, _) = self.admit(&request, "ListSessions", Action::UserView, env).await?;
        let asked = request.into_inner();
        let work = async {
            let user = self.user(&scope, &asked.uid, &asked.username).await?;
            let sessions = self.auth.sessions(&scope, &user.uid).await?;
            Ok((user.uid, sessions))
        };
        let (uid, sessions) = work.await.map_err(status_of)?;
        Ok(Response::new(proto::ListSessionsResponse {
            uid,
            sessions: sessions.into_iter().map(shown_session).collect(),
        }))
    }

    async fn revoke_sessions(
        &self,
        request: Request<proto::RevokeSessionsRequest>,
    ) -> Result<Response<proto::RevokeSessionsResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, call) = self.admit(&request, "RevokeSessions", Action::UserChange, env).await?;
        let asked = request.into_inner();
        let named = (&*asked.uid, &*asked.username);
        let (user, act) = self.subject(&scope, &call, "user.revoke_sessions", named).await?;
        let one = Some(asked.session.as_str()).filter(|id| !id.is_empty());
        let outcome = self.auth.revoke_sessions(&scope, &user.uid, one).await;
        let revoked = call.finish(act, outcome).await?;
        Ok(Response::new(proto::RevokeSessionsResponse { revoked }))
    }

    async fn create_ticket_key(
        &self,
        request: Request<proto::CreateTicketKeyRequest>,
    ) -> Result<Response<proto::CreateTicketKeyResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, call) = self.admit(&request, "CreateTicketKey", Action::LoginChange, env).await?;
        let outcome = self.auth.create_ticket_key(&scope).await;
        let id = outcome.as_ref().map_or("", |key| key.id.as_str());
        let act = Act::new("login.create_ticket_key", id);
        let key = call.finish(act, outcome).await?;
        Ok(Response::new(proto::CreateTicketKeyResponse { private_key_id: key.id, private_key: key.private_key }))
    }

    async fn list_ticket_keys(
        &self,
        request: Request<proto::ListTicketKeysRequest>,
    ) -> Result<Response<proto::ListTicketKeysResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, _) = self.admit(&request, "ListTicketKeys", Action::UserView, env).await?;
        let keys = self.auth.ticket_keys(&scope).await.map_err(status_of)?;
        let keys =
            keys.into_iter().map(|key| proto::TicketKey { private_key_id: key.id, created_at_ms: key.created_at_ms });
        Ok(Response::new(proto::ListTicketKeysResponse { keys: keys.collect() }))
    }

    async fn delete_ticket_key(
        &self,
        request: Request<proto::DeleteTicketKeyRequest>,
    ) -> Result<Response<proto::DeleteTicketKeyResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, call) = self.admit(&request, "DeleteTicketKey", Action::LoginChange, env).await?;
        let id = request.into_inner().private_key_id;
        let outcome = self.auth.delete_ticket_key(&scope, &id).await;
        let act = Act::new("login.delete_ticket_key", id);
        let deleted = call.finish(act, outcome).await?;
        Ok(Response::new(proto::DeleteTicketKeyResponse { deleted }))
    }

    async fn set_wechat(
        &self,
        request: Request<proto::SetWechatRequest>,
    ) -> Result<Response<proto::SetWechatResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, call) = self.admit(&request, "SetWechat", Action::LoginChange, env).await?;
        let asked = request.into_inner();
        let action = if asked.secret.is_empty() { "login.remove_wechat" } else { "login.set_wechat" };
        let mut act = Act::new(action, &asked.appid);
        if !asked.secret.is_empty() {
            call.check_wechat_url(&asked.base_url, &act).await?;
        }
        let outcome = self.auth.set_wechat(&scope, &asked.appid, &asked.secret, &asked.base_url).await;
        // A URL that was not accepted may contain a password.
        if outcome.is_ok() && !asked.secret.is_empty() {
            act = act.with(asked.base_url);
        }
        call.finish(act, outcome).await?;
        Ok(Response::new(proto::SetWechatResponse {}))
    }

    async fn list_wechat(
        &self,
        request: Request<proto::ListWechatRequest>,
    ) -> Result<Response<proto::ListWechatResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, _) = self.admit(&request, "ListWechat", Action::UserView, env).await?;
        let apps = self.auth.wechat_apps(&scope).await.map_err(status_of)?;
        let apps = apps.into_iter().map(|app| proto::WechatApp {
            appid: app.appid,
            base_url: app.base_url,
            updated_at_ms: app.updated_at_ms,
        });
        Ok(Response::new(proto::ListWechatResponse { apps: apps.collect() }))
    }

    async fn rotate_signing_key(
        &self,
        request: Request<proto::RotateSigningKeyRequest>,
    ) -> Result<Response<proto::RotateSigningKeyResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, call) = self.admit(&request, "RotateSigningKey", Action::LoginChange, env).await?;
        let outcome = self.auth.rotate_signing_key(&scope).await;
        let kid = outcome.as_ref().map_or("", String::as_str);
        let act = Act::new("login.rotate_signing_key", kid);
        let kid = call.finish(act, outcome).await?;
        Ok(Response::new(proto::RotateSigningKeyResponse { kid }))
    }
}
