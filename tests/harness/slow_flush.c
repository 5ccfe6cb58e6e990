/* A library for LD_PRELOAD that adds FLUSH_DELAY_NS to every fsync and fdatasync, which simulates a slower disk.
 *
 * The dynamic loader ignores a library that it cannot open, and a program can flush in other ways. The first delayed
 * flush therefore prints a line, which the benchmark requires in the log of every server.
 */

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int flush_slowly(long number, int fd) {
    static atomic_flag has_reported = ATOMIC_FLAG_INIT;
    if (syscall(number, fd) != 0)
        return -1;
    if (!atomic_flag_test_and_set(&has_reported))
        dprintf(STDERR_FILENO, "slow_flush: delaying flushes\n");
    struct timespec remaining = {.tv_sec = FLUSH_DELAY_NS / 1000000000, .tv_nsec = FLUSH_DELAY_NS % 1000000000};
    /* PostgreSQL's processes wake each other with signals. */
    while (nanosleep(&remaining, &remaining) != 0 && errno == EINTR) {
    }
    return 0;
}

int fsync(int fd) {
    return flush_slowly(SYS_fsync, fd);
}

int fdatasync(int fd) {
    return flush_slowly(SYS_fdatasync, fd);
}
