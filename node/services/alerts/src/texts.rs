//! The wording of alerts, in English and Chinese.

use jiff::Timestamp;
use jiff::tz::offset;
use serde::{Deserialize, Serialize};
use yunbase_base::fitness::Fault;

use crate::condition::{Condition, Kind};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Language {
    #[default]
    En,
    Zh,
}

impl Language {
    pub(crate) fn parse(name: &str) -> Result<Self, String> {
        match name {
            "" | "en" => Ok(Self::En),
            "zh" => Ok(Self::Zh),
            _ => Err(format!("unknown language `{name:.20}`; use `en` or `zh`")),
        }
    }

    pub(crate) fn pick<T>(self, english: T, chinese: T) -> T {
        match self {
            Self::En => english,
            Self::Zh => chinese,
        }
    }

    pub(crate) fn time(self, ms: i64) -> String {
        let (hours, zone) = self.pick((0, "UTC"), (8, "UTC+8"));
        let time = Timestamp::from_millisecond(ms).unwrap_or_default();
        let time = offset(hours).to_datetime(time);
        format!("{} {zone}", time.strftime("%Y-%m-%d %H:%M:%S"))
    }

    /// What is wrong in one line, and then the figures and the remedy.
    pub(crate) fn describe(self, condition: &Condition) -> (String, String) {
        let time = self.time(condition.value);
        match self {
            Self::En => english(condition, &time),
            Self::Zh => chinese(condition, &time),
        }
    }
}

fn english(condition: &Condition, time: &str) -> (String, String) {
    let Condition { kind, node, env, subject, value, detail } = condition;
    match kind {
        Kind::QuorumLost => (
            "Quorum is lost".into(),
            format!(
                "Requests fail because node {value} cannot reach the majority of a group. Start or reconnect these nodes: {detail}."
            ),
        ),
        Kind::NodeLost => (
            format!("Node {node} is unreachable"),
            format!("Start it or repair the network. Run `yunbase cluster remove {node}` only if it is lost for good and `yunbase status` shows all groups as available."),
        ),
        Kind::NodeUnfit => (format!("Node {node} is unfit ({subject})"), format!("The node reports that {detail}.")),
        Kind::ReplicaDiscarded => (
            format!("Node {node} had writes that the other nodes lack"),
            format!(
                "Nodes may have returned to disk snapshots of different ages. The cluster continues without these writes. Read them on that node with `yunbase cluster export-discarded {subject} --to DIR`, and then delete the copy."
            ),
        ),
        Kind::DiskLow => (
            format!("Node {node} is low on disk space in {subject}"),
            format!("{value} MiB are free. Free some space or enlarge the disk."),
        ),
        Kind::DiskFailed => (
            format!("A chunk disk of node {node} is full, read-only or absent"),
            format!("Affected disks: {value}. `yunbase status` names them."),
        ),
        Kind::CertificateMissing => {
            (format!("Node {node} has no TLS certificate"), "`yunbase cert status` shows the reason.".into())
        }
        Kind::CertificateExpiring => (
            format!("The TLS certificate of node {node} needs renewal"),
            format!("It is valid until {time}. Replace tls_cert_file, or see `yunbase cert status`."),
        ),
        Kind::CertificateIncomplete => (
            format!("The TLS certificate of node {node} lacks a domain"),
            "`yunbase cert status` shows the domain and the reason.".into(),
        ),
        Kind::JobFailing => (
            format!("Background job {subject} keeps failing on node {node}"),
            format!("It has failed {value} times. The node's log has the reason."),
        ),
        Kind::BackupFolderLost => (
            "Backups have stopped".to_owned(),
            format!(
                "No reachable node has the backup folder {subject}. Start the server that has it, or choose another repository with `yunbase backup schedule set`."
            ),
        ),
        Kind::BackupOld => (
            format!("The backup of environment {env} is overdue"),
            format!("Nothing after {time} is known to be restorable. Run `yunbase backup schedule show`."),
        ),
        Kind::BackupAhead => (
            format!("A backup of environment {env} is dated in the future"),
            format!(
                "It is dated {time}, so the clock of a node is or was wrong. Synchronize the clocks; the schedule takes a new backup."
            ),
        ),
        Kind::DrillFailed => (
            format!("The restore drill of environment {env} failed"),
            format!("It ran at {time}. The backup may not be restorable; run `yunbase backup drill` for the reason."),
        ),
        Kind::OutsideCallsPaused => (
            format!("Outside calls of environment {env} are paused"),
            format!(
                "Its triggers run, but payments, refunds and messages fail because a recovery has paused `outside_calls`. Run `yunbase policy set outside_calls=true --env {env}`, or set it to `false` for a rehearsal."
            ),
        ),
        Kind::NoticesUndelivered => (
            format!("Payment notices of environment {env} are undelivered"),
            format!(
                "Undelivered notices: {value}. Paid orders may appear unpaid, or WeChat may be withholding money until shipments are reported. Run `yunbase wechat notices --env {env}`."
            ),
        ),
        Kind::NoticesRefused => (
            format!("Payment notices for environment {env} were refused"),
            format!("Refused notices: {value}. Run `yunbase wechat notices --refused --env {env}`."),
        ),
        Kind::LookupsFailing => (
            format!("Orders of environment {env} cannot be looked up at WeChat Pay"),
            format!(
                "Orders: {value}. A payment may be missed, or a refund may not have been made. Run `yunbase wechat orders --env {env}`."
            ),
        ),
        Kind::FunctionFailing => (
            format!("Function {subject} of environment {env} is failing"),
            format!(
                "{value}% of its recent calls failed, the last with {detail}. Run `yunbase fn logs {subject} --errors --env {env}`."
            ),
        ),
        Kind::CallsCutOff => (
            format!("Calls of function {subject} of environment {env} were cut off half done"),
            format!(
                "Calls in the last hour: {value}. They have had an effect, and were not run again. Run `yunbase doctor` for the list."
            ),
        ),
        Kind::DeadLetters => (
            format!("Database triggers of environment {env} have left changes unhandled"),
            format!(
                "Dead letters: {value}. Run `yunbase fn dead-letters --env {env}`, repair the function, and retry or discard them."
            ),
        ),
        Kind::IndexFailed => (
            format!("An index of collection {subject} of environment {env} could not be built"),
            format!(
                "Failed indexes: {detail}. They serve no query and reject no duplicate. Run `yunbase doctor` for the reason."
            ),
        ),
        Kind::CallersUnconfirmed => (
            format!("The upgrade has set who may call functions of environment {env}"),
            format!(
                "Payment callbacks, push handlers and their helpers ({value}): {detail}. Run `yunbase doctor` to see and confirm their `callers`."
            ),
        ),
        Kind::NodeOverloaded => (
            format!("Node {node} is overloaded"),
            "It refuses some users so that it can serve the others in time. Run `yunbase doctor`.".into(),
        ),
        Kind::TriggerBehind => (
            format!("A database trigger of function {subject} of environment {env} is behind"),
            format!(
                "Trigger {detail} has not handled the changes since {time}. They are kept unless the disk fills. Check the function's logs and the policy `triggers`, or remove the trigger."
            ),
        ),
        Kind::TimersOff => (
            format!("The timers of environment {env} do not run"),
            "The environment is in use, but its policy has `timers` off, as after a first `migrate`. Once the old environment's timers are removed, set `timers` to true in `policy` of yunbase.json, and deploy.".into(),
        ),
        Kind::Other => Default::default(),
    }
}

fn chinese_fault(name: &str) -> (&'static str, &'static str) {
    match Fault::parse(name) {
        Some(Fault::Disk) => ("的数据盘写入卡住", "请检查磁盘。"),
        Some(Fault::Peers) => ("无法与多数节点或主节点通信", "请启动所有节点，并检查网络和节点间端口的防火墙。"),
        Some(Fault::Clock) => ("的时钟与其他节点不一致", "请同步时钟，例如使用 NTP。"),
        Some(Fault::Runtime) => ("无法运行云函数", "请运行 `yunbase doctor` 查看原因。"),
        Some(Fault::Network) => ("与其他节点的连接中断或丢包", "请检查网络和节点间端口的防火墙。"),
        None => ("出现故障", "请运行 `yunbase status` 查看。"),
    }
}

fn chinese(condition: &Condition, time: &str) -> (String, String) {
    let Condition { kind, node, env, subject, value, detail } = condition;
    match kind {
        Kind::QuorumLost => (
            "集群失去多数派".into(),
            format!("节点 {value} 无法连接某个复制组的多数成员，请求将失败。请启动以下节点或恢复其网络：{detail}。"),
        ),
        Kind::NodeLost => {
            (format!("节点 {node} 失联"), format!("请启动该节点或修复网络。仅当它已无法恢复，且 `yunbase status` 显示所有复制组均可用时，才运行 `yunbase cluster remove {node}`。"))
        }
        Kind::NodeUnfit => {
            let (problem, remedy) = chinese_fault(subject);
            (format!("节点 {node} {problem}"), remedy.into())
        }
        Kind::ReplicaDiscarded => (
            format!("节点 {node} 曾有其他节点没有的写入"),
            format!(
                "各节点可能回滚到了不同时间的磁盘快照。集群继续运行，但不包含这些写入。请在该节点上运行 `yunbase cluster export-discarded {subject} --to DIR` 读取它们，然后删除这份副本。"
            ),
        ),
        Kind::DiskLow => {
            (format!("节点 {node} 的 {subject} 磁盘空间不足"), format!("剩余 {value} MiB。请清理空间或扩容磁盘。"))
        }
        Kind::DiskFailed => (
            format!("节点 {node} 的文件存储磁盘已满、只读或缺失"),
            format!("共 {value} 块磁盘受影响。请运行 `yunbase status` 查看。"),
        ),
        Kind::CertificateMissing => {
            (format!("节点 {node} 没有 TLS 证书"), "请运行 `yunbase cert status` 查看原因。".into())
        }
        Kind::CertificateExpiring => (
            format!("节点 {node} 的 TLS 证书需要续期"),
            format!("有效期至 {time}。请更换 tls_cert_file，或运行 `yunbase cert status` 查看原因。"),
        ),
        Kind::CertificateIncomplete => {
            (format!("节点 {node} 的 TLS 证书缺少域名"), "请运行 `yunbase cert status` 查看缺少的域名及原因。".into())
        }
        Kind::JobFailing => {
            (format!("节点 {node} 的后台任务 {subject} 持续失败"), format!("已失败 {value} 次。原因见该节点的日志。"))
        }
        Kind::BackupFolderLost => (
            "备份已停止".to_owned(),
            format!(
                "在线的节点上都没有备份目录 {subject}。请启动该目录所在的服务器，或用 `yunbase backup schedule set` 改用其他备份仓库。"
            ),
        ),
        Kind::BackupOld => (
            format!("环境 {env} 未按时备份"),
            format!("无法确认 {time} 之后的数据能够恢复。请运行 `yunbase backup schedule show`。"),
        ),
        Kind::BackupAhead => (
            format!("环境 {env} 有备份的时间晚于当前时间"),
            format!("该备份的时间为 {time}，说明节点的时钟有误或曾经有误。请同步时钟；备份计划会重新备份。"),
        ),
        Kind::DrillFailed => (
            format!("环境 {env} 的恢复演练失败"),
            format!("演练时间为 {time}。备份可能无法恢复，请运行 `yunbase backup drill` 查看原因。"),
        ),
        Kind::OutsideCallsPaused => (
            format!("环境 {env} 的对外调用已暂停"),
            format!(
                "触发器已在运行，但灾难恢复暂停了 `outside_calls`，支付、退款和消息发送都会失败。请运行 `yunbase policy set outside_calls=true --env {env}`；如果这是演练，请将它设为 `false`。"
            ),
        ),
        Kind::NoticesUndelivered => (
            format!("环境 {env} 有支付通知未送达"),
            format!(
                "共 {value} 条，已付款的订单可能仍显示为未付款，也可能有货款因未录入发货信息而被冻结。请运行 `yunbase wechat notices --env {env}`。"
            ),
        ),
        Kind::NoticesRefused => (
            format!("环境 {env} 有支付通知被拒收"),
            format!("共 {value} 条。请运行 `yunbase wechat notices --refused --env {env}`。"),
        ),
        Kind::LookupsFailing => (
            format!("环境 {env} 有订单无法向微信支付查单"),
            format!("共 {value} 笔，可能漏掉支付，也可能有退款未能发起。请运行 `yunbase wechat orders --env {env}`。"),
        ),
        Kind::FunctionFailing => (
            format!("环境 {env} 的云函数 {subject} 持续失败"),
            format!(
                "近期 {value}% 的调用失败，最近的错误是 {detail}。请运行 `yunbase fn logs {subject} --errors --env {env}`。"
            ),
        ),
        Kind::CallsCutOff => (
            format!("环境 {env} 的云函数 {subject} 有调用中途中断"),
            format!("最近一小时共 {value} 次。它们已产生效果，且没有再次运行。请运行 `yunbase doctor` 查看列表。"),
        ),
        Kind::DeadLetters => (
            format!("环境 {env} 的数据库触发器有变更未能处理"),
            format!("共 {value} 条死信。请运行 `yunbase fn dead-letters --env {env}` 查看，修复云函数后重试或丢弃。"),
        ),
        Kind::IndexFailed => (
            format!("环境 {env} 的集合 {subject} 有索引构建失败"),
            format!("失败的索引：{detail}。它们不能加速查询，也不会拒绝重复值。请运行 `yunbase doctor` 查看原因。"),
        ),
        Kind::CallersUnconfirmed => (
            format!("升级已设置环境 {env} 中部分云函数的调用方"),
            format!(
                "支付回调、消息推送处理函数及其辅助函数共 {value} 个：{detail}。请运行 `yunbase doctor` 查看并确认它们的 `callers`。"
            ),
        ),
        Kind::NodeOverloaded => (
            format!("节点 {node} 过载"),
            "节点正在拒绝部分用户的请求，以便及时响应其余用户。请运行 `yunbase doctor`。".into(),
        ),
        Kind::TriggerBehind => (
            format!("环境 {env} 的云函数 {subject} 的数据库触发器出现积压"),
            format!(
                "触发器 {detail} 尚未处理 {time} 以来的变更。只要磁盘未满，这些变更就会保留。请检查该云函数的日志和策略 `triggers`，或删除该触发器。"
            ),
        ),
        Kind::TimersOff => (
            format!("环境 {env} 的定时触发器没有运行"),
            "该环境已在使用，但策略 `timers` 处于关闭状态，首次 `migrate` 之后即是如此。删除旧环境的定时触发器后，请在 yunbase.json 的 `policy` 中把 `timers` 设为 true，然后部署。".into(),
        ),
        Kind::Other => Default::default(),
    }
}
