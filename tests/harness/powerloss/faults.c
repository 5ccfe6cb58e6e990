/* Fault injection. $POWERLOSS_FAULTS names a control file, which another process writes while this one runs:
 *
 *    0  u32  extra latency of each fsync, in microseconds
 *    4  u32  if n > 0, the n-th next fsync fails
 *    8  u32  if n > 0, the n-th next write fails
 *   12  u32  the errno for both failures
 *   16  i64  wall clock offset, in nanoseconds
 *   24  u32  number of failures injected so far, written by this library
 *
 * Integers use native byte order. Without the file, no faults are injected.
 */
#define _GNU_SOURCE
#include "faults.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define NANOS 1000000000LL

struct page {
    _Atomic uint32_t flush_delay_us;
    _Atomic uint32_t flush_countdown;
    _Atomic uint32_t write_countdown;
    _Atomic uint32_t error;
    _Atomic int64_t clock_offset_ns;
    _Atomic uint32_t failures;
};

static struct page *page;

/* Decrements a countdown. Returns the errno to inject if it just reached zero, or else 0. */
static int count_down(_Atomic uint32_t *countdown) {
    uint32_t left = atomic_load(countdown);
    while (left > 0 && !atomic_compare_exchange_weak(countdown, &left, left - 1))
        continue;
    if (left != 1)
        return 0;
    atomic_fetch_add(&page->failures, 1);
    return (int)atomic_load(&page->error);
}

int faults_on_write(void) {
    return page ? count_down(&page->write_countdown) : 0;
}

int faults_on_flush(void) {
    if (!page)
        return 0;
    uint32_t delay = atomic_load(&page->flush_delay_us);
    if (delay)
        usleep(delay);
    return count_down(&page->flush_countdown);
}

/* Applies the offset to the wall clock. Other clocks are unaffected. */
int clock_gettime(clockid_t clock, struct timespec *now) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real)
        real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    int result = real ? real(clock, now) : (int)syscall(SYS_clock_gettime, clock, now);
    int64_t offset = page ? atomic_load(&page->clock_offset_ns) : 0;
    if (result == 0 && offset && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        int64_t all = now->tv_sec * NANOS + now->tv_nsec + offset;
        now->tv_sec = all / NANOS;
        now->tv_nsec = all % NANOS;
    }
    return result;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone) {
    struct timespec exact;
    (void)zone;
    int result = clock_gettime(CLOCK_REALTIME, &exact);
    now->tv_sec = exact.tv_sec;
    now->tv_usec = exact.tv_nsec / 1000;
    return result;
}

time_t time(time_t *out) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (out)
        *out = now.tv_sec;
    return now.tv_sec;
}

__attribute__((constructor)) static void initialize(void) {
    const char *path = getenv("POWERLOSS_FAULTS");
    if (!path)
        return;
    int fd = (int)syscall(SYS_openat, AT_FDCWD, path, O_RDWR | O_CLOEXEC, 0);
    if (fd < 0)
        return;
    void *mapped = (void *)syscall(SYS_mmap, NULL, sizeof *page, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    syscall(SYS_close, fd);
    if (mapped != MAP_FAILED)
        page = mapped;
}
