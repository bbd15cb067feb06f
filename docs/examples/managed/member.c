#include <starling/starling.h>
#include <stdio.h>

int main(int argc, char** argv) {
  const char* keys[] = {"node_name", "bind", "start_join", "encrypt_key"};
  starling_config* config = starling_config_new();
  for (int i = 1; i < argc && i <= 4; ++i) starling_config_set(config, keys[i - 1], argv[i]);
  starling_node* node;
  const int error = starling_start(config, &node);
  starling_config_free(config);
  if (error) {
    fprintf(stderr, "%s\n", starling_last_error());
    return 1;
  }
  starling_member* members = NULL;
  const int count = starling_members(node, &members);
  for (int i = 0; i < count; ++i) puts(members[i].name);
  starling_free(members);
  starling_event event = {.size = sizeof event};
  for (int got; (got = starling_next_event(node, &event, -1)) == 1 || got == STARLING_EINTR;) {
    if (got == STARLING_EINTR) continue; /* a signal handler has run; check its flag here */
    if (event.kind == STARLING_QUERY) starling_respond(node, event.query_id, "pong", 4);
  }
  return starling_stop(node, 0) < 0;
}
