//! Finds the objects that are named on the command line.

use crate::args::{RepositoryArgs, StoreArgs};
use ::settings::SettingsSources;
use anyhow::Context;
use control::catalog::{ObjectName, object_name::OBJECT_FOLDERS};
use objects::{ObjectHandle, ObjectStorage, ObjectStorageSettings};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// The settings of any role that locate the object store.
#[derive(Serialize, Deserialize)]
#[serde(default)]
struct StoreLocation {
    data: PathBuf,
    objects: ObjectStorageSettings,
}

impl Default for StoreLocation {
    fn default() -> StoreLocation {
        StoreLocation { data: "data".into(), objects: ObjectStorageSettings::default() }
    }
}

impl StoreLocation {
    fn load(args: &StoreArgs) -> anyhow::Result<StoreLocation> {
        let sources = SettingsSources::default()
            .with_file(args.config.as_deref())
            .with_environment()
            .with_flag("data", args.data.clone());
        Ok(sources.load_checked(&StoreLocation::default(), |location| location.objects.check().map(|()| location))?)
    }
}

pub fn data_folder(args: &StoreArgs) -> anyhow::Result<PathBuf> {
    Ok(StoreLocation::load(args)?.data)
}

/// Opens the configured object store.
pub fn open_store(args: &StoreArgs) -> anyhow::Result<ObjectStorage> {
    let StoreLocation { data, objects } = StoreLocation::load(args)?;
    let folder = data.join("objects");
    // Opening a store would create its folder.
    anyhow::ensure!(
        !objects.url.is_empty() || folder.is_dir(),
        "the folder {} does not exist; locate the object store with --data or --config",
        folder.display()
    );
    Ok(ObjectStorage::open(&objects, &folder)?)
}

/// Like `open_store`, but creates a missing folder.
pub fn create_store(args: &StoreArgs) -> anyhow::Result<ObjectStorage> {
    let StoreLocation { data, objects } = StoreLocation::load(args)?;
    Ok(ObjectStorage::open(&objects, &data.join("objects"))?)
}

/// Opens the store of backups. Without a settings file of its own, it shares the options of a store of the same kind.
pub fn open_repository(args: &RepositoryArgs, store: &StoreArgs) -> anyhow::Result<ObjectStorage> {
    let Some((scheme, _)) = args.location.split_once("://") else {
        return Ok(ObjectStorage::open(&ObjectStorageSettings::default(), Path::new(&args.location))?);
    };
    let settings = match args.repository_config.as_deref() {
        Some(file) => SettingsSources::default().with_file(Some(file)).load::<StoreLocation>()?.objects,
        None => Some(StoreLocation::load(store)?.objects).filter(|own| own.url.starts_with(scheme)).unwrap_or_default(),
    };
    let settings = ObjectStorageSettings { url: args.location.clone(), ..settings };
    settings.check()?;
    ObjectStorage::open(&settings, Path::new(".")).context("cannot open the repository")
}

/// An object, and its name within the bucket if it is a segment or block.
pub struct LocatedObject {
    pub object: ObjectHandle,
    pub name: Option<String>,
}

/// Locates a file, a URL (`s3://bucket/prefix/segments/…`, `file:///…`), or an object in the configured store.
pub fn locate_object(text: &str, args: &StoreArgs) -> anyhow::Result<LocatedObject> {
    let text = text.strip_prefix("file://").unwrap_or(text);
    if text.contains("://") {
        let (url, name) = split_object_name(text).with_context(|| format!("{text} is not the name of an object"))?;
        let settings = ObjectStorageSettings { url: url.to_owned(), ..StoreLocation::load(args)?.objects };
        return to_located(&ObjectStorage::open(&settings, Path::new("."))?, name);
    }
    let path = Path::new(text);
    if path.is_file() {
        let path = std::path::absolute(path)?;
        let text = path.to_str().with_context(|| format!("the name of {} is not UTF-8", path.display()))?;
        let (folder, name) = split_object_name(text).with_context(|| format!("{text} is not the name of an object"))?;
        return to_located(
            &ObjectStorage::open(
                &ObjectStorageSettings::default(),
                Path::new(if folder.is_empty() { "/" } else { folder }),
            )?,
            name,
        );
    }
    to_located(&open_store(args)?, text)
}

fn to_located(store: &ObjectStorage, name: &str) -> anyhow::Result<LocatedObject> {
    Ok(LocatedObject { object: store.object(name), name: ObjectName::parse(name).map(|_| name.to_owned()) })
}

/// Splits the location of an object into the store and the name within it: the name of a segment or block, or else
/// what follows the last slash.
fn split_object_name(text: &str) -> Option<(&str, &str)> {
    for folder in OBJECT_FOLDERS {
        if let Some(at) = text.rfind(&format!("/{folder}/"))
            && ObjectName::parse(&text[at + 1..]).is_some()
        {
            return Some((&text[..at], &text[at + 1..]));
        }
    }
    text.rsplit_once('/').filter(|(_, name)| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::split_object_name;

    #[test]
    fn locations_are_split() {
        let name = "segments/logs-0/0000000000000000-0000000000000005-1.seg";
        for base in ["s3://bucket", "file:///data/objects", "/segments/odd", ""] {
            assert_eq!(split_object_name(&format!("{base}/{name}")), Some((base, name)));
        }
        assert_eq!(split_object_name("/tmp/copy.seg"), Some(("/tmp", "copy.seg")));
        assert_eq!(split_object_name("s3://bucket/a/segments/x"), Some(("s3://bucket/a/segments", "x")));
        assert_eq!((split_object_name("copy.seg"), split_object_name("s3://bucket/")), (None, None));
    }
}
