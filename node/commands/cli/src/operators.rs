//! Commands for operators: `yunbase login`, `logout` and `whoami`, `yunbase operator`, and `yunbase audit`.

mod audit;
mod credentials;
mod login;
pub(crate) mod note;
mod operator;
mod wechat;

pub use audit::AuditCommand;
pub use login::{LoginCommand, LogoutCommand, WhoAmICommand};
pub use operator::OperatorCommand;

pub(crate) use login::{last_operator, stored};
pub(super) use note::note;

#[cfg(test)]
mod cli_test;
