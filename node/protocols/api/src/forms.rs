//! The gRPC service `Forms`: lets the operators that a form names edit its fields of one collection, whatever their roles.
//!
//! Forms are stored beside the operators, in the cluster's environment, so a copy of an environment gives nobody access.
//!
//! | module | purpose |
//! |---|---|
//! | this one | storing forms, and deciding who may use them |
//! | `definition` | what a form and its values may be |
//! | `rows`, `search`, `writes`, `images` | reading, finding and changing documents; their pictures |
//! | `references` | fields that name a document of another collection |
//! | `types`, `sample` | the types in which values are stored, and which of them a collection uses |

mod definition;
mod images;
mod references;
mod rows;
mod sample;
mod search;
mod times;
mod types;
mod writes;

use std::sync::Arc;
use std::time::Duration;

use bson::doc;
use tonic::{Request, Response, Status};
use yunbase_auth::Reason;
use yunbase_auth::grpc::{Admitted, Authenticator};
use yunbase_base::audit::record::Act;
use yunbase_base::call::{Execute, Failure, KeyDirectory as _};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::cluster::url::ClusterUrl;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::{Changes, Kept};
use yunbase_files::FileService;
use yunbase_files::transfer::Thumbnails;
use yunbase_net::status::status_of;
use yunbase_server_proto as proto;
use yunbase_server_proto::forms_server::{Forms, FormsServer};

use self::definition::{Editor, Form};
use self::rows::Rows;

const FORMS: &str = "forms";
const FORMS_PER_ENV_MAX: usize = 100;
/// Fits three pictures.
const MESSAGE_BYTES_MAX: usize = 16 << 20;

type Reply<T> = Result<Response<T>, Status>;

/// The service.
pub struct FormService {
    /// Reaches documents under the environment's policy.
    pub execute: Arc<dyn Execute>,
    /// Holds the forms.
    pub store: ClusterStore,
    /// Holds the pictures.
    pub files: Arc<FileService>,
    /// Scales the pictures.
    pub thumbnails: Arc<Thumbnails>,
    /// The origin of links to pictures, unless the environment has a `files_url`.
    pub public_url: ClusterUrl,
    /// Lists the environments.
    pub map: SharedMap,
    /// Identifies callers.
    pub authenticator: Authenticator,
    /// The time limit of each operation on documents.
    pub timeout: Duration,
}

fn full(method: &str) -> String {
    format!("/yunbase.v1.Forms/{method}")
}

fn failed(failure: Failure) -> Status {
    status_of(failure, "")
}

fn no_form(env: &str, collection: &str) -> Status {
    Status::not_found(format!(
        "collection `{collection:.100}` of environment `{env:.64}` has no form; see `yunbase form list`"
    ))
}

/// Whether a collection has a form.
pub(crate) async fn exists(
    store: &ClusterStore,
    map: &SharedMap,
    env: &str,
    collection: &str,
) -> Result<bool, Failure> {
    let kept: Option<Kept<Form>> = store.kept_one(FORMS, &format!("{env}/{collection}")).await?;
    Ok(kept.is_some_and(|form| form.record.env_identity == map.env_identity(env)))
}

impl FormService {
    /// The routes of the service.
    pub fn into_routes(self) -> axum::Router {
        let server = FormsServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX);
        tonic::service::Routes::new(server).into_axum_router().reset_fallback()
    }

    /// The matching forms, except those of environments that are deleted or have been created anew.
    async fn current(&self, filter: bson::Document) -> Result<Vec<Form>, Status> {
        let kept: Vec<Kept<Form>> = self.store.kept(FORMS, filter).await.map_err(failed)?;
        if kept.iter().any(|form| !self.map.has_env(&form.record.env)) {
            self.authenticator.catch_up().await;
        }
        let forms = kept.into_iter().map(|kept| kept.record);
        Ok(forms.filter(|form| form.env_identity == self.map.env_identity(&form.env)).collect())
    }

    async fn editor(&self, name: &str) -> Result<Editor, Status> {
        match self.authenticator.operators().get(name).await {
            Ok(operator) => Ok(Editor { name: operator.name, created_at_ms: operator.created_at_ms }),
            Err(error) if error.reason == Reason::NotFound => Err(Status::not_found(error.message)),
            Err(error) => Err(failed(error.into())),
        }
    }

    /// Returns the test of whether the caller may use a form.
    async fn usable_by(&self, admitted: &Admitted) -> Result<impl Fn(&Form) -> bool + use<>, Status> {
        let editor = match admitted.access.operator() {
            Some(operator) => Some(self.editor(&operator.name).await?),
            None => None,
        };
        let access = admitted.access.clone();
        Ok(move |form: &Form| {
            access.allows(Action::DataWrite, Place::Environment(&form.env))
                || editor.as_ref().is_some_and(|editor| form.editors.contains(editor))
        })
    }

    async fn open<T>(
        &self,
        request: &Request<T>,
        method: &str,
        env: &str,
        collection: &str,
    ) -> Result<Rows<'_>, Status> {
        let admitted = self.authenticator.admit(request, &full(method)).await?;
        let is_usable = self.usable_by(&admitted).await?;
        let form = self.current(doc! { "env": env, "collection": collection }).await?.pop();
        match form.filter(is_usable) {
            Some(form) => Ok(Rows {
                service: self,
                form,
                origin: admitted.origin(&yunbase_base::ids::request_id()),
                caller: admitted.caller,
                reads_all_files: admitted.access.allows(Action::DataRead, Place::Environment(env)),
            }),
            None if admitted.access.allows(Action::DataWrite, Place::Environment(env)) => Err(no_form(env, collection)),
            None => Err(Status::permission_denied(
                "you are not an editor of this form, or it no longer exists; ask a developer",
            )),
        }
    }

    async fn check_room(&self, form: &Form) -> Result<(), Status> {
        let others = self.current(doc! { "env": &form.env, "_id": { "$ne": &form.id } }).await?;
        if others.len() >= FORMS_PER_ENV_MAX {
            return Err(Status::resource_exhausted(format!(
                "an environment may have at most {FORMS_PER_ENV_MAX} forms; remove one first"
            )));
        }
        Ok(())
    }

    /// Also removes the forms of earlier environments of this name.
    async fn store_form(&self, form: &Form) -> Result<(), Failure> {
        let mut changes = Changes::default();
        changes.put(FORMS, &form.id, form)?;
        self.store.commit(changes).await?;
        let outdated = doc! { "env": &form.env, "env_identity": { "$ne": &form.env_identity } };
        self.store.remove_all(FORMS, outdated).await.map(drop)
    }
}

impl Forms for FormService {
    async fn set_form(&self, request: Request<proto::SetFormRequest>) -> Reply<proto::Form> {
        let given = request.get_ref().form.clone().unwrap_or_default();
        let call = self.authenticator.begin(&request, "Forms/SetForm", Action::RulesChange, &given.env).await?;
        let origin = call.origin.clone();
        let mut form = Form::checked(&given, self.map.env_identity(&given.env)).map_err(Status::invalid_argument)?;
        for name in &given.editors {
            let editor = self.editor(name).await?;
            if !form.editors.contains(&editor) {
                form.editors.push(editor);
            }
        }
        self.check_room(&form).await?;
        let caller = yunbase_base::call::Caller::Administrator { key_id: origin.by.clone() };
        let rows = Rows { service: self, form, origin, caller, reads_all_files: false };
        // Fails if the collection does not exist.
        rows.indexes().await?;
        for field in rows.form.references() {
            rows.targets(&field.name)?.indexes().await?;
        }
        let (form, shown) = (&rows.form, rows.with_mismatches().await?);
        if !request.get_ref().dry_run {
            let act = Act::new("form.set", &form.collection).with(format!("editors: {}", shown.editors.join(", ")));
            call.finish(act, self.store_form(form).await).await?;
        }
        Ok(Response::new(shown))
    }

    async fn list_forms(&self, request: Request<proto::ListFormsRequest>) -> Reply<proto::ListFormsResponse> {
        let admitted = self.authenticator.admit(&request, &full("ListForms")).await?;
        let is_usable = self.usable_by(&admitted).await?;
        let env = request.get_ref().env.as_str();
        let mut forms = self
            .current(if env.is_empty() {
                doc! {}
            } else {
                doc! { "env": env }
            })
            .await?;
        forms.retain(is_usable);
        let operators = self.authenticator.operators().list().await.map_err(|error| failed(error.into()))?;
        for form in &mut forms {
            let manages = admitted.access.allows(Action::RulesChange, Place::Environment(&form.env));
            // Saving a listed form again must not give access to a later operator of the same name.
            form.editors.retain(|editor| {
                manages
                    && operators.iter().any(|one| one.name == editor.name && one.created_at_ms == editor.created_at_ms)
            });
        }
        Ok(Response::new(proto::ListFormsResponse { forms: forms.iter().map(Form::shown).collect() }))
    }

    async fn remove_form(&self, request: Request<proto::RemoveFormRequest>) -> Reply<proto::FormResponse> {
        let proto::RemoveFormRequest { env, collection } = request.get_ref();
        let call = self.authenticator.begin(&request, "Forms/RemoveForm", Action::RulesChange, env).await?;
        let form = self.current(doc! { "env": env, "collection": collection }).await?.pop();
        let form = form.ok_or_else(|| no_form(env, collection))?;
        let removed = self.store.remove(FORMS, &form.id).await;
        call.finish(Act::new("form.remove", collection), removed).await?;
        Ok(Response::new(proto::FormResponse {}))
    }

    async fn list_form_rows(&self, request: Request<proto::ListFormRowsRequest>) -> Reply<proto::ListFormRowsResponse> {
        let message = request.get_ref();
        let rows = self.open(&request, "ListFormRows", &message.env, &message.collection).await?;
        let rows =
            if message.targets_of.is_empty() { rows } else { rows.existing_targets(&message.targets_of).await? };
        rows.list(message).await.map(Response::new)
    }

    async fn save_form_row(&self, request: Request<proto::SaveFormRowRequest>) -> Reply<proto::SaveFormRowResponse> {
        let message = request.get_ref();
        let rows = self.open(&request, "SaveFormRow", &message.env, &message.collection).await?;
        let row = Box::pin(rows.save(message)).await?;
        Ok(Response::new(proto::SaveFormRowResponse { row }))
    }

    async fn remove_form_row(&self, request: Request<proto::FormRowRequest>) -> Reply<proto::FormResponse> {
        let message = request.get_ref();
        let rows = self.open(&request, "RemoveFormRow", &message.env, &message.collection).await?;
        rows.remove(&message.row).await?;
        Ok(Response::new(proto::FormResponse {}))
    }

    async fn read_form_image(&self, request: Request<proto::FormRowRequest>) -> Reply<proto::FormImage> {
        let message = request.get_ref();
        let rows = self.open(&request, "ReadFormImage", &message.env, &message.collection).await?;
        Box::pin(rows.image(message)).await.map(Response::new)
    }

    async fn get_search_filter(&self, request: Request<proto::GetSearchFilterRequest>) -> Reply<proto::SearchFilter> {
        let message = request.get_ref();
        self.authenticator.begin(&request, "Forms/GetSearchFilter", Action::DataRead, &message.env).await?;
        let filter = search::filter_of_paths(message).map_err(Status::invalid_argument)?;
        Ok(Response::new(proto::SearchFilter { filter: rows::encode(&filter)?.into_bytes().into() }))
    }
}
