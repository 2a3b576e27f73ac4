/* limited_disk IMAGE FILE MB_PER_SECOND OPERATIONS_PER_SECOND LATENCY_MS USAGE
 *
 * Shows IMAGE at FILE with the limits of a cloud volume. Reads and writes wait in one queue, and a flush is free.
 * The kernel's own throttle cannot do that: it has one queue for each direction and control group.
 * The file USAGE holds a `struct usage`, to which each request adds. */
#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fuse3/fuse.h>
#include <math.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* An idle disk saves up this much time for a burst. */
static const double BURST_SECONDS = 0.1;
/* A larger request counts as several operations. */
static const double OPERATION_BYTES_MAX = 256 * 1024;

static struct usage { double operations, busy_seconds; } *usage;
static int image;
static double bytes_per_second, operations_per_second, latency_seconds, idle_at;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void wait_in_queue(size_t bytes) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    double now = time.tv_sec + time.tv_nsec / 1e9;
    double operations = ceil(bytes / OPERATION_BYTES_MAX);
    double cost = fmax(bytes / bytes_per_second, operations / operations_per_second);
    pthread_mutex_lock(&lock);
    double done_at = idle_at = fmax(idle_at, now - BURST_SECONDS) + cost;
    usage->operations += operations;
    usage->busy_seconds += cost;
    pthread_mutex_unlock(&lock);
    done_at = fmax(done_at, now) + latency_seconds;
    if (done_at > now) usleep((done_at - now) * 1e6);
}

static int result_or_error(ssize_t result) { return result < 0 ? -errno : (int)result; }

static int on_stat(const char *path, struct stat *status, struct fuse_file_info *file) {
    return result_or_error(fstat(image, status));
}

static int on_open(const char *path, struct fuse_file_info *file) {
    file->direct_io = 1;
    return 0;
}

static int on_read(const char *path, char *buffer, size_t bytes, off_t offset, struct fuse_file_info *file) {
    wait_in_queue(bytes);
    return result_or_error(pread(image, buffer, bytes, offset));
}

static int on_write(const char *path, const char *buffer, size_t bytes, off_t offset, struct fuse_file_info *file) {
    wait_in_queue(bytes);
    return result_or_error(pwrite(image, buffer, bytes, offset));
}

int main(int argc, char **argv) {
    if (argc != 7 || (image = open(argv[1], O_RDWR)) < 0) return 2;
    usage = mmap(NULL, sizeof *usage, PROT_READ | PROT_WRITE, MAP_SHARED, open(argv[6], O_RDWR), 0);
    if (usage == MAP_FAILED) return 2;
    bytes_per_second = atof(argv[3]) * 1e6;
    operations_per_second = atof(argv[4]);
    latency_seconds = atof(argv[5]) / 1e3;
    struct fuse_operations operations = {.getattr = on_stat, .open = on_open, .read = on_read, .write = on_write};
    char *arguments[] = {argv[0], "-f", argv[2]};
    return fuse_main(3, arguments, &operations, NULL);
}
