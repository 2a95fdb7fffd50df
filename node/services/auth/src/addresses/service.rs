//! The gRPC service `UserAddresses`.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_base::audit::record::Act;
use yunbase_base::roles::Action;
use yunbase_server_proto as proto;
use yunbase_server_proto::user_addresses_server::{UserAddresses, UserAddressesServer};

use super::{former, present};
use crate::Auth;
use crate::codes::contact_of;
use crate::contact::{Contact, EMAIL_PREFIX, PHONE_PREFIX};
use crate::error::Reason;
use crate::grpc::Authenticator;
use crate::owners::UNSETTLED;
use crate::service::status_of;
use crate::store::{PAGE_MAX, Scope};

const MESSAGE_BYTES_MAX: usize = 128 << 10;

type Reply = Result<Response<proto::UserAddressList>, Status>;

struct Rpc {
    auth: Arc<Auth>,
    authenticator: Authenticator,
}

/// The routes of the gRPC service.
pub fn grpc_routes(auth: Arc<Auth>, authenticator: Authenticator) -> axum::Router {
    let server = UserAddressesServer::new(Rpc { auth, authenticator });
    let routes = tonic::service::Routes::new(server.max_decoding_message_size(MESSAGE_BYTES_MAX));
    routes.into_axum_router().reset_fallback()
}

impl Rpc {
    async fn list(&self, scope: &Scope, uid: String) -> Reply {
        let identities = self.auth.identities(scope, &uid).await;
        let identities = identities.map_err(status_of)?;
        let shown = |address, is_former, changed_at_ms| proto::UserAddress { address, is_former, changed_at_ms };
        let mut addresses = Vec::new();
        for (address, at_ms) in present(&identities) {
            addresses.push(shown(address.to_string(), false, at_ms));
        }
        for link in super::links(&identities) {
            addresses.push(shown(link.id.clone(), false, link.created_at_ms));
        }
        for (address, at_ms) in former(&identities) {
            addresses.push(shown(address.to_owned(), true, at_ms));
        }
        addresses.sort_by_key(|address| (address.is_former, address.changed_at_ms));
        Ok(Response::new(proto::UserAddressList { uid, addresses }))
    }
}

impl UserAddresses for Rpc {
    async fn list_user_addresses(&self, request: Request<proto::ListUserAddressesRequest>) -> Reply {
        let asked = request.get_ref();
        let method = "UserAddresses/ListUserAddresses";
        let call = self.authenticator.begin(&request, method, Action::UserView, &asked.env).await?;
        let scope = self.auth.scope_of(&call)?;
        let user = self.auth.resolve_user(&scope, &asked.user).await;
        let uid = user.map_err(status_of)?.uid;
        self.list(&scope, uid).await
    }

    async fn list_user_contacts(
        &self,
        request: Request<proto::ListUserContactsRequest>,
    ) -> Result<Response<proto::ListUserContactsResponse>, Status> {
        let proto::ListUserContactsRequest { env, uids } = request.get_ref();
        let method = "UserAddresses/ListUserContacts";
        let call = self.authenticator.begin(&request, method, Action::UserView, env).await?;
        let scope = self.auth.scope_of(&call)?;
        if uids.len() as u64 > PAGE_MAX {
            let message = format!("the request names {} users; name at most {PAGE_MAX}", uids.len());
            return Err(Status::invalid_argument(message));
        }
        let identities = self.auth.contact_identities(&scope, uids).await;
        let mut identities = identities.map_err(status_of)?;
        identities.sort_by(|a, b| a.uid.cmp(&b.uid));
        let by_user = identities.chunk_by(|a, b| a.uid == b.uid);
        let contacts = by_user.map(|own| proto::UserContact {
            uid: own[0].uid.clone(),
            email: contact_of(own, EMAIL_PREFIX).unwrap_or_default().to_owned(),
            phone: contact_of(own, PHONE_PREFIX).unwrap_or_default().to_owned(),
        });
        Ok(Response::new(proto::ListUserContactsResponse { contacts: contacts.collect() }))
    }

    async fn set_user_address(&self, request: Request<proto::SetUserAddressRequest>) -> Reply {
        let asked = request.get_ref();
        let method = "UserAddresses/SetUserAddress";
        let call = self.authenticator.begin(&request, method, Action::UserChange, &asked.env).await?;
        let scope = self.auth.scope_of(&call)?;
        let uid = match self.auth.resolve_user(&scope, &asked.user).await {
            // An unlink outlasts its user, and the openid that it holds names no user.
            Err(error) if error.reason == Reason::UserNotFound && asked.remove && asked.address == UNSETTLED => {
                let unlinker = self.auth.unlinker_known_as(&scope, &asked.user).await;
                unlinker.and_then(|uid| uid.ok_or(error)).map_err(status_of)?
            }
            user => user.map_err(status_of)?.uid,
        };
        if asked.remove
            && call
                .outside_restore(self.auth.remove_link(&scope, &uid, &asked.address, asked.leave_data))
                .await
                .map_err(status_of)?
        {
            let act = Act::new("user.remove_address", &uid).with(if asked.leave_data {
                "link, leaving data"
            } else {
                "link"
            });
            call.audit(act).await;
            return self.list(&scope, uid).await;
        }
        let contact = Contact::parse(&asked.address).map_err(status_of)?;
        let (action, outcome) = if asked.remove {
            let outcome = call.outside_restore(self.auth.remove_address(&scope, &uid, &contact)).await;
            ("user.remove_address", outcome)
        } else {
            let outcome = call.outside_restore(self.auth.assign_address(&scope, &uid, &contact)).await;
            ("user.set_address", outcome)
        };
        let act = Act::new(action, &uid).with(contact.channel());
        call.finish(act, outcome).await?;
        self.list(&scope, uid).await
    }
}
