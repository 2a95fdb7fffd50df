//! Chooses the backup that a restore reads. If two histories could be meant, the caller must name one.

use std::collections::HashMap;
use std::fmt::Write as _;

use yunbase_docdb_core::Position;
use yunbase_server_proto::{RestoreNote, RunRestoreRequest};

use super::Restore;
use super::moment::{self, Moment};
use super::notes::note;
use crate::archive::IDLE_HEAD_MS_MAX;
use crate::chain::Chain;
use crate::cluster::{Retrying, position};
use crate::error::{Error, Result, shown};
use crate::format::{Collection, TakenBy};
use crate::inventory::Inventory;
use crate::order;
use crate::repository::Repository;
use crate::timeline::{self, Relation};

/// The kind of the notes that name a damaged backup.
const DAMAGED_NOTE: &str = "damaged_backup";

pub(super) struct Choice {
    pub(super) chain: Chain,
    pub(super) base: Vec<Collection>,
    pub(super) notes: Vec<RestoreNote>,
    /// The changes before it precede the moment, whatever their times.
    pub(super) dated_from: Position,
    /// The earlier backups of the timeline, newest first.
    pub(super) earlier: Vec<Chain>,
}

struct Candidates<'a> {
    env: &'a str,
    at_ms: Option<i64>,
    /// Oldest first.
    chains: Vec<Chain>,
    /// By timeline.
    relations: HashMap<String, Relation>,
    /// The id of the cluster that is restored to.
    own_cluster: String,
}

pub(super) async fn choose(
    repository: &Repository,
    cluster: &Retrying,
    (env, at_ms): (&str, Option<i64>),
    request: &RunRestoreRequest,
) -> Result<Choice> {
    let Inventory { mut chains, broken, .. } = Inventory::read(repository, env).await?;
    for broken in broken.iter().filter(|_| request.skips_damaged) {
        chains.extend(Chain::salvage(repository, env, &broken.id).await?);
    }
    let mut damaged: Vec<_> = broken.into_iter().map(|one| (one.id, one.problem)).collect();
    order::sort(&mut chains);
    let has_any = !chains.is_empty();
    let matches = |wanted: &str, id: &str| wanted.is_empty() || wanted == id;
    chains.retain(|chain| matches(&request.timeline, &chain.timeline()) && matches(&request.cluster, chain.cluster()));
    if has_any && chains.is_empty() {
        return Err(Error::NotFound(format!(
            "environment `{env}` has no backup in that timeline or from that cluster; `yunbase backup list` shows both"
        )));
    }
    let mut relations = HashMap::new();
    for end in timeline::ends(&chains) {
        relations.insert(end.timeline(), timeline::relation(cluster, end).await?);
    }
    for chain in &mut chains {
        if let Some(at_ms) = at_ms
            && was_idle_until(cluster, chain, at_ms).await?
        {
            chain.head.until_ms = at_ms;
        }
    }
    let own_cluster = cluster.history(env, &[]).await?.cluster;
    let mut candidates = Candidates { env, at_ms, chains, relations, own_cluster };
    loop {
        let best = candidates.best().ok_or_else(|| candidates.not_found(&damaged))?;
        candidates.check_unambiguous(best)?;
        let Moment { chain, dated_from, is_uncertain } = match at_ms {
            Some(at_ms) => moment::locate(&candidates.chains, best, at_ms).await?,
            None => Moment::plain(best),
        };
        let chain = chain.clone();
        match chain.base().await {
            Ok(base) => {
                let mut notes = candidates.notes(&chain, damaged);
                if is_uncertain {
                    let text = "the server's clock was wrong around that moment, so check the result with --as; without --at, all changes are restored in";
                    notes.extend(note("wrong_clock", text, vec![env.to_owned()]));
                }
                let earlier = candidates.chains.into_iter().take_while(|other| other.id != chain.id);
                let mut earlier: Vec<Chain> = earlier.filter(|other| other.shares_timeline(&chain)).collect();
                earlier.reverse();
                return Ok(Choice { chain, base, notes, dated_from, earlier });
            }
            Err(error) => damaged.push((chain.id.clone(), error.into_damage()?)),
        }
        candidates.chains.retain(|other| other.id != chain.id);
    }
}

impl Restore {
    /// The notes about damaged backups that are at least as new as the chosen one. Ids begin with the time.
    pub(crate) fn newer_damage(&self) -> impl Iterator<Item = &RestoreNote> {
        let is_newer = |note: &RestoreNote| note.subjects.iter().any(|id| *id >= self.chain.id);
        self.notes.iter().filter(move |note| note.kind == DAMAGED_NOTE && is_newer(note))
    }

    /// Refuses to take an older backup for the last moment, because the caller expects the writes of the damaged one.
    /// A drill goes on, and reports the damage.
    pub(super) fn refuse_fallback(&self, request: &RunRestoreRequest) -> Result<()> {
        let has_moment = request.restore.as_ref().is_some_and(|restore| restore.at_ms != 0);
        let may_fall_back = has_moment || request.skips_damaged || crate::drill::is_scratch(&self.plan.target);
        match self.newer_damage().next().filter(|_| !may_fall_back) {
            Some(note) => Err(Error::Unsafe(format!(
                "nothing was restored: {}; add --skip-damaged to restore what is intact, or --at {} for the last moment of the previous backup",
                note.text,
                shown(self.chain.head.until_ms)
            ))),
            None => Ok(()),
        }
    }
}

/// Whether the cluster confirms that nothing changed between the end of a continuous backup and `at_ms`. The head of an idle
/// environment is written rarely.
async fn was_idle_until(cluster: &Retrying, chain: &Chain, at_ms: i64) -> Result<bool> {
    let head = &chain.head;
    let is_continued = chain.lineage.taken_by == TakenBy::Schedule && !head.is_closed && head.whole >= head.archived;
    if !is_continued || !(1..=2 * IDLE_HEAD_MS_MAX).contains(&at_ms.saturating_sub(head.until_ms)) {
        return Ok(false);
    }
    let Relation::Present(mut after) = timeline::relation(cluster, chain).await? else {
        return Ok(false);
    };
    loop {
        let read = cluster.read_changes(chain.changes_after(after)).await?;
        if read.is_lost || read.began_ms < at_ms || chain.new_settings(&read.settings).is_some() {
            return Ok(false);
        }
        if !read.changes.is_empty() || !read.has_more {
            return Ok(read.changes.first().is_none_or(|first| first.at_ms > at_ms));
        }
        after = position(read.next);
    }
}

impl Candidates<'_> {
    fn relation(&self, chain: &Chain) -> Relation {
        self.relations[&chain.timeline()]
    }

    /// The backup that reaches furthest, or the newest that contains the moment.
    fn best(&self) -> Option<&Chain> {
        match self.at_ms {
            None => timeline::ends(&self.chains).first().copied(),
            Some(at_ms) => {
                self.chains.iter().rfind(|chain| (chain.head.from_ms..=chain.head.until_ms).contains(&at_ms))
            }
        }
    }

    fn not_found(&self, damaged: &[(String, String)]) -> Error {
        let env = self.env;
        let mut message = format!("the repository has no backup of environment `{env}`");
        if let Some(at_ms) = self.at_ms.filter(|_| !self.chains.is_empty()) {
            let ends = self.chains.iter().map(|chain| chain.head.until_ms);
            let starts = self.chains.iter().map(|chain| chain.head.from_ms);
            let nearest = [ends.filter(|end| *end < at_ms).max(), starts.filter(|start| *start > at_ms).min()];
            let nearest: Vec<String> = nearest.into_iter().flatten().map(shown).collect();
            let (at, nearest) = (shown(at_ms), nearest.join(" or "));
            message =
                format!("no backup of environment `{env}` contains {at}; the nearest restorable moment is {nearest}");
        }
        if let Some((id, problem)) = damaged.last() {
            let _ = write!(message, "; backup {id} is damaged: {problem}; --skip-damaged restores what is intact");
        }
        Error::NotFound(message)
    }

    /// Whether the caller could mean `other` instead of `chosen`.
    fn competes(&self, chosen: &Chain, other: &Chain) -> bool {
        let (is_present, other_is_present) = (self.relation(chosen).is_present(), self.relation(other).is_present());
        let began_later = self.at_ms.is_some_and(|at_ms| other.head.from_ms > at_ms);
        if other.timeline() == chosen.timeline() || (is_present && other_is_present) || began_later {
            return false;
        }
        let overlaps = other.head.until_ms >= self.at_ms.unwrap_or(chosen.head.from_ms);
        // A server that replaces a lost one has the newest backup, and it is empty.
        let is_other_cluster =
            other.cluster() != chosen.cluster() && (self.at_ms.is_none() || other.cluster() == self.own_cluster);
        overlaps || other_is_present || is_other_cluster
    }

    fn check_unambiguous(&self, chosen: &Chain) -> Result<()> {
        if !self.chains.iter().any(|other| self.competes(chosen, other)) {
            return Ok(());
        }
        let mut message = format!(
            "the repository has several histories of environment `{}`; choose one with --timeline or --cluster:",
            self.env
        );
        for end in timeline::ends(&self.chains) {
            let (timeline, cluster, until) = (end.timeline(), end.cluster(), shown(end.head.until_ms));
            let remark = match self.relation(end) {
                Relation::Present(_) => "the history of this cluster",
                Relation::Unknown => "an earlier state of this cluster",
                Relation::Diverged => "a clone, or before a rollback",
                Relation::Foreign if cluster == self.own_cluster => "before a recovery or a deletion",
                Relation::Foreign => "another cluster",
            };
            let _ = write!(message, "\n  timeline {timeline} of cluster {cluster}, until {until}: {remark}");
        }
        Err(Error::Unsafe(message))
    }

    fn notes(&self, chosen: &Chain, damaged: Vec<(String, String)>) -> Vec<RestoreNote> {
        let mut notes = Vec::new();
        for (id, problem) in damaged {
            let text = match id >= chosen.id {
                true => format!("{problem}, so the restore may be older than the damaged backup"),
                false => format!("{problem}, which affects only an older backup"),
            };
            notes.extend(note(DAMAGED_NOTE, &text, vec![id]));
        }
        if matches!(self.relation(chosen), Relation::Diverged | Relation::Foreign) {
            let text = "this cluster does not continue the timeline of the backup";
            notes.extend(note(super::OTHER_HISTORY, text, vec![chosen.timeline()]));
        }
        let others = timeline::ends(&self.chains).into_iter();
        let others = others.filter(|end| self.at_ms.is_none() && end.timeline() != chosen.timeline());
        let text = "other timelines may have writes that this one lacks; --timeline restores them";
        notes.extend(note("other_timeline", text, others.map(Chain::timeline).collect()));
        notes
    }
}
