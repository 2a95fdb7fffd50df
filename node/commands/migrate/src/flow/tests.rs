//! Tests of the ways in which a name can reach a call. `use(x)` stands for `db.collection(x)`.

use crate::testing::Project;

/// The names in alphabetical order, followed by `?` if one more is reported as computed.
fn found(files: &[(&str, &str)]) -> String {
    let texts = files.iter().map(|(_, text)| text.replace("use(", "db.collection("));
    let texts: Vec<String> = texts.collect();
    let files: Vec<_> = files.iter().zip(&texts).map(|((path, _), text)| (*path, &**text)).collect();
    let report = Project::with(&files).migrate();
    let mut names = Vec::from_iter(report.collections);
    let findings = report.findings.iter();
    for finding in findings.filter(|it| !matches!(it.kind, "environment" | "package")) {
        assert_eq!(finding.kind, "collection", "{finding:?}");
        names.push("?".to_owned());
    }
    names.join(" ")
}

fn check(cases: &[(&str, &str)]) {
    for (code, expected) in cases {
        assert_eq!(found(&[("a.ts", code)]), *expected, "{code}");
    }
}

#[test]
fn values_pass_through_expressions() {
    check(&[
        ("const a = 'x'; { const a = 'other' } use(a)", "x"),
        ("let a; a = 'x'; a ||= 'y'; use(a)", "x y"),
        ("const c = { n: { a: 'x', b: 'y' } }; use(c.n.a)", "x"),
        ("const c = { a: 'x', b: 'y' }; use(c[key])", "x y"),
        ("const c = { a: 'x', b: 'y' }, key = 'b'; use(c?.[key]!)", "y"),
        ("const c = {}; c.a = 'x'; use({ ...c }.a)", "x"),
        ("use(Object.assign({}, { a: 'x' }).a)", "x"),
        ("use(Object.freeze({ a: 'x' } as const).a)", "x"),
        ("enum C { A = 'x', B = 'y' } use(C.A)", "x"),
        ("const { a: { b }, c = 'y' } = { a: { b: 'x' } }; use(b); use(c)", "x y"),
        ("let a; [, a] = ['other', 'x']; ({ a } = { a: 'y' }); use(a)", "x y"),
        ("use(debug ? 'x' : null ?? (debug && 'y') || 'z')", "x y z"),
        ("const p = debug ? 'dev_' : ''; use(`${p}x` + 's')", "dev_xs xs"),
        ("use('x/y'.split('/')[1].toUpperCase())", "Y"),
    ]);
}

#[test]
fn values_pass_through_lists() {
    check(&[
        ("for (const a of ['x', ...['y']]) use(a)", "x y"),
        ("const l = ['x']; l.push('y'); l.forEach((a) => use(a))", "x y"),
        ("[{ n: 'x' }].map((a) => a.n).filter(Boolean).concat(['y']).map((a) => use(a))", "x y"),
        ("const l = ['x', 'y']; for (let i = 0; i < 2; i++) use(l[i])", "x y"),
        ("for (const a of Object.values({ k: 'x' })) use(a)", "x"),
        ("Object.keys({ x: 'other' }).forEach(function (a) { use(a) })", "x"),
        ("for (const a in { x: 'other' }) use(a)", "x"),
        ("for (const [, a] of Object.entries({ k: 'x' })) use(a)", "x"),
        ("for (const a of new Set(['x'])) use(a)", "x"),
    ]);
}

#[test]
fn values_pass_through_calls() {
    check(&[
        ("const pull = (name) => use(name).get(); pull('menus')", "menus"),
        ("function f(a = 'y') { use(a) } const g = (...l) => f(...l); g('x')", "x y"),
        ("function f({ name }) { use(name) } f({ name: 'x', other: 'y' })", "x"),
        ("async function name() { return 'x' } use(await name())", "x"),
        ("const f = (a) => use(a); f.call(null, 'x'); f.apply(null, ['y']); f.bind(null, 'z')()", "x y z"),
        ("const make = (a) => ({ list: () => use(a) }); make('x')", "x"),
        ("const o = { n: 'x', f() { const self = this; use(self.n) } }", "x"),
        ("function S(a) { this.a = a } S.prototype.f = function () { use(this.a) }; new S('x').f()", "x"),
        (
            "const Config = { collections: { notes: 'notes' } };
            class Store { constructor(name) { this.rows = use(name) } }
            new Store(Config.collections.notes)",
            "notes",
        ),
        (
            "class A { constructor(private name: string) {} f() { use(this.name) } }
            class B extends A { constructor() { super('x') } } class C extends A {} new C('y').f()",
            "x y",
        ),
        (
            "class A { static N = 'x'; get n() { return A.N } f(a) { use(a) } }
            class B extends A { #m = 'y'; f() { super.f(this.n); super.f(this.#m) } }",
            "x y",
        ),
        ("const own = { collection: (a) => use('p_' + a) }; own.collection('x')", "p_x"),
    ]);
}

#[test]
fn values_pass_through_pages_and_the_app() {
    check(&[
        ("Page({ data: { a: 'x' }, f() { this.setData({ a: 'y' }); use(this.data.a) } })", "x y"),
        ("Component({ lifetimes: { ready() { this.f('x') } }, methods: { f(a) { use(a) } } })", "x"),
        (
            "const b = Behavior({ methods: { f(a) { use(a) } } }); Component({ behaviors: [b], ready() { this.f('x') } })",
            "x",
        ),
        ("wx.store = { f: (a) => use(a) }; wx.store.f('x')", "x"),
    ]);
    let app = "App({ globalData: { a: 'x' }, f(a) { use(a) } })";
    let user = "const app = getApp(); app.f(app.globalData.a)";
    assert_eq!(found(&[("app.js", app), ("a.js", user)]), "x");
    let page = "<template><a @tap=\"more('z')\"/></template><script>export default {
        data() { return { a: 'x' } }, onLoad() { this.$store.f(this.a); this.more('y') },
        methods: { more(a) { use(a) } } }</script>";
    let plugin = "Vue.prototype.$store = { f: (a) => use(a) }";
    assert_eq!(found(&[("a.vue", page), ("b.js", plugin)]), "x y ?");
}

#[test]
fn values_pass_through_modules() {
    let files = [
        ("app.json", r#"{"resolveAlias": {"@lib/*": "lib/*"}}"#),
        ("lib/index.ts", "export * from './a.js'; export { default as b } from './b'; export * as c from './c'"),
        ("lib/a.ts", "export const a = 'a', other = 'other'"),
        ("lib/b.js", "export default { name: 'b' }"),
        ("lib/c.js", "exports.name = 'c'"),
        ("lib/d.js", "module.exports = function (name) { use(name) }"),
        ("lib/logo.png", "https://a.tcb.qcloud.la/ is not read"),
        ("lib/e.json", r#"{"names": ["e"]}"#),
        (
            "p/q.js",
            "import { a, b } from '@/lib'; import * as all from '~/lib/index'; import d from '/lib/d';
            import logo from '@/lib/logo.png';
            d(a); d(b.name); d(all.c.name); require('../lib/d.js')('d'); d(require('@lib/e').names[0])",
        ),
        ("cloudfunctions/f/index.js", "use(require('./names').f); use(require('names').f)"),
        ("cloudfunctions/f/names.js", "module.exports = { f: 'f' }"),
    ];
    assert_eq!(found(&files), "a b c d e f");
}

#[test]
fn what_is_not_known_is_reported_unless_nothing_runs_it() {
    check(&[
        ("use('log_' + day)", "?"),
        ("const f = (a) => use(a); f('x'); f(input())", "x ?"),
        ("Page({ tap(event) { use(event.detail.name || 'x') } })", "x ?"),
        ("Component({ ready() { use(this.data.name || 'x') } })", "x ?"),
        ("request({ success(a) { use(a || 'x') } })", "x ?"),
        ("const o = {}; use(o.missing)", "?"),
        ("function unused(a) { use(a) }", ""),
        ("uniCloud.database().collection('x'); uniCloud.callFunction({ name: 'x' })", ""),
    ]);
    let store = ("store.js", "exports.list = (a) => use(a); exports.drop = (a) => use(a)");
    assert_eq!(found(&[store, ("a.js", "require('./store').list('x')")]), "x");
    assert_eq!(found(&[store, ("a.js", "require('./store').list('x'); lost.drop('y')")]), "x ?");
}

#[test]
fn cycles_and_dense_code_end() {
    check(&[
        ("let a = 'x'; a = a + a + 'y' + a; const o = { o: {} }; o.o = { ...o.o, o }; use(o.o.o.missing)", "?"),
        ("let A = class {}; A = class extends A {}; new A(); use('x')", "x"),
    ]);
    let dense = (0..600).map(|n| format!("a={{k{n}:a,f(b){{return a[b]=b(a)}}}};a.f(a[u]);"));
    let dense = format!("var a;{}use('x')", dense.collect::<String>());
    let wrapper = "const f = (a) => use(a); f('y')";
    assert_eq!(found(&[("bundle.js", &dense), ("z.js", wrapper)]), "x y");
    let deepest = format!("use('x'){}", ".a()".repeat(2000));
    let nested = format!("{}use('y'){}", "f(()=>{".repeat(900), "})".repeat(900));
    assert_eq!(found(&[("a.js", &deepest), ("b.js", &nested)]), "x y");
}
