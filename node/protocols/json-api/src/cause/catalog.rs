//! The messages that have a kind. The console has a Chinese text for each kind, in `src/i18n/errors.zh.json`.
//!
//! The CLI, which must not link the server, compiles this file too. It may use only the standard library.

use std::collections::BTreeMap;

/// Kinds and their message templates; the first match counts. A kind and its parameter names are part of the API.
#[rustfmt::skip]
pub(super) const TEMPLATES: &[(&str, &str)] = &[
    // It ends other messages on a development cluster.
    ("policy_line", "{cause}; to allow this, put {line} into `policy` of yunbase.json, and deploy"),
    // Bulk writes. The first four begin other messages.
    ("nothing_written", "nothing was written: {cause}"),
    ("partial_write", "the write stopped after changing {count} documents; remove the cause and repeat it only for the remaining documents; operation {operation} can be undone only while the history lists it, and a full disk can delete the history: {cause}"),
    ("at_document", "cannot change the document with _id {id}: {cause}"),
    ("after_document", "the documents after _id {id} remain, and `$gt` selects those with that type of _id: {cause}"),
    ("rename_trigger", "collection `{collection}` cannot be renamed, because trigger `{name}` of function `{function}` follows it; first deploy the trigger with the new name, or remove it"),
    ("collection_has_form", "collection `{collection}` cannot be renamed or dropped, because it has a form; remove the form first"),
    // Documents, collections and indexes.
    ("duplicate_key", "another document of collection '{collection}' has the same value in unique index '{index}'"),
    ("duplicate_id", "a document with this _id already exists in collection '{collection}'; choose another _id"),
    ("id_immutable", "the _id of a document cannot be changed; omit it"),
    ("id_immutable", "the update changes '_id', which is immutable; insert a new document instead"),
    ("id_type", "an _id cannot be of type {type}; use a string or a number"),
    ("field_name_dollar", "the field name '{field}' starts with '$'; rename it"),
    ("field_duplicate", "the name `{field}` appears twice in one object"),
    ("collection_missing", "collection '{collection}' does not exist in environment '{env}'; create it first"),
    ("collection_exists", "collection '{collection}' already exists in environment '{env}'"),
    ("collection_exists", "collection '{collection}' already exists in environment '{env}'; drop it first or choose another name"),
    ("collection_reserved", "collections whose names begin with `_sys.` or `_cluster.` are reserved for the system; use the corresponding management API"),
    ("collection_unlinked_documents", "a unique index or a schema keeps {count} documents of the collection under an openid that their owner has unlinked since; the server log has the cause; have that user link the account again, restore the collection, and then unlink it"),
    ("index_missing", "index '{index}' does not exist in collection '{collection}'"),
    ("index_exists", "index '{index}' already exists with a different definition, or its build failed; drop it first"),
    ("index_parallel_arrays", "index '{index}' cannot index parallel arrays: '{first}' and '{second}'; make one of them a single value"),
    ("geo_index_missing", "a query by distance needs a 2dsphere index on '{field}' that is ready, and collection '{collection}' has none; create one"),
    // History.
    ("history_reach", "{what} the history of collection '{collection}', which begins at {since}; a drop, a restore or a full disk begins it anew; check the selection with `yunbase db history`, or for older changes restore a copy with `yunbase backup restore --as NEW --at TIME`; a copy lacks the writes of all payments and refunds after its moment, so if you take documents from it, apply those writes again by hand"),
    ("history_collection_missing", "collection `{collection}` does not exist; if it was dropped, `yunbase db collection restore` brings it back with its history"),
    ("undo_unlink_level", "a user has unlinked a WeChat account, and an undo needs feature level {needed} to keep her data from its next user; complete the upgrade with `yunbase cluster upgrade finalize`"),
    // Policies.
    ("callers_required", "`{function}` cannot lose its `callers`, because a push route or an order of the last 90 days names it; change the list instead"),
    ("compatibility_level", "`{name}` {value} needs feature level {needed}, but the cluster is at {level}; finalize the upgrade first"),
    // Operators.
    ("query_operator_unknown", "unknown query operator '{operator}' in field '{field}'; check its spelling and position"),
    ("top_level_operator_unknown", "unknown query operator '{operator}' at the top level; check its spelling and position"),
    ("operator_needs_array", "field '{field}': '{operator}' takes an array, not a {type}"),
    ("update_operator_unknown", "unknown update operator '{operator}'; check its spelling"),
    ("stage_unknown", "stage '{stage}' is unknown; check its spelling"),
    ("stage_unsupported", "stage '{stage}' is not supported"),
    ("stage_option_missing", "stage '{stage}' needs '{option}'"),
    ("expression_operator_unknown", "expression operator '{operator}' is unknown or not supported yet; check its spelling"),
    ("regex_invalid", "the regular expression cannot be compiled: {detail}"),
    // Validation.
    ("schema_violation", "{cause}, according to the schema of collection '{collection}'; correct the document"),
    ("field_missing", "field '{field}' is missing"),
    ("field_not_allowed", "field '{field}' is not allowed"),
    ("field_type", "field '{field}' is a {type}, which is not allowed"),
    ("field_enum", "field '{field}' is not one of the values in 'enum'"),
    ("field_pattern", "field '{field}' does not match 'pattern'"),
    ("field_minimum", "field '{field}' is {value}, below the minimum of {limit}"),
    ("field_maximum", "field '{field}' is {value}, above the maximum of {limit}"),
    ("schema_keyword_unknown", "unknown schema keyword '{keyword}'; check its spelling (draft 4)"),
    // Rules.
    ("rule_invalid", "rule `{rule}`, at character {position}: {cause}"),
    ("rule_syntax", "at character {position}: {cause}"),
    ("rule_operator_expected", "expected `&&`, `||` or the end, found {found}"),
    ("rule_value_expected", "expected a value: `auth`, `doc`, `request.data`, `now`, `get(...)`, a literal or a list, found {found}"),
    ("rule_auth_field", "expected `openid`, `uid` or `loginType` of `auth`, found {found}"),
    ("rule_condition_expected", "expected a condition such as `a == b`, found {found}"),
    ("rule_character", "expected a value or an operator, found `{found}`"),
    ("rule_string_open", "expected the end of the string that begins here"),
    ("rule_symbol", "expected `{expected}`, found `{found}`"),
    ("rule_symbol_missing", "expected `{expected}`, found the end"),
    // Limits and quotas.
    ("document_size", "the document is {size} bytes, which exceeds the limit of {limit}; split it"),
    ("document_size", "the document would be {size} bytes, which exceeds the limit of {limit}; split it"),
    ("document_depth", "nesting is deeper than {limit} levels; flatten the document"),
    ("document_depth", "the JSON is nested more than {limit} levels deep: flatten it"),
    ("request_size", "the body is larger than {limit} bytes: send fewer or smaller documents"),
    ("index_key_size", "the indexed fields of '{index}' exceed {limit} bytes; shorten them or drop the index"),
    ("collections_limit", "environment '{env}' has reached the limit of {limit} collections; drop one"),
    ("indexes_limit", "collection '{collection}' has reached the limit of {limit} indexes; drop one"),
    ("query_limit", "the query exceeds {cause}; {advice}"),
    ("examined_limit", "the limit of {limit} documents examined"),
    ("sort_limit", "the limit of {limit} bytes sorted in memory"),
    ("result_size", "the limit of {limit} bytes in a result"),
    ("result_count", "the limit of {limit} documents in a result"),
    ("quota", "the request exceeds the quota `{setting}` of {limit}; {cause}"),
    ("quota_minute", "retry in the next minute"),
    ("quota_day", "it resets at 00:00 UTC"),
    ("quota_stored", "delete data or raise the quota"),
    ("file_size", "the file exceeds the limit `{setting}` of {limit} bytes; upload a smaller file"),
    ("no_room", "the {work} needs about {needed} MiB, but node {node} has {free} MiB of free disk space and must keep {kept} MiB; delete and purge data, or enlarge the disk"),
    ("room_used_up", "the {work} was stopped, because node {node} has {free} MiB of free disk space and must keep {kept} MiB; delete and purge data, or enlarge the disk"),
    ("disk_full_brief", "the disk is nearly full, so this write is refused; reads are not affected"),
    ("disk_full", "the disk is nearly full, so this write is refused: the leader has {free} MiB free, and writes resume when it and most nodes have {needed} MiB (see `disk_reserve_mib`); delete files outside the data directory, delete and purge data, or enlarge the disk; reads are not affected"),
    // Functions.
    ("data_models", "data models are not supported; use the database API"),
    ("function_missing", "function `{function}` does not exist; deploy it, or check its name"),
    ("function_version_missing", "function `{function}` has no version `{version}`"),
    ("function_changed", "function `{function}` is at version {live}, but this deploy is based on version {base}; review the changes, or force the deploy"),
    ("function_refused", "function `{function}`: {cause}"),
    ("function_not_loaded", "the function cannot be loaded: {cause}"),
    ("function_package_missing", "it needs the package {package}, which is not in its node_modules: {advice}"),
    ("function_timeout", "the function did not finish within its time limit of {limit}; raise its timeout or reduce its run time"),
    ("function_slow_query", "the function did not finish within its time limit of {limit} because of a slow database query; its log names the remedy"),
    ("function_memory", "the function exceeded its memory limit of {limit} MiB; raise the limit or reduce its memory use"),
    ("function_event_size", "the event is {size} bytes, which exceeds the limit of {limit}"),
    ("functions_limit", "an environment can have at most {limit} functions"),
    ("function_path_taken", "the path `{path}` is already routed to function `{function}`; remove it from that function first"),
    ("rollback_trigger_moved", "version {number} of `{name}` would bring back its trigger `{trigger}`, which may have moved to `{twin}`, so both would run; to move it back, deploy `{name}` with the trigger and `{function}` without it together; otherwise deploy the earlier code of `{name}`, with the trigger only if both are meant to run"),
    ("cron_invalid", "invalid cron expression `{cron}`: {detail}"),
    // Files.
    ("file_missing", "file `{path}` does not exist"),
    ("file_exists", "file `{path}` already exists"),
    ("file_path_invalid", "invalid file path `{path}`: {detail}"),
    // Users, operators and sign-in.
    ("user_missing", "the user does not exist"),
    ("user_missing", "no user has the id, openid, name or address `{id}`; see `yunbase user list`"),
    ("user_ambiguous", "`{id}` is ambiguous: it is {detail}; specify the user by uid"),
    ("user_address_taken", "the address belongs to another user; remove it there with `yunbase user address '{user}' --remove '{address}'`"),
    ("unlink_documents_stay", "{count} documents cannot be separated from the WeChat account; an administrator finds the cause in the server log"),
    ("unlink_leaves_data", "nothing was unlinked, because the next user of the WeChat account would get what has its openid or unionid: {places}; change or remove all such data, or accept that with `yunbase user address {user} --remove {address} --leave-data`"),
    ("email_invalid", "the e-mail address is not valid; use a form such as ann@example.com"),
    ("phone_invalid", "the phone number is not valid; use a form such as 13800000000 or +852 61230000"),
    ("user_exists", "the user name is already taken; choose another"),
    ("user_name_invalid", "a user name must consist of {least} to {most} letters, digits, `_`, `-` and `.`, including at least one letter"),
    ("user_password_invalid", "a password must have {least} to {most} characters, including at least one letter and one digit"),
    ("operator_missing", "operator `{name}` does not exist"),
    ("operator_exists", "an operator with this name already exists; choose another name"),
    ("operator_password_invalid", "an operator password must have at least {least} characters and at most {most} bytes"),
    ("operator_forbidden", "operator `{name}` ({role}) may not perform `{action}`{place}; ask an owner for a role with this permission"),
    ("key_read_only", "this key is read-only and may not perform `{action}`; use a key with full rights"),
    ("key_read_only_level", "a read-only key needs feature level {needed}, but the cluster is at {level}; finalize the upgrade first"),
    ("sign_in_failed", "the operator does not exist or the password is wrong"),
    ("sign_in_throttled", "too many attempts; wait {seconds} s"),
    ("password_wrong", "the current password is wrong"),
    ("session_ended", "the session has ended; run `yunbase login` again"),
    ("setup_code_wrong", "the setup code is wrong; find it in the log or in the data directory (`setup-code`) of one of the nodes"),
    ("setup_done", "an operator already exists; sign in, or ask an owner to add you"),
    ("scan_expired", "the QR code is unknown or has expired; display a new code in the browser"),
    ("scans_limit", "too many QR code sign-ins are pending from your network; sign in with a password, or wait two minutes"),
    // Forms.
    ("form_forbidden", "you are not an editor of this form, or it no longer exists; ask a developer"),
    ("form_value_required", "`{label}` is required; fill it in"),
    ("form_field_missing", "the form has no field `{field}`; reload the page"),
    ("form_date_seconds", "`{label}` is stored in seconds, and this date would be read back as another; enter one from April 1973 to October 2286"),
    ("form_date_milliseconds", "`{label}` is stored in milliseconds, and this date would be read back as another; enter one before September 1969 or from May 1970 to 9999"),
    ("form_value_taken", "another row already has a value that must be unique; enter a different one"),
    ("form_value_taken", "another row has the same `{label}`; enter a different value"),
    ("form_row_invalid", "the row violates the collection's schema outside this form's fields; ask a developer to correct it"),
    ("form_row_missing", "the row no longer exists; reload the list"),
    ("form_row_changed", "someone else has changed these fields since you opened the row; reload it and repeat your change"),
    ("form_image_invalid", "cannot use the picture: {reason}; use a JPEG, PNG or WebP file, or a GIF or an animation of at most {limit} MiB"),
    // Environments and the cluster.
    ("environment_missing", "environment `{env}` does not exist"),
    ("restore_running", "a restore of environment `{env}` is running; wait until it has ended"),
    ("restore_payments_expired", "the restore is refused, because it would lose payments or refunds whose notices have expired after seven days ({count}, such as `{id}`); restore a copy with `--as NEW`, which lacks the later payments and refunds, and enter them from the merchant's bill before you take documents from it or it replaces `{env}`"),
    ("restore_payments_unrecorded", "the restore is refused, because it could lose {payments}; restore a copy with `--as NEW`, which lacks the later payments and refunds, and enter them from the merchant's bill before you take documents from it or it replaces `{env}`"),
    ("restore_locks_out", "the lost timeline has removed every owner, or changed the role or the password of each; add a new owner with `yunbase operator add NAME --role owner`, and repeat the restore"),
    ("repository_invalid", "the repository `{repository}` must be an absolute path on the nodes, or an s3:// URL"),
    ("no_majority", "this node cannot reach a majority of group {group}; use another node"),
    ("no_leader", "timed out waiting for a leader of group {group}; retry"),
    ("environment_moving", "environment `{env}` is moving to group {group}; retry when the move has finished"),
    ("environment_restoring", "environment `{env}` is being restored; finish the restore first"),
    ("node_leaving", "node {node} is being removed; retry when the removal has finished"),
    ("groups_node_unreachable", "node {node} is unreachable; start or remove it before adding groups"),
    ("groups_limit", "the number of groups must be between 1 and {limit}, not {count}; a node holds at most {replicas} replicas, and one request adds at most {added} groups"),
    ("last_node", "node {node} is the last node of the cluster and cannot be removed"),
];

/// The text of `message` for each `{name}` of `template`. A parameter ends at the first occurrence of the text that
/// follows it, except for the last one, which takes all that remains.
pub(super) fn parameters<'a>(template: &'static str, message: &'a str) -> Option<BTreeMap<&'static str, &'a str>> {
    let mut pieces = template.split('{').peekable();
    let mut rest = message.strip_prefix(pieces.next()?)?;
    let mut found = BTreeMap::new();
    while let Some(piece) = pieces.next() {
        let (name, after) = piece.split_once('}')?;
        let (value, remaining) = match pieces.peek() {
            Some(_) => rest.split_once(after)?,
            None => (rest.strip_suffix(after)?, ""),
        };
        found.insert(name, value);
        rest = remaining;
    }
    rest.is_empty().then_some(found)
}
