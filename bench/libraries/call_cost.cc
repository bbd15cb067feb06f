// call_cost MEMBERS [SETTING VALUE]... prints, as JSON, what a polled node costs a packet loop.
//
// Two encrypted nodes run on virtual time, with a budget that is always spent. The first exchanges
// compressed push/pulls with a scripted Serf peer, and the second pulls the table from the first.
// The scenario is deterministic, so each call counts with its shortest time in three runs. That
// excludes preemption.
#include <starling/starling.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <map>

#include "bench/samples.h"
#include "tests/support/alloc_counter.h"
#include "wire/base/check.h"
#include "wire/envelope.h"

namespace starling::bench {
namespace {

constexpr std::uint64_t second_ns = 1'000'000'000;
constexpr std::uint8_t serf_host = 9;
constexpr std::size_t burst = 64, segment_bytes = 1'448;

std::int64_t checked(std::int64_t code) {
  if (code >= 0) return code;
  std::fprintf(stderr, "call_cost: %s\n", starling_last_error());
  std::_Exit(1);
}

starling_address host_address(std::uint8_t host) {
  return {{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 192, 0, 2, host}, 7946};
}
int host_at(const starling_address& address) {
  return address.ip[12] == 192 ? address.ip[15] : 0;
}

using Config = std::unique_ptr<starling_config, decltype(&starling_config_free)>;
Config config_for(std::uint8_t host, std::uint32_t members_max) {
  Config config(starling_config_new(), starling_config_free);
  const std::string address = "192.0.2." + std::to_string(host) + ":7946";
  starling_config_set(config.get(), "node_name", std::to_string(host).c_str());
  starling_config_set(config.get(), "advertise", address.c_str());
  starling_config_set(config.get(), "members_max", std::to_string(members_max).c_str());
  starling_config_set(config.get(), "encrypt_key", "AAAAAAAAAAAAAAAAAAAAAA==");
  starling_config_set_entropy(config.get(), std::array<std::uint8_t, 32>{host}.data());
  return config;
}

ByteVector serf_frame(std::uint32_t members) {
  Keyring keyring;
  CHECK(keyring.add(*AesKey::from(std::array<std::byte, 16>{})).has_value());
  Cipher cipher(keyring);
  const ByteVector state = push_pull_of(1, members);
  ByteVector frame(EnvelopeEncoder::stream_bound(state.size())), scratch(frame.size());
  frame.resize(std::make_unique<EnvelopeEncoder>()->stream(state, false, SIZE_MAX, {}, cipher,
                                                           Nonce{}, scratch, frame));
  return frame;
}

struct Call {
  std::string_view kind;
  double microseconds;
};

class Scenario {
 public:
  Scenario(std::uint32_t members, std::span<char*> settings)
      : members_(members), frame_(serf_frame(members)) {
    for (std::uint8_t host = 1; Node & node : nodes_) start(node, host++, members, settings);
  }
  ~Scenario() {
    for (const Node& node : nodes_) starling_destroy(node.handle);
  }

  std::vector<Call> timed_calls() {
    const Node& first = nodes_[0];
    const Node& second = nodes_[1];
    serve(STARLING_STREAM_ACCEPTED, 1U << 31);
    run_until([&] { return first.joins > members_ && states_written_ == 1; });
    run_for(2);
    checked(starling_join(first.handle, "192.0.2.9:7946"));
    run_until([&] { return states_written_ == 2 && stream_events_.empty(); });
    checked(starling_join(second.handle, "192.0.2.1:7946"));
    run_until([&] { return second.joins > members_; });
    for (const unsigned change : {STARLING_KEYS_INSTALL, STARLING_KEYS_USE}) {
      for (const Node& node : nodes_)
        checked(
            starling_keys(node.handle, change | STARLING_KEYS_LOCAL, "AAECAwQFBgcICQoLDA0ODw=="));
      run_for(2);
    }
    broadcast();
    return std::move(calls_);
  }

  // Counts the sender and the receiver together, in a cluster without Serf peers.
  double allocations_per_event() {
    checked(starling_join(nodes_[1].handle, "192.0.2.1:7946"));
    run_for(2);
    broadcast();  // grows the queues
    return broadcast();
  }

 private:
  struct alignas(4'096) Page {
    std::array<std::byte, 4'096> bytes;
  };
  struct Node {
    starling_node* handle = nullptr;
    std::uint8_t host = 0;
    std::vector<Page> block;
    std::deque<std::string> datagrams;
    std::size_t joins = 0, user_events = 0;
  };

  void start(Node& node, std::uint8_t host, std::uint32_t members, std::span<char*> settings) {
    const Config config = config_for(node.host = host, members + 16);
    if (host == 2) starling_config_set(config.get(), "disable_streams", "true");
    for (; settings.size() >= 2; settings = settings.subspan(2))
      starling_config_set(config.get(), settings[0], settings[1]);
    const auto wall_us = [](void* now) { return *static_cast<std::uint64_t*>(now) / 1'000; };
    starling_config_set_wall_clock(config.get(), wall_us, &now_);
    node.block.resize(starling_footprint(config.get()) / sizeof(Page) + 1);
    checked(starling_create(config.get(), node.block.data(), node.block.size() * sizeof(Page), now_,
                            &node.handle));
  }

  int counted(const auto& call) {
    const test::AllocationCounter counter;
    const auto result = static_cast<int>(call());
    allocations_ += counter.count();
    return result;
  }
  int timed(std::string_view kind, const auto& call) {
    const auto began = std::chrono::steady_clock::now();
    const int result = counted(call);
    calls_.push_back(
        {kind, std::chrono::duration<double, std::micro>(std::chrono::steady_clock::now() - began)
                   .count()});
    return result;
  }

  // Queues the Serf peer's side of a push/pull.
  void serve(starling_stream_change opening, std::uint32_t stream) {
    stream_events_.push_back({opening, stream, host_address(serf_host)});
    if (opening == STARLING_STREAM_ACCEPTED) send_state(stream);
  }
  void send_state(std::uint32_t stream) {
    for (std::size_t at = 0; at < frame_.size(); at += segment_bytes) {
      stream_events_.push_back({STARLING_STREAM_READABLE,
                                stream,
                                {},
                                &frame_[at],
                                std::min(segment_bytes, frame_.size() - at)});
    }
  }
  void perform_stream_ops() {
    for (starling_stream_op op; starling_next_stream_op(nodes_[0].handle, &op) == 1;) {
      if (op.action == STARLING_STREAM_CONNECT && host_at(op.to) == serf_host)
        serve(STARLING_STREAM_CONNECTED, op.stream);
      if (op.action != STARLING_STREAM_WRITE) continue;
      stream_events_.push_back({STARLING_STREAM_WRITTEN, op.stream});
      if (std::exchange(written_stream_, op.stream) == op.stream) continue;
      ++states_written_;
      if (op.stream < 1U << 31) send_state(op.stream);
    }
  }

  void poll(Node& node, Node& peer) {
    starling_rx rx{host_address(peer.host)};
    if (!node.datagrams.empty()) rx = {rx.from, node.datagrams[0].data(), node.datagrams[0].size()};
    std::array<starling_tx, burst> tx{};
    for (std::size_t i = 0; i < burst; ++i) {
      tx[i].buffer = buffers_[i].data();
      tx[i].capacity = buffers_[i].size();
    }
    const starling_budget spent{sizeof spent, [](void*) { return std::uint64_t{0}; }};
    starling_poll_result result{};
    checked(timed("poll", [&] {
      return starling_poll_budget(node.handle, 0, now_, &rx, rx.length > 0, tx.data(), burst,
                                  &spent, &result);
    }));
    if (result.rx_consumed > 0) node.datagrams.pop_front();
    for (std::size_t i = 0; i < result.tx_count; ++i) {
      if (host_at(tx[i].to) == peer.host)
        peer.datagrams.emplace_back(buffers_[i].data(), tx[i].length);
    }
    perform_stream_ops();
    starling_event event{sizeof event};
    while (counted([&] { return starling_next_event(node.handle, &event, 0); }) == 1) {
      node.joins += event.kind == STARLING_MEMBER_JOIN;
      node.user_events += event.kind == STARLING_USER_EVENT;
    }
  }

  void step() {
    now_ += 20'000;
    if (!stream_events_.empty()) {
      const int code = timed("stream", [&] {
        return starling_on_stream(nodes_[0].handle, now_, &stream_events_.front());
      });
      if (code != STARLING_EBUSY && checked(code) == STARLING_OK) stream_events_.pop_front();
      perform_stream_ops();
    }
    for (Node& node : nodes_) {
      if (!node.datagrams.empty() || starling_deadline(node.handle) <= now_)
        poll(node, nodes_[node.host % 2]);
    }
  }
  void run_until(const auto& done) {
    for (const std::uint64_t end = now_ + 60 * second_ns; !done(); step()) CHECK(now_ < end);
  }
  void run_for(std::uint64_t seconds) {
    run_until([this, end = now_ + seconds * second_ns] { return now_ >= end; });
  }

  // Returns the allocations per event.
  double broadcast() {
    constexpr std::size_t events = 4'096;
    const std::array<char, 64> payload{};
    const starling_user_event event{"e", payload.data(), payload.size()};
    const std::size_t goal = nodes_[1].user_events + events;
    allocations_ = 0;
    std::size_t sent = 0;
    run_until([&] {
      std::size_t count = sent < events;
      counted([&] { return starling_broadcast_burst(nodes_[0].handle, &event, &count, nullptr); });
      sent += count;
      return nodes_[1].user_events == goal;
    });
    return static_cast<double>(allocations_) / events;
  }

  const std::uint32_t members_;
  const ByteVector frame_;
  std::vector<Call> calls_;
  std::uint64_t now_ = 1'800'000'000 * second_ns;
  std::array<Node, 2> nodes_;
  std::array<std::array<char, 2'048>, burst> buffers_{};
  std::deque<starling_stream_event> stream_events_;
  std::optional<std::uint32_t> written_stream_;
  std::size_t states_written_ = 0, allocations_ = 0;
};

void print_costs(std::uint32_t members, std::span<char*> settings) {
  std::vector<Call> best = Scenario(members, settings).timed_calls();
  for (int run = 1; run < 3; ++run) {
    const std::vector<Call> next = Scenario(members, settings).timed_calls();
    CHECK(std::ranges::equal(best, next, {}, &Call::kind, &Call::kind));
    for (std::size_t i = 0; i < next.size(); ++i)
      best[i] = std::ranges::min(best[i], next[i], {}, &Call::microseconds);
  }
  std::map<std::string_view, double> longest;
  for (const auto& [kind, time] : best) longest[kind] = std::max(longest[kind], time);
  std::printf(R"({"poll": %.1f, "stream": %.1f, "call": %.1f, "allocations": %.2f, "block": %.1f})"
              "\n",
              longest["poll"], longest["stream"], std::max(longest["poll"], longest["stream"]),
              Scenario(members, settings).allocations_per_event(),
              static_cast<double>(starling_footprint(config_for(1, members).get())) / 1e6);
}

}  // namespace
}  // namespace starling::bench

int main(int argc, char** argv) {
  if (argc % 2 != 0) {
    std::fputs("usage: call_cost MEMBERS [SETTING VALUE]...\n", stderr);
    return 2;
  }
  starling::bench::print_costs(static_cast<std::uint32_t>(std::strtoul(argv[1], nullptr, 10)),
                               {argv + 2, argv + argc});
}
