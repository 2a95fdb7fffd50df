//! PCRE's treatment of a newline at the end of the text.
//!
//! `$` and `\Z` match before a final newline as well as at the end, and a multi-line `^` does not match after a final
//! newline. The linear engine has neither assertion, but for most patterns it is enough to search the text a second
//! time without its final newline.

use fancy_regex::{Assertion, Expr, LookAround};

use super::length::lengths;

/// `$` and `\Z` in the tree of a translated pattern.
const LOOSE_END: Assertion = Assertion::EndText;

/// `\z` in the tree of a translated pattern. The translation writes it as `\Z` to keep it distinct from `$`.
const STRICT_END: Assertion = Assertion::EndTextIgnoreTrailingNewlines { crlf: false };

const LINE_START: Assertion = Assertion::StartLine { crlf: false };

fn contains(expr: &Expr, assertion: Assertion) -> bool {
    expr.has_descendant_or_self(|part| *part == Expr::Assertion(assertion))
}

/// Whether the pattern contains `$` or `\Z`.
pub(super) fn has_loose_end(expr: &Expr) -> bool {
    contains(expr, LOOSE_END)
}

/// The pattern for the linear engine. It is exact on texts that do not end in a newline.
pub(super) fn simplified(expr: &Expr) -> Expr {
    let mut expr = expr.clone();
    replace(&mut expr, &|assertion| (assertion == STRICT_END).then(end));
    expr
}

/// The pattern for the backtracking machine. It is exact on all texts.
pub(super) fn exact(expr: &Expr) -> Expr {
    let ahead = |inner, kind| Expr::LookAround(Box::new(inner), kind);
    let mut expr = expr.clone();
    replace(&mut expr, &|assertion| match assertion {
        STRICT_END => Some(end()),
        LOOSE_END => {
            let newline = Expr::Literal { val: "\n".to_owned(), casei: false };
            let rest = Expr::Alt(vec![end(), Expr::Concat(vec![newline, end()])]);
            Some(ahead(rest, LookAround::LookAhead))
        }
        LINE_START => {
            let start = Expr::Assertion(Assertion::StartText);
            let last = Expr::Concat(vec![end(), ahead(start, LookAround::LookAheadNeg)]);
            Some(Expr::Concat(vec![Expr::Assertion(LINE_START), ahead(last, LookAround::LookAheadNeg)]))
        }
        _ => None,
    });
    expr
}

fn end() -> Expr {
    Expr::Assertion(Assertion::EndText)
}

fn replace(expr: &mut Expr, replacement: &dyn Fn(Assertion) -> Option<Expr>) {
    if let Expr::Assertion(assertion) = *expr {
        if let Some(replacement) = replacement(assertion) {
            *expr = replacement;
        }
        return;
    }
    for child in expr.children_iter_mut() {
        replace(child, replacement);
    }
}

/// Whether searching with and without the final newline can give a wrong result. The answer errs towards true.
pub(super) fn needs_exact(expr: &Expr) -> bool {
    (has_loose_end(expr) && contains(expr, STRICT_END)) || depends_on_rest(expr, 0, 0)
}

/// Whether text can be consumed after a `$`, or a match can end at a multi-line `^`. The rest of the pattern after
/// `expr` consumes from `min` to `max` characters.
fn depends_on_rest(expr: &Expr, mut min: usize, mut max: usize) -> bool {
    match expr {
        Expr::Assertion(LOOSE_END) => max > 0,
        Expr::Assertion(LINE_START) => min == 0,
        Expr::Concat(parts) => parts.iter().rev().any(|part| {
            let depends = depends_on_rest(part, min, max);
            let (least, most) = lengths(part);
            (min, max) = (min.saturating_add(least), max.saturating_add(most));
            depends
        }),
        Expr::Repeat { child, hi, .. } if *hi > 1 => depends_on_rest(child, min, usize::MAX),
        _ => expr.children_iter().any(|child| depends_on_rest(child, min, max)),
    }
}
