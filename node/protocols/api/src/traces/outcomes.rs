//! What noted requests get under given rules, and which other rules would serve them. It does no I/O.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use yunbase_base::audit::record::bounded;
use yunbase_base::collections::FILES;
use yunbase_insight::traces::Note;
use yunbase_rules::access::Permission;
use yunbase_rules::{Action, Rules};
use yunbase_server_proto::{NotedCollection, NotedRequest, RulesOutcome};

use super::edits;

/// From the most closed to the most open.
const PRESETS: [Rules; 4] = [Rules::AdminOnly, Rules::AdminWrite, Rules::Private, Rules::ReadOnly];
const REQUESTS_MAX: usize = 20;
const REASON_BYTES_MAX: usize = 400;
const SIGNED_IN: &str = "auth != null";
const OWNER: &str = "doc._openid == auth.openid";

/// In rising order of harm. `RulesOutcome.outcomes` in the protocol describes them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Untried,
    Served,
    Filtered,
    Missed,
    Refused,
}

impl Outcome {
    fn is_failure(self) -> bool {
        self >= Self::Missed
    }

    fn as_str(self) -> &'static str {
        match self {
            Self::Untried => "untried",
            Self::Served => "served",
            Self::Filtered => "filtered",
            Self::Missed => "missed",
            Self::Refused => "refused",
        }
    }
}

/// The requests of end users to one collection, and its current rules.
pub(super) struct Usage<'a> {
    pub(super) name: &'a str,
    pub(super) notes: &'a [&'a Note],
    pub(super) rules: &'a Rules,
    /// When the rules were last set.
    pub(super) rules_at_ms: i64,
}

fn is_foreign(note: &Note) -> bool {
    note.matches_others || note.matches_unowned
}

fn action_of(note: &Note) -> Action {
    match note.operation.as_str() {
        "add" | "upload" => Action::Create,
        "set" if !note.matches_own && !is_foreign(note) => Action::Create,
        "set" | "update" | "replace" => Action::Update,
        "remove" | "delete" => Action::Delete,
        _ => Action::Read,
    }
}

/// What a request gets if each user is confined to her own documents.
fn as_owner(note: &Note) -> Outcome {
    let is_set = note.operation == "set";
    let is_lost = action_of(note) != Action::Read && !is_set && !note.matches_own;
    match is_foreign(note) {
        false => Outcome::Served,
        true if note.target == FILES || (is_set && note.is_by_id) => Outcome::Refused,
        true if note.is_by_id || is_lost || !note.own_field.is_empty() => Outcome::Missed,
        true => Outcome::Filtered,
    }
}

fn names_owner(note: &&Note) -> bool {
    note.form.contains(r#""_openid":"#)
}

/// The condition of a rule that admits a request, and only for documents that name its user.
fn own_condition(note: &Note) -> Option<String> {
    let names_owner = note.is_by_id || names_owner(&note);
    match note.own_field.as_str() {
        _ if note.is_visitor => None,
        _ if names_owner && !is_foreign(note) && note.matches_own => Some(OWNER.to_owned()),
        "" => (names_owner && !is_foreign(note)).then(|| OWNER.to_owned()),
        field => Some(format!("doc.{field} == auth.openid")),
    }
}

/// A rule that admits each of the requests in that way.
fn own_rule<'a>(notes: impl Iterator<Item = &'a Note>) -> Option<String> {
    let conditions: BTreeSet<String> = notes.map(own_condition).collect::<Option<_>>()?;
    Some(match conditions.is_empty() {
        true => OWNER.to_owned(),
        false => Vec::from_iter(conditions).join(" || "),
    })
}

impl Usage<'_> {
    /// `rules` are a preset or the current rules, because an expression cannot be evaluated without the values of a request.
    fn outcome(&self, rules: &Rules, note: &Note) -> Outcome {
        let action = action_of(note);
        let is_preset = !matches!(rules, Rules::Custom(_));
        match rules.permission(action) {
            Permission::Nobody => Outcome::Refused,
            Permission::Everyone if action == Action::Read => Outcome::Served,
            // A visitor owns nothing.
            _ if is_preset && note.is_visitor => Outcome::Refused,
            Permission::Everyone => Outcome::Served,
            Permission::Owner => as_owner(note),
            Permission::When(_) if note.last_at_ms < self.rules_at_ms => Outcome::Untried,
            Permission::When(_) if note.is_refused => Outcome::Refused,
            Permission::When(_) if note.is_by_id && note.is_empty && is_foreign(note) => Outcome::Missed,
            Permission::When(_) => Outcome::Served,
        }
    }

    /// The notes of each request, with those that fare worst first.
    fn requests(&self) -> Vec<Vec<&Note>> {
        let mut requests = BTreeMap::<_, Vec<&Note>>::new();
        for &note in self.notes {
            let key = (&note.operation, &note.form, note.is_visitor);
            requests.entry(key).or_default().push(note);
        }
        let mut requests = Vec::from_iter(requests.into_values());
        requests.sort_by_key(|notes| Reverse(worst(notes, &|note| self.outcome(self.rules, note))));
        requests
    }

    /// Whether a request has not been made again since custom rules began to decide it.
    pub(super) fn has_untried(&self) -> bool {
        let outcome = |note: &Note| self.outcome(self.rules, note);
        self.requests().iter().any(|notes| worst(notes, &outcome) == Outcome::Untried)
    }

    /// `None` if the current rules neither fail a request nor hide anything from it.
    pub(super) fn judge(&self) -> Option<NotedCollection> {
        let requests = self.requests();
        let under = |outcome: &dyn Fn(&Note) -> Outcome| -> Vec<Outcome> {
            requests.iter().map(|notes| worst(notes, outcome)).collect()
        };
        let current = under(&|note| self.outcome(self.rules, note));
        let harm = current.iter().copied().max().filter(|harm| *harm >= Outcome::Filtered)?;
        let mut alternatives = Vec::new();
        for preset in &PRESETS {
            let outcomes = under(&|note| self.outcome(preset, note));
            let is_better = outcomes.iter().all(|one| !one.is_failure() && *one < harm);
            alternatives.push(RulesOutcome {
                edit: is_better.then(|| edits::of_rules(self.name, &json!(preset.mode()))),
                ..described(preset.mode(), &outcomes)
            });
        }
        // Rules for the field that names the user show less than a preset that serves the same requests.
        let names_user = !self.own_fields().is_empty();
        if let Some((rules, opened)) = self.custom_rules()
            && ((names_user && opened.is_empty()) || alternatives.iter().all(|preset| preset.edit.is_none()))
        {
            let outcomes = under(&|note| match self.outcome(self.rules, note) {
                Outcome::Untried => Outcome::Untried,
                _ => Outcome::Served,
            });
            alternatives.push(RulesOutcome {
                edit: Some(edits::of_rules(self.name, &rules)),
                opened,
                ..described("CUSTOM", &outcomes)
            });
        }
        let listed = requests.iter().take(REQUESTS_MAX);
        Some(NotedCollection {
            name: self.name.to_owned(),
            is_finding: harm.is_failure(),
            requests: listed.map(|notes| self.summary(notes)).collect(),
            current: Some(described(self.rules.mode(), &current)),
            alternatives,
        })
    }

    fn summary(&self, notes: &[&Note]) -> NotedRequest {
        let refused = notes.iter().filter(|note| {
            let is_custom = matches!(self.rules.permission(action_of(note)), Permission::When(_));
            is_custom && self.outcome(self.rules, note) == Outcome::Refused
        });
        let refused = refused.max_by_key(|note| note.last_at_ms);
        // The same request may have worked for other users.
        let harm = worst(notes, &|note| self.outcome(self.rules, note));
        let is_worst = |note: &&Note| self.outcome(self.rules, note) == harm;
        let notes = Vec::from_iter(notes.iter().copied().filter(is_worst));
        NotedRequest {
            operation: notes[0].operation.clone(),
            form: notes[0].form.clone(),
            is_visitor: notes[0].is_visitor,
            matches_others: notes.iter().any(|note| note.matches_others),
            matches_unowned: notes.iter().any(|note| note.matches_unowned),
            count: notes.iter().fold(0, |sum, note| note.count.saturating_add(sum)),
            last_at_ms: notes.iter().map(|note| note.last_at_ms).max().unwrap_or(0),
            reason: refused.map_or_else(String::new, |note| bounded(&note.reason, REASON_BYTES_MAX)),
        }
    }

    /// The fields by which queries ask for the documents of their user.
    fn own_fields(&self) -> BTreeSet<&str> {
        let queries = self.notes.iter().filter(|note| note.operation != "add");
        let fields = queries.map(|note| note.own_field.as_str());
        fields.filter(|field| !field.is_empty()).collect()
    }

    /// A rule that keeps a user from creating a document that the queries of another would take for hers. `None` if the
    /// app may need to.
    fn own_creation(&self) -> Option<String> {
        let mut fields = self.own_fields().into_iter();
        let field = fields.next().filter(|_| fields.next().is_none())?;
        let mut creations = self.notes.iter().filter(|note| action_of(note) == Action::Create);
        creations.all(|note| !note.is_visitor && note.own_field == field).then(|| format!("doc.{field} == auth.openid"))
    }

    /// Custom rules that serve every request and open no more than that takes, with the actions that they open to all users.
    ///
    /// A custom rule refuses a query that a preset would narrow to the user's documents. Opening such a write would apply it to
    /// everybody's, so then there are no such rules.
    fn custom_rules(&self) -> Option<(Value, Vec<String>)> {
        let (mut rules, mut opened) = (Map::new(), Vec::new());
        let own_creation = self.own_creation();
        for action in Action::ALL {
            let notes = Vec::from_iter(self.notes.iter().copied().filter(|note| action_of(note) == action));
            let is_failed = |note: &&Note| self.outcome(self.rules, note).is_failure();
            let has_failed = notes.iter().any(is_failed);
            let is_public = action == Action::Read || notes.iter().any(|note| note.is_visitor);
            let open = if is_public { json!(true) } else { json!(SIGNED_IN) };
            let is_confined = |note: &&Note| own_condition(note).is_some();
            let is_addressed = |note: &&Note| note.is_by_id || as_owner(note) == Outcome::Missed;
            let is_custom = matches!(self.rules, Rules::Custom(_));
            let rule = match self.rules.permission(action) {
                Permission::When(expression) if !has_failed => json!(&*expression.source),
                Permission::Nobody if notes.is_empty() => json!(false),
                Permission::Everyone if is_custom => json!(true),
                Permission::Everyone | Permission::Nobody if action == Action::Create && own_creation.is_some() => {
                    json!(own_creation)
                }
                Permission::Everyone if !has_failed => open,
                Permission::Owner | Permission::Nobody if action != Action::Create && notes.iter().all(is_confined) => {
                    let rule = own_rule(notes.iter().copied())?;
                    // Otherwise an update could pass her document off as that of another user.
                    let keeps_name = action == Action::Update && !notes.iter().any(names_owner);
                    match own_creation.as_ref().filter(|_| keeps_name) {
                        Some(named) if rule == OWNER => json!(format!("{OWNER} && {named}")),
                        Some(named) => json!(named),
                        None => json!(rule),
                    }
                }
                Permission::When(expression)
                    if notes
                        .iter()
                        .copied()
                        .filter(is_failed)
                        .all(|note| !note.own_field.is_empty() && is_confined(&note)) =>
                {
                    let added = own_rule(notes.iter().copied().filter(is_failed))?;
                    json!(format!("({}) || {added}", expression.source))
                }
                _ if matches!(action, Action::Read | Action::Create)
                    || notes.iter().all(|note| is_addressed(note) || is_confined(note)) =>
                {
                    opened.push(action.as_str().to_owned());
                    open
                }
                _ => return None,
            };
            rules.insert(action.as_str().to_owned(), rule);
        }
        Some((Value::Object(rules), opened))
    }
}

fn worst(notes: &[&Note], outcome: &dyn Fn(&Note) -> Outcome) -> Outcome {
    let outcomes = notes.iter().map(|note| outcome(note));
    outcomes.max().unwrap_or(Outcome::Untried)
}

fn described(mode: &str, outcomes: &[Outcome]) -> RulesOutcome {
    let listed = outcomes.iter().take(REQUESTS_MAX);
    RulesOutcome {
        mode: mode.to_owned(),
        outcomes: listed.map(|outcome| outcome.as_str().to_owned()).collect(),
        ..RulesOutcome::default()
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    /// A note from its operation and words for its flags.
    fn note(words: &str) -> Note {
        let has = |flag| words.split(' ').any(|word| word == flag);
        Note {
            operation: words.split(' ').next().unwrap().to_owned(),
            form: if has("id") { r#"{"_id":"?"}"# } else { "{}" }.to_owned(),
            is_by_id: has("id"),
            is_visitor: has("visitor"),
            matches_own: has("own"),
            matches_others: has("others"),
            own_field: if has("named") { "buyer" } else { "" }.to_owned(),
            is_refused: has("refused"),
            is_empty: has("empty"),
            last_at_ms: if has("old") { 1 } else { 3 },
            ..Note::default()
        }
    }

    /// The worst outcome under `rules`, and the offered rules.
    fn judged(rules: &Rules, notes: &str) -> String {
        let notes = Vec::from_iter(notes.split(", ").map(note));
        let notes = Vec::from_iter(&notes);
        let usage = Usage { name: "posts", notes: &notes, rules, rules_at_ms: 2 };
        let Some(judged) = usage.judge() else {
            return if usage.has_untried() { "untried" } else { "fine" }.to_owned();
        };
        let offers = judged.alternatives.iter().filter_map(|one| match one.mode.as_str() {
            "CUSTOM" => Some(format!("open {}", one.opened.join("+"))),
            mode => one.edit.as_ref().map(|_| mode.to_owned()),
        });
        let worst = judged.current.unwrap().outcomes.remove(0);
        Vec::from_iter([worst].into_iter().chain(offers)).join(" ")
    }

    #[test]
    fn presets_are_offered_only_if_they_serve_every_request() {
        use Rules::{AdminOnly, Private, ReadOnly};
        for (rules, notes, expected) in [
            (Private, "add, get own, update id own", "fine"),
            (Private, "get id", "fine"),
            (Private, "add, get own others", "filtered READONLY"),
            (Private, "watch others", "filtered ADMINWRITE READONLY"),
            (Private, "add, get id others", "missed READONLY"),
            (Private, "add, update id others", "missed open update"),
            (Private, "get own, remove others", "missed open read+delete"),
            (Private, "set id others", "refused open update"),
            (Private, "get visitor", "refused ADMINWRITE READONLY"),
            (ReadOnly, "add visitor", "refused open create"),
            (ReadOnly, "get others, update own others", "filtered"),
            // The second update relies on the preset to spare the documents of others.
            (ReadOnly, "update id others, update own", "missed"),
            (Private, "add, get named others", "missed READONLY open "),
            (Private, "get named others, update named others", "missed open "),
            (Private, "get named others, get others", "missed ADMINWRITE READONLY"),
            (AdminOnly, "add, get own others", "refused PRIVATE READONLY"),
            (ReadOnly, "add, get id others refused", "fine"),
        ] {
            assert_eq!(judged(&rules, notes), expected, "{notes}");
        }
    }

    #[test]
    fn a_user_may_create_documents_for_others_only_if_the_app_does() {
        let named = "doc.buyer == auth.openid";
        let both = format!("{OWNER} && {named}");
        for (writes, expected) in [
            ("add named", [named, &both]),
            ("update id own", [named, &both]),
            ("update id own, update named others", [named, named]),
            ("add named, add", [SIGNED_IN, OWNER]),
        ] {
            let notes = Vec::from_iter(writes.split(", ").chain(["get named others"]).map(note));
            let usage =
                Usage { name: "orders", notes: &Vec::from_iter(&notes), rules: &Rules::Private, rules_at_ms: 2 };
            let (rules, _) = usage.custom_rules().unwrap();
            assert_eq!([&rules["create"], &rules["update"]], expected, "{writes}");
        }
        assert_eq!(judged(&Rules::Private, "add named, get others"), "filtered READONLY");
    }

    #[test]
    fn custom_rules_are_judged_by_what_happened_under_them() {
        let access = rawdoc! { "mode": "CUSTOM", "rule": { "read": OWNER, "write": OWNER } };
        let rules = Rules::parse(&access).unwrap();
        for (notes, expected) in [
            ("add, get own refused", "refused PRIVATE READONLY"),
            ("get own refused old", "untried"),
            ("get own refused old, get own", "fine"),
            ("count id others empty", "missed ADMINWRITE READONLY"),
            ("update named others refused", "refused open "),
            ("update id others refused", "refused open update"),
        ] {
            assert_eq!(judged(&rules, notes), expected, "{notes}");
        }
    }
}
