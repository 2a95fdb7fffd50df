//! Stores the environment variables of the vendor's functions in the cluster.
//!
//! Nothing tells a secret from another variable, so all become secrets. Secrets cannot be read back and compared, so a
//! variable that the function already has is kept.

use yunbase_cli::PLACEHOLDER_HANDLER;
use yunbase_cli::failure::CliError;
use yunbase_client::Client;
use yunbase_client::functions::{DeployedFunction, FunctionConfig, FunctionInfo, Settings};
use yunbase_workers::package::{PackageLimits, pack};

use crate::local;

/// Secrets belong to a function, and the real code may need them in order to load.
const PLACEHOLDER: &str = "exports.pulledPlaceholder = async () => {\n  \
    throw new Error('only the variables of this function were copied; run `yunbase deploy`');\n};\n";

/// Gives the function `name` these variables. `deployed` is its present state.
pub(crate) async fn store(
    client: &Client,
    name: &str,
    deployed: Option<&FunctionInfo>,
    variables: &[(String, String)],
    overwrite: bool,
) -> Result<(), CliError> {
    let mut secrets = variables.to_vec();
    match deployed {
        None => deploy_placeholder(client, name).await?,
        Some(_) if overwrite => {}
        Some(function) => secrets
            .retain(|(variable, _)| !function.secrets.contains(variable) && !function.variables.contains_key(variable)),
    }
    if !secrets.is_empty() {
        let settings = Settings { secrets, ..Settings::default() };
        client.functions().configure(name, settings).await?;
    }
    Ok(())
}

async fn deploy_placeholder(client: &Client, name: &str) -> Result<(), CliError> {
    let folder = tempfile::tempdir().map_err(local)?;
    std::fs::write(folder.path().join("index.js"), PLACEHOLDER).map_err(local)?;
    let mut package = Vec::new();
    pack(folder.path(), &[], &PackageLimits::default(), &mut package)
        .map_err(|error| CliError::failed(error.to_string()))?;
    let path = format!(".yunbase/packages/{name}/placeholder.tar");
    let stored = client.storage().put_bytes(path.as_str(), package).await?;
    let function = DeployedFunction {
        name: name.to_owned(),
        package_path: path,
        package_version: stored.file.version,
        config: Some(FunctionConfig { handler: PLACEHOLDER_HANDLER.to_owned(), ..FunctionConfig::default() }),
        ..DeployedFunction::default()
    };
    client.functions().deploy(vec![function], false).await?;
    Ok(())
}
