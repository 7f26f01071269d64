/*
 * A library for LD_PRELOAD that makes disks and the network slower for one process. Linux only.
 *
 * A flush blocks its thread for DELAY_FLUSH_NS longer. Data on a TCP connection that the process has opened is sent
 * DELAY_ROUND_TRIP_NS later by a background thread, so the sender does not block. The accepting side is not delayed:
 * a query then costs one round trip, and so does a message through a broker, which travels two half trips.
 *
 * The two variables are only the first values. The benchmark can change the delays of a running process in its file.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* The C library's function of this name. */
#define REAL(name) ({ static __typeof__(&name) _Atomic found; found ? found : (found = dlsym(RTLD_NEXT, #name)); })
/* Far more than a process of the benchmark opens. */
#define MAX_DESCRIPTORS 65536
#define SECOND_NS 1000000000

/*
 * Mapped from the file DELAY_FOLDER/PID, whose layout delays.ts knows too. Forked processes, such as PostgreSQL's
 * sessions, share their parent's. Other libraries may do I/O before `start` has run, and are not delayed then.
 */
static struct state {
  _Atomic uint64_t flushes, sends; /* how many were delayed */
  _Atomic int64_t flush_ns, round_trip_ns;
  _Atomic int64_t port, port_round_trip_ns; /* connections to this port have a separate delay */
} unstarted, *state = &unstarted;

static void require(int holds, const char *what) {
  if (holds) return;
  fprintf(stderr, "delays: cannot %s: %s\n", what, strerror(errno));
  _exit(1);
}

__attribute__((constructor)) static void start(void) {
  const char *folder = getenv("DELAY_FOLDER"), *flush = getenv("DELAY_FLUSH_NS"), *trip = getenv("DELAY_ROUND_TRIP_NS");
  require(folder && flush && trip, "read the settings");
  char path[4096];
  snprintf(path, sizeof path, "%s/%d", folder, getpid());
  int file = open(path, O_RDWR | O_CREAT | O_NOFOLLOW, 0644);
  require(file >= 0 && ftruncate(file, sizeof *state) == 0, "create its file");
  state = mmap(NULL, sizeof *state, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  require(state != MAP_FAILED, "map its file");
  close(file);
  prctl(PR_SET_TIMERSLACK, 1); /* by default, a sleep may take 50 microseconds longer */
  state->flush_ns = atoll(flush);
  state->round_trip_ns = atoll(trip);
}

static struct timespec from_now(int64_t ns) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  ns += now.tv_nsec;
  return (struct timespec){now.tv_sec + ns / SECOND_NS, ns % SECOND_NS};
}

/* Flushes */

static ssize_t after_flush(ssize_t result) {
  int64_t flush_ns = state->flush_ns;
  if (result < 0 || flush_ns == 0) return result;
  struct timespec due = from_now(flush_ns);
  while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL) == EINTR) {}
  state->flushes++;
  return result;
}

/* A write with O_DSYNC is a flush too. LMDB writes its root in this way. */
static ssize_t after_write(int fd, ssize_t result) {
  return result >= 0 && state->flush_ns > 0 && (fcntl(fd, F_GETFL) & O_DSYNC) ? after_flush(result) : result;
}

int fsync(int fd) { return after_flush(REAL(fsync)(fd)); }
int fdatasync(int fd) { return after_flush(REAL(fdatasync)(fd)); }
ssize_t pwrite(int fd, const void *data, size_t size, off_t at) { return after_write(fd, REAL(pwrite)(fd, data, size, at)); }
ssize_t pwrite64(int fd, const void *data, size_t size, off64_t at) { return after_write(fd, REAL(pwrite64)(fd, data, size, at)); }

/* Round trips */

struct packet {
  struct packet *next;
  struct timespec due;
  int fd; /* a duplicate, because the process may close its descriptor before the packet is due */
  int is_last;
  size_t size;
  char data[];
};

/* The queue is ordered by `due`. It needs no limit, because the benchmark has a fixed number of requests in flight. */
static struct packet *head;
static _Atomic int undelivered;
static pthread_mutex_t queue_lock = PTHREAD_MUTEX_INITIALIZER;
static int timer;
/* The inode of each outgoing connection. Node closes descriptors without the C library, so an entry can be out of date. */
static _Atomic ino_t outgoing[MAX_DESCRIPTORS];
static _Atomic uint16_t ports[MAX_DESCRIPTORS];
/* When the last packet of each connection is due. A delay that has become shorter must not reorder its data. */
static struct timespec last_due[MAX_DESCRIPTORS];

static int is_before(struct timespec a, struct timespec b) { return a.tv_sec != b.tv_sec ? a.tv_sec < b.tv_sec : a.tv_nsec < b.tv_nsec; }

static int64_t round_trip_ns(int fd) { return ports[fd] == state->port ? state->port_round_trip_ns : state->round_trip_ns; }

static ino_t socket_inode(int fd) {
  struct stat status;
  return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

/* Data without a delay skips the queue and its CPU cost, unless it could overtake earlier data. */
static int must_queue(int fd) {
  if (fd < 0 || fd >= MAX_DESCRIPTORS || !outgoing[fd]) return 0;
  return (round_trip_ns(fd) > 0 || undelivered > 0) && outgoing[fd] == socket_inode(fd);
}

static void set_timer(void) { timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = head->due}, NULL); }

static void deliver(struct packet *packet) {
  for (size_t done = 0; done < packet->size;) {
    ssize_t sent = send(packet->fd, packet->data + done, packet->size - done, MSG_NOSIGNAL);
    if (sent >= 0) done += sent;
    else if (errno == EAGAIN) poll(&(struct pollfd){.fd = packet->fd, .events = POLLOUT}, 1, -1);
    else if (errno != EINTR) break; /* the process notices a broken connection when it reads */
  }
  if (packet->is_last) REAL(shutdown)(packet->fd, SHUT_WR);
  close(packet->fd);
  free(packet);
  undelivered--;
}

static void *send_when_due(void *unused) {
  for (uint64_t expirations;;) {
    if (read(timer, &expirations, sizeof expirations) < 0) continue;
    pthread_mutex_lock(&queue_lock);
    struct packet *packet = head && !is_before(from_now(0), head->due) ? head : NULL;
    if (packet) head = packet->next;
    if (head) set_timer();
    pthread_mutex_unlock(&queue_lock);
    if (packet) deliver(packet);
  }
  return unused;
}

static void start_sender(void) {
  pthread_t thread;
  timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
  require(timer >= 0 && pthread_create(&thread, NULL, send_when_due, NULL) == 0, "start the sender");
}

static ssize_t enqueue(int fd, const struct iovec *parts, int count, int is_last) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, start_sender);
  size_t size = 0;
  for (int i = 0; i < count; i++) size += parts[i].iov_len;
  struct packet *packet = malloc(sizeof *packet + size);
  int duplicate = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  require(packet && duplicate >= 0, "queue a packet");
  int64_t delay_ns = round_trip_ns(fd);
  *packet = (struct packet){.due = from_now(delay_ns), .fd = duplicate, .is_last = is_last, .size = size};
  char *end = packet->data;
  for (int i = 0; i < count; i++) end = mempcpy(end, parts[i].iov_base, parts[i].iov_len);
  pthread_mutex_lock(&queue_lock);
  undelivered++;
  if (is_before(packet->due, last_due[fd])) packet->due = last_due[fd];
  last_due[fd] = packet->due;
  struct packet **link = &head;
  while (*link && !is_before(packet->due, (*link)->due)) link = &(*link)->next;
  packet->next = *link;
  *link = packet;
  if (head == packet) set_timer();
  pthread_mutex_unlock(&queue_lock);
  if (delay_ns > 0) state->sends++;
  return size;
}

int connect(int fd, const struct sockaddr *address, socklen_t size) {
  if (address->sa_family == AF_INET || address->sa_family == AF_INET6) {
    require(fd >= 0 && fd < MAX_DESCRIPTORS, "record a connection");
    outgoing[fd] = socket_inode(fd);
    ports[fd] = ntohs(((const struct sockaddr_in *)address)->sin_port); /* IPv6 has it at the same offset */
  }
  return REAL(connect)(fd, address, size);
}

ssize_t write(int fd, const void *data, size_t size) {
  return must_queue(fd) ? enqueue(fd, &(struct iovec){(void *)data, size}, 1, 0) : REAL(write)(fd, data, size);
}

ssize_t writev(int fd, const struct iovec *parts, int count) {
  return must_queue(fd) ? enqueue(fd, parts, count, 0) : REAL(writev)(fd, parts, count);
}

int shutdown(int fd, int how) { return how == SHUT_WR && must_queue(fd) ? enqueue(fd, NULL, 0, 1) : REAL(shutdown)(fd, how); }
