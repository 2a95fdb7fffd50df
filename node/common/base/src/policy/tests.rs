//! Tests of presets, overrides, the forms of values, and stored policies.

use super::names::*;
use super::*;

#[test]
fn the_open_preset_allows_everything_and_overrides_outlast_a_change_of_preset() {
    let mut policy = Policy::new(Preset::Open);
    for setting in SETTINGS {
        let is_open = policy.allows(setting.name) || policy.value(setting.name) == UNLIMITED;
        let closed = [APPSECRET, TRACE_PAYLOADS, COMPATIBILITY, FILES_URL, ENV_RESULT_BYTES];
        assert_eq!(is_open, !closed.contains(&setting.name), "{}", setting.name);
        let production = setting.value(Preset::Production);
        assert_eq!(normalized(setting.kind, production).unwrap(), production);
    }
    policy.set(SIGN_UP, "true").unwrap();
    policy.preset = Preset::Production;
    assert!(policy.allows(SIGN_UP) && !policy.allows(ANONYMOUS));
    assert_eq!(Policy::from(policy.record("demo")), policy);
    policy.unset(SIGN_UP).unwrap();
    assert!(!policy.allows(SIGN_UP));
}

#[test]
fn values_are_checked_and_sizes_take_units() {
    let mut policy = Policy::default();
    policy.set(USER_BYTES, "2 GiB").unwrap();
    assert_eq!(policy.limit(USER_BYTES), Some(2 << 30));
    let before = policy.clone();
    for (name, value) in [
        (USER_BYTES, "2GB"),
        (USER_BYTES, "-1"),
        (USER_BYTES, "99999999999TiB"),
        (USER_CALLS, "1MiB"),
        (ANONYMOUS_IDLE_DAYS, "00"),
        (SIGN_UP, "no"),
        ("invoke.", "true"),
        ("invoke.a", ""),
        ("signup", "false"),
    ] {
        let error = policy.set(name, value).unwrap_err();
        assert!(error.contains(&format!("`{name}`")), "{error}");
    }
    assert_eq!(policy, before);
}

#[test]
fn the_url_of_files_is_an_origin() {
    let mut policy = Policy::default();
    assert_eq!(policy.files_url(), None);
    policy.set(FILES_URL, "HTTPS://Img.example.com:8443/").unwrap();
    for bad in [
        "",
        "img.example.com",
        "ftp://a",
        "https://",
        "https://a/b",
        "https://a?b",
        "https://u@a",
        "https://a..b",
        "https://a:",
        "https://a:0",
        "https://a:65536",
        "https://a b",
    ] {
        assert!(policy.set(FILES_URL, bad).is_err(), "{bad}");
    }
    assert_eq!(policy.files_url(), Some("https://img.example.com:8443"));
    policy.set(FILES_URL, NO_URL).unwrap();
    assert_eq!(policy.files_url(), None);
}

#[test]
fn the_most_specific_invoke_rule_applies() {
    let mut policy = Policy::default();
    policy.set(INVOKE_DEFAULT, "false").unwrap();
    assert_eq!(policy.invoke_rule("a", true), (INVOKE_DEFAULT, "false"));
    policy.preset = Preset::Production;
    assert_eq!(policy.invoke_rule("a", true), (INVOKE_TRIGGERED, "false"));
    policy.set("invoke.a", "true").unwrap();
    assert_eq!(policy.invoke_rule("a", true), ("invoke.a", "true"));
}

#[test]
fn compatibility_is_only_checked() {
    let mut policy = Policy::new(Preset::Production);
    for release in ["0.6", "0.7", "0.8"] {
        policy.set(COMPATIBILITY, release).unwrap();
    }
    for bad in ["", "none", "0.5", "0.6.0", "99.0", "latest"] {
        assert!(policy.set(COMPATIBILITY, bad).is_err(), "{bad}");
    }
    assert!(policy.unset(COMPATIBILITY).is_err());
    assert_eq!(policy.record("demo").overrides, [(COMPATIBILITY.to_owned(), "0.6".to_owned())]);

    let mut unconverted = Policy::default();
    unconverted.set(COMPATIBILITY, "0.6").unwrap();
    assert!(!unconverted.is_converted());
}

#[test]
fn a_list_of_callers_has_one_stored_form() {
    let mut policy = Policy::default();
    policy.set("callers.paid", "pay, @users:any-event,pay").unwrap();
    let list = policy.callers("paid").unwrap();
    assert_eq!(list.0, "@users:any-event,pay");
    assert!(list.admits(callers::USERS) && list.admits("pay"));
    assert!(!list.admits("pa") && !list.admits(callers::WECHAT));
    assert_eq!(
        callers::declaration("paid", list.entries().chain([callers::USERS])),
        r#""paid": {"callers": ["@users:any-event", "pay"]}"#
    );
    for bad in ["", "a,", "@user", "@none,a", "a b", r#"["a"]"#] {
        assert!(policy.set("callers.paid", bad).is_err(), "{bad}");
    }
    policy.set("callers.paid", callers::NONE).unwrap();
    assert_eq!(policy.callers("paid").unwrap().entries().count(), 0);
    assert_eq!(policy.callers("pay"), None);
}

fn stored(overrides: &[(&str, &str)]) -> Policy {
    let overrides = overrides.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
    PolicyRecord { overrides, ..PolicyRecord::default() }.into()
}

#[test]
fn a_stored_policy_keeps_its_choices_before_and_after_the_conversion() {
    let (former, present) = (["false", "false", UNLIMITED], ["true", "true", "4294967296"]);
    for (overrides, is_converted, is_strict, choices) in [
        (&[][..], false, false, former),
        (&[(COMPATIBILITY, "none"), ("strict_callbacks", "true")], false, true, former),
        (&[(SHARED_WORKERS, "true"), (ENV_RESULT_BYTES, "7")], false, false, ["true", "false", "7"]),
        (&[(COMPATIBILITY, "0.5")], false, true, present),
        (&[(COMPATIBILITY, "0.5"), ("strict_callbacks", "false")], false, false, present),
        (&[(COMPATIBILITY, "0.6"), ("hold_connections", "false")], true, false, present),
    ] {
        let policy = stored(overrides);
        assert_eq!((policy.is_converted(), policy.has_strict_callbacks()), (is_converted, is_strict), "{overrides:?}");
        // A backup stores it again, possibly before the conversion.
        assert_eq!(Policy::from(policy.record("demo")), policy, "{overrides:?}");
        let converted = Policy::from(policy.clone().converted(BTreeMap::new()).record("demo"));
        assert!(converted.is_converted() && converted.preset == Preset::Open);
        assert!(converted.overrides().keys().all(|name| kind_of(name).is_ok()), "{overrides:?}");
        for policy in [policy, converted] {
            assert_eq!([SHARED_WORKERS, AUTO_INDEXES, ENV_RESULT_BYTES].map(|name| policy.value(name)), choices);
        }
    }
}

#[test]
fn a_removed_switch_is_refused_with_what_replaces_it() {
    for name in ["hold_connections", "prefix_redirects", "strict_callbacks", "infer_csv_types"] {
        let error = Policy::new(Preset::Production).set(name, "true").unwrap_err();
        assert!(error.contains(&format!("`{name}` no longer exists")), "{error}");
    }
}

#[test]
fn a_converted_list_is_unconfirmed_until_the_owner_sets_or_unsets_it() {
    let names = Vec::from_iter((0..=OVERRIDES_MAX).map(|number| format!("f{number}")));
    let lists = names.iter().map(|name| (name.clone(), callers::WECHAT.to_owned()));
    let converted = Policy::from(Policy::default().converted(lists.collect()).record("demo"));
    assert_eq!((converted.lists().count(), converted.unconfirmed().len()), (names.len(), names.len()));

    let mut present = converted.clone();
    present.set("callers.f0", callers::WECHAT).unwrap();
    present.unset("callers.f1").unwrap();
    let is_unconfirmed = |policy: &Policy| ["f0", "f1", "f2"].map(|name| policy.unconfirmed().contains(name));
    assert_eq!(is_unconfirmed(&present), [false, false, true]);
    assert_eq!(is_unconfirmed(&converted.with_lists_of(&present)), [false, true, true]);
}

#[test]
fn a_function_serves_wechat_through_the_lists_of_its_callers() {
    let mut policy = Policy::new(Preset::Production);
    for (function, list) in [("paid", "@wechat"), ("topUp", "paid,log"), ("log", "topUp"), ("cart", "@users,cart")] {
        policy.set(&callers::setting(function), list).unwrap();
    }
    let served = ["paid", "topUp", "log", "cart", "other"].map(|function| policy.serves_wechat(function));
    assert_eq!(served, [true, true, true, false, false]);
}

#[test]
fn older_code_gets_only_the_callers_that_it_was_written_for() {
    for (list, earlier, expected) in [
        ("@users,@wechat", Some("@wechat"), "@wechat"),
        ("@users:any-event,@wechat", Some("@users"), "@users,@wechat"),
        ("@users:any-event", Some("@users:any-event"), "@users:any-event"),
        ("@users:any-event,paid", None, "@users,paid"),
        ("paid,relay", Some("paid"), "paid"),
        ("@users", Some("@none"), "@none"),
        ("@wechat", Some("@users,@wechat"), "@wechat"),
    ] {
        assert_eq!(callers::without_additions(Callers(list), earlier.map(Callers)), expected, "{list} {earlier:?}");
    }
}

#[test]
fn a_lost_timeline_narrows_the_lists_of_callers_and_opens_none() {
    let policy = |settings: &[(&str, &str)]| {
        let mut policy = Policy::new(Preset::Production);
        for (name, value) in settings {
            policy.set(name, value).unwrap();
        }
        policy
    };
    let present = policy(&[("callers.pay", "@users,@wechat"), ("callers.stock", "pay"), ("callers.newer", "pay")]);
    let restored = policy(&[("callers.report", "pay")]);
    let lost = policy(&[
        ("callers.pay", "@wechat"),
        ("callers.stock", "@users,pay"),
        ("callers.report", "@users,pay"),
        (OUTSIDE_CALLS, "false"),
    ]);
    let result = present.with_revocations_of(&lost, &restored);
    let lists: Vec<_> = result.lists().map(|(function, list)| (function, list.0)).collect();
    assert_eq!(lists, [("newer", "pay"), ("pay", "@wechat"), ("report", "pay"), ("stock", "pay")]);
    assert!(!result.allows(OUTSIDE_CALLS));
}
