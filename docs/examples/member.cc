// Embeds a cluster member in a C++ program. It joins, prints member and user events, and leaves
// when it receives the user event "stop".
//
//   member NAME ADDRESS SEED        member lamp 127.0.0.13 127.0.0.11
//
// It uses starling's own transport, with run_shard() as the loop. For a program that has its own
// packet loop, see dpdk_loop.cc.
#include <sys/random.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>

#include <starling/engine.hpp>
#include <starling/transport.hpp>

namespace {

[[noreturn]] void fail(const std::string& why) {
  std::fprintf(stderr, "member: %s\n", why.c_str());
  std::exit(1);
}

starling::Endpoint endpoint_of(const char* text) {
  const auto found = starling::io::endpoint_from(text, 7946);
  if (!found) fail(std::string(text) + " is not a valid address");
  return found->endpoint;
}

void print(const starling::Event& event) {
  std::string line;
  if (const auto* user = event.as<starling::events::User>(); user && !user->auxiliary) {
    line = "event " + std::string(user->name);
  } else if (const auto* member = event.as<starling::events::Member>(); member && member->change) {
    line = std::string(to_text(*member->change)) + " " + std::string(member->name);
  } else {
    return;
  }
  std::puts(line.c_str());
  std::fflush(stdout);
}

void run(const char* name, const starling::Endpoint& own, const starling::Endpoint& seed) {
  using namespace starling;
  EngineOptions options;
  options.services = {.kv = false, .ordering = false};
  options.name = name;
  options.advertise = own;
  options.meta = "\xff\x80";  // no tags
  if (getentropy(options.entropy.data(), options.entropy.size()) != 0) fail("getentropy failed");
  options.environment = io::system_environment();

  const io::TransportOptions network{.bind = own, .tx_buffer_bytes = options.tx_buffer_bytes()};
  auto sockets = io::bind_sockets(network);
  if (!sockets) fail(sockets.error());
  auto transport = io::SocketTransport::create(network, std::move(*sockets));
  if (!transport) fail(transport.error());
  auto memory = io::MappedMemory::map({.bytes = Engine::footprint(options)});
  if (!memory) fail(memory.error());
  auto engine = Engine::create(options, memory->bytes(), io::MonotonicClock::now());
  if (!engine) fail(engine.error());

  constexpr std::uint64_t joining = 1, leaving = 2;  // request ids, echoed in events::Done
  std::atomic<bool> stop = false;
  Instant join_at{};
  const auto on_event = [&](const Event& event) {
    print(event);
    const auto* const user = event.as<events::User>();
    if (user != nullptr && user->name == "stop") {
      engine->commands().send({.request_id = leaving, .what = commands::Leave{}});
    }
    const auto* const done = event.as<events::Done>();
    if (done == nullptr) return;
    if (done->request_id == leaving) stop = true;
    if (done->request_id == joining && done->result != CommandResult::ok) {
      // seed unreachable or busy: retry
      join_at = io::MonotonicClock::now() + std::chrono::seconds(1);
    }
  };
  const auto on_events_ready = [&] {
    if (io::MonotonicClock::now() >= join_at) {
      join_at = Instant::max();
      engine->commands().send(
          {.request_id = joining, .what = commands::Join{.at = seed, .announce = true}});
    }
    while (engine->events().drain(64, on_event) != 0) {
    }
  };
  io::run_shard(engine->shard(), **transport, stop, on_events_ready,
                {.application_interval = std::chrono::seconds(1)});
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) fail("usage: member NAME ADDRESS SEED");
  run(argv[1], endpoint_of(argv[2]), endpoint_of(argv[3]));
}
