//! Tests of the WXML conversion. The system tests compile and render its results with WeChat's compiler.

use crate::testing::{Project, places};

const DECLARATION: &str = r#"<wxs module="yunbase" src="./wx-cloud.wxs"/>"#;
const IMAGE: &str = r#"<image src="{{a}}"/>"#;
const CONVERTED: &str = r#"<image src="{{yunbase.url(a, yunbaseFiles)}}"/>"#;

fn converted(markup: &str) -> String {
    let project = Project::with(&[("a.wxml", markup)]);
    assert_eq!(places(&project.migrate()), [""; 0], "{markup}");
    project.read("a.wxml")
}

#[test]
fn values_that_may_be_ids_are_wrapped() {
    for (before, after) in [
        (r#""cloud://e.b/图.png""#, r#""{{yunbase.url('cloud://e.b/图.png', yunbaseFiles)}}""#),
        (r#"'cloud://e.b/a'"#, r#"'{{yunbase.url("cloud://e.b/a", yunbaseFiles)}}'"#),
        (r#""{{ a.b[0] }} ""#, r#""{{ yunbase.url(a.b[0], yunbaseFiles) }} ""#),
        (r#"'{{a>1?b:"/}}.png"}}'"#, r#"'{{yunbase.url(a>1?b:"/}}.png", yunbaseFiles)}}'"#),
        (r#""{{a||\"x\"}}""#, r#""{{yunbase.url(a||\"x\", yunbaseFiles)}}""#),
        (r#""{{''+a}}""#, r#""{{yunbase.url(''+a, yunbaseFiles)}}""#),
        (r#""{{a}}/x.png""#, r#""{{yunbase.url((a === undefined ? '' : a) + '/x.png', yunbaseFiles)}}""#),
        (
            r#""cloud://e.b/{{n+1}}""#,
            r#""{{yunbase.url('cloud://e.b/' + ((n+1) === undefined ? '' : (n+1)), yunbaseFiles)}}""#,
        ),
    ] {
        assert_eq!(converted(&format!("<image src={before}/>")), format!("<image src={after}/>\n{DECLARATION}"));
    }
}

#[test]
fn everything_else_is_left_alone() {
    for markup in [
        r#"<image src="/a.png"/><image src="/icons/{{n}}.png"/><image src="https://{{host}}/a"/><image src=""/><image src/>"#,
        r#"<image src="{{on ? '/a.png' : n > 1 ? '' : ('/b' + n)}}"/><image src="{{on ? '/a' : '/b'}}.png"/>"#,
        r#"<web-view src="{{a}}"/><image data-src="{{a}}"/><!-- <image src="{{a}}"/> -->"#,
        r#"<wxs module="m">var a = 1 < 2, b = '<image src="{{a}}"/>';</wxs>{{a < b ? '<image src="{{a}}"/>' : ''}}"#,
        r#"<template name="t"><view/></template><template is="t" data="{{a}}"/>"#,
    ] {
        assert_eq!(converted(markup), markup);
    }
}

#[test]
fn all_media_attributes_are_converted_and_line_endings_stay() {
    let before = "\u{feff}<video\r\n  src = '@' controls poster='@'></video>\r\n<audio src='@'/><cover-image src='@'/><van-image src='@'/>\r\n";
    let after = before.replace('@', "{{yunbase.url(a, yunbaseFiles)}}") + DECLARATION + "\r\n";
    assert_eq!(converted(&before.replace('@', "{{a}}")), after);
}

#[test]
fn a_missing_quote_that_the_compiler_accepts_does_not_stop_the_conversion() {
    let typos = r#"<view class=pic"><view id= class="b"/></view>"#;
    let expected = format!("{typos}{CONVERTED}\n{DECLARATION}");
    assert_eq!(converted(&format!("{typos}{IMAGE}")), expected);
}

#[test]
fn templates_receive_the_data_through_every_level() {
    let project = Project::with(&[
        (
            "t/inner.wxml",
            &format!(r#"<template name="inner">{IMAGE}</template><template name="plain"><view/></template>"#),
        ),
        (
            "t/outer.wxml",
            r#"<import src="inner"/><template name="outer"><template is="inner" data="{{...item}}"></template><template is="plain"/></template>"#,
        ),
        (
            "a.wxml",
            r#"<import src="/t/outer.wxml"/><template is='outer'/><template is="{{name}}" data="{{ item: a }}"/>"#,
        ),
        ("b.wxml", r#"<template name="inner"><view/></template><template is="inner"/>"#),
    ]);
    project.migrate();
    assert!(project.read("t/inner.wxml").ends_with(r#"src="../wx-cloud.wxs"/>"#));
    assert!(
        project
            .read("t/outer.wxml")
            .ends_with(r#"data="{{yunbaseFiles, ...item}}"></template><template is="plain"/></template>"#)
    );
    assert!(project.read("a.wxml").ends_with(
        r#"<template is='outer' data='{{yunbaseFiles}}'/><template is="{{name}}" data="{{ yunbaseFiles, item: a }}"/>"#
    ));
    assert!(!project.read("b.wxml").contains("yunbase"));
}

#[test]
fn a_file_that_includes_a_converted_one_declares_the_module() {
    let page = r#"<template name="t"><include src="b.wxml"/></template><template is="t" data="{{a}}"/>"#;
    let project = Project::with(&[("a.wxml", page), ("b.wxml", r#"<include src="./c"/>"#), ("c.wxml", IMAGE)]);
    project.migrate();
    assert_eq!(project.read("a.wxml"), format!("{}\n{DECLARATION}", page.replace("{{a}}", "{{yunbaseFiles, a}}")));
    assert!(project.read("b.wxml").ends_with(DECLARATION));
}

#[test]
fn the_module_name_hides_nothing() {
    for other in [
        "{{yunbase.title}}",
        "<template is='t' data='{{...yunbase}}'/>",
        "<wxs module='yunbase' src='mine.wxs'/>",
        "<a wx:for='{{l}}' wx:for-item='yunbase'/>",
    ] {
        let project = Project::with(&[("a.wxml", IMAGE), ("b.wxml", other)]);
        project.migrate();
        assert!(
            project.read("a.wxml").contains("{{yunbase2.url(a, yunbaseFiles)}}\"/>\n<wxs module=\"yunbase2\""),
            "{other}"
        );
    }
    assert!(converted(&format!("{IMAGE}{{{{item.yunbase}}}}")).starts_with(CONVERTED));
}

#[test]
fn libraries_are_converted_and_a_moved_file_is_repaired() {
    let library = "miniprogram_npm/@vant/weapp/image/index.wxml";
    let project = Project::with(&[
        (library, IMAGE),
        ("node_modules/x/index.wxml", IMAGE),
        ("moved/a.wxml", &format!("{DECLARATION}{CONVERTED}")),
    ]);
    assert!(project.migrate().configure.iter().any(|step| step.topic == "npm"));
    assert!(project.read(library).ends_with(r#"src="../../../../wx-cloud.wxs"/>"#));
    assert_eq!(project.read("node_modules/x/index.wxml"), IMAGE);
    assert_eq!(project.read("moved/a.wxml"), format!("{}{CONVERTED}", DECLARATION.replace("./", "../")));
}

#[test]
fn what_cannot_be_converted_is_reported_by_line() {
    let broken = format!("{IMAGE}\n<view a=\"{{{{b\">");
    let project = Project::with(&[
        (
            "a.wxml",
            "<image src=\"cloud://e.b/it's\"/>\n<view style=\"{{'background:url(' + a + ')'}}\"/>\n<rich-text nodes=\"{{n}}\"/>",
        ),
        ("b.wxml", &broken),
    ]);
    project.write("c.wxml", b"<view>\xd6\xd0</view>");
    let expected = ["a.wxml:1 view", "a.wxml:2 view", "a.wxml:3 view", "b.wxml:2 view", "c.wxml:0 skipped"];
    assert_eq!(places(&project.migrate()), expected);
    assert_eq!(project.read("b.wxml"), broken);
}

#[test]
fn a_file_cut_off_anywhere_is_handled() {
    let markup = "<!--注--><wxs module='m'>1</wxs><template name=\"t\"><image src=\"{{a?'图\\'':b}}/x\"/></template>{{'}}'}}<template is=\"t\" data=\"{{a}}\"/>";
    let cuts = markup.char_indices().map(|(at, _)| (format!("{at}.wxml"), &markup[..at]));
    let cuts: Vec<_> = cuts.collect();
    let files: Vec<_> = cuts.iter().map(|(name, text)| (&**name, *text)).collect();
    assert!(!Project::with(&files).migrate().findings.is_empty());
}

#[test]
fn the_urls_of_a_style_are_wrapped() {
    for (style, before, argument) in [
        ("background-image: url(@)", "{{a}}", "a"),
        ("top:{{图}}px;background:URL( '@' ),url(/{{b}}),url(@)", "{{(a||')')}}", "(a||')')"),
        (r#"background:url(\"@\")"#, "cloud://e.b/A(1)", "'cloud://e.b/A(1)'"),
    ] {
        let view = |value: &str| format!("<view style=\"{}\"/>", style.replace('@', value));
        let after = view(&format!("{{{{yunbase.url({argument}, yunbaseFiles)}}}}"));
        assert_eq!(converted(&view(before)), format!("{after}\n{DECLARATION}"));
    }
    let plain = r#"<view style="{{a}};background:url(https://{{b}}),url("/>"#;
    assert_eq!(converted(plain), plain);
}
