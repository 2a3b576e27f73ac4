/* Preloaded into a node, this makes each sync of its log take DELAY_MS longer. */
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int file) {
    usleep(DELAY_MS * 1000);
    return (int)syscall(SYS_fdatasync, file);
}
