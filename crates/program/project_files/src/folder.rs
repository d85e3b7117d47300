//! Reads the files of projects, and the files that they name.

use crate::mistake::{FileMistake, PlacedNode};
use settings::yaml::{self, YamlLimits};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// That of a file of rules. A dashboard can have half of it.
const MAX_FILE_BYTES: u64 = 4 << 20;

/// The folder of the project files. No file outside of it is read, because the files may come from a pull request.
#[derive(Default)]
pub struct ProjectFolder {
    /// With its links resolved. `None` refuses every other file.
    root: Option<PathBuf>,
}

pub fn list_files(path: &Path) -> std::io::Result<(ProjectFolder, Vec<PathBuf>)> {
    if !std::fs::metadata(path)?.is_dir() {
        return Ok((ProjectFolder { root: Some(folder_of(path).canonicalize()?) }, vec![path.to_owned()]));
    }
    let mut files = Vec::new();
    for entry in std::fs::read_dir(path)? {
        let file = entry?.path();
        let name = file.file_name().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
        if name.ends_with(".yaml.txt") || name.ends_with(".yml.txt") {
            // Some editors add it unseen, and pruning would remove the project.
            return Err(std::io::Error::other(format!("remove .txt from the name of {}", file.display())));
        }
        if !name.starts_with(['.', '_']) && (name.ends_with(".yaml") || name.ends_with(".yml")) && !file.is_dir() {
            files.push(file);
        }
    }
    files.sort();
    Ok((ProjectFolder { root: Some(path.canonicalize()?) }, files))
}

/// Returns the names of the other files beside a file, and none for a folder.
pub fn list_neighbours(path: &Path) -> std::io::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    if path.is_dir() {
        return Ok(names);
    }
    for entry in std::fs::read_dir(folder_of(path))? {
        let name = entry?.file_name();
        if Some(&*name) != path.file_name() {
            names.insert(name.to_string_lossy().into_owned());
        }
    }
    Ok(names)
}

fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

pub fn parse_yaml(file: &Path, text: &str) -> Result<PlacedNode, FileMistake> {
    let node = yaml::parse(text, YamlLimits::FILE).and_then(|node| node.check_keys().map(|()| node));
    let node = node.map_err(|error| FileMistake::of_yaml(file, &error))?;
    Ok(PlacedNode { file: Arc::from(file), line: node.position.line, node })
}

impl ProjectFolder {
    /// Returns the path and the text of the file that `name` names, relative to its own file.
    pub fn read_named(&self, name: &PlacedNode) -> Result<(PathBuf, String), FileMistake> {
        let path = name.file.parent().unwrap_or(Path::new("")).join(name.text("the name of a file")?);
        match self.read_text(&path) {
            Ok(text) => Ok((path, text)),
            Err(error) => Err(name.mistake(format!("cannot read {}: {error}", path.display()))),
        }
    }

    pub fn read_named_yaml(&self, name: &PlacedNode) -> Result<PlacedNode, FileMistake> {
        let (path, text) = self.read_named(name)?;
        parse_yaml(&path, &text)
    }

    pub fn read_yaml(&self, file: &Path) -> Result<PlacedNode, FileMistake> {
        parse_yaml(file, &self.read_text(file).map_err(|error| FileMistake::of_file(file, error))?)
    }

    fn read_text(&self, file: &Path) -> anyhow::Result<String> {
        let Some(root) = &self.root else { anyhow::bail!("there is no folder") };
        anyhow::ensure!(file.canonicalize()?.starts_with(root), "it lies outside of the folder of the projects");
        let bytes = std::fs::metadata(file)?.len();
        anyhow::ensure!(bytes <= MAX_FILE_BYTES, "it has {bytes} bytes; the limit is {MAX_FILE_BYTES}");
        Ok(settings::decode_text(&std::fs::read(file)?)?)
    }
}
