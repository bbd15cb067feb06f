/* A managed or polled node under remote control. member_kinds.py describes the protocol.
 *
 *   library_member managed|polled CONTROL_FD [KEY=VALUE | kv | ordering | cells]...
 */
#define _GNU_SOURCE
#include "docs/examples/socket_loop.h"

static starling_node* node;
static FILE* control;
static starling_request awaited, quitting;
static struct { int count, sent; } burst;

static void end_reply(int64_t result, const char* message) {
  if (result < 0) {
    fprintf(control, "error %s", message);
  } else {
    fputs("ok", control);
  }
  fflush(control);
}

static void reply_now(int64_t result) {
  end_reply(result, starling_last_error());
}

static void reply_later(starling_request request) {
  awaited = request;
  if (request < 0) reply_now(request);
}

static void list_members(void) {
  static const char* const states[] = {"none", "alive", "left", "failed"};
  starling_member* members = NULL;
  const int count = starling_members(node, &members);
  for (int i = 0; i < count; ++i) {
    char address[STARLING_ADDRESS_TEXT_BYTES];
    starling_address_format(&members[i].address, address, sizeof address);
    fprintf(control, "%s %s %s\n", members[i].name, address, states[members[i].state]);
  }
  starling_free(members);
  reply_now(count);
}

static void write_pairs(const starling_pair* pairs, int count) {
  for (int i = 0; i < count; ++i) fprintf(control, "%s %s\n", pairs[i].key, pairs[i].value);
}

static void run_command(const char* line) {
  char verb[64] = "", first[64] = "", second[64] = "";
  sscanf(line, "%63s %63s %63s", verb, first, second);
  if (!strcmp(verb, "members")) {
    list_members();
  } else if (!strcmp(verb, "join")) {
    reply_later(starling_join(node, first));
  } else if (!strcmp(verb, "leave")) {
    reply_now(starling_leave(node));
  } else if (!strcmp(verb, "quit")) {
    reply_now(quitting = starling_leave(node));
  } else if (!strcmp(verb, "ready")) {
    reply_now(starling_ready(node));
  } else if (!strcmp(verb, "counters")) {
    reply_later(starling_counters(node));
  } else if (!strcmp(verb, "tag")) {
    const char* tags[] = {first, second};
    reply_later(starling_set_tags(node, tags, 1));
  } else if (!strcmp(verb, "keys")) {
    reply_later(starling_keys(node, atoi(first), *second ? second : NULL));
  } else if (!strcmp(verb, "query")) {
    const char* tags[] = {first, second};
    const starling_query_options options = {
        .size = sizeof options, .tags = tags, .tag_count = 1, .timeout_ms = 1000, .want_acks = 1};
    reply_later(starling_query(node, "whoami", NULL, 0, &options));
  } else if (!strcmp(verb, "set")) {
    reply_now(starling_kv_set(node, first, second, strlen(second), 0));
  } else if (!strcmp(verb, "delete")) {
    reply_now(starling_kv_delete(node, first));
  } else if (!strcmp(verb, "entries")) {
    starling_pair* entries = NULL;
    const int count = starling_kv_list(node, "", &entries);
    write_pairs(entries, count);
    starling_free(entries);
    reply_now(count);
  } else if (!strcmp(verb, "publish")) {
    const starling_publish_options options = {.size = sizeof options,
                                              .topic = "bill",
                                              .order = STARLING_ORDER_TOTAL,
                                              .timeout_ms = 30000};
    reply_later(starling_publish(node, "charge", first, strlen(first), &options));
  } else if (!strcmp(verb, "burst")) {
    burst.count = atoi(first);
    reply_now(0);
  } else {
    fail("unknown command", verb);
  }
}

/* Sends as fast as the node accepts, without waiting for completions. */
static void continue_burst(void) {
  for (; burst.sent < burst.count; ++burst.sent) {
    char payload[401];
    snprintf(payload, sizeof payload, "%-400d", burst.sent);
    const starling_request request =
        starling_broadcast(node, starling_local_name(node), payload, 400, NULL);
    if (request == STARLING_EBUSY) return;
    if (request < 0) fail("starling_broadcast", starling_last_error());
  }
}

static void handle(const starling_event* event) {
  char response[200];
  switch (event->kind) {
    case STARLING_COMPLETE:
      if (event->request_id == quitting) _exit(event->result != STARLING_OK);
      if (event->request_id == awaited) {
        write_pairs(event->pairs, (int)event->pair_count);
        end_reply(event->result, event->name);
      } else if (event->result < 0) {
        printf("request failed: %s\n", event->name);
      }
      break;
    case STARLING_QUERY:
      snprintf(response, sizeof response, "i am %s", starling_local_name(node));
      starling_respond(node, event->query_id, response, strlen(response));
      break;
    case STARLING_QUERY_ACK:
      fprintf(control, "ack %s\n", event->sender);
      break;
    case STARLING_QUERY_RESPONSE:
      fprintf(control, "response %s %s\n", event->sender, event->payload);
      break;
    case STARLING_USER_EVENT:
      printf("user %s %.20s\n", event->name, event->payload);
      break;
    case STARLING_NAME_CONFLICT:
      puts("name claimed");
      break;
    case STARLING_NAME_LOST:
      puts("name lost");
      _exit(0);
    case STARLING_LOG:
      printf("[%s] %s\n", event->name, event->payload);
      break;
    default:
      printf("event kind=%d name=%s count=%d\n", (int)event->kind, event->name, (int)event->count);
  }
}

int main(int argc, char** argv) {
  if (argc < 3) fail("usage", "library_member managed|polled CONTROL_FD [OPTION]...");
  const int polled = !strcmp(argv[1], "polled"), control_fd = atoi(argv[2]);
  static char reply[65536]; /* holds a whole reply, which must be one packet */
  control = fdopen(control_fd, "w");
  setvbuf(control, reply, _IOFBF, sizeof reply);
  setlinebuf(stdout);
  starling_config* config = starling_config_new();
  for (int i = 3; i < argc; ++i) {
    const char* key = strsep(&argv[i], "=");
    if (argv[i]) starling_config_set(config, key, argv[i]);
    if (!strcmp(key, "kv")) starling_config_enable_kv(config);
    if (!strcmp(key, "ordering")) starling_config_enable_ordering(config);
    if (!strcmp(key, "cells")) starling_config_enable_cells(config);
  }
  if (polled ? starling_create(config, NULL, 0, now_ns(), &node) : starling_start(config, &node)) {
    fail("cannot start", starling_last_error());
  }
  starling_config_free(config);
  static socket_loop loop;
  if (polled) loop_open(&loop, node, 1);
  for (;;) {
    if (polled) {
      loop_step(&loop, control_fd);
    } else {
      struct pollfd fds[] = {{control_fd, POLLIN, 0}, {starling_event_fd(node), POLLIN, 0}};
      poll(fds, 2, burst.sent < burst.count ? 10 : -1);
    }
    char line[256] = "";
    const ssize_t length = recv(control_fd, line, sizeof line - 1, MSG_DONTWAIT);
    if (length == 0) _exit(0);
    if (length > 0) run_command(line);
    continue_burst();
    starling_event event = {.size = sizeof event};
    while (starling_next_event(node, &event, 0) == 1) handle(&event);
  }
}
