//! Addresses as people type them, and as js-sdk passes them on.

use super::*;

fn parsed(text: &str) -> Contact {
    Contact::parse(text).expect(text)
}

#[test]
fn every_spelling_gives_the_same_contact() {
    for text in [
        "13800000001",
        "+86 13800000001",
        "+8613800000001",
        " 138-0000 0001",
        "+86 013800000001",
        "0013800000001",
        "+8 613800000001",
        "\u{202d}138 0000 0001\u{202c}",
        "１３８００００００ ０１",
        "138\u{a0}0000\u{2011}0001",
        "8613800000001",
        "008613800000001",
        "(+86)13800000001",
        "（＋８６）13800000001",
    ] {
        for added in ["", "+86 ", "+86 +86 "] {
            assert_eq!(parsed(&format!("{added}{text}")).to_string(), "+86 13800000001");
        }
    }
    for (text, expected) in [
        ("+85261230000", "+852 61230000"),
        ("+85 261230000", "+852 61230000"),
        ("+852 061230000", "+852 61230000"),
        ("+86 0085261230000", "+852 61230000"),
        ("+86 +86 (+852) 6123 0000", "+852 61230000"),
        ("+12 025550173", "+1 2025550173"),
        ("+12 684641234", "+1 2684641234"),
        ("+38 0501234567", "+380 501234567"),
        ("+88 60912345678", "+886 912345678"),
        ("+44 (0)7700 900123", "+44 7700900123"),
        ("+225 000701234567", "+225 0701234567"),
        ("+999 1234567", "+999 1234567"),
        (" Ann+a@Example.COM ", "ann+a@example.com"),
        ("\u{200b}Ｂ＠example。com\u{a0}", "b@example.com"),
    ] {
        assert_eq!(parsed(text).to_string(), expected);
        assert_eq!(parsed(expected), parsed(text));
    }
}

#[test]
fn other_text_is_refused() {
    for text in [
        "",
        "+",
        "138",
        "85261230000",
        "+86 1380000000",
        "00861380000000",
        "+852 +86 13800000001",
        "1380000000²",
        "tel13800000001",
        "13800000001,2",
        "+9991234567",
        "a@b",
        "a@b.c\r\nBcc: d@e.f",
        "a,b@c.d",
        "a，b@c.d",
        "a b@c.d",
        "a＠b@c.d",
        "<a@b.c>",
        "a..b@c.d",
        "\u{212a}im@c.d",
        "\u{131}an@c.d",
    ] {
        assert!(Contact::parse(text).is_err(), "{text}");
    }
}

#[test]
fn two_valid_numbers_never_share_an_identity() {
    let (fixed, mobile) = (parsed("+39 0331234567"), parsed("+39 331234567"));
    assert_ne!(fixed.id(), mobile.id());
    assert_eq!((fixed.legacy_id(), mobile.legacy_id()), (None, None));
    let (valid, short) = (parsed("+225 0701234567"), parsed("+225 701234567"));
    assert_eq!((valid.legacy_id(), short.legacy_id()), (Some(short.id()), None));
    assert_eq!(valid.limit_key(), short.limit_key());
}
