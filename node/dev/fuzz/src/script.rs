//! Query strings: an accepted one has a result of bounded size, and comments around it change nothing.

use yunbase_script::parse;

pub(crate) fn run(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let Ok(statement) = parse(&text, 1) else {
        return false;
    };
    assert!(format!("{statement:?}").len() < 1 << 28);
    assert_eq!(parse(&format!("/* a */ {text}\n// b"), 1), Ok(statement));
    true
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    crate::from_texts(&[
        r#"db.collection("c").where({a: _.gt(-1.5e3).or(_.in(['\u4e91', null])), r: /x[/]/i}).field({a: true}).orderBy("a", "asc").skip(1).limit(2).get()"#,
        "const {inc, push: p} = _; const d = {n: inc(1)}; db.collection('c').doc(1).update({data: {d, l: p({each: [1]}), m: _.pull({a: 1})}});",
        "db.collection(`c`).add({data: [{at: new Date('2026-01-01'), g: db.Geo.LineString([db.Geo.Point(1, 2)]), s: db.serverDate({offset: 1})}]})",
        "db.collection('c').aggregate().match(_.expr($.eq(['$a', 1]))).lookup({pipeline: $.pipeline().sample(1).done()}).end()",
        "db.collection('c').where(_.and([{l: _.elemMatch(_.not(_.size(1)))}, {$or: [{a: db.RegExp({regexp: 'a'})}]}])).remove()",
    ])
}
