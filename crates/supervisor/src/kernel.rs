//! Safe wrappers for the Linux interfaces that intercept system calls. All `unsafe` code of `quorlite run` is in this
//! module.
//!
//! A seccomp filter makes the kernel suspend selected system calls of the application and notify the supervisor, which
//! is the main `quorlite run` process. The supervisor reads the arguments from the calling process's memory, and then
//! lets the call continue or supplies its result. The file descriptor that receives the notifications is passed between
//! processes over a Unix socket.
//!
//! Sources: seccomp(2), `seccomp_unotify(2)`, `process_vm_readv(2)`, unix(7).

#![allow(unsafe_code)]

use std::io;
use std::mem::{MaybeUninit, offset_of, size_of};
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd as _, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;

/// Value of `seccomp_data.arch` for native system calls.
#[cfg(target_arch = "x86_64")]
const NATIVE_AUDIT_ARCH: u32 = 0xc000_003e;
/// Value of `seccomp_data.arch` for native system calls.
#[cfg(target_arch = "aarch64")]
const NATIVE_AUDIT_ARCH: u32 = 0xc000_00b7;

/// Lengths of the writes that can be part of a commit: a WAL frame header (24), a journal header (28), a WAL header
/// (32), and every SQLite page size. Writes of other lengths are not intercepted.
const INTERCEPTED_WRITE_LENGTHS: &[u32] = &[24, 4096, 28, 32, 512, 1024, 2048, 8192, 16384, 32768, 65536];

/// The intercepted system calls that delete, rename or truncate a file. ARM64 has only the `*at` variants of `unlink`
/// and `rename`.
const FILE_MODIFYING_SYSCALLS: &[libc::c_long] = &[
    libc::SYS_ftruncate,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_unlink,
    libc::SYS_unlinkat,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_rename,
    libc::SYS_renameat,
    libc::SYS_renameat2,
];

/// An intercepted system call. The calling thread is blocked until it receives a reply.
#[derive(Debug, Clone, Copy)]
pub struct Syscall {
    id: u64,
    /// ID of the calling thread.
    pub thread: u32,
    /// The system call number.
    pub number: libc::c_long,
    /// The raw arguments.
    pub arguments: [u64; 6],
}

/// How to complete a [`Syscall`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SyscallReply {
    /// The kernel executes the call.
    Continue,
    /// The call returns this value without being executed.
    Return(i64),
    /// The call fails with this `errno` without being executed.
    Fail(i32),
}

/// System calls that open a file, each with the index of its flags argument. A call is intercepted only if its flags
/// include `O_TRUNC`.
#[cfg(target_arch = "x86_64")]
const OPEN_SYSCALLS: &[(libc::c_long, usize)] = &[(libc::SYS_open, 1), (libc::SYS_openat, 2)];
/// System calls that open a file, each with the index of its flags argument. A call is intercepted only if its flags
/// include `O_TRUNC`.
#[cfg(target_arch = "aarch64")]
const OPEN_SYSCALLS: &[(libc::c_long, usize)] = &[(libc::SYS_openat, 2)];

/// Installs the seccomp filter on the calling thread, and returns the descriptor that receives the intercepted calls.
/// Every process that the thread starts later inherits the filter, which cannot be removed.
///
/// # Errors
///
/// Returns `EBUSY` if another program already intercepts system calls, and `EINVAL` if the kernel is older than 5.19.
pub fn install_filter() -> io::Result<OwnedFd> {
    let program = build_filter_program();
    let program = libc::sock_fprog {
        len: u16::try_from(program.len()).map_err(io::Error::other)?,
        filter: program.as_ptr().cast_mut(),
    };
    // SAFETY: the call takes only integers.
    if unsafe { libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) } != 0 {
        return Err(io::Error::last_os_error());
    }
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    // SAFETY: `program` and the instructions that it points to live until the call returns; the kernel copies them.
    let listener = unsafe {
        libc::syscall(
            libc::SYS_seccomp,
            libc::SECCOMP_SET_MODE_FILTER,
            flags,
            &raw const program,
        )
    };
    if listener < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the kernel has just created this descriptor, and nothing else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(RawFd::try_from(listener).map_err(io::Error::other)?) })
}

/// Builds the BPF program that the kernel runs before each system call.
fn build_filter_program() -> Vec<libc::sock_filter> {
    const LOAD_OPCODE: u32 = libc::BPF_LD | libc::BPF_W | libc::BPF_ABS;
    const RETURN_OPCODE: u32 = libc::BPF_RET | libc::BPF_K;
    let instruction = |code: u32, k: u32, jt: u8, jf: u8| libc::sock_filter {
        // All opcodes fit in 16 bits.
        code: code as u16,
        jt,
        jf,
        k,
    };
    let load = |offset: usize| instruction(LOAD_OPCODE, offset as u32, 0, 0);
    let jump = |value: u32, jt: u8, jf: u8| instruction(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, value, jt, jf);
    let return_action = |action: u32| instruction(RETURN_OPCODE, action, 0, 0);
    // Loads the low 32 bits of an argument, assuming a little-endian machine.
    let argument = |number: usize| load(offset_of!(libc::seccomp_data, args) + number * size_of::<u64>());
    let not_implemented = libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32;
    let mut program = vec![
        load(offset_of!(libc::seccomp_data, arch)),
        // Reject system calls of other architectures, e.g. from 32-bit programs. They use different system call numbers
        // and would bypass the filter.
        jump(NATIVE_AUDIT_ARCH, 1, 0),
        return_action(not_implemented),
        load(offset_of!(libc::seccomp_data, nr)),
        // Writes through `io_uring` cannot be intercepted. Make `io_uring_setup` fail with `ENOSYS`, so that programs
        // fall back to ordinary system calls.
        jump(libc::SYS_io_uring_setup as u32, 0, 1),
        return_action(not_implemented),
    ];
    for call in FILE_MODIFYING_SYSCALLS {
        program.extend([jump(*call as u32, 0, 1), return_action(libc::SECCOMP_RET_USER_NOTIF)]);
    }
    for (call, flags) in OPEN_SYSCALLS {
        program.extend([
            jump(*call as u32, 0, 4),
            argument(*flags),
            instruction(libc::BPF_JMP | libc::BPF_JSET | libc::BPF_K, libc::O_TRUNC as u32, 0, 1),
            return_action(libc::SECCOMP_RET_USER_NOTIF),
            return_action(libc::SECCOMP_RET_ALLOW),
        ]);
    }
    program.extend([
        jump(libc::SYS_pwrite64 as u32, 2, 0),
        jump(libc::SYS_write as u32, 1, 0),
        return_action(libc::SECCOMP_RET_ALLOW),
        // The third argument of both `pwrite64` and `write` is the number of bytes to write.
        argument(2),
    ]);
    for length in INTERCEPTED_WRITE_LENGTHS {
        program.extend([jump(*length, 0, 1), return_action(libc::SECCOMP_RET_USER_NOTIF)]);
    }
    program.push(return_action(libc::SECCOMP_RET_ALLOW));
    program
}

/// Receives intercepted system calls. Several threads may receive concurrently.
#[derive(Debug)]
pub struct SeccompListener(OwnedFd);

impl SeccompListener {
    /// Wraps the descriptor that [`install_filter`] returned.
    pub fn new(descriptor: OwnedFd) -> SeccompListener {
        // Set `SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP`, which wakes the intercepted thread on the CPU that handled its
        // system call. Kernels before 6.6 reject the flag. That error is ignored, because the flag is only a
        // performance optimization.
        let flags: u64 = 1;
        // SAFETY: the descriptor is open, and the argument is a plain integer.
        let _ = unsafe { libc::ioctl(descriptor.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SET_FLAGS, flags) };
        SeccompListener(descriptor)
    }

    /// Waits for the next system call. Calls whose process has already exited are skipped.
    pub fn receive(&self) -> io::Result<Syscall> {
        loop {
            // SAFETY: `seccomp_notif` contains only integers, for which zero is valid. The kernel requires the
            // structure to be zeroed.
            let mut notification: libc::seccomp_notif = unsafe { MaybeUninit::zeroed().assume_init() };
            // SAFETY: the descriptor is open, and the structure has the size that this ioctl request specifies.
            let done = unsafe {
                libc::ioctl(
                    self.0.as_raw_fd(),
                    libc::SECCOMP_IOCTL_NOTIF_RECV,
                    &raw mut notification,
                )
            };
            if done == 0 {
                return Ok(Syscall {
                    id: notification.id,
                    thread: notification.pid,
                    number: notification.data.nr.into(),
                    arguments: notification.data.args,
                });
            }
            let error = io::Error::last_os_error();
            if !matches!(error.raw_os_error(), Some(libc::EINTR | libc::ENOENT)) {
                return Err(error);
            }
        }
    }

    /// Returns whether the calling thread is still blocked in `call`. If not, the process was killed and has released
    /// its database locks, so the call must be ignored.
    pub fn is_caller_waiting(&self, call: &Syscall) -> bool {
        // SAFETY: the descriptor is open, and the kernel only reads the ID, which outlives the call.
        unsafe {
            libc::ioctl(
                self.0.as_raw_fd(),
                libc::SECCOMP_IOCTL_NOTIF_ID_VALID,
                &raw const call.id,
            ) == 0
        }
    }

    /// Completes an intercepted call. Does nothing if the calling process has exited.
    pub fn reply(&self, call: &Syscall, reply: SyscallReply) {
        let (val, error, flags) = match reply {
            SyscallReply::Continue => (0, 0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
            SyscallReply::Return(value) => (value, 0, 0),
            SyscallReply::Fail(errno) => (0, -errno, 0),
        };
        let mut response = libc::seccomp_notif_resp {
            id: call.id,
            val,
            error,
            flags,
        };
        // SAFETY: the descriptor is open, and the structure has the type that this ioctl request specifies.
        let _ = unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut response) };
    }
}

/// Fills `out` from `address` in the memory of the process that `thread` belongs to.
///
/// # Errors
///
/// Returns `EFAULT` if the address is not mapped, `EPERM` if access is denied, and `ESRCH` if the process has exited.
pub fn read_memory(thread: u32, address: u64, out: &mut [u8]) -> io::Result<()> {
    let thread = libc::pid_t::try_from(thread).map_err(io::Error::other)?;
    let local = libc::iovec {
        iov_base: out.as_mut_ptr().cast(),
        iov_len: out.len(),
    };
    let remote = libc::iovec {
        // This address belongs to the other process and is never dereferenced here.
        iov_base: std::ptr::without_provenance_mut(usize::try_from(address).map_err(io::Error::other)?),
        iov_len: out.len(),
    };
    // SAFETY: `local` points to `out`, which is mutably borrowed. The kernel validates `remote` against the other
    // process.
    let read = unsafe { libc::process_vm_readv(thread, &raw const local, 1, &raw const remote, 1, 0) };
    match usize::try_from(read) {
        Ok(read) if read == out.len() => Ok(()),
        Ok(_) => Err(io::Error::from_raw_os_error(libc::EFAULT)),
        Err(_) => Err(io::Error::last_os_error()),
    }
}

/// Takes ownership of a descriptor inherited from the parent process. Fails if the descriptor is not open.
pub fn take_inherited_descriptor(descriptor: RawFd) -> io::Result<OwnedFd> {
    // SAFETY: the call takes only integers.
    if descriptor <= libc::STDERR_FILENO || unsafe { libc::fcntl(descriptor, libc::F_GETFD) } < 0 {
        return Err(io::ErrorKind::NotFound.into());
    }
    // SAFETY: the descriptor is open, as checked above. The parent process passed it down only so that this function
    // could take ownership of it, and no other code in this process uses its number.
    Ok(unsafe { OwnedFd::from_raw_fd(descriptor) })
}

/// An aligned buffer for a control message that carries one descriptor.
#[repr(align(8))]
struct ControlBuffer([u8; 64]);

/// Sends one byte and a duplicate of `descriptor` over `socket`.
pub fn send_descriptor(socket: &UnixStream, descriptor: BorrowedFd<'_>) -> io::Result<()> {
    let mut byte = [0_u8];
    let mut control = ControlBuffer([0; 64]);
    let mut part = libc::iovec {
        iov_base: byte.as_mut_ptr().cast(),
        iov_len: 1,
    };
    let message = build_msghdr(&mut part, &mut control);
    // SAFETY: `message` has space for one control message with one descriptor, so the pointers that `CMSG_FIRSTHDR` and
    // `CMSG_DATA` return point into `control`, which outlives those pointers. `descriptor` stays open while it is
    // borrowed.
    let sent = unsafe {
        let header = libc::CMSG_FIRSTHDR(&raw const message);
        (*header).cmsg_level = libc::SOL_SOCKET;
        (*header).cmsg_type = libc::SCM_RIGHTS;
        (*header).cmsg_len = libc::CMSG_LEN(size_of::<RawFd>() as u32) as _;
        libc::CMSG_DATA(header)
            .cast::<RawFd>()
            .write_unaligned(descriptor.as_raw_fd());
        libc::sendmsg(socket.as_raw_fd(), &raw const message, 0)
    };
    if sent == 1 {
        Ok(())
    } else {
        Err(io::Error::last_os_error())
    }
}

/// Receives a descriptor from [`send_descriptor`]. Fails if the peer closed the socket or sent anything else.
pub fn receive_descriptor(socket: &UnixStream) -> io::Result<OwnedFd> {
    let mut byte = [0_u8];
    let mut control = ControlBuffer([0; 64]);
    let mut part = libc::iovec {
        iov_base: byte.as_mut_ptr().cast(),
        iov_len: 1,
    };
    let mut message = build_msghdr(&mut part, &mut control);
    // SAFETY: `message` points to `byte` and `control`, which are writable and outlive the call.
    let received = unsafe { libc::recvmsg(socket.as_raw_fd(), &raw mut message, libc::MSG_CMSG_CLOEXEC) };
    if received < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the kernel has set the length of the control messages, and `CMSG_FIRSTHDR` returns null if there is none.
    // If the control message has the type `SCM_RIGHTS` and the length checked below, its data is exactly one newly
    // created descriptor, which nothing else owns.
    unsafe {
        let header = libc::CMSG_FIRSTHDR(&raw const message);
        let has_descriptor = received == 1
            && !header.is_null()
            && (*header).cmsg_type == libc::SCM_RIGHTS
            && (*header).cmsg_len as usize == libc::CMSG_LEN(size_of::<RawFd>() as u32) as usize;
        if !has_descriptor {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let descriptor = libc::CMSG_DATA(header).cast::<RawFd>().read_unaligned();
        Ok(OwnedFd::from_raw_fd(descriptor))
    }
}

/// Builds a `msghdr` with one data buffer and space for one descriptor.
fn build_msghdr(part: &mut libc::iovec, control: &mut ControlBuffer) -> libc::msghdr {
    // SAFETY: all fields are integers or pointers, for which zero is valid.
    let mut message: libc::msghdr = unsafe { MaybeUninit::zeroed().assume_init() };
    message.msg_iov = part;
    message.msg_iovlen = 1;
    message.msg_control = control.0.as_mut_ptr().cast();
    // SAFETY: `CMSG_SPACE` only performs arithmetic.
    message.msg_controllen = unsafe { libc::CMSG_SPACE(size_of::<RawFd>() as u32) } as _;
    message
}
