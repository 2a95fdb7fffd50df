//! Puts changes of alerts into one message that every service accepts.

use serde::Serialize;
use serde_json::{Value, json};

use crate::ledger::Entry;
use crate::texts::Language;

/// WeCom's limit. DingTalk and Feishu accept about ten times as much.
const TEXT_BYTES_MAX: usize = 2048;

/// A message. This is also the body of the `json` format.
#[derive(Serialize)]
pub(crate) struct Message {
    cluster: String,
    test: bool,
    pub(crate) text: String,
    pub(crate) alerts: Vec<Value>,
}

impl Message {
    /// A message with as many of the first `entries` as fit.
    pub(crate) fn of(cluster: &str, language: Language, entries: &[Entry]) -> Self {
        let (mut text, mut alerts) = (format!("yunbase {cluster:.100}"), Vec::new());
        for entry in entries {
            let condition = &entry.condition;
            let (summary, description) = language.describe(condition);
            let (began, ended) = (language.time(entry.began_ms), language.time(entry.changed_ms));
            let part = match (language, entry.is_firing) {
                (Language::En, true) => {
                    format!("\n\n[FIRING] {summary}\n{description}\nSince {began}")
                }
                (Language::En, false) => {
                    format!("\n\n[RESOLVED] {summary}\nFrom {began} to {ended}")
                }
                (Language::Zh, true) => {
                    format!("\n\n【告警】{summary}\n{description}\n开始于 {began}")
                }
                (Language::Zh, false) => format!("\n\n【已恢复】{summary}\n{began} 至 {ended}"),
            };
            if text.len() + part.len() > TEXT_BYTES_MAX && !alerts.is_empty() {
                break;
            }
            text.push_str(&part);
            let given = |text: &String| (!text.is_empty()).then(|| text.clone());
            alerts.push(json!({
                "id": format!("{}/{}", condition.id(), entry.began_ms),
                "status": if entry.is_firing { "firing" } else { "resolved" },
                "kind": condition.kind, "node": (condition.node != 0).then_some(condition.node),
                "env": given(&condition.env), "subject": given(&condition.subject),
                "summary": summary, "description": description,
                "began_at_ms": entry.began_ms, "ended_at_ms": (!entry.is_firing).then_some(entry.changed_ms),
            }));
        }
        Self { cluster: cluster.to_owned(), test: false, text, alerts }
    }

    pub(crate) fn test(cluster: &str, language: Language) -> Self {
        let mut message = Self::of(cluster, language, &[]);
        message.test = true;
        message.text += language
            .pick("\n\n[TEST] The alerts of this cluster will arrive here.", "\n\n【测试】此集群的告警将发送到这里。");
        message
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::condition::{Condition, Kind};
    use crate::ledger::Ledger;

    #[test]
    fn a_resolved_alert_names_its_beginning_and_its_end() {
        let (mut ledger, old) = (Ledger::default(), Condition::of_env(Kind::BackupOld, "shop", 0));
        ledger.change(old.clone(), true, 0);
        ledger.change(old, false, 60_000);
        let entries = Vec::from_iter(ledger.entries.into_values());
        assert_eq!(
            Message::of("c", Language::Zh, &entries).text,
            "yunbase c\n\n【已恢复】环境 shop 未按时备份\n1970-01-01 08:00:00 UTC+8 至 1970-01-01 08:01:00 UTC+8"
        );
    }

    #[test]
    fn alerts_that_do_not_fit_are_left_for_the_next_message() {
        for (name, fitting) in [("a".to_owned(), 8..20), ("长".repeat(500), 1..2)] {
            let mut ledger = Ledger::default();
            let failing = Condition::of_env(Kind::FunctionFailing, &name, 100);
            ledger.change(failing.about(&name).with_detail(&name), true, 0);
            let entries = vec![ledger.firing().next().unwrap().clone(); 50];
            for language in [Language::En, Language::Zh] {
                let message = Message::of(&name, language, &entries);
                assert!(message.text.len() <= TEXT_BYTES_MAX);
                assert!(fitting.contains(&message.alerts.len()));
                assert_eq!(message.text.matches("100%").count(), message.alerts.len());
            }
        }
    }
}
