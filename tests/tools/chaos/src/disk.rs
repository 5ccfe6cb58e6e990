//! Gives each node a small file system with fault injection: full disk, slow or failing I/O, ignored fsyncs and power
//! loss.
//!
//! ```text
//!  mount/disk      the node's disk, which contains its data directory
//!  mount/ballast   a file that fills the file system
//!  shadow/now      the data that survives a power loss (tests/harness/powerloss); on another file system, so it is never full
//!  faults          pending faults, which the powerloss library in the node's process reads
//! ```

use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use rustix::fs::FallocateFlags;

use crate::sandbox::Sandbox;
use crate::shell;

/// Size of the file system, which is many times the size of a node's log, WAL and database.
const FILE_SYSTEM_BYTES: u64 = 768 * 1024 * 1024;

/// Size of the fault control file, which the suite writes to configure the faults that the powerloss library injects.
/// The `*_FIELD` constants are the byte offsets of the file's fields (see tests/harness/powerloss/faults.c).
const FAULT_FILE_BYTES: u64 = 64;
const FSYNC_DELAY_FIELD: u64 = 0;
const FSYNC_COUNTDOWN_FIELD: u64 = 4;
const WRITE_COUNTDOWN_FIELD: u64 = 8;
const ERRNO_FIELD: u64 = 12;
const CLOCK_OFFSET_FIELD: u64 = 16;
const FAILURE_COUNT_FIELD: u64 = 24;

/// The `errno` for an I/O error.
pub const EIO: u32 = 5;
/// The `errno` for a full disk.
pub const ENOSPC: u32 = 28;

/// Path of the script that builds the powerloss library and simulates a power loss. The library is preloaded into each
/// node to track unsynced writes and inject I/O faults.
const POWERLOSS_SCRIPT: &str = "tests/harness/powerloss/disk.py";

/// Compiles the powerloss library into `dir` and returns its path. Requires a C compiler, and must run from the
/// repository root.
pub fn build_powerloss_library(dir: &Path) -> Result<PathBuf> {
    let dir = dir.to_str().context("the work directory's path is not valid UTF-8")?;
    let path = shell::run(&["python3", POWERLOSS_SCRIPT, "build", dir])?;
    Ok(PathBuf::from(path.trim()))
}

/// Determines how much unsynced data survives a simulated power loss.
#[derive(Debug, Clone, Copy)]
pub enum PowerLossMode {
    /// All unsynced data is lost.
    Drop,
    /// A random part of the unsynced data survives, and some writes are torn.
    Mix,
}

/// A node's disk, with fault injection.
pub struct FaultyDisk {
    mount: PathBuf,
    shadow: PathBuf,
    faults_path: PathBuf,
    faults: File,
    /// The file that the node reads instead of the kernel's boot ID. It changes with each power loss.
    boot_id_path: PathBuf,
    library: PathBuf,
    ignore_fsync: Option<String>,
    /// Whether the disk is a separate file system.
    is_dedicated: bool,
}

impl FaultyDisk {
    /// Creates the disk `name` below `dir`.
    pub fn new(
        dir: &Path,
        name: &str,
        library: &Path,
        ignore_fsync: Option<String>,
        sandbox: Sandbox,
    ) -> Result<FaultyDisk> {
        let mount = dir.join(name).join("mount");
        let shadow = dir.join(name).join("shadow");
        let faults_path = dir.join(name).join("faults");
        for path in [&mount, &shadow] {
            std::fs::create_dir_all(path).with_context(|| format!("could not create {}", path.display()))?;
        }
        let is_dedicated = mount_dedicated_file_system(dir, name, &mount, sandbox)?;
        if sandbox != Sandbox::Unavailable {
            mount_tmpfs(&shadow)?;
        }
        // Use a subdirectory of the mount, because simulating a power loss replaces the shadow directory and a mount
        // point cannot be replaced.
        let shadow = shadow.join("now");
        std::fs::create_dir(&shadow)?;
        std::fs::create_dir_all(mount.join("disk"))?;
        std::fs::write(&faults_path, [0; FAULT_FILE_BYTES as usize])?;
        let faults = OpenOptions::new().read(true).write(true).open(&faults_path)?;
        let boot_id_path = dir.join(name).join("boot-id");
        std::fs::write(&boot_id_path, "0")?;
        Ok(FaultyDisk {
            mount,
            shadow,
            faults_path,
            faults,
            boot_id_path,
            library: library.to_owned(),
            ignore_fsync,
            is_dedicated,
        })
    }

    /// Returns the directory that the node uses as its disk.
    pub fn root(&self) -> PathBuf {
        self.mount.join("disk")
    }

    /// Returns whether the disk is a separate file system, which is required to fill it.
    pub fn is_dedicated(&self) -> bool {
        self.is_dedicated
    }

    /// Returns the environment variables that preload the powerloss library into a process.
    pub fn preload_environment(&self) -> Vec<(&'static str, String)> {
        let text = |path: &Path| path.display().to_string();
        let mut variables = vec![
            ("LD_PRELOAD", text(&self.library)),
            ("POWERLOSS_ROOT", text(&self.root())),
            ("POWERLOSS_SHADOW", text(&self.shadow)),
            ("POWERLOSS_FAULTS", text(&self.faults_path)),
            ("POWERLOSS_BOOT_ID", text(&self.boot_id_path)),
        ];
        variables.extend(self.ignore_fsync.clone().map(|glob| ("POWERLOSS_LIE_PATTERN", glob)));
        variables
    }

    /// Simulates a power loss and a reboot, and returns the number of bytes lost. No process may be using the disk.
    pub fn simulate_power_loss(&self, power_loss: PowerLossMode, seed: u64) -> Result<u64> {
        self.remove_ballast()?;
        let boot_id: u64 = std::fs::read_to_string(&self.boot_id_path)?.parse()?;
        std::fs::write(&self.boot_id_path, (boot_id + 1).to_string())?;
        let mode = match power_loss {
            PowerLossMode::Drop => "drop",
            PowerLossMode::Mix => "mix",
        };
        let root = self.root();
        let shadow = &self.shadow;
        let args = [
            "python3",
            POWERLOSS_SCRIPT,
            "cut",
            &root.to_string_lossy(),
            &shadow.to_string_lossy(),
            mode,
            &seed.to_string(),
        ];
        let output = shell::run(&args)?;
        let lost = output.split_whitespace().next().and_then(|text| text.parse().ok());
        lost.with_context(|| format!("could not parse the number of lost bytes from {output}"))
    }

    /// Deletes everything on the disk. No process may be using it.
    pub fn wipe(&self) -> Result<()> {
        self.remove_ballast()?;
        std::fs::remove_dir_all(self.root())?;
        std::fs::create_dir_all(self.root())?;
        std::fs::remove_dir_all(&self.shadow)?;
        std::fs::create_dir_all(&self.shadow)?;
        Ok(())
    }

    /// Fills the disk until only `free_bytes` remain.
    pub fn fill(&self, free_bytes: u64) -> Result<()> {
        let ballast = File::create(self.ballast_path())?;
        let space = rustix::fs::fstatvfs(&ballast)?;
        let free = space.f_bavail * space.f_frsize;
        let filled = rustix::fs::fallocate(
            &ballast,
            FallocateFlags::empty(),
            0,
            free.saturating_sub(free_bytes).max(1),
        );
        match filled {
            // `NOSPC` means that the node used some of the space first, so the disk is full anyway.
            Ok(()) | Err(rustix::io::Errno::NOSPC) => Ok(()),
            Err(error) => Err(error).context("could not fill the disk"),
        }
    }

    /// Deletes the file that [`FaultyDisk::fill`] created to use up the free space (the ballast file).
    pub fn remove_ballast(&self) -> Result<()> {
        match std::fs::remove_file(self.ballast_path()) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    fn ballast_path(&self) -> PathBuf {
        self.mount.join("ballast")
    }

    /// Delays every fsync by `delay_us` microseconds.
    pub fn set_fsync_delay(&self, delay_us: u32) -> Result<()> {
        self.write_fault_field(FSYNC_DELAY_FIELD, &delay_us.to_ne_bytes())
    }

    /// Makes an upcoming fsync fail with the `errno` value `error`. `number` selects the fsync: 1 means the next one.
    pub fn fail_fsync(&self, number: u32, error: u32) -> Result<()> {
        self.write_fault_field(ERRNO_FIELD, &error.to_ne_bytes())?;
        self.write_fault_field(FSYNC_COUNTDOWN_FIELD, &number.to_ne_bytes())
    }

    /// Makes an upcoming write fail with the `errno` value `error`. `number` selects the write: 1 means the next one.
    pub fn fail_write(&self, number: u32, error: u32) -> Result<()> {
        self.write_fault_field(ERRNO_FIELD, &error.to_ne_bytes())?;
        self.write_fault_field(WRITE_COUNTDOWN_FIELD, &number.to_ne_bytes())
    }

    /// Skews the node's wall clock by `offset_ns` nanoseconds.
    pub fn shift_clock(&self, offset_ns: i64) -> Result<()> {
        self.write_fault_field(CLOCK_OFFSET_FIELD, &offset_ns.to_ne_bytes())
    }

    /// Cancels delays and pending I/O errors. Returns the number of errors injected since the previous call.
    pub fn clear_faults(&self) -> Result<u32> {
        for offset in [FSYNC_DELAY_FIELD, FSYNC_COUNTDOWN_FIELD, WRITE_COUNTDOWN_FIELD] {
            self.write_fault_field(offset, &0_u32.to_ne_bytes())?;
        }
        let mut failures = [0; 4];
        self.faults.read_exact_at(&mut failures, FAILURE_COUNT_FIELD)?;
        self.write_fault_field(FAILURE_COUNT_FIELD, &0_u32.to_ne_bytes())?;
        Ok(u32::from_ne_bytes(failures))
    }

    fn write_fault_field(&self, offset: u64, bytes: &[u8]) -> Result<()> {
        self.faults
            .write_all_at(bytes, offset)
            .context("could not write the fault control file")
    }
}

/// Mounts a separate file system at `mount`: an ext4 image if possible, or else a tmpfs. Returns `false` if the sandbox
/// allows no mounts.
fn mount_dedicated_file_system(dir: &Path, name: &str, mount: &Path, sandbox: Sandbox) -> Result<bool> {
    let image = dir.join(format!("{name}.ext4"));
    let image_text = image.to_string_lossy();
    let mount_text = mount.to_string_lossy();
    if sandbox == Sandbox::Root {
        File::create(&image)?.set_len(FILE_SYSTEM_BYTES)?;
        let mounted = shell::run(&["mkfs.ext4", "-q", "-m", "0", &image_text])
            .and_then(|_| shell::run(&["mount", "-o", "loop", &image_text, &mount_text]));
        if mounted.is_ok() {
            return Ok(true);
        }
        std::fs::remove_file(&image)?;
    }
    if sandbox == Sandbox::Unavailable {
        return Ok(false);
    }
    mount_tmpfs(mount)?;
    Ok(true)
}

fn mount_tmpfs(path: &Path) -> Result<()> {
    let size = format!("size={FILE_SYSTEM_BYTES}");
    shell::run(&["mount", "-t", "tmpfs", "-o", &size, "suite", &path.to_string_lossy()]).map(drop)
}
