//! Runs this program with the files and variables of a pod.

use super::pod_inputs::PodInputs;
use anyhow::Context;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Stdio};
use tempfile::TempDir;

/// The hook cannot write to the pod's paths. The files are below a temporary folder, and texts that name them are
/// changed to match.
pub struct PodSandbox {
    root: TempDir,
    mounts: Vec<String>,
    variables: BTreeMap<String, String>,
}

pub struct SandboxOutput {
    pub is_success: bool,
    pub stdout: String,
    pub stderr: String,
}

impl PodSandbox {
    pub fn create(inputs: &PodInputs, scratch: &Path) -> anyhow::Result<PodSandbox> {
        let root = TempDir::new_in(scratch).context("cannot write to --scratch")?;
        let sandbox = PodSandbox { root, mounts: inputs.mounts.clone(), variables: inputs.variables.clone() };
        for (path, content) in &inputs.files {
            sandbox.write_file(path, content)?;
        }
        Ok(sandbox)
    }

    pub fn write_file(&self, path: &str, content: &[u8]) -> anyhow::Result<()> {
        let text = str::from_utf8(content).map(|text| self.relocate(text));
        let file = self.root.path().join(path.trim_start_matches('/'));
        std::fs::create_dir_all(file.parent().unwrap_or(&file))?;
        std::fs::write(&file, text.as_ref().map_or(content, String::as_bytes))
            .with_context(|| format!("cannot copy {path}"))
    }

    pub fn run(&self, args: &[&str]) -> anyhow::Result<SandboxOutput> {
        let output = Command::new(std::env::current_exe()?)
            .args(args.iter().map(|arg| self.relocate(arg)))
            .env_clear()
            .envs(self.variables.iter().map(|(name, value)| (name, self.relocate(value))))
            .stdin(Stdio::null())
            .output()
            .context("cannot start the program with the pod's variables")?;
        let restore = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace(&self.root_text(), "").trim().to_owned();
        Ok(SandboxOutput {
            is_success: output.status.success(),
            stdout: restore(&output.stdout),
            stderr: restore(&output.stderr),
        })
    }

    fn relocate(&self, text: &str) -> String {
        let root = self.root_text();
        self.mounts
            .iter()
            .fold(text.to_owned(), |text, mount| text.replace(&format!("{mount}/"), &format!("{root}{mount}/")))
    }

    fn root_text(&self) -> String {
        self.root.path().display().to_string()
    }
}
