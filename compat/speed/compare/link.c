/* link DEVICE SETTINGS: a network link with a delay, losses and a rate, on the tun device with that descriptor.
 *
 * Each IPv4 packet returns to the device with its two addresses swapped, which keeps its checksums valid. So the far
 * address is this host at a distance. SETTINGS is a file with a `struct settings`, which may change at any time. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000LL
/* Servers listen below this port, and clients connect from it upwards. */
#define FIRST_CLIENT_PORT 32768
/* A narrow link drops the packets that would wait longer than this. */
#define QUEUE_NS (SECOND_NS / 50)
#define READS_MAX 64
/* The connection that carries these bytes to a server loses all its packets from then on. */
static const char SILENCE[] = "silence-this-connection";

struct settings {
    int64_t delay_us, loss_ppm, bytes_per_second;
    /* This program writes the client's port of the silent connection here. */
    int64_t silent_port;
};

struct packet {
    struct packet *next;
    int64_t due_ns;
    size_t length;
    unsigned char bytes[];
};

/* The packets under way in one direction, oldest first. */
struct direction {
    struct packet *first, *last;
    int64_t busy_until_ns;
};

static int64_t now_ns(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * SECOND_NS + time.tv_nsec;
}

static void admit(struct direction directions[2], volatile struct settings *settings, const unsigned char *bytes,
                  size_t length) {
    size_t header = (bytes[0] & 15u) * 4;
    if (bytes[0] >> 4 != 4 || length < 20 || length < header + 4) return;
    int source = bytes[header] << 8 | bytes[header + 1], target = bytes[header + 2] << 8 | bytes[header + 3];
    int is_to_server = source >= FIRST_CLIENT_PORT;
    if (is_to_server && !settings->silent_port && memmem(bytes, length, SILENCE, strlen(SILENCE)))
        settings->silent_port = source;
    if ((is_to_server ? source : target) == settings->silent_port || random() % 1000000 < settings->loss_ppm) return;

    struct direction *direction = &directions[is_to_server];
    int64_t sent_ns = now_ns(), rate = settings->bytes_per_second;
    if (rate) {
        if (direction->busy_until_ns > sent_ns + QUEUE_NS) return;
        if (direction->busy_until_ns > sent_ns) sent_ns = direction->busy_until_ns;
        direction->busy_until_ns = sent_ns += (int64_t)length * SECOND_NS / rate;
    }
    struct packet *packet = malloc(sizeof *packet + length);
    if (!packet) return;
    *packet = (struct packet){NULL, sent_ns + settings->delay_us * 1000, length};
    memcpy(packet->bytes, bytes, length);
    memcpy(packet->bytes + 12, bytes + 16, 4);
    memcpy(packet->bytes + 16, bytes + 12, 4);
    *(direction->first ? &direction->last->next : &direction->first) = packet;
    direction->last = packet;
}

/* Delivers the packets that are due, and returns the nanoseconds until the next one, or a second. */
static int64_t deliver(struct direction *direction, int device) {
    while (direction->first) {
        struct packet *packet = direction->first;
        int64_t left_ns = packet->due_ns - now_ns();
        if (left_ns > 0) return left_ns;
        if (write(device, packet->bytes, packet->length) < 0) perror("link: a packet is lost");
        direction->first = packet->next;
        free(packet);
    }
    return SECOND_NS;
}

int main(int count, char **arguments) {
    if (count != 3) return 2;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    struct pollfd device = {.fd = atoi(arguments[1]), .events = POLLIN};
    void *settings = mmap(NULL, sizeof(struct settings), PROT_READ | PROT_WRITE, MAP_SHARED, open(arguments[2], O_RDWR), 0);
    if (settings == MAP_FAILED || fcntl(device.fd, F_SETFL, O_NONBLOCK) < 0) {
        perror("link");
        return 1;
    }
    static struct direction directions[2];
    static unsigned char buffer[1 << 16];
    for (;;) {
        int64_t to_client_ns = deliver(&directions[0], device.fd), to_server_ns = deliver(&directions[1], device.fd);
        int64_t wait_ns = to_client_ns < to_server_ns ? to_client_ns : to_server_ns;
        ppoll(&device, 1, &(struct timespec){wait_ns / SECOND_NS, wait_ns % SECOND_NS}, NULL);
        ssize_t length;
        for (int reads = 0; reads < READS_MAX && (length = read(device.fd, buffer, sizeof buffer)) > 0; reads++)
            admit(directions, settings, buffer, (size_t)length);
    }
}
