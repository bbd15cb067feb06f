// Tests <starling/starling.hpp> as an application uses it. The macros have the names of internal
// ones.
#define CHECK(value) ((value) ? void() : (std::printf("failed: line=%d\n", __LINE__), std::exit(1)))
#define DCHECK(value) (value + 2)
#define COUNTER 3

#include <starling/starling.hpp>

#include <array>
#include <cstdio>
#include <cstdlib>

static_assert(DCHECK(0) == 2 && COUNTER == 3);

namespace {

using namespace std::literals;
using namespace starling;

template <class T>
int code_of(const Result<T>& result) {
  return result ? STARLING_OK : result.error().code;
}

starling_event next_of(Node& node, starling_event_kind kind) {
  starling_event event{};
  while (event.kind != kind) CHECK(node.next_events({&event, 1}, 60s).value().size() == 1);
  return event;
}

Config local() {
  Config config;
  config.set("node_name", "a").set("bind", "127.0.0.1:0");
  return config;
}

void start_reports_an_unknown_option() {
  const auto node = ManagedNode::start(local().set("colour", "red"));
  CHECK(code_of(node) == STARLING_EUNSUPPORTED && node.error().message.contains("colour"));
}

void destructor_releases_the_port_and_a_list_outlives_the_node() {
  const auto members = ManagedNode::start(local().set("tags", "k=v")).value().members().value();
  CHECK(members.size() == 1 && value(tags(members[0])[0]) == "v");
  CHECK(ManagedNode::start(
      local().set("bind", "127.0.0.1:" + std::to_string(members[0].address.port))));
}

void managed_node_passes_binary_data_unchanged() {
  auto node = ManagedNode::start(local().enable_kv().enable_ordering()).value();
  const std::string bytes = "a\0b"s + std::string(100, 'c');
  next_of(node, STARLING_READY);
  CHECK(node.kv_set("k", bytes) && node.kv_get("k") == bytes);
  CHECK(value(node.kv_list().value()[0]) == bytes);
  CHECK(node.kv_delete("k") && code_of(node.kv_get("k")) == STARLING_ENOTFOUND);
  CHECK(node.broadcast("e", bytes) && payload(next_of(node, STARLING_USER_EVENT)) == bytes);
  CHECK(node.query("q", "", {.timeout_ms = 60'000}));
  CHECK(node.respond(next_of(node, STARLING_QUERY).query_id, bytes));
  CHECK(payload(next_of(node, STARLING_QUERY_RESPONSE)) == bytes);
  CHECK(node.set_tags({{"k", "v"}}));
  CHECK(value(pairs(next_of(node, STARLING_MEMBER_UPDATE))[0]) == "v");
  const starling_request subscription = node.subscribe({.topic = "t"}).value();
  CHECK(node.publish("e", bytes, {.topic = "t", .order = STARLING_ORDER_FIFO}));
  CHECK(payload(next_of(node, STARLING_ORDERED_EVENT)) == bytes && node.unsubscribe(subscription));
}

void waits_end_and_a_stopped_node_rejects_requests() {
  auto node = ManagedNode::start(local()).value();
  std::array<starling_event, 8> buffer;
  while (!node.next_events(buffer, -1ms).value().empty()) continue;
  node.interrupt();
  CHECK(code_of(node.next_events(buffer, forever)) == STARLING_EINTR);
  CHECK(node.stop(0s) && code_of(node.leave()) == STARLING_EINVAL);
}

void separate_replies_are_read_without_the_events() {
  CHECK(code_of(ManagedNode::start(local()).value().next_reply()) == STARLING_EUNSUPPORTED);
  auto node = ManagedNode::start(local().separate_replies()).value();
  next_of(node, STARLING_READY);
  CHECK(node.reply_fd() >= 0 && node.next_reply().value().value().kind == STARLING_READY);
  CHECK(!node.next_reply().value());
}

void polled_node_delivers_a_burst_and_requests_a_stream() {
  auto node = PolledNode::create(local().set("advertise", "10.0.0.1:1"), 0).value();
  const size_t bytes = node.tx_buffer_size();
  std::vector<char> memory(8 * bytes);
  std::array<starling_tx, 8> tx;
  for (size_t i = 0; i < tx.size(); ++i) tx[i] = {.buffer = &memory[i * bytes], .capacity = bytes};
  const starling_user_event events[] = {{"x", "", 0}, {"y", "", 0}};
  std::span<const starling_user_event> unsent = events;
  CHECK(node.broadcast_burst(unsent) && unsent.empty() && node.join("10.0.0.2:1"));
  std::string names;
  size_t streams = 0;
  for (uint64_t ms = 0; ms < 1'000; ++ms) {
    CHECK(node.poll(ms * 1'000'000, {}, tx));
    std::array<starling_stream_op, 8> ops;
    streams += node.next_stream_ops(ops).value().size();
    std::array<starling_event, 8> buffer;
    const auto read = node.next_events(buffer).value();
    for (const starling_event& event : read) {
      if (event.kind == STARLING_USER_EVENT) names += event.name;
    }
  }
  CHECK(names == "xy" && streams == 1 && code_of(node.poll(0, {}, tx)) == STARLING_ECLOCK);
}

}  // namespace

int main() {
  start_reports_an_unknown_option();
  destructor_releases_the_port_and_a_list_outlives_the_node();
  managed_node_passes_binary_data_unchanged();
  waits_end_and_a_stopped_node_rejects_requests();
  separate_replies_are_read_without_the_events();
  polled_node_delivers_a_burst_and_requests_a_stream();
}
