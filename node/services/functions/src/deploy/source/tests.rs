//! Tests of versions created from edits and zip files, with real documents and packages.

use yunbase_base::call::Retry;
use yunbase_base::testing::zip;
use yunbase_workers::package::Edits;

use super::*;
use crate::testing::{Kit, scope};

const NAME: &str = "pay";
const CODE: &str = "exports.main = async () => 1";

fn edits(written: &[(&str, &str)], removed: &[&str]) -> SourceDeployment {
    let written = written.iter().map(|(path, text)| ((*path).to_owned(), text.as_bytes().to_vec()));
    SourceDeployment {
        name: NAME.to_owned(),
        code: Some(NewCode::Edits(Edits {
            written: written.collect(),
            removed: removed.iter().map(|path| (*path).to_owned()).collect(),
        })),
        config: None,
        base: 0,
        force: false,
    }
}

impl Kit {
    /// Deploys, and returns the number of the new version and the messages about dependencies.
    async fn save(&self, request: SourceDeployment) -> Result<(i64, Vec<String>), Failure> {
        let saved = self.deployer.deploy_source(&scope(), request, "tester").await;
        let (live, Warnings { texts: mut warnings, .. }) = saved?;
        // Ignore the warning that there is no runner.
        warnings.retain(|warning| warning.contains("package.json"));
        Ok((live.version.number, warnings))
    }

    /// Paths and texts of a version, and the files that npm has installed.
    async fn read(&self, number: i64) -> (Vec<(String, String)>, u64) {
        let (_, source) = self.deployer.source(&scope(), NAME, number).await.expect("there");
        let files = source.files.into_iter();
        let files = files.map(|file| (file.path, file.text.unwrap_or_default()));
        (files.collect(), source.installed_files)
    }
}

fn file(path: &str, text: &str) -> (String, String) {
    (path.to_owned(), text.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_makes_a_version_that_has_everything_else_of_the_last_one() {
    let kit = Kit::new().await;
    let first = SourceDeployment {
        config: Some(proto::FunctionConfig { timeout_s: 7, ..proto::FunctionConfig::default() }),
        ..edits(&[("index.js", CODE), ("lib/old.js", "old"), ("node_modules/x/index.js", "x")], &[])
    };
    assert_eq!(kit.save(first).await, Ok((1, vec![])));
    let second = SourceDeployment { base: 1, ..edits(&[("lib/new.js", "new")], &["lib/old.js"]) };
    assert_eq!(kit.save(second).await, Ok((2, vec![])));

    let (old, new) = (file("lib/old.js", "old"), file("lib/new.js", "new"));
    let index = file("index.js", CODE);
    assert_eq!(kit.read(1).await, (vec![index.clone(), old], 1));
    let expected = (vec![index, new], 1);
    assert_eq!(kit.read(0).await, expected);
    assert_eq!(kit.read(2).await, expected);
    let live = kit.deployer.live(&scope(), NAME).await.unwrap().unwrap().1;
    assert_eq!((live.config.timeout_s, live.files), (7, 3));

    for (name, number, code) in [(NAME, 3, "FUNCTION_QUALIFIER_NOT_FOUND"), ("never", 0, "FUNCTION_NOT_FOUND")] {
        let unknown = kit.deployer.source(&scope(), name, number).await;
        assert_eq!(unknown.unwrap_err().code, code);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_saves_over_what_it_has_not_seen() {
    let kit = Kit::new().await;
    let at = |base, force| SourceDeployment { base, force, ..edits(&[("index.js", CODE)], &[]) };
    let code = |saved: Result<_, Failure>| saved.map_err(|failure| failure.code.into_owned());
    let conflict = Err("FUNCTION_CONFLICT".to_owned());
    assert_eq!(code(kit.save(at(1, false)).await), conflict);
    assert_eq!(code(kit.save(at(0, false)).await), Ok((1, vec![])));
    assert_eq!(code(kit.save(at(0, false)).await), conflict);
    assert_eq!(code(kit.save(at(0, true)).await), Ok((2, vec![])));
    // Both have seen the same version.
    let (one, other) = tokio::join!(kit.save(at(2, false)), kit.save(at(2, false)));
    let saved = [code(one), code(other)];
    assert!(saved.contains(&Ok((3, vec![]))) && saved.contains(&conflict), "{saved:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_zip_file_takes_the_place_of_everything() {
    let kit = Kit::new().await;
    let first = edits(&[("index.js", CODE), ("other.js", "")], &[]);
    assert_eq!(kit.save(first).await, Ok((1, vec![])));
    let zipped = |files: &[(&str, &str, u32)]| SourceDeployment {
        code: Some(NewCode::Zip(zip(files).into())),
        base: 1,
        ..edits(&[], &[])
    };
    let manifest = r#"{"dependencies": {"dayjs": "1", "wx-server-sdk": "4"}}"#;
    let new = zipped(&[("pay/index.js", "// new", 0o100_644), ("pay/package.json", manifest, 0o100_644)]);
    let (number, warnings) = kit.save(new).await.unwrap();
    assert_eq!((number, warnings.len()), (2, 1));
    assert!(warnings[0].contains("lists `dayjs`, missing"), "{warnings:?}");
    let files = vec![file("index.js", "// new"), file("package.json", manifest)];
    assert_eq!(kit.read(0).await, (files, 0));

    for (files, part) in [
        (&[("../index.js", "", 0)][..], "`..`"),
        (&[("index.js", "", 0), ("a", "/etc", 0o120_777)], "absolute"),
        (&[("main.js", "", 0)], "no module \"index\""),
    ] {
        let request = SourceDeployment { base: 2, ..zipped(files) };
        let refused = kit.save(request).await.unwrap_err();
        assert_eq!(refused.code, "INVALID_PARAM");
        assert!(refused.message.contains(part), "{refused}");
    }
    assert_eq!(kit.read(0).await.0.len(), 2, "nothing of these is live");
}

#[test]
fn code_that_lacks_a_dependency_is_refused_with_what_to_do() {
    let missing: Vec<String> = (0..7).map(|number| format!("p{number}")).collect();
    let refused = |what: &str| {
        let fault = Some(LoadFault::PackageMissing(what.to_owned()));
        let function = yunbase_base::failure_kind::RefusedFunction { name: "pay".into(), fault };
        let failure = Failure::new("INVALID_PARAM", "reworded", Retry::Never);
        explained(failure.with_kind(FailureKind::FunctionsRefused(vec![function])), &missing).message
    };
    let error_text = refused("p1/plugin");
    assert!(
        error_text.contains("`p4` and 2 more, missing") && error_text.contains("yunbase fn deploy"),
        "{error_text}"
    );
    assert!(!refused("p12").contains("package.json"));
}
