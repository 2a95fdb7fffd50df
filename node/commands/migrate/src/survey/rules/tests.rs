//! Tests of the check of rules against the requests of pages.

use serde_json::json;

use super::Verdict::{self, Admitted, Closed, Limited, Refused, Sometimes, Unknown};
use crate::presets::MODES;
use crate::testing::{Project, places};

const START: &str = "const db = wx.cloud.database(), _ = db.command;";
const BY_OPENID: &str = "doc.openid == auth.openid";

fn project(page: &str, function: &str) -> Project {
    Project::with(&[("a.js", &[START, page].concat()), ("cloudfunctions/f/index.js", function)])
}

/// For each collection, the lines that may fail while it has no rules.
fn limits(page: &str) -> Vec<Vec<(usize, Verdict)>> {
    let collections = project(page, "").migrate().without_rules.into_iter();
    let limits = collections.map(|collection| {
        let named = collection.refused.into_iter().map(|named| {
            let mut verdicts = [Limited, Unknown, Sometimes, Refused, Closed].into_iter();
            let verdict = verdicts.find(|it| it.reason().as_ref() == Some(&named.reason));
            (named.line, verdict.unwrap())
        });
        named.collect()
    });
    limits.collect()
}

/// The findings after the owner has chosen `mode` for the only collection, for which nothing may be recommended.
fn after_choosing(mode: &str, page: &str, function: &str) -> Vec<String> {
    let project = project(page, function);
    let mut offers = project.migrate().edits;
    assert!(offers.iter().all(|it| !it.recommended));
    offers.retain(|it| it.edit.path[0] == "collections");
    assert!(offers.iter().map(|it| it.edit.value()).eq(MODES));
    offers.retain(|it| it.edit.value() == mode);
    let mut report = project.apply(&[offers[0].edit.id()]).unwrap();
    assert!(report.without_rules.is_empty());
    report.findings.retain(|it| it.kind == "query");
    places(&report)
}

/// Checks what is reported for each line of code, in which `c` is a collection with this rule.
fn assert_reported(rule: &str, lines: &[(&str, Verdict)]) {
    let code: Vec<_> = lines.iter().map(|(code, _)| format!("{{ {code} }}")).collect();
    let project = project(&format!("const c = db.collection('c'); {}", code.join("\n")), "");
    let file = json!({ "collections": { "c": { "rules": { "read": rule, "write": rule } } } });
    project.write("yunbase.json", file.to_string());
    let findings = project.migrate().findings;
    for (line, (code, verdict)) in (1..).zip(lines) {
        let found = findings.iter().find(|it| it.kind == "query" && it.line == Some(line));
        let expected = verdict.reason().filter(|_| *verdict > Unknown);
        assert_eq!(found.map(|it| it.message.to_string()), expected.map(|it| format!("c: {it}")), "{code}");
    }
}

#[test]
fn a_list_by_a_field_named_openid_gets_no_custom_rule() {
    let page = "const c = db.collection('addresses')
        Page({ save(form) { c.add({ data: form }) }, list(openid) { c.where({ openid }).get() }, onShow() { this.list() } })";
    assert_eq!(after_choosing("PRIVATE", page, ""), [""; 0]);
}

#[test]
fn no_preset_is_suggested_for_likes_and_the_chosen_one_is_checked() {
    let page = "\ndb.collection('posts').doc(id).update({ data: { likes: _.inc(1) } })";
    let function = "exports.main = () => db.collection('posts').get()";
    assert_eq!(limits(page), [[(2, Limited)]]);
    for mode in ["READONLY", "ADMINWRITE", "ADMINONLY"] {
        assert_eq!(after_choosing(mode, page, function), ["a.js:2 query"]);
    }
}

#[test]
fn a_read_that_may_need_the_documents_of_others_is_named() {
    for (read, verdict) in [
        ("c.orderBy('at', 'desc').watch({})", Limited),
        ("c.where({ _openid: _.in(friends) }).get()", Limited),
        ("other.lookup({ from: 'posts' }).end()", Limited),
        ("c.where(JSON.parse(text)).get()", Unknown),
    ] {
        let page = format!("const c = db.collection('posts'); c.add({{ data }}); c.where({{ _openid }}).get()\n{read}");
        assert_eq!(limits(&page), [[(2, verdict)]], "{read}");
    }
}

#[test]
fn a_filter_counts_only_for_the_name_that_is_passed_with_it() {
    let model = "class Model { constructor(n) { this.n = n } find(w) { return db.collection(this.n).where(w).get() }
        create(data) { db.collection(this.n).add({ data }) } }";
    let subclasses = format!(
        "{model} class goods extends Model {{ constructor() {{ super('goods') }} }}
        class orders extends Model {{ constructor() {{ super('orders') }} }}"
    );
    let plain = "find('NAME', FILTER)";
    for (helper, call) in [
        ("const find = (n, w) => db.collection(n).where(w).get()", plain),
        (
            "function find(n, w = {}) { return new Promise((success) => db.collection(n).where(w).get({ success })) }",
            plain,
        ),
        ("const find = (n, w) => db.collection(`${n}`).where({ ...w, gone: false }).get()", plain),
        ("const find = (n, w) => db.collection(n).where(Object.assign({}, w || {})).get()", plain),
        ("const run = (q) => q.limit(9).get(), find = (n, w) => run(db.collection(n).where(w))", plain),
        ("function find(n, w) { db.collection(n).where(w).get().then(() => find(n, w)) }", plain),
        ("const find = (n, w) => [0, 20].map((at) => db.collection(n).where(w).skip(at).get())", plain),
        ("const T = { goods: 'goods', orders: 'orders' }, find = (n, w) => db.collection(T[n]).where(w).get()", plain),
        (
            "App({ find({ n, w }) { db.collection(n).aggregate().match(w).end() } })",
            "getApp().find({ n: 'NAME', w: FILTER })",
        ),
        ("const table = (n) => db.collection(n)", "table('NAME').where(FILTER).get()"),
        ("const model = (n) => ({ find: (w) => db.collection(n).where(w).get() })", "model('NAME').find(FILTER)"),
        (model, "const NAME = new Model('NAME'); NAME.find(FILTER)"),
        (&subclasses, "new NAME().find(FILTER)"),
    ] {
        let calls = [("goods", "{ sale: 1 }"), ("orders", "{ _openid }")]
            .map(|(name, filter)| call.replace("NAME", name).replace("FILTER", filter));
        let page = format!("{helper};\n{}", calls.join(";\n"));
        let verdicts = limits(&page).into_iter().map(|it| Vec::from_iter(it.into_iter().map(|it| it.1)));
        assert!(verdicts.eq([vec![Limited], vec![]]), "{page}");
    }
}

#[test]
fn nothing_is_checked_if_names_and_filters_cannot_be_paired() {
    for page in [
        "for (const [n, w] of [['goods', { sale: 1 }], ['orders', { openid }]]) db.collection(n).where(w).get()",
        "let n; const use = (it) => { n = it }; use('goods'); use('orders'); db.collection(n).where({ openid }).get()",
    ] {
        assert_eq!(limits(page), [[(1, Unknown)]; 2], "{page}");
    }
}

#[test]
fn the_rules_of_the_project_are_checked_against_each_form_of_query() {
    assert_reported(
        BY_OPENID,
        &[
            ("c.where({ openid, no }).watch({})", Admitted),
            ("c.where({ no }).watch({})", Refused),
            ("c.where({ no }).update({ data })", Refused),
            ("c.where({ no }).remove()", Refused),
            ("c.doc(id).get(); c.doc(id).set({ data }); c.where({ _id, no }).get()", Admitted),
            ("c.where({ _id: _.in(ids) }).get()", Refused),
            ("c.where({ openid: _.eq(me), at: _.gt(1).lt(9) }).get()", Admitted),
            ("c.where({ openid: _.in([me]) }).get()", Admitted),
            ("c.where({ openid: _.in([me, you]) }).get()", Refused),
            ("c.where({ openid: _.neq(me) }).get()", Refused),
            ("c.where({ openid: 'of the boss' }).get()", Refused),
            ("c.where({ openid }).where({ no }).get()", Refused),
            ("c.where(_.or([{ openid, a }, { openid, b }])).get()", Admitted),
            ("c.where(_.or({ openid }, { open: true })).get()", Refused),
            ("c.where(_.or([{ a }, { b }]).and({ openid })).get()", Admitted),
            ("c.where({ $or: [{ openid }, { b }] }).get()", Refused),
            ("c.aggregate().match({ openid }).sort({}).match({ a }).end()", Admitted),
            ("c.aggregate().sort({}).match({ openid }).end()", Refused),
            ("c.aggregate().geoNear({ query: { openid } }).end()", Admitted),
            ("const w = {}; w.openid = me; if (a) w.a = a; c.where(w).get()", Admitted),
            ("const w = {}; if (a) w.openid = me; c.where(w).get()", Sometimes),
            ("const w = {}; if (a) w.a = a; c.where(w).get()", Refused),
            ("c.where({ ...(a && { openid }) }).get()", Sometimes),
            ("c.where(a ? { openid } : {}).get()", Sometimes),
            ("let q = c; if (a) q = q.where({ openid }); q = q.limit(1); q.get()", Sometimes),
            ("const all = [{ openid }]; if (a) all.push({ a }); c.where(_.and(all)).get()", Admitted),
            ("Page({ data: { w: { a: 1 } }, f() { c.where(this.data.w).get() } })", Refused),
            ("Page({ data: {}, f() { this.setData({ w: { a } }); c.where(this.data.w).get() } })", Refused),
            ("Page({ data: { me: '' }, f() { c.where({ openid: this.data.me }).get() } })", Admitted),
            ("Page({ f(event) { c.where(event.detail).get() } })", Unknown),
            ("const w = {}; w.a = w; w.b = { ...w }; c.where(w).update({ data: w })", Unknown),
            ("wx.by = (key, value) => c.where({ [key]: value }).get()", Admitted),
            ("wx.by('openid', me)", Admitted),
            ("wx.by('no', no)", Refused),
        ],
    );
}

#[test]
fn a_refusal_is_reported_only_if_the_code_shows_the_values() {
    assert_reported(
        "doc.open == true && doc.level > 1",
        &[
            ("c.where({ open: true, level: _.gte(2) }).get()", Admitted),
            ("c.where({ open: false, level: 2 }).get()", Refused),
            ("c.where({ open: true, level: 1 }).get()", Refused),
            ("c.where({ open: true, level }).get(); c.add({ data })", Unknown),
        ],
    );
    assert_reported("get(`database.staff.${auth.openid}`).on == true", &[("c.get()", Unknown)]);
    assert_reported(
        "auth.openid in doc.team",
        &[
            ("c.where({ team: _.all([openid]) }).get()", Admitted),
            ("c.where({ team: _.elemMatch(_.eq(openid)) }).get()", Admitted),
            ("c.where({ team: _.nin([openid]) }).get()", Refused),
        ],
    );
}
