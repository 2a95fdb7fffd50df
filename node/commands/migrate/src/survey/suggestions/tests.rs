//! Tests of the check of rules against the requests of pages.

use serde_json::{Value, json};

use super::Verdict::{self, Admitted, Closed, Limited, Refused, Sometimes, Unknown};
use crate::testing::{Project, places};

const START: &str = "const db = wx.cloud.database(), _ = db.command;";
const BY_OPENID: &str = "doc.openid == auth.openid";

fn project(page: &str, function: &str) -> Project {
    Project::with(&[
        ("a.js", &[START, page].concat()),
        ("cloudfunctions/f/index.js", function),
    ])
}

/// For each collection, the suggested rules and the lines that are named.
fn advice(page: &str, function: &str) -> Vec<(Value, Vec<(usize, Verdict)>)> {
    let collections = project(page, function).migrate().without_rules.into_iter();
    let advice = collections.map(|collection| {
        let named = collection.refused.into_iter().map(|named| {
            let mut verdicts = [Limited, Unknown, Sometimes, Refused, Closed].into_iter();
            (
                named.line,
                verdicts
                    .find(|it| it.reason().as_ref() == Some(&named.reason))
                    .unwrap(),
            )
        });
        (collection.rules.unwrap_or_default(), named.collect())
    });
    advice.collect()
}

/// Checks what is reported for each line of code, in which `c` is a collection with this rule.
fn assert_reported(rule: &str, lines: &[(&str, Verdict)]) {
    let code: Vec<_> = lines
        .iter()
        .map(|(code, _)| format!("{{ {code} }}"))
        .collect();
    let project = project(
        &format!("const c = db.collection('c'); {}", code.join("\n")),
        "",
    );
    let file = json!({ "collections": { "c": { "rules": { "read": rule, "write": rule } } } });
    project.write("yunbase.json", file.to_string());
    let findings = project.migrate().findings;
    for (line, (code, verdict)) in (1..).zip(lines) {
        let found = findings
            .iter()
            .find(|it| it.kind == "query" && it.line == Some(line));
        let expected = verdict.reason().filter(|_| *verdict > Unknown);
        assert_eq!(
            found.map(|it| it.message.to_string()),
            expected.map(|it| format!("c: {it}")),
            "{code}"
        );
    }
}

#[test]
fn no_suggestion_keeps_an_order_from_being_marked_as_paid() {
    let shop = |field: &str, paid: &str| {
        let page = format!(
            "const c = db.collection('orders'); c.add({{ data: {{ {field}: openid, no }} }})
            c.where({{ {field}: openid }}).get()
            {paid}"
        );
        advice(&page, "").remove(0)
    };
    let (find, update) = (
        "c.where({ no }).get()",
        "c.where({ no }).update({ data: { paid: true } })",
    );
    assert_eq!(shop("openid", ""), (json!("PRIVATE"), vec![]));
    assert_eq!(
        shop("openid", update),
        (json!("PRIVATE"), vec![(3, Limited)])
    );
    assert_eq!(shop("openid", find), (Value::Null, vec![(3, Limited)]));
    assert!(shop("buyer", "").0.is_object());
    for paid in [find, update] {
        assert_eq!(
            shop("buyer", paid),
            (Value::Null, vec![(2, Limited), (3, Limited)])
        );
    }
}

#[test]
fn a_write_that_a_suggestion_refuses_is_named() {
    let page = "db.collection('goods').get(); db.collection('orders').where({ openid }).get()
        db.collection('goods').doc(id).update({ data: { stock: _.inc(-1) } })
        db.collection('orders').where({ no }).remove()";
    let expected = [
        (json!("ADMINWRITE"), vec![(2, Closed)]),
        (
            json!({ "read": BY_OPENID, "write": false }),
            vec![(3, Closed)],
        ),
    ];
    assert_eq!(
        advice(page, "db.collection('orders').add({ data: { openid } })"),
        expected
    );
}

#[test]
fn a_write_that_may_skip_the_document_of_another_user_is_named() {
    let page = "const c = db.collection('posts'); c.add({ data })
        c.doc(id).update({ data: { likes: _.inc(1) } })";
    assert_eq!(advice(page, ""), [(json!("PRIVATE"), vec![(2, Limited)])]);
    let project = project(page, "");
    project.write(
        "yunbase.json",
        r#"{"collections": {"posts": {"rules": "READONLY"}}}"#,
    );
    assert!(places(&project.migrate()).contains(&"a.js:2 query".to_owned()));
}

#[test]
fn a_read_that_may_need_the_documents_of_others_leaves_the_choice_to_the_owner() {
    for (read, verdict) in [
        ("c.orderBy('at', 'desc').watch({})", Limited),
        ("c.where({ _openid: _.in(friends) }).get()", Limited),
        (
            "const by = (id) => c.where({ _openid: id }).get(); by(openid); by(post._openid)",
            Limited,
        ),
        (
            "c.where({ _openid: event.target.dataset.openid }).get()",
            Limited,
        ),
        ("other.lookup({ from: 'posts' }).end()", Limited),
        ("c.where(JSON.parse(text)).get()", Unknown),
    ] {
        let page = format!(
            "const c = db.collection('posts'); c.add({{ data }}); c.where({{ _openid }}).get()\n{read}"
        );
        assert_eq!(
            advice(&page, ""),
            [(Value::Null, vec![(2, verdict)])],
            "{read}"
        );
        let mut offers = project(&page, "").migrate().edits;
        offers.retain(|it| it.edit.name() == "posts");
        assert!(offers.iter().map(|it| it.recommended).eq([false; 2]));
    }
}

#[test]
fn no_edit_is_offered_that_publishes_a_password_or_hides_it_from_its_check() {
    for read in ["c.get()", "c.doc('lock').get()"] {
        let page =
            format!("const c = db.collection('c'); c.add({{ data: {{ password }} }}); {read}");
        let report = project(&page, "").migrate();
        assert!(
            report.edits.iter().all(|it| it.edit.name() != "c"),
            "{read}"
        );
        assert!(report.without_rules[0].reason.contains("lets everybody in"));
    }
}

#[test]
fn an_openid_from_the_parameters_of_a_page_may_be_that_of_another_user() {
    let rules = |code: &str| {
        let page = format!("const c = db.collection('posts'), by = (_openid, tag) => c.where({{ _openid, tag }}).get()
            c.add({{ data }}); {code}");
        advice(&page, "").remove(0).0
    };
    for code in [
        "Page({ onLoad(options) { by(options.openid) } })",
        "Page({ onLoad: function ({ id }) { by(id || getApp().globalData.openid) } })",
        "Page({ data: {}, onLoad(o) { this.setData({ openid: o.id }) }, onShow() { by(this.data.openid) } })",
        "Page({ onLoad(o) { by(JSON.parse(decodeURIComponent(o.author)).openid) } })",
        "Page({ onShow() { by(this.options.openid) } })",
        "onLoad((o) => by(o.openid))",
        "by(useRouter().params.openid)",
        "by(wx.getLaunchOptionsSync().query.inviter)",
    ] {
        assert_eq!(rules(code), Value::Null, "{code}");
    }
    for code in [
        "Page({ onLoad(options) { by(getApp().globalData.openid, options.tag) } })",
        "const list = (options) => by(options.openid); list({ openid })",
    ] {
        assert_eq!(rules(code), "PRIVATE", "{code}");
    }
}

#[test]
fn a_field_names_its_user_only_if_it_is_seen_to_hold_an_openid() {
    for (compared, stored, is_suggested) in [
        ("me", "OPENID", true),
        ("me", "event.id", false),
        ("account._id", "row._id", false),
        ("account._id", "row._id || OPENID", false),
    ] {
        let page = format!("db.collection('c').where({{ userId: {compared} }}).get()");
        let function = format!("db.collection('c').add({{ data: {{ userId: {stored} }} }})");
        let (rules, _) = advice(&page, &function).remove(0);
        assert_eq!(!rules.is_null(), is_suggested, "{compared} {stored}");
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
        (
            "const find = (n, w) => db.collection(n).where(w).get()",
            plain,
        ),
        (
            "function find(n, w = {}) { return new Promise((success) => db.collection(n).where(w).get({ success })) }",
            plain,
        ),
        (
            "const find = (n, w) => db.collection(`${n}`).where({ ...w, gone: false }).get()",
            plain,
        ),
        (
            "const find = (n, w) => db.collection(n).where(Object.assign({}, w || {})).get()",
            plain,
        ),
        (
            "const run = (q) => q.limit(9).get(), find = (n, w) => run(db.collection(n).where(w))",
            plain,
        ),
        (
            "function find(n, w) { db.collection(n).where(w).get().then(() => find(n, w)) }",
            plain,
        ),
        (
            "const find = (n, w) => [0, 20].map((at) => db.collection(n).where(w).skip(at).get())",
            plain,
        ),
        (
            "const T = { goods: 'goods', orders: 'orders' }, find = (n, w) => db.collection(T[n]).where(w).get()",
            plain,
        ),
        (
            "App({ find({ n, w }) { db.collection(n).aggregate().match(w).end() } })",
            "getApp().find({ n: 'NAME', w: FILTER })",
        ),
        (
            "const table = (n) => db.collection(n)",
            "table('NAME').where(FILTER).get()",
        ),
        (
            "const model = (n) => ({ find: (w) => db.collection(n).where(w).get() })",
            "model('NAME').find(FILTER)",
        ),
        (model, "const NAME = new Model('NAME'); NAME.find(FILTER)"),
        (&subclasses, "new NAME().find(FILTER)"),
    ] {
        let calls = [("goods", "{ sale: 1 }"), ("orders", "{ openid }")]
            .map(|(name, filter)| call.replace("NAME", name).replace("FILTER", filter));
        let expected = [
            json!("ADMINWRITE"),
            json!({ "read": BY_OPENID, "write": false }),
        ];
        let page = format!("{helper};\n{}", calls.join(";\n"));
        assert_eq!(advice(&page, ""), expected.map(|it| (it, vec![])), "{page}");
    }
}

#[test]
fn nothing_is_suggested_if_names_and_filters_cannot_be_paired() {
    for page in [
        "for (const [n, w] of [['goods', { sale: 1 }], ['orders', { openid }]]) db.collection(n).where(w).get()",
        "let n; const use = (it) => { n = it }; use('goods'); use('orders'); db.collection(n).where({ openid }).get()",
    ] {
        assert_eq!(
            advice(page, ""),
            vec![(Value::Null, vec![(1, Unknown)]); 2],
            "{page}"
        );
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
            (
                "c.doc(id).get(); c.doc(id).set({ data }); c.where({ _id, no }).get()",
                Admitted,
            ),
            ("c.where({ _id: _.in(ids) }).get()", Refused),
            (
                "c.where({ openid: _.eq(me), at: _.gt(1).lt(9) }).get()",
                Admitted,
            ),
            ("c.where({ openid: _.in([me]) }).get()", Admitted),
            ("c.where({ openid: _.in([me, you]) }).get()", Refused),
            ("c.where({ openid: _.neq(me) }).get()", Refused),
            ("c.where({ openid: 'of the boss' }).get()", Refused),
            ("c.where({ openid }).where({ no }).get()", Refused),
            (
                "c.where(_.or([{ openid, a }, { openid, b }])).get()",
                Admitted,
            ),
            ("c.where(_.or({ openid }, { open: true })).get()", Refused),
            (
                "c.where(_.or([{ a }, { b }]).and({ openid })).get()",
                Admitted,
            ),
            ("c.where({ $or: [{ openid }, { b }] }).get()", Refused),
            (
                "c.aggregate().match({ openid }).sort({}).match({ a }).end()",
                Admitted,
            ),
            ("c.aggregate().sort({}).match({ openid }).end()", Refused),
            (
                "c.aggregate().geoNear({ query: { openid } }).end()",
                Admitted,
            ),
            (
                "const w = {}; w.openid = me; if (a) w.a = a; c.where(w).get()",
                Admitted,
            ),
            (
                "const w = {}; if (a) w.openid = me; c.where(w).get()",
                Sometimes,
            ),
            ("const w = {}; if (a) w.a = a; c.where(w).get()", Refused),
            ("c.where({ ...(a && { openid }) }).get()", Sometimes),
            ("c.where(a ? { openid } : {}).get()", Sometimes),
            (
                "let q = c; if (a) q = q.where({ openid }); q = q.limit(1); q.get()",
                Sometimes,
            ),
            (
                "const all = [{ openid }]; if (a) all.push({ a }); c.where(_.and(all)).get()",
                Admitted,
            ),
            (
                "Page({ data: { w: { a: 1 } }, f() { c.where(this.data.w).get() } })",
                Refused,
            ),
            (
                "Page({ data: {}, f() { this.setData({ w: { a } }); c.where(this.data.w).get() } })",
                Refused,
            ),
            (
                "Page({ data: { me: '' }, f() { c.where({ openid: this.data.me }).get() } })",
                Admitted,
            ),
            (
                "Page({ f(event) { c.where(event.detail).get() } })",
                Unknown,
            ),
            (
                "const w = {}; w.a = w; w.b = { ...w }; c.where(w).update({ data: w })",
                Unknown,
            ),
            (
                "wx.by = (key, value) => c.where({ [key]: value }).get()",
                Admitted,
            ),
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
            (
                "c.where({ open: true, level }).get(); c.add({ data })",
                Unknown,
            ),
        ],
    );
    assert_reported(
        "get(`database.staff.${auth.openid}`).on == true",
        &[("c.get()", Unknown)],
    );
    assert_reported(
        "auth.openid in doc.team",
        &[
            ("c.where({ team: _.all([openid]) }).get()", Admitted),
            (
                "c.where({ team: _.elemMatch(_.eq(openid)) }).get()",
                Admitted,
            ),
            ("c.where({ team: _.nin([openid]) }).get()", Refused),
        ],
    );
}
