/* Maintains a load balancer's list of back ends by gossip, using the C API, UDP and poll(2).
 *
 *   cc appliance.c $(pkg-config --cflags --libs starling) -o appliance
 *   ./appliance NAME ADDRESS:PORT [STARLING_TO_JOIN:PORT]
 *
 * Every member with the tag "backend", as in `starling agent -tag backend=8080`, is a back end.
 * The program prints the list whenever it changes; a real appliance would update its forwarding
 * tables instead. On SIGINT it leaves the cluster and exits.
 */
#define _DEFAULT_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <starling.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { BURST = 64, TX_BUFFER_SIZE = 2048, MEMBERS = 1000 };

static int status; /* exit status */
static volatile sig_atomic_t stopped;
static void stop(int signal) {
  (void)signal;
  stopped = 1;
}

static uint64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static void fail(const char *what, const char *why) {
  fprintf(stderr, "appliance: %s: %s\n", what, why);
  exit(1);
}

/* A dual-stack IPv6 socket uses the same IPv4-mapped addresses as starling. */
static struct sockaddr_in6 to_socket(const starling_address *address) {
  struct sockaddr_in6 out = {.sin6_family = AF_INET6, .sin6_port = htons(address->port)};
  memcpy(&out.sin6_addr, address->ip, 16);
  return out;
}

/* ---- back ends, by member index --------------------------------------------------------------- */

static struct {
  int alive;
  char name[64], port[8], ip[INET6_ADDRSTRLEN];
} back_ends[MEMBERS]; /* equals starling_member_index_limit() with one shard */

static void print_back_ends(void) {
  const char *between = " ";
  printf("back ends:");
  for (size_t i = 0; i < sizeof back_ends / sizeof *back_ends; ++i) {
    if (!back_ends[i].alive) continue;
    printf("%s%s=%s:%s", between, back_ends[i].name, back_ends[i].ip, back_ends[i].port);
    between = ", ";
  }
  puts("");
  fflush(stdout);
}

static void apply(const starling_event *event) {
  if (event->kind == STARLING_JOIN_FAILED) { /* a peer may still have seen this node, so leave */
    fprintf(stderr, "appliance: join: %s\n", event->name);
    stopped = status = 1;
  }
  if (event->kind == STARLING_JOIN_COMPLETE) print_back_ends();
  if (event->kind == STARLING_USER_EVENT_GAP) {
    fprintf(stderr, "appliance: missed user events: count=%llu sender=%s\n",
            (unsigned long long)event->count, event->name);
  }
  if (event->kind > STARLING_MEMBER_REAP) return;
  char port[sizeof back_ends->port];
  const int alive = event->kind == STARLING_MEMBER_JOIN || event->kind == STARLING_MEMBER_UPDATE;
  const int serves = alive && starling_tag(event, "backend", port, sizeof port) > 0;
  if (!serves && !back_ends[event->member_index].alive) return;
  back_ends[event->member_index].alive = serves;
  if (serves) {
    snprintf(back_ends[event->member_index].name, sizeof back_ends->name, "%s", event->name);
    snprintf(back_ends[event->member_index].port, sizeof port, "%s", port);
    const int v4 = event->address.ip[10] == 0xff && event->address.ip[0] == 0;
    inet_ntop(v4 ? AF_INET : AF_INET6, event->address.ip + (v4 ? 12 : 0),
              back_ends[event->member_index].ip, INET6_ADDRSTRLEN);
  }
  print_back_ends();
}

/* ---- main loop -------------------------------------------------------------------------------- */

int main(int argc, char **argv) {
  starling_options options;
  starling_options_init(&options, sizeof options);
  starling_address peer;
  if (argc < 3 || starling_address_parse(argv[2], &options.advertise) != STARLING_OK ||
      (argc > 3 && starling_address_parse(argv[3], &peer) != STARLING_OK)) {
    fail("usage", "appliance NAME ADDRESS:PORT [STARLING_TO_JOIN:PORT]");
  }
  options.name = argv[1];
  options.members_max = MEMBERS;
  options.flags = STARLING_NO_STREAMS;
  options.detect_ms = 1000;
  if (getrandom(&options.seed, sizeof options.seed, 0) < 0) fail("getrandom", strerror(errno));
  char message[200];
  if (starling_options_validate(&options, message, sizeof message) > 0) fail("options", message);

  const int udp = socket(AF_INET6, SOCK_DGRAM | SOCK_NONBLOCK, 0);
  const struct sockaddr_in6 here = to_socket(&options.advertise);
  if (udp < 0 || setsockopt(udp, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int)) != 0 ||
      bind(udp, (const struct sockaddr *)&here, sizeof here) != 0) {
    fail(argv[2], strerror(errno));
  }
  signal(SIGINT, stop);

  const size_t bytes = starling_footprint(&options);
  void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  starling_node *node;
  const int error = starling_create(&options, memory, bytes, now_ns(), &node);
  if (error != STARLING_OK) fail("starling_create", starling_strerror(error));
  if (argc > 3) starling_join(node, &peer);

  static char in[BURST][65536], out[BURST][TX_BUFFER_SIZE];
  starling_rx rx[BURST];
  starling_tx tx[BURST];
  for (size_t i = 0; i < BURST; ++i) tx[i].buffer = out[i];
  starling_poll_result result = {0};
  for (int leaving = 0, left = 0; !left;) {
    const uint64_t now = now_ns();
    const int wait = result.deadline_ns <= now ? 0 : (int)((result.deadline_ns - now) / 1000000u % 1000u) + 1;
    poll(&(struct pollfd){.fd = udp, .events = POLLIN}, 1, wait);
    if (stopped && !leaving) leaving = starling_leave(node) == STARLING_OK;
    size_t received = 0;
    for (; received < BURST; ++received) {
      struct sockaddr_in6 from;
      socklen_t size = sizeof from;
      const ssize_t length = recvfrom(udp, in[received], sizeof in[received], 0, (struct sockaddr *)&from, &size);
      if (length < 0) break;
      rx[received] = (starling_rx){.bytes = in[received], .length = (size_t)length};
      rx[received].from.port = ntohs(from.sin6_port);
      memcpy(rx[received].from.ip, &from.sin6_addr, 16);
    }
    for (size_t taken = 0; ; taken += result.rx_consumed) { /* poll until all are consumed */
      starling_poll(node, 0, now_ns(), rx + taken, received - taken, tx, BURST, &result);
      for (size_t i = 0; i < result.tx_count; ++i) {
        const struct sockaddr_in6 to = to_socket(&tx[i].to);
        sendto(udp, tx[i].buffer, tx[i].length, 0, (const struct sockaddr *)&to, sizeof to);
      }
      if (taken + result.rx_consumed >= received) break;
    }
    starling_event event = {.size = sizeof event};
    while (starling_next_event(node, &event) == 1) {
      if (event.kind == STARLING_LEAVE_COMPLETE) left = 1;
      apply(&event);
    }
  }
  starling_destroy(node);
  munmap(memory, bytes);
  close(udp);
  return status;
}
