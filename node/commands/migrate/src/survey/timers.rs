//! Keeps a project's timers off until the move ends. The vendor runs them meanwhile, so their messages would be sent twice.

use serde_json::Value;
use yunbase_base::policy::names::TIMERS;
use yunbase_cli::text;

use super::Survey;
use crate::layout::Layout;
use crate::report::Step;

/// Notes whether the project has timers, and adds the step that starts them while they are off.
pub(super) fn find(layout: &Layout, project_file: &Value, survey: &mut Survey) {
    // The layout was read before a pull added the vendor's timers to the file.
    let entries = project_file["functions"].as_object().into_iter().flatten();
    let mut triggers = entries.flat_map(|(_, entry)| entry["triggers"].as_array().into_iter().flatten());
    survey.has_timers = triggers.any(|trigger| trigger["type"] == "timer")
        || layout.outline.functions.values().any(|function| !function.config().timers.is_empty());
    let is_off = match &project_file["policy"][TIMERS] {
        Value::Null => survey.has_timers && layout.saved.is_first_run(),
        own => *own == false || *own == "false",
    };
    if is_off {
        let message = text!(
            "Timers are off, so that they do not run both here and at the vendor. At the release, remove them there, set `timers` to true in `policy` of yunbase.json, and deploy.",
            "定时触发器已关闭，以免在本集群和云开发中同时运行。发布时请先在云开发中删除它们，再把 yunbase.json 的 `policy` 中的 `timers` 改为 true，然后部署。"
        );
        survey.steps.push(Step { topic: "timers", message });
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::Project;

    #[test]
    fn a_first_run_turns_timers_off_until_the_owner_turns_them_on() {
        let config = r#"{"triggers": [{"name": "n", "type": "timer", "config": "0 0 3 * * * *"}]}"#;
        let project = Project::with(&[("cloudfunctions/f/index.js", ""), ("cloudfunctions/f/config.json", config)]);
        let state = || {
            let report = project.migrate();
            let has_step = report.configure.iter().any(|step| step.topic == "timers");
            (report.settings["policy"]["timers"].as_bool(), has_step)
        };
        assert_eq!([state(), state()], [(Some(false), true); 2]);
        project.write("yunbase.json", r#"{"policy": {"timers": true}}"#);
        assert_eq!(state(), (Some(true), false));
        project.write("yunbase.json", "{}");
        assert_eq!(state(), (None, false));
    }
}
