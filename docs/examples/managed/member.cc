// Joins a cluster, lists its members and responds to queries: member NAME BIND SEED KEY
#include <starling/starling.hpp>

#include <array>
#include <iostream>

int fail(const starling::Error& error) {
  std::cerr << error.message << '\n';
  return 1;
}

int main(int argc, char** argv) {
  const char* keys[] = {"node_name", "bind", "start_join", "encrypt_key"};
  starling::Config config;
  for (int i = 1; i < argc && i <= 4; ++i) config.set(keys[i - 1], argv[i]);
  auto node = starling::ManagedNode::start(config);
  if (!node) return fail(node.error());

  const auto members = node->members();
  if (!members) return fail(members.error());
  for (const starling_member& member : *members) std::cout << member.name << std::endl;

  for (std::array<starling_event, 32> buffer;;) {
    const auto events = node->next_events(buffer, starling::forever);
    if (!events && events.error().code == STARLING_EINTR) continue;  // a signal handler has run
    if (!events) return fail(events.error());
    for (const starling_event& event : *events) {
      if (event.kind != STARLING_QUERY) continue;
      if (const auto sent = node->respond(event.query_id, "pong"); !sent) fail(sent.error());
    }
  }
}
