/* Preloaded into a node, this blocks each removal of a log file while the file GATE exists. It
   creates the directory REACHED when it begins to. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int unlink(const char *path) {
    while (strstr(path, "/log/") && access(GATE, F_OK) == 0) {
        mkdir(REACHED, 0700);
        usleep(10000);
    }
    return unlinkat(AT_FDCWD, path, 0);
}
