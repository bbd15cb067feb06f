/* Maintains a load balancer's list of back ends by gossip, with a polled node on one thread.
 *
 *   cc appliance.c $(pkg-config --cflags --libs starling) -o appliance
 *   ./appliance NAME ADDRESS:PORT [SEED:PORT [--no-tcp]]
 *
 * Every member with the tag "backend", as in `starling agent -tag backend=8080`, is a back end.
 * The program prints the list whenever it changes; a real appliance would update its forwarding
 * tables instead. On SIGINT it leaves the cluster and exits. With --no-tcp, the seed must be a
 * starling peer.
 */
#define _GNU_SOURCE
#include <signal.h>
#include <starling/starling.h>

#include "socket_loop.h"

static volatile sig_atomic_t stopped;
static void stop(int signal) {
  (void)signal;
  stopped = 1;
}

static void print_back_ends(starling_node* node) {
  starling_member* members;
  const int count = starling_members(node, &members);
  if (count < 0) fail("starling_members", starling_last_error());
  printf("back ends:");
  for (const starling_member* member = members; member < members + count; ++member) {
    const char* port = starling_find(member->tags, member->tag_count, "backend");
    if (!port || member->state != STARLING_STATE_ALIVE) continue;
    starling_address address = member->address;
    address.port = (uint16_t)strtoul(port, NULL, 10);
    char text[STARLING_ADDRESS_TEXT_BYTES];
    starling_address_format(&address, text, sizeof text);
    printf(" %s=%s", member->name, text);
  }
  puts("");
  fflush(stdout);
  starling_free(members);
}

static starling_request checked(starling_request request) {
  if (request < 0) fail("appliance", starling_last_error());
  return request;
}

int main(int argc, char** argv) {
  const int tcp = argc < 5;
  if (argc < 3 || (!tcp && strcmp(argv[4], "--no-tcp") != 0)) {
    fail("usage", "appliance NAME ADDRESS:PORT [SEED:PORT [--no-tcp]]");
  }
  starling_config* config = starling_config_new();
  starling_config_set(config, "node_name", argv[1]);
  starling_config_set(config, "advertise", argv[2]);
  starling_config_set(config, "detect", "1s");
  starling_config_set(config, "disable_streams", tcp ? "false" : "true");
  starling_node* node;
  checked(starling_create(config, NULL, 0, now_ns(), &node));
  starling_config_free(config);
  static socket_loop loop;
  loop_open(&loop, node, tcp);
  signal(SIGINT, stop);
  if (argc > 3) checked(starling_join(node, argv[3]));

  int status = 0;
  starling_request leave = 0;
  for (int left = 0; !left;) {
    /* Leave even after a failed join, because a peer may have seen this node. */
    if ((stopped || status) && !leave) leave = checked(starling_leave(node));
    loop_step(&loop, -1);
    int changed = 0;
    starling_event event = {.size = sizeof event};
    while (starling_next_event(node, &event, 0) == 1) {
      if (event.kind <= STARLING_MEMBER_REAP || event.kind == STARLING_OVERFLOW) changed = 1;
      if (event.kind == STARLING_NAME_LOST) fail("another member has this name", event.name);
      if (event.kind != STARLING_COMPLETE) continue;
      if (event.request_id == leave) left = 1;
      if (event.result < 0) {
        fprintf(stderr, "appliance: %s\n", event.name);
        status = 1;
      }
    }
    if (changed) print_back_ends(node);
  }
  starling_destroy(node);
  return status;
}
