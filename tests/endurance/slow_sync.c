/* Preloaded into a node, this makes each sync of its log take DELAY_MS longer. A sync also waits for as long as the
 * file exists that the variable STALL_FILE names. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int file) {
    const char *stall = getenv("STALL_FILE");
    while (stall && access(stall, F_OK) == 0) usleep(5000);
    usleep(DELAY_MS * 1000);
    return (int)syscall(SYS_fdatasync, file);
}
