//! `yunbase wechat pay`: the WeChat Pay credentials of an environment, and the status of its payments.

use std::io::Read;
use std::path::{Path, PathBuf};

use bson::doc;
use clap::{Args, Subcommand};
use serde_json::json;
use yunbase_client::proto::{ListPayMerchantsRequest, RemovePayMerchantRequest, SetPayMerchantRequest};
use yunbase_server_proto::GetPayStatusRequest;

use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::print_warning;
use crate::users::{Shared, secret, time};

/// An RSA key of 8192 bits has less than half of this.
const PEM_BYTES_MAX: u64 = 16 << 10;

#[derive(Debug, Subcommand)]
pub(in crate::users::auth) enum Verb {
    /// Set the API v3 credentials of a merchant
    Set(SetArgs),
    /// Print the merchants, without their secrets
    Show,
    /// Count the notices and orders that may need attention
    Status,
    /// Remove a merchant
    Remove {
        /// The merchant id
        mch_id: String,
    },
}

#[derive(Debug, Args)]
pub(in crate::users::auth) struct SetArgs {
    /// The merchant id, which functions pass as `subMchId`
    mch_id: String,
    /// The merchant's private key (apiclient_key.pem), `-` for standard input
    #[arg(long, value_name = "FILE")]
    private_key_file: PathBuf,
    /// Serial number of the merchant's API certificate
    #[arg(long, value_name = "SERIAL")]
    certificate_serial: String,
    /// File whose first line is the APIv3 key, `-` for standard input
    #[arg(long, value_name = "FILE")]
    api_v3_key_file: PathBuf,
    /// The WeChat Pay public key (pub_key.pem), `-` for standard input
    #[arg(long, value_name = "FILE")]
    public_key_file: PathBuf,
    /// Id of the WeChat Pay public key, such as PUB_KEY_ID_0112345678
    #[arg(long, value_name = "ID")]
    public_key_id: String,
    /// Base URL of the WeChat Pay API [default: the present one, else the Mini Program's --base-url, else https://api.mch.weixin.qq.com]
    #[arg(long, value_name = "URL")]
    base_url: Option<String>,
}

impl SetArgs {
    fn request(self, env: String) -> Result<SetPayMerchantRequest, CliError> {
        let files = [&self.private_key_file, &self.api_v3_key_file, &self.public_key_file];
        if files.iter().filter(|file| file.as_os_str() == "-").count() > 1 {
            let message = "only one of the files can be read from standard input";
            return Err(CliError::usage(message));
        }
        Ok(SetPayMerchantRequest {
            env,
            private_key: read_pem(&self.private_key_file)?,
            api_v3_key: secret::read(&self.api_v3_key_file)?,
            public_key: read_pem(&self.public_key_file)?,
            mch_id: self.mch_id,
            certificate_serial: self.certificate_serial,
            public_key_id: self.public_key_id,
            base_url: self.base_url.unwrap_or_default(),
        })
    }
}

fn read_pem(path: &Path) -> Result<String, CliError> {
    let read = || {
        let source: Box<dyn Read> = match path.as_os_str() == "-" {
            true => Box::new(std::io::stdin()),
            false => Box::new(std::fs::File::open(path)?),
        };
        let text = yunbase_base::text::read(source, PEM_BYTES_MAX + 1)?;
        if text.len() as u64 > PEM_BYTES_MAX {
            let message = format!("a key file can have at most {PEM_BYTES_MAX} bytes");
            return Err(std::io::Error::other(message));
        }
        Ok(text)
    };
    read().map_err(|error| CliError::failed(format!("cannot read {}: {error}", path.display())))
}

pub(super) async fn run(target: &Environment, shared: &Shared, verb: Verb) -> Result<(), CliError> {
    let (mut service, env) = (Connection::of(&target.cluster).await?, target.env.clone());
    let list = ListPayMerchantsRequest { env: env.clone() };
    let status = GetPayStatusRequest { env: env.clone() };
    match verb {
        Verb::Set(args) => {
            let keeps_base_url = args.base_url.is_none();
            let mut request = args.request(env)?;
            let mch_id = request.mch_id.clone();
            if shared.only_say(target, &format!("set the merchant {mch_id}")) {
                return Ok(());
            }
            let stored = service.list_pay_merchants(list).await?;
            if keeps_base_url && let Some(present) = stored.merchants.iter().find(|one| one.mch_id == mch_id) {
                request.base_url.clone_from(&present.base_url);
            }
            service.set_pay_merchant(request).await?;
            match service.get_pay_status(status).await {
                Ok(status) if status.notify_url_warning.is_empty() => {}
                Ok(status) => print_warning(status.notify_url_warning),
                Err(error) => print_warning(format_args!(
                    "the merchant is saved, but the notice URL could not be checked: {}",
                    error.message
                )),
            }
            let result = json!({ "mch_id": mch_id, "notify_url": stored.notify_url });
            shared.output.value(&result)
        }
        Verb::Show => {
            let response = service.list_pay_merchants(list).await?;
            let merchants = response.merchants.into_iter().map(|merchant| {
                doc! {
                    "mch_id": merchant.mch_id,
                    "certificate_serial": merchant.certificate_serial,
                    "public_key_id": merchant.public_key_id,
                    "base_url": merchant.base_url,
                    "notify_url": &response.notify_url,
                    "updated": time(merchant.updated_at_ms),
                }
            });
            shared.output.documents(merchants.collect())
        }
        Verb::Status => {
            let status = service.get_pay_status(status).await?;
            if !status.notify_url_warning.is_empty() {
                print_warning(&status.notify_url_warning);
            }
            shared.output.value(&json!({
                "paused": status.paused,
                "undelivered_notices": status.undelivered_notices,
                "late_notices": status.late_notices,
                "abandoned_notices": status.abandoned_notices,
                "undone_notices": status.undone_notices,
                "refused_notices": status.refused_notices,
                "unverified_requests": status.unverified_requests,
                "overdue_lookups": status.overdue_lookups,
                "failing_lookups": status.failing_lookups,
            }))
        }
        Verb::Remove { mch_id } => {
            if shared.only_say(target, &format!("remove the merchant {mch_id}")) {
                return Ok(());
            }
            let request = RemovePayMerchantRequest { env, mch_id: mch_id.clone() };
            if !service.remove_pay_merchant(request).await?.removed {
                let message = format!("merchant {mch_id} does not exist");
                return Err(CliError::new(Exit::NotFound, message));
            }
            shared.output.value(&json!({ "mch_id": mch_id, "removed": true }))
        }
    }
}
