//! `.web`, which opens the web console in a browser.

use std::process::{Command, Stdio};
use std::{env, io};

use crate::client::{ClientError, OutgoingRequest};
use crate::shell::session::Session;

/// Prints the URL of the current node's console, and opens it if the node serves it to this user.
pub fn open_console(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    if !argument.is_empty() {
        return Err(ClientError::Usage(".web takes no arguments".to_owned()));
    }
    let url = format!("{}/console/", session.client.url());
    session.client.fetch(&OutgoingRequest::get(&url))?;
    let url = url
        .replacen("://0.0.0.0:", "://localhost:", 1)
        .replacen("://[::]:", "://localhost:", 1);
    session.print(&format!("Opening the web console at {url}"))?;
    match start_browser(&url) {
        Ok(()) => Ok(()),
        Err(error) => session.print(&format!("Could not open a browser: {error}")),
    }
}

/// Starts the first command in `BROWSER` that exists, or else the desktop's browser. Does not wait for it.
fn start_browser(url: &str) -> io::Result<()> {
    let has_display = ["DISPLAY", "WAYLAND_DISPLAY"]
        .iter()
        .any(|name| env::var_os(name).is_some());
    let commands = match env::var("BROWSER") {
        Ok(commands) if !commands.is_empty() => commands,
        _ if cfg!(target_os = "macos") => "open".to_owned(),
        _ if has_display => "xdg-open".to_owned(),
        _ => String::new(),
    };
    let mut last_error = io::Error::other("there is no display, and BROWSER is not set");
    for command in commands.split(':') {
        let mut words = command.split_whitespace().map(|word| word.replace("%s", url));
        let Some(program) = words.next() else { continue };
        let mut browser = Command::new(program);
        browser.args(words).args((!command.contains("%s")).then_some(url));
        match browser
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
        {
            Ok(_) => return Ok(()),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}
