//! Passes the data and the module that converted attributes need through templates and included files.

use std::collections::BTreeSet;

use yunbase_cli::text;

use super::{FILES_DATA, View};
use crate::report::Finding;
use crate::wxml::Piece;

/// A tag through which the needs of other markup reach its own scope.
struct Dependency<'a> {
    view: usize,
    tag: usize,
    on: Vec<(usize, Option<&'a str>)>,
}

/// Passes the data to every template that needs it, and marks the files that include a user of the module.
pub(super) fn propagate(views: &mut [View<'_>], findings: &mut Vec<Finding>) {
    let dependencies = dependencies(views);
    let mut passed = BTreeSet::new();
    let mut changed = true;
    while changed {
        changed = false;
        for Dependency { view, tag, on } in &dependencies {
            let needs_data = on.iter().any(|(other, scope)| views[*other].needs_data.contains(scope));
            let needs_module = on.iter().any(|(other, scope)| scope.is_none() && views[*other].needs_module);
            let (index, view) = (*view, &mut views[*view]);
            changed |= needs_module && !std::mem::replace(&mut view.needs_module, true);
            if needs_data && passed.insert((index, *tag)) {
                changed = true;
                view.needs_data.insert(view.document.tags[*tag].template);
                pass_data(view, *tag, findings);
            }
        }
    }
}

fn dependencies<'a>(views: &[View<'a>]) -> Vec<Dependency<'a>> {
    let mut neighbors = vec![Vec::new(); views.len()];
    for (index, view) in views.iter().enumerate() {
        for (&tag, &other) in &view.links {
            neighbors[index].push(other);
            if view.document.tags[tag].name == "include" {
                neighbors[other].push(index);
            }
        }
    }
    let mut dependencies = Vec::new();
    for (index, view) in views.iter().enumerate() {
        // More than the compiler searches, which at worst passes data that is not used.
        let mut reachable = BTreeSet::from([index]);
        let mut pending = vec![index];
        while let Some(next) = pending.pop() {
            pending.extend(neighbors[next].iter().filter(|other| reachable.insert(**other)));
        }
        let templates = reachable.into_iter().flat_map(|other| {
            let tags = views[other].document.tags.iter();
            tags.filter_map(move |tag| Some((other, Some(tag.template?))))
        });
        let templates: BTreeSet<_> = templates.collect();
        for (at, tag) in view.document.tags.iter().enumerate() {
            let on = match (tag.name, tag.value("is"), view.links.get(&at)) {
                ("include", _, Some(&other)) => vec![(other, None)],
                ("template", Some(name), _) => {
                    let may_be = |(_, defined): &(usize, Option<&str>)| name.contains("{{") || *defined == Some(name);
                    templates.iter().copied().filter(may_be).collect()
                }
                _ => continue,
            };
            dependencies.push(Dependency { view: index, tag: at, on });
        }
    }
    dependencies
}

fn pass_data(view: &mut View<'_>, tag: usize, findings: &mut Vec<Finding>) {
    let tag = &view.document.tags[tag];
    let Some(is) = tag.attribute("is") else {
        return;
    };
    let (at, text) = match tag.attribute("data") {
        None => (is.range.end + 1, format!(" data={0}{{{{{FILES_DATA}}}}}{0}", is.quote)),
        Some(data) => match data.pieces[..] {
            _ if data.value.contains(FILES_DATA) => return,
            [] => (data.range.start, format!("{{{{{FILES_DATA}}}}}")),
            // First, because the compiler drops members that follow a spread conditional.
            [Piece::Binding(members)] if !members.trim().is_empty() => {
                let padding = members.len() - members.trim_start().len();
                (data.range.start + 2 + padding, format!("{FILES_DATA}, "))
            }
            _ => {
                let message = text!(
                    "the template's data is not a single binding; add {FILES_DATA} to it yourself",
                    "模板的 data 不是单个绑定表达式；请手动在其中加入 {FILES_DATA}"
                );
                return findings.push(view.finding(data.range.start, message));
            }
        },
    };
    view.edits.push((at..at, text));
}
