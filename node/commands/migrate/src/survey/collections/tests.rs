//! Tests of the advice on rules, of `createCollection` and of `orderBy`.

use serde_json::{Value, json};

use crate::testing::{Project, places};

const INIT: (&str, &str) = ("app.js", "wx.cloud.init({ env: 'old' })");
const FUNCTION: &str = "cloudfunctions/f/index.js";

fn collections(project: &Project) -> Value {
    let file: Value = serde_json::from_str(&project.read("yunbase.json")).unwrap();
    file["collections"].clone()
}

fn declared(project: &Project) -> Vec<String> {
    let collections = collections(project);
    let names = collections.as_object().into_iter().flatten();
    names.map(|(name, _)| name.clone()).collect()
}

#[test]
fn collections_that_pages_use_without_rules_get_a_line_to_add() {
    let page = "db.collection('goods').where({}).get()
        const todos = db.collection('todos'); todos.add({}); todos.doc(id).get()
        db.collection('orders').get(); db.collection('ruled').get()
        db.collection('ruled').aggregate().lookup({ from: 'shops' }).end()";
    let function =
        "db.collection('orders').add({ data: { _openid } }); db.collection('logs').get()";
    let file = r#"{"collections": {"ruled": {"rules": "READONLY"}}}"#;
    let project = Project::with(&[
        INIT,
        ("a.js", page),
        (FUNCTION, function),
        ("yunbase.json", file),
    ]);
    let report = project.migrate();
    let lines = report.without_rules.iter();
    let lines: Vec<_> = lines
        .map(|it| format!("{}:{} {}", it.file, it.line, it.add))
        .collect();
    let expected = [
        r#"a.js:1 "goods": {"rules": "ADMINWRITE"}"#,
        r#"a.js:3 "orders": {}"#,
        r#"a.js:4 "shops": {}"#,
        r#"a.js:2 "todos": {"rules": "PRIVATE"}"#,
    ];
    assert_eq!(lines, expected);
    assert!(
        report.without_rules[0]
            .reason
            .contains("PRIVATE gives empty lists")
    );
}

#[test]
fn a_collection_that_is_filled_only_on_creation_is_left_to_its_function() {
    let (create, add) = ("db.createCollection('a')", "db.collection('a').add({})");
    for code in [
        format!("try {{ await {create}; await {add} }} catch {{}}"),
        format!("{create}.then(() => {add}).catch(ignore)"),
        format!("const fill = () => {add}; try {{ await {create}; await fill() }} catch {{}}"),
    ] {
        let code = format!("{code}; db.collection('b')");
        let project = Project::with(&[(FUNCTION, &code)]);
        assert_eq!(
            places(&project.migrate()),
            [format!("{FUNCTION}:1 seed")],
            "{code}"
        );
        assert_eq!(declared(&project), ["b"]);

        project.write("yunbase.json", r#"{"collections": {"a": {}, "b": {}}}"#);
        assert!(project.migrate().findings.is_empty());
    }
    for code in [
        format!("try {{ await {create} }} catch {{}} await {add}"),
        format!("await {create}.catch(ignore); await {add}"),
        "for (const name of ['a']) await db.createCollection(name)".to_owned(),
    ] {
        let project = Project::with(&[(FUNCTION, &code)]);
        assert!(project.migrate().findings.is_empty(), "{code}");
        assert_eq!(declared(&project), ["a"]);
    }
}

#[test]
fn names_that_pages_send_to_a_function_are_declared_and_the_place_is_still_reported() {
    let page = "wx.cloud.callFunction({ name: 'f', data: { collection: 'a', action: 'other' } })";
    let function = "exports.main = ({ collection }) => db.collection(collection)";
    let project = Project::with(&[INIT, ("a.js", page), (FUNCTION, function)]);
    assert_eq!(
        places(&project.migrate()),
        [format!("{FUNCTION}:1 collection")]
    );
    assert_eq!(declared(&project), ["a"]);
}

#[test]
fn a_misspelled_direction_is_reported() {
    let page = "db.collection('notes')\n.orderBy('created', 'acs').get()
        db.collection('notes').orderBy('a', up ? 'asc' : 'DESC').orderBy('b', chosen); _.orderBy(list, 'name')";
    let report = Project::with(&[INIT, ("a.js", page)]).migrate();
    assert_eq!(places(&report), ["a.js:2 order"]);
    assert!(report.findings[0].message.starts_with("acs: "));
}

/// The rules that are suggested for the collection `name`, which the code has as `c`.
fn suggested(name: &str, page: &str, function: &str) -> Value {
    let start = format!("const c = db.collection('{name}');");
    let (page, function) = (
        format!("{start} {page}"),
        format!("{start} const {{ OPENID }} = cloud.getWXContext(); {function}"),
    );
    let report = Project::with(&[INIT, ("a.js", &page), (FUNCTION, &function)]).migrate();
    let line: Value =
        serde_json::from_str(&format!("{{{}}}", report.without_rules[0].add)).unwrap();
    let rules = line[name]["rules"].clone();
    assert_eq!(
        report.without_rules[0].rules.clone().unwrap_or_default(),
        rules
    );
    rules
}

#[test]
fn documents_that_are_tied_to_an_openid_get_a_custom_rule() {
    let add = "c.add({ data: { buyer: OPENID, phone } })";
    for (page, function, read) in [
        (
            "c.where({ buyer: me }).get()",
            add,
            "doc.buyer == auth.openid",
        ),
        ("c.doc(id).get()", add, "doc.buyer == auth.openid"),
        (
            "const { openid: id } = app.globalData; c.where({ kehu: id, state }).get()",
            "",
            "doc.kehu == auth.openid",
        ),
        (
            "c.where({ 'by.id': '{openid}' }).get()",
            "",
            "doc.by.id == auth.openid",
        ),
        (
            "c.where({ a: me }).get()",
            "c.add({ data: { a: OPENID, b: event.openid } })",
            "doc.a == auth.openid",
        ),
        (
            "c.doc(me).get()",
            "c.doc(OPENID).set({ data })",
            "doc._id == auth.openid",
        ),
        (
            "c.where({ team: me }).get()",
            "c.add({ team: [OPENID] })",
            "auth.openid in doc.team",
        ),
    ] {
        assert_eq!(
            suggested("things", page, function),
            json!({ "read": read, "write": false }),
            "{page}"
        );
    }
    let own = "doc._openid == auth.openid";
    for (filter, read) in [
        ("{ to: openid }", format!("{own} || doc.to == auth.openid")),
        (
            "_.or([{ to: openid }, { from: openid }])",
            format!("{own} || doc.from == auth.openid || doc.to == auth.openid"),
        ),
    ] {
        let page = format!("c.add({{ data: {{ from, to }} }}); c.where({filter}).get()");
        assert_eq!(
            suggested("mail", &page, ""),
            json!({ "read": read, "write": own })
        );
    }
}

#[test]
fn nothing_that_may_be_personal_is_published() {
    for (name, page, function) in [
        ("users", "c.get()", ""),
        ("coupons", "c.where({ code: e.code }).get()", ""),
        ("salaries", "c.count()", ""),
        ("settings", "c.doc('banner').get()", ""),
        ("things", "c.get()", "c.add({ data: event })"),
        (
            "things",
            "c.get()",
            "c.add({ data: { a: OPENID, b: event.openid } })",
        ),
        (
            "things",
            "c.get()",
            "c.doc(id).update({ data: { info: { phoneNumber } } })",
        ),
        ("things", "c.where({ name, password }).count()", ""),
        ("things", "c.where({ userId }).get()", ""),
    ] {
        assert_eq!(
            suggested(name, page, function),
            Value::Null,
            "{page} {function}"
        );
    }
    let sell = "c.doc(id).update({ data: { stock: _.inc(-1) } })";
    assert_eq!(
        suggested(
            "goods",
            "c.where(category ? { category } : { sale: true }).get()",
            sell
        ),
        "ADMINWRITE"
    );
}

#[test]
fn the_rules_of_cloudbaserc_are_taken_over() {
    let rule = json!({ "read": "doc.buyer == auth.openid" });
    let list = json!([
        { "collectionName": "a", "aclTag": "ADMINONLY" },
        { "collectionName": "b", "aclTag": "CUSTOM", "aclRule": rule },
        { "collectionName": "c", "aclTag": "CUSTOM", "aclRule": { "read": "doc.(" } },
        { "collectionName": "d", "aclTag": "READONLY" },
    ]);
    let plugin =
        json!({ "use": "@cloudbase/framework-plugin-database", "inputs": { "collections": list } });
    for cloudbaserc in [
        json!({ "databases": list }),
        json!({ "framework": { "plugins": { "db": plugin } } }),
    ] {
        let project = Project::with(&[
            INIT,
            ("a.js", "db.collection('a').get()"),
            ("cloudbaserc.json", &cloudbaserc.to_string()),
            (
                "yunbase.json",
                r#"{"collections": {"a": {}, "d": {"rules": "PRIVATE"}}}"#,
            ),
        ]);
        let report = project.migrate();
        assert!(report.without_rules.is_empty());
        assert_eq!(
            places(&report),
            ["a.js:1 query", "cloudbaserc.json:0 collection"]
        );
        let closed = json!({ "rules": "ADMINONLY" });
        let expected = json!({ "a": closed, "b": { "rules": rule }, "c": closed, "d": { "rules": "PRIVATE" } });
        assert_eq!(collections(&project), expected);
    }
}

#[test]
fn a_collection_is_closed_if_only_functions_can_use_it() {
    let function = (
        FUNCTION,
        "db.collection('sessions').add({ data: { token } })",
    );
    let project = Project::with(&[INIT, function]);
    assert!(
        project
            .migrate()
            .access
            .iter()
            .any(|it| it.reason.contains("Only functions use these collections"))
    );
    assert_eq!(
        collections(&project),
        json!({ "sessions": { "rules": "ADMINONLY" } })
    );

    for other in [
        ("a.js", "db.collection(chosen).get()"),
        ("a.js", "library.list('sessions')"),
        ("a.js", "not parsed ("),
        (
            "admin/index.html",
            "<script src='cloudbase.full.js'></script><script>list('sessions')</script>",
        ),
        ("yunbase.json", r#"{"collections": {"sessions": {}}}"#),
    ] {
        let project = Project::with(&[INIT, function, other]);
        project.migrate();
        assert_eq!(
            collections(&project),
            json!({ "sessions": {} }),
            "{other:?}"
        );
    }
}

#[test]
fn private_is_suggested_only_if_documents_get_an_owner() {
    let seats = "c.add({ data: { seats: [{ by: OPENID }] } })";
    assert_eq!(suggested("games", "c.doc(id).get()", seats), Value::Null);
    let add = "c.add({ data: { title } });";
    for page in [
        "c.doc(id).watch({})",
        "c.where({ _openid }).get()",
        "c.doc(id).remove()",
    ] {
        assert_eq!(suggested("games", page, add), Value::Null, "{page}");
        assert_eq!(
            suggested("games", page, "c.add({ data: { _openid: OPENID } })"),
            "PRIVATE"
        );
        assert_eq!(suggested("games", &format!("{add} {page}"), ""), "PRIVATE");
    }
}

#[test]
fn a_collection_of_functions_that_stays_open_is_named_until_it_has_rules() {
    let project = Project::with(&[
        INIT,
        ("a.js", "show('basket')"),
        (FUNCTION, "db.collection('basket').get()"),
    ]);
    let line = r#"close them in `collections`: "basket": {"rules": "ADMINONLY"}"#;
    let is_named = || {
        project
            .migrate()
            .configure
            .iter()
            .any(|it| it.message.contains(line))
    };
    assert!(is_named());
    assert!(is_named());
    project.write(
        "yunbase.json",
        r#"{"collections": {"basket": {"rules": "PRIVATE"}}}"#,
    );
    assert!(!is_named());
}
