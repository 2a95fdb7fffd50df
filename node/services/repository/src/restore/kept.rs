//! Public lists of system collections that an existing environment keeps in a restore. They are frozen: restores follow
//! [`yunbase_base::state::TABLE`].

/// Its audit log, its credentials, its payments and its use of AI, which no restore can undo, and the addresses of its services.
/// The runs of functions keep a timer that is just firing from firing twice.
pub const KEPT: [&str; 17] = [
    "_sys.audit",
    "_sys.keys",
    "_sys.sessions",
    "_sys.grants",
    "_sys.ticket_keys",
    "_sys.throttle",
    "_sys.function_runs",
    "_sys.pay_orders",
    "_sys.pay_notices",
    "_sys.pay_lookups",
    "_sys.pay_refunds",
    "_sys.pay_refusals",
    "_sys.services",
    "_sys.ai_usage",
    "_sys.codes",
    "_sys.code_counts",
    "_sys.browser_keys",
];

/// Its credentials for WeChat, WeChat Pay, AI providers and senders of codes. They are kept only if the backup has the key that encrypts them.
pub const KEPT_SECRETS: [&str; 5] =
    ["_sys.ai_providers", "_sys.code_senders", "_sys.providers", "_sys.pay_merchants", "_sys.wechat_push"];
