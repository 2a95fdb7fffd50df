//! Reads `cloudbaserc.json`, the configuration of the vendor's CLI and of CloudBase Framework. Its several ways to
//! configure a function are reduced to one flat entry for each. Every member that has no effect is reported.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};

use super::placeholders::Placeholders;
use super::settings::Members;
use super::triggers::closed_if;
use yunbase_cli::failure::CliError;
use yunbase_cli::say;

pub(super) const FILE: &str = "cloudbaserc.json";
/// Forms of the file that are programs or YAML, and its former name.
pub(super) const UNREAD_FILES: [&str; 6] =
    ["tcbrc.json", "cloudbaserc", "cloudbaserc.js", "cloudbaserc.yaml", "cloudbaserc.yml", "cloudbase.config.js"];
const FUNCTION_PLUGIN: &str = "@cloudbase/framework-plugin-function";
/// Members that both the top level and the inputs of the function plugin have.
const SHARED: [&str; 4] = ["functions", "functionDefaultConfig", "servicePaths", "serviceConfig"];
const TOP_LEVEL: [&str; 6] = ["$schema", "gateway", "version", "envId", "functionRoot", "framework"];

/// What the file says about functions.
#[derive(Debug, Default)]
pub(super) struct Cloudbaserc {
    /// The directory that contains the functions.
    pub(super) root: Option<PathBuf>,
    /// The vendor's name for the environment.
    pub(super) env_id: Option<String>,
    /// The settings of each function, with their placeholders: one that has no value breaks only its function.
    pub(super) entries: BTreeMap<String, Value>,
    /// The directories of listed functions.
    pub(super) folders: BTreeMap<String, PathBuf>,
    /// The function of each route of `gateway`, and its path as the cluster takes it.
    pub(super) routes: Vec<(String, String)>,
    /// The faults of the file. One in a part does not keep the others from being read.
    pub(super) errors: Vec<CliError>,
}

struct Reader<'a> {
    folder: &'a Path,
    placeholders: &'a Placeholders,
    notes: &'a mut Vec<String>,
    read: Cloudbaserc,
}

impl Cloudbaserc {
    /// Reads the file's content `value`; its paths are relative to `folder`.
    pub(super) fn of(
        value: &Value,
        folder: &Path,
        placeholders: &Placeholders,
        notes: &mut Vec<String>,
    ) -> Result<Self, CliError> {
        let top = Members::of(value, FILE)?;
        top.report_others(&[&TOP_LEVEL[..], &SHARED].concat(), notes);
        let mut reader = Reader { folder, placeholders, notes, read: Self::default() };
        // It is only reported, so a missing variable is no error.
        reader.read.env_id = reader.text(&top, "envId").unwrap_or_default();
        let results = [
            reader.path(&top, "functionRoot").map(|root| reader.read.root = root),
            reader.functions(&top, &top, None),
            top.get("framework").map_or(Ok(()), |framework| reader.framework(framework, &top)),
            top.get("gateway").map_or(Ok(()), |gateway| reader.gateway(gateway)),
        ];
        reader.read.errors.extend(results.into_iter().filter_map(Result::err));
        Ok(reader.read)
    }
}

impl Reader<'_> {
    fn text(&mut self, members: &Members<'_>, name: &str) -> Result<Option<String>, CliError> {
        let text = members.text(name)?.filter(|text| !text.is_empty());
        text.map(|text| self.placeholders.filled(&text, self.notes)).transpose()
    }

    fn path(&mut self, members: &Members<'_>, name: &str) -> Result<Option<PathBuf>, CliError> {
        let path = self.text(members, name)?;
        Ok(path.map(|path| self.folder.join(path.replace('\\', "/"))))
    }

    fn framework(&mut self, framework: &Value, top: &Members<'_>) -> Result<(), CliError> {
        let framework = Members::of(framework, "cloudbaserc.json, `framework`")?;
        framework.report_others(&["name", "plugins"], self.notes);
        for (name, plugin) in framework.object("plugins")? {
            let place = say!("{FILE}, plugin `{name}`", "{FILE} 的插件 `{name}`");
            let plugin = Members::of(plugin, &place)?;
            let used = plugin.required("use")?;
            // A version may follow the name.
            if !used.starts_with(FUNCTION_PLUGIN) {
                let remedy = match used.rsplit('-').next() {
                    Some("database") => say!("; declare collections in yunbase.json", "；请在 yunbase.json 中声明集合"),
                    Some("website") => say!(
                        "; publish the built site with `yunbase site deploy`",
                        "；请用 `yunbase site deploy` 发布构建好的网站"
                    ),
                    Some("mp") => say!(
                        "; upload the Mini Program with `yunbase deploy --upload`",
                        "；请用 `yunbase deploy --upload` 上传小程序"
                    ),
                    _ => String::new(),
                };
                let note = say!(
                    "{place}: ignoring unsupported plugin {used}{remedy}",
                    "{place}：已忽略不支持的插件 {used}{remedy}"
                );
                self.notes.push(note);
                continue;
            }
            plugin.report_others(&["use", "inputs"], self.notes);
            let none = json!({});
            let inputs = Members::of(plugin.get("inputs").unwrap_or(&none), &place)?;
            inputs.report_others(&[&["functionRootPath"][..], &SHARED].concat(), self.notes);
            let root = self.path(&inputs, "functionRootPath")?;
            self.functions(&inputs, top, root.as_deref())?;
            self.read.root = self.read.root.take().or(root);
        }
        Ok(())
    }

    fn gateway(&mut self, gateway: &Value) -> Result<(), CliError> {
        let gateway = Members::of(gateway, "cloudbaserc.json, `gateway`")?;
        gateway.report_others(&["routes"], self.notes);
        for (index, route) in gateway.list("routes")?.unwrap_or_default().iter().enumerate() {
            let place = say!("{FILE}, route {}", "{FILE} 的第 {} 条路由", index + 1);
            let route = Members::of(route, &place)?;
            route.report_others(&["path", "target", "enableAuth", "enablePathTransmission"], self.notes);
            let target = self.placeholders.filled(&route.required("target")?, self.notes)?;
            let Some(function) = target.strip_prefix("function:") else {
                self.notes.push(say!(
                    "{place}: ignoring the target `{target}`; publish a site with `yunbase site deploy`, and add a service with `yunbase service set`",
                    "{place}：已忽略目标 `{target}`；网站请用 `yunbase site deploy` 发布，服务请用 `yunbase service set` 添加"
                ));
                continue;
            };
            let mut path = self.placeholders.filled(&route.required("path")?, self.notes)?;
            path.truncate(path.trim_end_matches("/*").len());
            if route.flag("enablePathTransmission")? != Some(true) {
                path = format!("{}/*", path.trim_end_matches('/'));
            }
            let path = closed_if(route.flag("enableAuth")?, path);
            self.read.routes.push((function.to_owned(), path));
        }
        Ok(())
    }

    /// Reads the [`SHARED`] members of `section`. A plugin inherits the list and the defaults from `top`.
    fn functions(&mut self, section: &Members<'_>, top: &Members<'_>, root: Option<&Path>) -> Result<(), CliError> {
        let owner = |name| section.get(name).map_or(top, |_| section);
        let defaults = owner("functionDefaultConfig").object("functionDefaultConfig")?;
        let defaults: Map<String, Value> = defaults.map(|(k, v)| (k.clone(), v.clone())).collect();
        for listed in owner("functions").list("functions")?.unwrap_or_default() {
            let members = Members::of(listed, "cloudbaserc.json, `functions`")?;
            let name = members.required("name")?;
            let name = self.placeholders.filled(&name, self.notes)?;
            let own = self.path(&members, "dir")?;
            if let Some(folder) = own.or_else(|| Some(root?.join(&name))) {
                self.read.folders.insert(name.clone(), folder);
            }
            let entry = self.entry(&name);
            merge(entry, &Value::Object(defaults.clone()));
            merge(entry, listed);
            for (member, value) in members.object("config")? {
                merge(&mut entry[member], value);
            }
        }
        for (name, path) in section.object("servicePaths")? {
            self.entry(name)["path"] = path.clone();
        }
        for (name, service) in section.object("serviceConfig")? {
            let place = format!("{FILE}, `serviceConfig.{name}`");
            let service = Members::of(service, &place)?;
            service.report_others(&["httpPath", "httpPathEnableAuth"], self.notes);
            let needs_auth = service.flag("httpPathEnableAuth")?;
            let entry = self.entry(name);
            let path = service.text("httpPath")?.or_else(|| entry["path"].as_str().map(str::to_owned));
            if let Some(path) = path.filter(|path| !path.is_empty()) {
                entry["path"] = closed_if(needs_auth, path).into();
            }
        }
        Ok(())
    }

    fn entry(&mut self, name: &str) -> &mut Value {
        let entry = self.read.entries.entry(name.to_owned());
        entry.or_insert_with(|| json!({}))
    }
}

/// Merges objects member by member; any other value replaces what was there.
fn merge(below: &mut Value, above: &Value) {
    match (below, above) {
        (Value::Object(below), Value::Object(above)) => {
            for (name, value) in above {
                merge(below.entry(name).or_insert(Value::Null), value);
            }
        }
        (below, above) => below.clone_from(above),
    }
}
