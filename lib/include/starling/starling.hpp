// The C API with RAII, std::span and std::expected. Needs C++23, and works with the shared and the
// static library.
//
//   auto node = starling::ManagedNode::start(starling::Config().set("start_join", "10.0.0.7"));
//   if (!node) std::puts(node.error().message.c_str());
//
// A method has the contract of the C function that it calls, including the rules for threads.
// Methods set the `size` of each struct, and throw only std::bad_alloc. Pass get() to a C function
// that has no method.
#ifndef STARLING_STARLING_HPP
#define STARLING_STARLING_HPP

#include <starling/starling.h>

#include <algorithm>
#include <chrono>
#include <climits>
#include <cstddef>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

// The inline namespace separates these symbols from the internal ones of the static library.
namespace starling {
inline namespace v2 {

struct Error {
  int code;             // STARLING_E*
  std::string message;  // from starling_last_error()
};
template <class T = void>
using Result = std::expected<T, Error>;
// The id that the request's STARLING_COMPLETE event carries.
using Request = Result<starling_request>;

using Milliseconds = std::chrono::milliseconds;
inline constexpr Milliseconds forever = Milliseconds::max();

// A borrowed NUL-terminated string, for arguments.
struct CString {
  CString(const char* given) : text(given) {}
  CString(const std::string& given) : text(given.c_str()) {}
  const char* text;
};

// Payloads and values are arbitrary bytes in a std::string_view.
inline std::string_view payload(const starling_event& event) {
  return {event.payload, event.payload_bytes};
}
inline std::string_view value(const starling_pair& pair) {
  return {pair.value, pair.value_bytes};
}
inline std::span<const starling_pair> pairs(const starling_event& event) {
  return {event.pairs, event.pair_count};
}
inline std::span<const starling_pair> tags(const starling_member& member) {
  return {member.tags, member.tag_count};
}

namespace detail {

inline std::unexpected<Error> failure(int64_t code) {
  return std::unexpected(Error{static_cast<int>(code), starling_last_error()});
}
inline Result<> status(int code) {
  return code < 0 ? failure(code) : Result<>();
}
inline Request request(starling_request id) {
  return id < 0 ? failure(id) : Request(id);
}
inline int clamped(Milliseconds time) {
  return static_cast<int>(std::clamp<Milliseconds::rep>(time.count(), 0, INT_MAX));
}

}  // namespace detail

// A snapshot that owns its elements and their strings. It may outlive the node.
template <class T>
class List {
 public:
  const T* begin() const { return items_.get(); }
  const T* end() const { return begin() + size(); }
  size_t size() const { return items_ ? size_ : 0; }
  const T& operator[](size_t index) const { return begin()[index]; }

 private:
  friend class Node;
  List(T* items, int count) : items_(items, starling_free), size_(static_cast<size_t>(count)) {}

  std::unique_ptr<T, void (*)(void*)> items_;
  size_t size_;
};

// The settings of a node. Creating the node reports the first error of these methods.
class Config {
 public:
  Config& set(CString key, CString text) {
    starling_config_set(get(), key.text, text.text);
    return *this;
  }
  Config& restore(std::string_view state) {
    starling_config_restore(get(), state.data(), state.size());
    return *this;
  }
  Config& enable_cells() {
    starling_config_enable_cells(get());
    return *this;
  }
  Config& enable_kv() {
    starling_config_enable_kv(get());
    return *this;
  }
  Config& enable_ordering() {
    starling_config_enable_ordering(get());
    return *this;
  }
  Config& separate_replies() {
    starling_config_separate_replies(get());
    return *this;
  }
  starling_config* get() const { return config_.get(); }

 private:
  std::unique_ptr<starling_config, void (*)(starling_config*)> config_{starling_config_new(),
                                                                       starling_config_free};
};

// The operations of both kinds of node.
class Node {
 public:
  starling_node* get() const { return node_.get(); }
  std::string_view name() const { return starling_local_name(get()); }
  Result<> ready() const { return detail::status(starling_ready(get())); }
  Result<List<starling_member>> members() const {
    starling_member* items = nullptr;
    const int count = starling_members(get(), &items);
    if (count < 0) return detail::failure(count);
    return List(items, count);
  }

  // Returns the filled part of `buffer`, whose strings are valid until the next call. Only a
  // managed node can wait. A negative `timeout` has expired; `forever` never does.
  Result<std::span<const starling_event>> next_events(std::span<starling_event> buffer,
                                                      Milliseconds timeout = {}) {
    if (!buffer.empty()) buffer[0].size = sizeof(starling_event);
    const int count = starling_next_events(get(), buffer.data(), buffer.size(),
                                           timeout == forever ? -1 : detail::clamped(timeout));
    if (count < 0) return detail::failure(count);
    return buffer.first(static_cast<size_t>(count));
  }

  // See requests.h.
  Request join(CString seed) { return detail::request(starling_join(get(), seed.text)); }
  Request leave() { return detail::request(starling_leave(get())); }
  Request force_leave(CString member, bool prune = false) {
    return detail::request(starling_force_leave(get(), member.text, prune));
  }
  Request set_tags(const std::map<std::string, std::string>& all) {
    std::vector<const char*> texts;
    for (const auto& [key, text] : all) {
      texts.push_back(key.c_str());
      texts.push_back(text.c_str());
    }
    return detail::request(starling_set_tags(get(), texts.data(), all.size()));
  }
  Request broadcast(CString event, std::string_view bytes = {},
                    starling_broadcast_options options = {}) {
    options.size = sizeof options;
    return detail::request(
        starling_broadcast(get(), event.text, bytes.data(), bytes.size(), &options));
  }
  // Removes the accepted events from the front of `events`. Pass the rest again.
  Request broadcast_burst(std::span<const starling_user_event>& events,
                          starling_broadcast_options options = {}) {
    options.size = sizeof options;
    size_t count = events.size();
    const starling_request id = starling_broadcast_burst(get(), events.data(), &count, &options);
    events = events.subspan(count);
    return detail::request(id);
  }
  Request send(CString to, std::string_view bytes, bool reliable = true) {
    return detail::request(starling_send(get(), to.text, bytes.data(), bytes.size(), reliable));
  }
  Request query(CString query_name, std::string_view bytes = {},
                starling_query_options options = {}) {
    options.size = sizeof options;
    return detail::request(
        starling_query(get(), query_name.text, bytes.data(), bytes.size(), &options));
  }
  Request respond(uint64_t query_id, std::string_view bytes) {
    return detail::request(starling_respond(get(), query_id, bytes.data(), bytes.size()));
  }
  Request keys(int operation, CString key = nullptr) {
    return detail::request(starling_keys(get(), operation, key.text));
  }
  Request explain(CString member) { return detail::request(starling_explain(get(), member.text)); }
  Request incidents() { return detail::request(starling_incidents(get())); }
  Request counters() { return detail::request(starling_counters(get())); }
  Request save_state() { return detail::request(starling_save_state(get())); }

  // See kv.h. A `ttl` is at least 1 ms.
  Result<> kv_set(CString key, std::string_view bytes, Milliseconds ttl = forever) {
    const auto ttl_ms = ttl == forever ? 0 : std::max(ttl, Milliseconds(1)).count();
    return detail::status(starling_kv_set(get(), key.text, bytes.data(), bytes.size(),
                                          static_cast<uint64_t>(ttl_ms)));
  }
  Result<> kv_delete(CString key) { return detail::status(starling_kv_delete(get(), key.text)); }
  Result<std::string> kv_get(CString key) const {
    for (std::string bytes;;) {  // the value can grow between two calls
      const size_t capacity = bytes.size();
      const int length = starling_kv_get(get(), key.text, bytes.data(), capacity + 1);
      if (length < 0) return detail::failure(length);
      bytes.resize(static_cast<size_t>(length));
      if (bytes.size() <= capacity) return bytes;
    }
  }
  Result<List<starling_pair>> kv_list(CString prefix = "") const {
    starling_pair* items = nullptr;
    const int count = starling_kv_list(get(), prefix.text, &items);
    if (count < 0) return detail::failure(count);
    return List(items, count);
  }

  // See ordering.h.
  Request publish(CString event, std::string_view bytes, starling_publish_options options) {
    options.size = sizeof options;
    return detail::request(
        starling_publish(get(), event.text, bytes.data(), bytes.size(), &options));
  }
  Request subscribe(starling_subscription options = {}) {
    options.size = sizeof options;
    return detail::request(starling_subscribe(get(), &options));
  }
  Result<> unsubscribe(starling_request subscription) {
    return detail::status(starling_unsubscribe(get(), subscription));
  }
  Request commit(CString consumer, CString cursor) {
    return detail::request(starling_commit(get(), consumer.text, cursor.text));
  }

 protected:
  Node(starling_node* node, void (*destroy)(starling_node*)) : node_(node, destroy) {}

  std::unique_ptr<starling_node, void (*)(starling_node*)> node_;
};

// See managed.h. The destructor leaves the cluster, for which it blocks up to 10 s.
class ManagedNode : public Node {
 public:
  static Result<ManagedNode> start(const Config& config) {
    starling_node* node = nullptr;
    if (const int code = starling_start(config.get(), &node)) return detail::failure(code);
    return ManagedNode(node, [](starling_node* owned) { starling_stop(owned, 10'000); });
  }
  // Frees the node, even after an error. Later requests fail with STARLING_EINVAL.
  Result<> stop(Milliseconds leave_timeout) {
    return detail::status(starling_stop(node_.release(), detail::clamped(leave_timeout)));
  }
  void interrupt() { starling_interrupt(get()); }
  int event_fd() const { return starling_event_fd(get()); }
  int reply_fd() const { return starling_reply_fd(get()); }
  // Returns nullopt if no reply is pending. The reply's strings are valid until the next call.
  Result<std::optional<starling_event>> next_reply() {
    starling_event reply{};
    reply.size = sizeof reply;
    const int count = starling_next_reply(get(), &reply);
    if (count < 0) return detail::failure(count);
    return count > 0 ? std::optional(reply) : std::nullopt;
  }

 private:
  using Node::Node;
};

// See polled.h. The destructor does not leave the cluster.
class PolledNode : public Node {
 public:
  static size_t footprint(const Config& config) { return starling_footprint(config.get()); }
  // Without `memory`, the library maps the block.
  static Result<PolledNode> create(const Config& config, uint64_t now_ns,
                                   std::span<std::byte> memory = {}) {
    starling_node* node = nullptr;
    const int code = starling_create(config.get(), memory.data(), memory.size(), now_ns, &node);
    if (code < 0) return detail::failure(code);
    return PolledNode(node, starling_destroy);
  }
  size_t tx_buffer_size() const { return starling_tx_buffer_size(get()); }
  uint64_t deadline_ns() const { return starling_deadline(get()); }

  // These three allocate only the message of an Error.
  Result<starling_poll_result> poll(uint64_t now_ns, std::span<const starling_rx> rx,
                                    std::span<starling_tx> tx, starling_budget budget = {},
                                    uint32_t shard = 0) {
    budget.size = sizeof budget;
    starling_poll_result result;
    const int code = starling_poll_budget(get(), shard, now_ns, rx.data(), rx.size(), tx.data(),
                                          tx.size(), &budget, &result);
    if (code < 0) return detail::failure(code);
    return result;
  }
  Result<> on_stream(uint64_t now_ns, const starling_stream_event& event) {
    return detail::status(starling_on_stream(get(), now_ns, &event));
  }
  // Returns the filled part of `buffer`. Call it until that is empty.
  Result<std::span<const starling_stream_op>> next_stream_ops(
      std::span<starling_stream_op> buffer) {
    size_t count = 0;
    int code = 0;
    while (count < buffer.size() && (code = starling_next_stream_op(get(), &buffer[count])) == 1)
      ++count;
    if (code < 0 && count == 0) return detail::failure(code);
    return buffer.first(count);
  }
  bool owes_response(uint32_t stream) { return starling_stream_owes_response(get(), stream) == 1; }

 private:
  using Node::Node;
};

}  // namespace v2
}  // namespace starling

#endif
