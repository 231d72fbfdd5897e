// Builds the order books from the feed over Aeron, with Aeron's C client and a running media driver
// (aeronmd; both find its directory in AERON_DIR). Lost messages are requested from a node.
//
//     cc aeron_feed.c -I AERON/include/aeron -laeron -o aeron_feed
//     ./aeron_feed 'aeron:udp?endpoint=239.9.9.11:9100|interface=10.9.0.2' 10.9.0.3 9101 books.txt
//
// It prints a line each second. At SIGINT or SIGTERM it writes the books as `rialto feed` does.

#define _GNU_SOURCE
#include <aeronc.h>
#include <arpa/inet.h>
#include <inttypes.h>
#include <search.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STREAM = 1001, SESSION = 10, HEADER = 20, PACKET_MAX = 1400, END_OF_SESSION = 0xffff };
// A day's feed has a packet in each second, so a longer silence means that the image is stuck.
enum { SILENCE_MS = 3000 };
// Id of the driver's counter of NAKs sent.
enum { NAKS_SENT = 5 };

struct order {
    uint64_t reference, arrival, price, shares;
    char symbol[9], side;
};

static volatile sig_atomic_t stopped;
static int requests;              // connected to the re-request server
static uint8_t session[SESSION];  // ids rise from day to day
static uint64_t next = 1;         // sequence number of the first message not yet applied
static void *orders;              // a tree of struct order, by reference
static size_t order_count;
static struct order *sorted;

static uint64_t number(const uint8_t *bytes, int length) {
    uint64_t value = 0;
    while (length--) value = value << 8 | *bytes++;
    return value;
}

static int compare(uint64_t a, uint64_t b) { return (a > b) - (a < b); }

static int by_reference(const void *a, const void *b) {
    return compare(((const struct order *)a)->reference, ((const struct order *)b)->reference);
}

static void add(struct order order) {
    struct order *kept = malloc(sizeof order);
    if (!kept) abort();
    *kept = order;
    kept->arrival = next;
    if (!tsearch(kept, &orders, by_reference)) abort();
    order_count++;
}

// Takes shares off the order that a message names, and returns the order as it was.
static struct order reduce(const uint8_t *message, uint64_t shares) {
    struct order key = {.reference = number(message + 11, 8)};
    struct order **found = tfind(&key, &orders, by_reference);
    if (!found) {
        fprintf(stderr, "message %" PRIu64 " names an unknown order\n", next);
        exit(1);
    }
    struct order *order = *found, before = *order;
    if (shares < order->shares) {
        order->shares -= shares;
    } else {
        tdelete(order, &orders, by_reference);
        free(order);
        order_count--;
    }
    return before;
}

// Applies an ITCH 5.0 message.
static void apply(const uint8_t *m, size_t length) {
    struct order order = {0};
    if ((m[0] == 'A' || m[0] == 'F') && length >= 36) {
        order.reference = number(m + 11, 8);
        order.side = (char)m[19];
        order.shares = number(m + 20, 4);
        for (int i = 0; i < 8 && m[24 + i] != ' '; i++) order.symbol[i] = (char)m[24 + i];
        order.price = number(m + 32, 4);
        add(order);
    } else if ((m[0] == 'E' || m[0] == 'C' || m[0] == 'X') && length >= 23) {
        reduce(m, number(m + 19, 4));
    } else if (m[0] == 'D' && length >= 19) {
        reduce(m, UINT64_MAX);
    } else if (m[0] == 'U' && length >= 35) {
        order = reduce(m, UINT64_MAX);
        order.reference = number(m + 19, 8);
        order.shares = number(m + 27, 4);
        order.price = number(m + 31, 4);
        add(order);
    }
}

// Applies those messages of a MoldUDP64 packet that come next, and skips copies of earlier ones.
static void take(const uint8_t *packet, size_t length) {
    if (length < HEADER || memcmp(packet, session, SESSION) != 0) return;
    uint64_t sequence = number(packet + SESSION, 8), count = number(packet + 18, 2);
    for (size_t at = HEADER; count != END_OF_SESSION && count > 0 && at + 2 < length; count--) {
        size_t size = number(packet + at, 2);
        if (size == 0 || at + 2 + size > length) return;
        if (sequence++ == next) {
            apply(packet + at + 2, size);
            next++;
        }
        at += 2 + size;
    }
}

// Requests the messages before `end`. If the server does not answer, the next packet tries again.
static void recover(uint64_t end) {
    while (next < end && !stopped) {
        uint8_t request[HEADER] = {[19] = 255}, answer[PACKET_MAX];
        memcpy(request, session, SESSION);
        for (int i = 0; i < 8; i++) request[17 - i] = (uint8_t)(next >> 8 * i);
        if (send(requests, request, sizeof request, 0) < 0) return;
        ssize_t length = recv(requests, answer, sizeof answer, 0);
        if (length < 0) return;
        take(answer, (size_t)length);
    }
}

// One Aeron message is one packet, and never has several fragments.
static void on_packet(void *unused, const uint8_t *packet, size_t length, aeron_header_t *header) {
    (void)unused, (void)header;
    if (length < HEADER || memcmp(packet, session, SESSION) < 0) return;
    if (memcmp(packet, session, SESSION) > 0) {
        memcpy(session, packet, SESSION);
        tdestroy(orders, free);
        orders = NULL, order_count = 0, next = 1;
    }
    recover(number(packet + SESSION, 8));
    take(packet, length);
}

// Aeron's default handler would end the process, also when it was only stopped for 10 s.
static void on_error(void *unused, int code, const char *message) {
    (void)unused;
    fprintf(stderr, "Aeron error %d: %s\n", code, message);
}

static void check(int result, const char *action) {
    if (result >= 0) return;
    fprintf(stderr, "cannot %s: %s\n", action, aeron_errmsg());
    exit(1);
}

// Subscribes with a new client, and reads until the feed is silent or the client has timed out.
static void follow(const char *channel) {
    aeron_context_t *context;
    aeron_t *aeron;
    aeron_async_add_subscription_t *adding;
    aeron_subscription_t *subscription = NULL;
    check(aeron_context_init(&context), "make a context");
    check(aeron_context_set_error_handler(context, on_error, NULL), "set the error handler");
    // This thread runs the client, which therefore frees no subscription while it is polled.
    check(aeron_context_set_use_conductor_agent_invoker(context, true), "use the invoker");
    check(aeron_init(&aeron, context), "reach the media driver");
    check(aeron_start(aeron), "start the client");
    check(aeron_async_add_subscription(&adding, aeron, channel, STREAM, NULL, NULL, NULL, NULL),
          "subscribe");
    while (!subscription) {
        check(aeron_main_do_work(aeron), "run the client");
        check(aeron_async_add_subscription_poll(&subscription, adding), "subscribe");
        usleep(1000);
    }
    printf("subscribed\n");
    int64_t *naks = aeron_counters_reader_addr(aeron_counters_reader(aeron), NAKS_SENT);
    int64_t heard = aeron_epoch_clock(), printed = heard;
    while (!stopped && aeron_epoch_clock() - heard < SILENCE_MS) {
        if (aeron_main_do_work(aeron) < 0 || aeron_is_closed(aeron)) break;
        if (aeron_subscription_poll(subscription, on_packet, NULL, 16) > 0) {
            heard = aeron_epoch_clock();
        } else {
            usleep(1000);
        }
        if (aeron_epoch_clock() - printed >= 1000) {
            printed = aeron_epoch_clock();
            printf("sequence %" PRIu64 " orders %zu naks %" PRId64 "\n", next - 1, order_count,
                   *naks);
        }
    }
    aeron_close(aeron);
    aeron_context_close(context);
}

static void collect(const void *node, VISIT visit, int depth) {
    (void)depth;
    if (visit == postorder || visit == leaf) sorted[order_count++] = **(struct order *const *)node;
}

// By symbol, bids first, the best price first, the oldest order first.
static int by_priority(const void *left, const void *right) {
    const struct order *a = left, *b = right;
    int order = strcmp(a->symbol, b->symbol);
    if (!order) order = a->side - b->side;
    if (!order) order = a->side == 'B' ? compare(b->price, a->price) : compare(a->price, b->price);
    return order ? order : compare(a->arrival, b->arrival);
}

static int write_books(const char *path) {
    FILE *file = fopen(path, "w");
    sorted = calloc(order_count + 1, sizeof *sorted);
    if (!file || !sorted) return -1;
    order_count = 0;
    twalk(orders, collect);
    qsort(sorted, order_count, sizeof *sorted, by_priority);
    fprintf(file, "sequence %" PRIu64 "\ngaps 0\ncomplete true\n", next - 1);
    for (const struct order *o = sorted; o < sorted + order_count; o++) {
        fprintf(file, "%s %c %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", o->symbol, o->side, o->price,
                o->reference, o->shares);
    }
    return fclose(file);
}

static void stop(int signal) { stopped = signal; }

int main(int count, char **arguments) {
    struct sockaddr_in server = {.sin_family = AF_INET};
    if (count != 5 || inet_pton(AF_INET, arguments[2], &server.sin_addr) != 1) {
        fprintf(stderr, "usage: aeron_feed CHANNEL REQUESTS_ADDRESS REQUESTS_PORT BOOKS_FILE\n");
        return 2;
    }
    server.sin_port = htons((uint16_t)atoi(arguments[3]));
    struct timeval timeout = {.tv_usec = 50000};
    requests = socket(AF_INET, SOCK_DGRAM, 0);
    if (setsockopt(requests, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0 ||
        connect(requests, (struct sockaddr *)&server, sizeof server) != 0) {
        perror(arguments[2]);
        return 1;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    while (!stopped) follow(arguments[1]);
    if (write_books(arguments[4]) == 0) return 0;
    perror(arguments[4]);
    return 1;
}
