//! The authenticated caller, and the check of whether it may perform an action.

use std::net::IpAddr;
use std::sync::Arc;

use yunbase_base::audit::record::Origin;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::{Action, Grant, Place, permits};

/// An operator as one of its sign-ins proves it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operator {
    /// Its name.
    pub name: String,
    /// What it may do.
    pub grants: Vec<Grant>,
    /// The sign-in.
    pub session: String,
}

/// What its credentials make of a caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Access {
    /// Holds a secret key: may do everything where that opens, unless it is read-only.
    Key {
        /// The public half.
        id: String,
        /// The one environment that it opens; `None` = all, and the cluster.
        env: Option<String>,
        /// Whether it is limited to [`Action::is_for_read_only_key`].
        is_read_only: bool,
    },
    /// Is an operator: its roles decide.
    Operator(Arc<Operator>),
    /// An end user, or nobody: the rules of collections decide, and nothing here.
    User,
}

impl Access {
    /// Whether the caller may do `action` at `place`. The only place where that is decided.
    pub fn check(&self, action: Action, place: Place<'_>) -> Result<(), Failure> {
        match (self, place) {
            (Self::Key { is_read_only: true, .. }, _) if !action.is_for_read_only_key() => Err(denied(format!(
                "this key is read-only and may not perform `{}`; use a key with full rights",
                action.name()
            ))),
            (Self::Key { env: None, .. }, _) => Ok(()),
            (Self::User, _) => Err(denied(format!(
                "`{}` requires a secret key or an operator and is not available to end users",
                action.name()
            ))),
            (Self::Key { env: Some(own), .. }, Place::Environment(env)) if own == env => Ok(()),
            (Self::Key { .. }, Place::Environment(env)) => {
                Err(denied(format!("this key is not authorized for environment `{env}`")))
            }
            (Self::Key { env: Some(own), .. }, _) => Err(denied(format!(
                "managing the cluster requires a key for all environments; this key is authorized for `{own}` only"
            ))),
            (Self::Operator(operator), place) => {
                if permits(&operator.grants, action, place) {
                    return Ok(());
                }
                let place = match place {
                    Place::Cluster => " in the cluster".to_owned(),
                    Place::Environment(env) => format!(" in environment `{env}`"),
                    Place::Anywhere => String::new(),
                };
                Err(denied(format!(
                    "operator `{}` ({}) may not perform `{}`{place}; ask an owner for a role with this permission",
                    operator.name,
                    super::manage::shown(&operator.grants),
                    action.name(),
                )))
            }
        }
    }

    /// Whether the caller may.
    pub fn allows(&self, action: Action, place: Place<'_>) -> bool {
        self.check(action, place).is_ok()
    }

    /// Whether it is a read-only key.
    pub fn is_read_only(&self) -> bool {
        matches!(self, Self::Key { is_read_only: true, .. })
    }

    /// The operator, if it is one.
    pub fn operator(&self) -> Option<&Arc<Operator>> {
        match self {
            Self::Operator(operator) => Some(operator),
            Self::Key { .. } | Self::User => None,
        }
    }

    /// Its name in the audit log.
    pub fn by(&self) -> String {
        match self {
            Self::Key { id, .. } => format!("key:{id}"),
            Self::Operator(operator) => by_operator(&operator.name),
            Self::User => "unknown".to_owned(),
        }
    }

    /// For the audit log: this caller, from `address`, under `request_id`.
    pub fn origin(&self, address: Option<IpAddr>, request_id: &str) -> Origin {
        Origin {
            by: self.by(),
            from: address.map(|address| address.to_string()).unwrap_or_default(),
            request_id: request_id.to_owned(),
        }
    }
}

/// The name of an operator in the audit log.
pub fn by_operator(name: &str) -> String {
    format!("operator:{name}")
}

fn denied(message: String) -> Failure {
    Failure::new(ErrorCode::PermissionDenied, message, Retry::Never)
}
