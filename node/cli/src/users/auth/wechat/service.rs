//! The client of the `Wechat` gRPC service.

use yunbase_client::proto;
use yunbase_client::proto::wechat_client::WechatClient;

use crate::environment::Environment;
use crate::failure::CliError;
use crate::management::Management;

/// A connection to the first node that answers.
pub(super) struct Service(Management);

impl Service {
    pub(super) async fn of(target: &Environment) -> Result<Self, CliError> {
        Management::of(&target.cluster).await.map(Self)
    }
}

macro_rules! calls {
    ($($name:ident($method:literal): $request:ident => $response:ident;)*) => {
        impl Service {
            $(pub(super) async fn $name(&self, message: proto::$request) -> Result<proto::$response, CliError> {
                let request = self.0.signed(concat!("Wechat/", $method), message)?;
                Ok(WechatClient::new(self.0.channel()).$name(request).await?.into_inner())
            })*
        }
    };
}

calls! {
    verify_app_secret("VerifyAppSecret"): VerifyAppSecretRequest => VerifyAppSecretResponse;
    set_pay_merchant("SetPayMerchant"): SetPayMerchantRequest => SetPayMerchantResponse;
    list_pay_merchants("ListPayMerchants"): ListPayMerchantsRequest => ListPayMerchantsResponse;
    remove_pay_merchant("RemovePayMerchant"): RemovePayMerchantRequest => RemovePayMerchantResponse;
    set_open_api_method("SetOpenApiMethod"): SetOpenApiMethodRequest => SetOpenApiMethodResponse;
    list_open_api_methods("ListOpenApiMethods"): ListOpenApiMethodsRequest => ListOpenApiMethodsResponse;
    remove_open_api_method("RemoveOpenApiMethod"): RemoveOpenApiMethodRequest => RemoveOpenApiMethodResponse;
    list_pay_notices("ListPayNotices"): ListPayNoticesRequest => ListPayNoticesResponse;
    retry_pay_notice("RetryPayNotice"): RetryPayNoticeRequest => RetryPayNoticeResponse;
    discard_pay_notice("DiscardPayNotice"): DiscardPayNoticeRequest => DiscardPayNoticeResponse;
}
