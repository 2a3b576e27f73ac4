/* Preloaded into a node, this makes each read at an offset wait for as long as the file exists that the variable
 * HANG_FILE names. With the stalled syncs of slow_sync.c, the node's disk then answers nothing. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t pread64(int file, void *to, size_t length, off64_t offset) {
    const char *hang = getenv("HANG_FILE");
    while (hang && access(hang, F_OK) == 0) usleep(5000);
    return syscall(SYS_pread64, file, to, length, offset);
}
