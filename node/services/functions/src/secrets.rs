//! Function secrets, each encrypted for its function and name.

use yunbase_base::call::Failure;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::secret_box::SecretBox;

/// Encrypts and decrypts.
#[derive(Clone)]
pub(crate) struct Secrets(SecretBox);

impl Secrets {
    /// Uses the key of the cluster in `map`.
    pub(crate) fn of_cluster(map: SharedMap) -> Self {
        Self(SecretBox::of_cluster(map))
    }

    #[cfg(any(test, feature = "testing"))]
    pub(crate) fn fixed(key: [u8; 32]) -> Self {
        Self(SecretBox::fixed(key))
    }

    /// Encrypts the secret `name` of a function.
    pub(crate) fn close(&self, env: &str, function: &str, name: &str, value: &str) -> Result<String, Failure> {
        self.0.encrypt(env, &format!("{function}/{name}"), value)
    }

    /// Decrypts it.
    pub(crate) fn open(&self, env: &str, function: &str, name: &str, closed: &str) -> Result<String, Failure> {
        let opened = self.0.decrypt(env, &format!("{function}/{name}"), closed);
        opened.map_err(|mut failure| {
            if failure.code == ErrorCode::SysErr {
                failure.code = ErrorCode::FunctionStatusAbnormal.into();
            }
            failure
        })
    }
}
