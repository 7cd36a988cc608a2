// Emulates many slow cores on a few fast ones. This library is only for measuring: `clock.ts`
// compiles it, and preloads it into the servers of the scenario `scaling`.
//
// With a slowdown of N, it does three things:
//
// - Each event loop sleeps until its work has taken N times its CPU time. A loop thus needs at most
//   1/N of a real core, and can't tell that it shares the core with others.
// - Clocks and timeouts run N times slower, so ticks and heartbeats keep their share of a core.
// - Each fdatasync lasts a fixed time on that slower clock.
//
// It reads two environment variables:
//
//   SLOW_CLOCK  the file through which `clock.ts` sets the slowdown
//   SLOW_CORES  for a server with thread pools: how many slow cores all its threads share
//
// All times are in nanoseconds. "Real" times are those of CLOCK_MONOTONIC, and "seen" times are
// those that the server gets instead.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

// The function of libc that a function of this file replaces.
#define LIBC(name) \
  ({ \
    static typeof(&name) found; \
    found ? found : (found = dlsym(RTLD_NEXT, #name)); \
  })

constexpr long SECOND = 1'000'000'000;

// The clock

// A period with one slowdown.
struct phase {
  long real_start;
  long seen_start;
  long slowdown;
  // How long an fdatasync seems to last. If this is 0, only the clock is slow, and not the cores.
  long sync_time;
};

constexpr int PHASES_MAX = 1000;

// The file that all processes of a server share. `clock.ts` has the same layout.
struct shared_clock {
  atomic_long current_phase;
  atomic_long syncs;
  atomic_long polls;
  struct phase phases[PHASES_MAX];
};

// Other libraries may ask for the time before this one has opened the file.
static struct shared_clock full_speed = {.phases = {{.slowdown = 1}}};
static struct shared_clock *shared = &full_speed;

// CLOCK_REALTIME minus CLOCK_MONOTONIC.
static long wall_offset;
// SLOW_CORES, or 0.
static long shared_cores;

static long max(long a, long b) {
  return a > b ? a : b;
}

static long to_nanoseconds(const struct timespec *time) {
  return time->tv_sec * SECOND + time->tv_nsec;
}

static struct timespec to_timespec(long time) {
  return (struct timespec){time / SECOND, time % SECOND};
}

static long read_clock(clockid_t clock) {
  struct timespec time;
  LIBC(clock_gettime)(clock, &time);
  return to_nanoseconds(&time);
}

static long real_now(void) {
  return read_clock(CLOCK_MONOTONIC);
}

static const struct phase *phase(void) {
  return &shared->phases[shared->current_phase];
}

static long seen_at(long real) {
  const struct phase *then = phase();
  // A phase is announced before it starts, so that no process sees the time go backwards.
  if (then > shared->phases && real < then->real_start) then--;
  return then->seen_start + (real - then->real_start) / then->slowdown;
}

// Converts a deadline on either of the server's clocks to the real clock of the same kind.
static struct timespec real_deadline(const struct timespec *deadline) {
  bool is_never = deadline->tv_sec > 4'000'000'000;
  if (is_never) return *deadline;
  // No machine has been up for 30 years.
  bool is_wall_time = deadline->tv_sec > 1'000'000'000;
  long offset = is_wall_time ? wall_offset : 0;
  long now = real_now();
  long left = max(0, to_nanoseconds(deadline) - offset - seen_at(now));
  return to_timespec(offset + now + left * phase()->slowdown);
}

[[gnu::constructor]] static void open_clock(void) {
  const char *path = getenv("SLOW_CLOCK"), *cores = getenv("SLOW_CORES");
  int file = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
  void *mapped = mmap(nullptr, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) {
    perror("cannot map SLOW_CLOCK");
    exit(EXIT_FAILURE);
  }
  close(file);
  shared_cores = cores ? atol(cores) : 0;
  wall_offset = read_clock(CLOCK_REALTIME) - real_now();
  shared = mapped;
}

// The cores

// Whether this thread has ever polled. Helper threads, such as the garbage collector's, don't.
static thread_local bool is_event_loop;
// The CPU time for which this thread has paid, or 0 while the cores are fast.
static thread_local long paid_cpu;
// The real time at which this thread's slow core will have finished its work so far.
static thread_local long core_free_at;
// The same for all of SLOW_CORES together.
static atomic_long shared_cores_free_at;

static bool cores_are_slow(void) {
  return phase()->sync_time != 0;
}

// How far a thread may be ahead of its slow core, or catch up after it has waited for a real core:
// 1.5 ms on the server's clock.
static long credit(void) {
  return 1'500'000 * phase()->slowdown;
}

// Before a thread polls or syncs, it pays for nearly all its work.
static long small_credit(void) {
  return credit() / 50;
}

// Adds work to the shared cores, and returns when they will have finished it.
static long charge_shared_cores(long cost, long now) {
  long before = shared_cores_free_at, after;
  do {
    after = max(before, now - credit()) + cost / shared_cores;
  } while (!atomic_compare_exchange_weak(&shared_cores_free_at, &before, after));
  return after;
}

// Charges this thread's latest work to its slow core. If the thread is then more than `lead_max`
// ahead of that core, it sleeps until the core has caught up.
static void pay(long lead_max) {
  if (!cores_are_slow() || !(is_event_loop || shared_cores)) {
    paid_cpu = 0;
    return;
  }
  int saved_errno = errno;
  long cpu = read_clock(CLOCK_THREAD_CPUTIME_ID);
  long cost = paid_cpu ? (cpu - paid_cpu) * phase()->slowdown : 0;
  long now = real_now();
  paid_cpu = cpu;
  core_free_at = max(core_free_at, now - 4 * credit()) + cost;
  long free_at = shared_cores ? max(core_free_at, charge_shared_cores(cost, now)) : core_free_at;
  if (free_at > now + lead_max) {
    struct timespec until = to_timespec(free_at);
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, nullptr);
  }
  errno = saved_errno;
}

// A core can't save up the time in which its thread was blocked.
static void forfeit_idle_time(void) {
  if (cores_are_slow()) core_free_at = max(core_free_at, real_now() - credit());
}

// Pays for an iteration of the event loop, and returns the real timeout of its poll.
static int before_poll(int timeout_ms) {
  is_event_loop = true;
  pay(small_credit());
  shared->polls++;
  bool is_finite = timeout_ms > 0 && timeout_ms < 1'000'000;
  return is_finite ? timeout_ms * phase()->slowdown : timeout_ms;
}

// The replaced functions of libc

int clock_gettime(clockid_t clock, struct timespec *time) {
  bool is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
  bool is_monotonic =
    clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE || clock == CLOCK_BOOTTIME;
  if (!is_wall && !is_monotonic) return LIBC(clock_gettime)(clock, time);
  *time = to_timespec(seen_at(real_now()) + (is_wall ? wall_offset : 0));
  return 0;
}

int gettimeofday(struct timeval *time, [[maybe_unused]] void *zone) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  *time = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
  return 0;
}

// A thread pays before it writes, so that others don't get its results much too early.
ssize_t write(int file, const void *bytes, size_t length) {
  pay(credit());
  return LIBC(write)(file, bytes, length);
}

ssize_t writev(int file, const struct iovec *pieces, int count) {
  pay(credit());
  return LIBC(writev)(file, pieces, count);
}

int epoll_wait(int poller, struct epoll_event *events, int room, int timeout_ms) {
  int result = LIBC(epoll_wait)(poller, events, room, before_poll(timeout_ms));
  forfeit_idle_time();
  return result;
}

int epoll_pwait(int poller, struct epoll_event *events, int room, int timeout_ms,
                const sigset_t *signals) {
  int result = LIBC(epoll_pwait)(poller, events, room, before_poll(timeout_ms), signals);
  forfeit_idle_time();
  return result;
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                           const struct timespec *deadline) {
  struct timespec real = real_deadline(deadline);
  return LIBC(pthread_cond_timedwait)(condition, mutex, &real);
}

int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
                           const struct timespec *deadline) {
  struct timespec real = real_deadline(deadline);
  return LIBC(pthread_cond_clockwait)(condition, mutex, clock, &real);
}

// Rust's threads wait with syscall(SYS_futex, address, operation, value, deadline, …).
long syscall(long number, ...) {
  long args[6];
  va_list list;
  va_start(list, number);
  for (int i = 0; i < 6; i++) args[i] = va_arg(list, long);
  va_end(list);

  struct timespec real;
  if (number == SYS_futex) {
    int operation = args[1] & FUTEX_CMD_MASK;
    if (shared_cores && (operation == FUTEX_WAIT || operation == FUTEX_WAIT_BITSET)) pay(credit());
    if (operation == FUTEX_WAIT_BITSET && args[3]) {
      real = real_deadline((const struct timespec *)args[3]);
      args[3] = (long)&real;
    }
  }
  return LIBC(syscall)(number, args[0], args[1], args[2], args[3], args[4], args[5]);
}

int fdatasync(int file) {
  pay(small_credit());
  struct timespec end = to_timespec(real_now() + phase()->sync_time * phase()->slowdown);
  int result = LIBC(fdatasync)(file), saved_errno = errno;
  shared->syncs++;
  if (cores_are_slow()) {
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, nullptr) == EINTR) {}
  }
  forfeit_idle_time();
  errno = saved_errno;
  return result;
}

// The server reads how long its threads wait for a core. On cores of their own, they wouldn't wait.
int open64(const char *path, int flags, ...) {
  va_list list;
  va_start(list, flags);
  int mode = va_arg(list, int);
  va_end(list);
  if (phase()->slowdown > 1 && strcmp(path, "/proc/thread-self/schedstat") == 0) {
    errno = ENOENT;
    return -1;
  }
  return LIBC(open64)(path, flags, mode);
}
