// far_link FD FD DELAY_US LOSS_PPM: carries packets between two tun devices, with a delay and random loss.
// A byte on stdin cuts the link ('c') or restores it (any other). The program ends with stdin.
#define _GNU_SOURCE
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

struct packet {
    struct packet *next;
    int64_t due_us;
    int to;
    size_t length;
    char bytes[];
};

// The delay is the same for all packets, so one queue is in the order of their times.
static struct packet *first, **last = &first;

static int64_t now_us(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000LL + time.tv_nsec / 1000;
}

static void enqueue(const char *bytes, size_t length, int to, int64_t due_us) {
    struct packet *packet = malloc(sizeof *packet + length);
    if (!packet) exit(1);
    *packet = (struct packet){.due_us = due_us, .to = to, .length = length};
    memcpy(packet->bytes, bytes, length);
    *last = packet;
    last = &packet->next;
}

// Delivers the packets that are due, and returns the time until the next one is.
static int64_t deliver(void) {
    while (first && first->due_us <= now_us()) {
        struct packet *packet = first;
        // A packet that the device refuses is lost like any other.
        (void)!write(packet->to, packet->bytes, packet->length);
        if (!(first = packet->next)) last = &first;
        free(packet);
    }
    int64_t left_us = first ? first->due_us - now_us() : 1000000;
    return left_us > 0 ? left_us : 0;
}

int main(int count, char **arguments) {
    if (count != 5) return 2;
    struct pollfd inputs[] = {{atoi(arguments[1]), POLLIN, 0}, {atoi(arguments[2]), POLLIN, 0}, {0, POLLIN, 0}};
    const long delay_us = atol(arguments[3]), loss_ppm = atol(arguments[4]);
    static char buffer[70000];
    char state = 0;
    for (;;) {
        int64_t wait_us = deliver();
        struct timespec wait = {wait_us / 1000000, wait_us % 1000000 * 1000};
        if (ppoll(inputs, 3, &wait, NULL) <= 0) continue;
        if (inputs[2].revents && read(0, &state, 1) != 1) return 0;
        for (int side = 0; side < 2; side++) {
            ssize_t length = inputs[side].revents ? read(inputs[side].fd, buffer, sizeof buffer) : 0;
            if (length > 0 && state != 'c' && random() % 1000000 >= loss_ppm) {
                enqueue(buffer, (size_t)length, inputs[1 - side].fd, now_us() + delay_us);
            }
        }
    }
}
