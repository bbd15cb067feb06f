// starling_node: the part that the managed and the polled node share.
//
// It hosts a node::Node, and converts its output to the application's events.
// A subclass supplies the clock, the lock and name resolution, and polls the shards. Unless stated
// otherwise, callers hold the lock.
#pragma once

#include "io/mapped_memory.h"
#include "lib/c/config.h"
#include "lib/c/large_sends.h"
#include "lib/c/member_list.h"
#include "lib/c/open_requests.h"
#include "node/kv/kv_file_format.h"
#include "node/limits/monitor.h"
#include "node/member/log/limiter.h"
#include "node/node.h"

namespace starling::capi {

inline constexpr std::uint16_t default_port = 7946;

// A reference to a lambda that returns a code or a request id. Unlike std::function, it never
// allocates, so a C function can create one outside guarded().
template <class... Arguments>
class Body {
 public:
  template <class Lambda>
  Body(const Lambda& lambda)
      : lambda_(&lambda), call_([](const void* target, Arguments... arguments) -> std::int64_t {
          return (*static_cast<const Lambda*>(target))(arguments...);
        }) {}
  std::int64_t operator()(Arguments... arguments) const { return call_(lambda_, arguments...); }

 private:
  const void* lambda_;
  std::int64_t (*call_)(const void*, Arguments...);
};

class Node : public member::Host {
 public:
  Node(NodeKind its_kind, Settings settings);
  ~Node() override;

  // Returns the size of the memory block for `options`, or why they are invalid.
  static Result<std::size_t> footprint(EngineOptions options, std::uint32_t remote_max);
  // Creates the engine in `memory`, or in a new mapping if that is empty. Consumes the entropy of
  // `config`.
  Result<void> create(starling_config& config, MutableBytes memory);

  // Runs `body` under the lock and returns its result, or an error without running it. Any thread.
  std::int64_t call(Body<> body);
  // See starling_next_events(). Takes the lock itself.
  virtual int next_events(std::span<starling_event> events, int timeout_ms) = 0;

  // The limit of a drain, which needs none: every request ends by itself.
  static constexpr Duration drain_max = std::chrono::years(1);
  // Returns STARLING_ESTOPPED if the node is leaving, has left or has lost its name.
  int admit() const;
  // Return a code. With STARLING_OK, the engine's result completes the request.
  // Consecutive broadcasts may share an id. `event.payload` is invalid afterwards.
  int broadcast(starling_request id, commands::UserEvent& event);
  int send(starling_request id, const commands::Any& command);
  // Like send(), for a command that borrows a copy of `payload` until it completes. A message whose
  // recipient is not in this cell goes to the other cells.
  int send_borrowing(starling_request id, Bytes payload,
                     const std::function<commands::Any(Bytes copy)>& command);

  // Queues an event for the application.
  void report(OwnedEvent event) { pending.push(std::move(event)); }
  bool accepts_messages() const { return pending.bytes() < settings_.event_queue_bytes / 2; }
  // Returns the counters of the node's own sockets, if it has any.
  virtual Pairs transport_counters() const { return {}; }
  // Returns true if the node listens at this address, or advertises it.
  virtual bool is_own(const Endpoint& at) const { return at == settings_.engine.advertise; }
  std::uint64_t random();
  // Returns the signer for one command, or nullopt without "sign_key".
  std::optional<member::CommandSigner> signer();

  member::Member& member() { return *member_; }
  node::Node& inner() { return *node_; }
  MemberList& members() { return *members_; }
  // These need no lock.
  const Settings& settings() const { return settings_; }
  const SharedTable& table() const { return members_->table(); }
  bool forked() const { return generation_ != fork_generation(); }

  const NodeKind kind;
  PendingEvents pending;
  OpenRequests requests{pending};
  LargeSends large_sends{*this};
  std::size_t subscriptions = 0;                  // requests that do not end by themselves
  bool has_left = false;                          // starling_leave() has completed
  std::unique_ptr<OptionalService> kv, ordering;  // null unless enabled
  bool uses_kv = false;  // a possible bridge has the store even if the application does not
  std::unique_ptr<CellService> cell;    // null in a flat cluster
  std::optional<kv::MapFile> saved_kv;  // until the store takes it

 protected:
  // Applies the data directory to `settings`, before the engine exists. Returns null without one.
  virtual Result<node::Storage*> open_storage(Settings&) { return nullptr; }
  // Returns false instead of waiting if the node does not allow concurrent calls.
  virtual bool lock() = 0;
  virtual void unlock() = 0;

  Engine& engine() { return *engine_; }
  // Destroys the parts that call the subclass. Its destructor must call this function.
  void destroy_member();
  // Completes `lookup` and returns true if its target is a numeric address.
  static bool resolve_numeric(const member::Lookup& lookup);
  void on_name_lost(const std::string& name) override;
  void on_event(const Event& event) override;
  // Call after the member has handled events or timers.
  void report_readiness();

  // Once set, the shards must not be polled. Any thread may read it; it guards no other data.
  std::atomic<bool> stopped_ = false;
  std::atomic<bool> messages_paused_ = false;  // see MessageOptions::paused

 private:
  class Broadcasts;

  std::uint64_t wall_us() override;
  bool admit_log(std::string_view log_kind, unsigned lines_per_second) override;
  void log(member::LogLevel level, std::string_view text) override;
  void on_member(const Event& event, MemberStatus before) override;
  void on_query(member::SeenQuery query) override;
  void on_keyring(const Keyring& keyring) override;
  member::TagCompiler tag_compiler() override;

  void check_limits();  // periodically
  TraceSet wanted_traces() const;
  void on_trace(const events::Trace& trace);
  void on_user_event(const events::User& user);
  std::string_view sender_of(const events::User& user);
  int submit(starling_request id, const commands::UserEvent& event);
  void report_batch(const events::User& user);
  void log_suppressed_later();

  Settings settings_;
  std::string event_id_;         // reused for each event
  std::uint64_t signed_us_ = 0;  // the last issue time
  Callbacks callbacks_;
  const unsigned generation_ = fork_generation();
  std::optional<Keystream> random_;
  member::LogLimiter log_limiter_{[this] { log_suppressed_later(); }};
  node::LimitCounts limit_counts_;
  node::LimitMonitor limits_;
  io::MappedMemory mapping_;
  std::optional<Engine> engine_;
  std::optional<MemberList> members_;
  std::optional<member::Member> member_;
  std::optional<node::Node> node_;
  member::CallbackHandle incidents_;

  std::shared_ptr<member::EventSender> broadcasts_;  // a Broadcasts
  std::size_t borrowed_bytes_ = 0;
  bool was_ready_ = false;
};

}  // namespace starling::capi

struct starling_node : starling::capi::Node {
  using Node::Node;
};

namespace starling::capi {

// Like Node::call(), for a node that may be NULL and a body that returns a code.
int call_node(starling_node* node, Body<> body);

// Makes a request. `start` receives the id under the lock. It returns an error, or STARLING_OK if
// it will complete the request.
starling_request request(starling_node* node, Body<starling_request> start);
// Like request(), but fails unless the node uses `protocol`.
starling_request request(starling_node* node, ClusterProtocol protocol,
                         Body<starling_request> start);

// Adds the remedy to the error of a join whose seed has closed the stream.
Error with_join_advice(Error error);

// A flag that marks a call which only one thread at a time may make.
class ExclusiveCall {
 public:
  // The exchange pairs with the store of the previous caller's destructor.
  explicit ExclusiveCall(std::atomic<bool>& busy)
      : busy_(busy.exchange(true, std::memory_order_acquire) ? nullptr : &busy) {}
  ~ExclusiveCall() {
    if (busy_ != nullptr) busy_->store(false, std::memory_order_release);
  }
  ExclusiveCall(const ExclusiveCall&) = delete;
  ExclusiveCall& operator=(const ExclusiveCall&) = delete;
  bool entered() const { return busy_ != nullptr; }

 private:
  std::atomic<bool>* busy_;
};

}  // namespace starling::capi
