//! Reads AWS's environment variables, and the selected profile from its shared files.
//!
//! Source: <https://docs.aws.amazon.com/sdkref/latest/guide/file-format.html>.

use std::collections::HashMap;
use std::path::Path;

pub(super) const CREDENTIALS_FILE_VARIABLE: &str = "AWS_SHARED_CREDENTIALS_FILE";
const CONFIG_FILE_VARIABLE: &str = "AWS_CONFIG_FILE";

/// The environment variables whose names begin with `AWS_`.
#[derive(Clone)]
pub(crate) struct Environment(pub(super) HashMap<String, String>);

impl Environment {
    /// Reads the variables that are not empty, and adds the default paths of the shared files.
    pub fn read() -> Self {
        let mut variables = HashMap::new();
        for (name, value) in std::env::vars_os() {
            let (name, value) = (name.to_string_lossy(), value.to_string_lossy());
            if name.starts_with("AWS_") && !value.trim().is_empty() {
                variables.insert(name.into_owned(), value.trim().to_owned());
            }
        }
        let mut environment = Self(variables);
        if let Some(home) = std::env::home_dir() {
            environment.locate_shared_files(&home);
        }
        environment
    }

    /// No shell expands the `~` in e.g. a systemd unit's variables, so the AWS SDKs do.
    pub(super) fn locate_shared_files(&mut self, home: &Path) {
        for (name, default) in [
            (CREDENTIALS_FILE_VARIABLE, "~/.aws/credentials"),
            (CONFIG_FILE_VARIABLE, "~/.aws/config"),
        ] {
            let path = self.0.entry(name.to_owned()).or_insert_with(|| default.to_owned());
            if let Some(relative) = path.strip_prefix("~/") {
                *path = home.join(relative).display().to_string();
            }
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }
}

/// The settings of the profile that `AWS_PROFILE` selects, or of the default profile.
pub(super) struct Profile {
    pub name: String,
    settings: HashMap<String, String>,
    /// Why the profile may be incomplete. That matters only if it has to provide the credentials.
    pub error: Option<String>,
}

impl Profile {
    pub fn read(environment: &Environment) -> Self {
        let name = environment
            .get("AWS_PROFILE")
            .or(environment.get("AWS_DEFAULT_PROFILE"));
        let name = name.unwrap_or("default").to_owned();
        let mut error = None;
        let [config, credentials] = [CONFIG_FILE_VARIABLE, CREDENTIALS_FILE_VARIABLE].map(|variable| {
            let path = environment.get(variable).filter(|path| Path::new(path).exists());
            let Some(path) = path else { return String::new() };
            let text = common::text::read_file(path);
            text.inspect_err(|cause| error = Some(format!("could not read {path}: {cause}")))
                .unwrap_or_default()
        });
        let mut settings = HashMap::new();
        if name == "default" {
            settings.extend(parse_section(&config, &name));
        }
        settings.extend(parse_section(&config, &format!("profile {name}")));
        settings.extend(parse_section(&credentials, &name));
        if let Some(services) = settings.get("services") {
            settings.extend(parse_section(&config, &format!("services {services}")));
        }
        if settings.is_empty() && name != "default" {
            error.get_or_insert_with(|| format!("the selected AWS profile {name} does not exist"));
        }
        Self { name, settings, error }
    }

    /// Returns a setting. The name of a nested setting has a dot, e.g. `s3.endpoint_url`.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(String::as_str)
    }
}

/// Returns the `name = value` lines of `[section]`. The indented lines after an empty value are nested in that setting.
fn parse_section(text: &str, section: &str) -> HashMap<String, String> {
    let mut settings = HashMap::new();
    let mut is_in_section = false;
    let mut parent = String::new();
    for line in text.lines() {
        let is_indented = line.starts_with([' ', '\t']);
        let line = line.trim();
        if let Some((header, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            is_in_section = header.split_whitespace().eq(section.split_whitespace());
            parent.clear();
        } else if is_in_section
            && !line.starts_with(['#', ';'])
            && let Some((name, value)) = line.split_once('=')
        {
            let name = name.trim().to_lowercase();
            let value = value.split(" #").next().unwrap_or_default().trim();
            if !is_indented {
                parent = if value.is_empty() {
                    format!("{name}.")
                } else {
                    String::new()
                };
            }
            if !value.is_empty() {
                settings.insert(format!("{parent}{name}"), value.to_owned());
            }
        }
    }
    settings
}
