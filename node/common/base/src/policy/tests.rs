//! Tests of presets, compatibility, overrides and the forms of values.

use super::names::*;
use super::*;

#[test]
fn the_open_preset_allows_everything_and_overrides_outlast_a_change_of_preset() {
    let mut policy = Policy::default();
    for setting in SETTINGS {
        let is_open = policy.allows(setting.name) || policy.value(setting.name) == UNLIMITED;
        assert_eq!(
            is_open,
            ![
                APPSECRET,
                TRACE_PAYLOADS,
                SHARED_WORKERS,
                HOLD_CONNECTIONS,
                AUTO_INDEXES,
                STRICT_CALLBACKS,
                COMPATIBILITY,
                FILES_URL
            ]
            .contains(&setting.name)
                && !IMPLIED_SWITCHES.contains(&setting.name)
        );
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
fn only_level_3_implies_switches_and_an_override_wins() {
    let mut policy = Policy::default();
    policy.set(INFER_CSV_TYPES, "false").unwrap();
    for (level, origin, is_on) in
        [(None, "", false), (None, "a", true), (Some(2), "a", false), (Some(3), "a", true), (Some(4), "a", false)]
    {
        let restored = Policy::from_backup(policy.record("demo"), level, origin);
        assert_eq!(restored.allows_at(4, PREFIX_REDIRECTS), is_on, "{level:?}");
        assert!(!restored.allows_at(3, INFER_CSV_TYPES));
    }
    assert!(!policy.allows_at(3, SHARED_WORKERS));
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
fn compatibility_supplies_defaults_between_the_preset_and_the_overrides() {
    let mut released = Policy::default();
    for name in [SHARED_WORKERS, AUTO_INDEXES, PREFIX_REDIRECTS, STRICT_CALLBACKS, HOLD_CONNECTIONS] {
        released.set(name, "true").unwrap();
    }
    released.set(ENV_RESULT_BYTES, "4GiB").unwrap();
    assert_eq!(released.compatibility(), Compatibility::Unset);
    for value in ["0.5", "0.6"] {
        let mut policy = Policy::default();
        policy.set(COMPATIBILITY, value).unwrap();
        assert_eq!(policy.compatibility().as_str(), value);
        for Setting { name, .. } in SETTINGS.iter().filter(|one| one.name != COMPATIBILITY) {
            assert_eq!(policy.value(name), released.value(name), "{name} at {value}");
        }
        policy.set(SHARED_WORKERS, "false").unwrap();
        assert!(!policy.allows(SHARED_WORKERS));
        policy.unset(COMPATIBILITY).unwrap();
        assert!(!policy.allows(AUTO_INDEXES));
    }
    for bad in ["", "0.4", "0.6.0", "99.0", "latest"] {
        assert!(released.set(COMPATIBILITY, bad).is_err(), "{bad}");
    }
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

#[test]
fn earlier_nodes_get_switches_and_nothing_that_they_would_ignore() {
    let with = |name, value| {
        let mut policy = Policy::default();
        policy.set(name, value).unwrap();
        policy
    };
    let newest = with(COMPATIBILITY, "0.6");
    assert_eq!(newest.clone().at_level(DECLARATIONS_LEVEL), newest);
    let expanded = with(COMPATIBILITY, "0.5").for_nodes_at(4).unwrap();
    assert_eq!(expanded.overrides()[STRICT_CALLBACKS], "true");
    for policy in [with(COMPATIBILITY, "0.6"), with("callers.paid", "@wechat")] {
        assert!(policy.clone().for_nodes_at(4).is_err());
        assert_eq!(policy.clone().for_nodes_at(5), Ok(policy));
    }
}
