//! Sends output that is longer than the screen to a pager program.

use std::io::{self, Write};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// How long [`Pager`] buffers output before it starts the pager program, even if the screen is not full yet. The time
/// is checked only on a write. The limit lets the user see the first rows of a slow query while the rest are still
/// arriving.
const BUFFER_TIME_MAX: Duration = Duration::from_secs(1);

/// Buffers up to one screen of output, and starts a pager if there is more. Writes fail with a broken pipe after the
/// user quits the pager.
pub struct Pager {
    height: usize,
    buffer: Vec<u8>,
    lines: usize,
    started: Instant,
    child: Option<Child>,
    has_failed: bool,
}

impl Pager {
    /// Creates a pager for a screen of `height` lines.
    pub fn new(height: usize) -> Pager {
        Pager {
            height,
            buffer: Vec::new(),
            lines: 0,
            started: Instant::now(),
            child: None,
            has_failed: false,
        }
    }

    /// Starts `$PAGER`, or `less` by default, through `sh`, and sends it the buffered output. If `sh` cannot be
    /// started, output goes directly to stdout.
    fn spawn_pager_program(&mut self) -> io::Result<()> {
        let line = std::env::var("PAGER").ok().filter(|pager| !pager.trim().is_empty());
        let line = line.unwrap_or_else(|| "less -RSFX".to_owned());
        let child = Command::new("sh")
            .args(["-c", &format!("exec {line}")])
            .stdin(Stdio::piped())
            .spawn();
        match child {
            Ok(child) => self.child = Some(child),
            Err(_) => self.has_failed = true,
        }
        let buffer = std::mem::take(&mut self.buffer);
        self.write_all(&buffer)
    }
}

impl Write for Pager {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(pipe) = self.child.as_mut().and_then(|child| child.stdin.as_mut()) {
            return pipe.write(bytes);
        }
        if self.has_failed {
            return io::stdout().write(bytes);
        }
        self.lines += bytes.iter().filter(|byte| **byte == b'\n').count();
        self.buffer.extend_from_slice(bytes);
        if self.lines + 1 >= self.height || self.started.elapsed() > BUFFER_TIME_MAX {
            self.spawn_pager_program()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Pager {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // Close the pager's input, then wait for the user to quit it.
            drop(child.stdin.take());
            let _ = child.wait();
        } else {
            let _ = io::stdout().write_all(&self.buffer);
        }
        let _ = io::stdout().flush();
    }
}
