// Joins a cluster, lists its members and responds to queries: member NAME BIND SEED KEY
#include <starling/starling.h>

#include <iostream>
#include <memory>
#include <span>

struct Release {
  void operator()(starling_config* config) const { starling_config_free(config); }
  void operator()(starling_member* members) const { starling_free(members); }
  void operator()(starling_node* node) const { starling_stop(node, 5000); }
};
template <class T>
using Owned = std::unique_ptr<T, Release>;

int fail() {
  std::cerr << starling_last_error() << '\n';
  return 1;
}

int main(int argc, char** argv) {
  const char* keys[] = {"node_name", "bind", "start_join", "encrypt_key"};
  const Owned<starling_config> config(starling_config_new());
  for (int i = 1; i < argc && i <= 4; ++i) starling_config_set(config.get(), keys[i - 1], argv[i]);
  starling_node* node = nullptr;
  if (starling_start(config.get(), &node) < 0) return fail();
  const Owned<starling_node> node_owner(node);

  starling_member* members = nullptr;
  const int count = starling_members(node, &members);
  if (count < 0) return fail();
  const Owned<starling_member> members_owner(members);
  for (const starling_member& member : std::span(members, members + count)) {
    std::cout << member.name << std::endl;
  }

  starling_event event{};
  event.size = sizeof event;
  while (starling_next_event(node, &event, -1) == 1 && event.kind != STARLING_NAME_LOST) {
    if (event.kind == STARLING_QUERY) starling_respond(node, event.query_id, "pong", 4);
  }
}
