// OrderState: the data and operations that the parts of Ordering share. Single-threaded.
#pragma once

#include <deque>
#include <map>

#include "core/base/rng.h"
#include "node/order/block_cache.h"
#include "node/order/messages.h"
#include "node/order/ordering.h"
#include "node/order/token.h"

namespace starling::order {

// A batch as a member has received it.
struct ReceivedBatch {
  std::shared_ptr<const void> storage;
  Batch batch;
  std::uint64_t arrival = 0;  // see OrderState::arrivals
  LamportTime time{};
  bool shareable = false;  // a NUL follows the batch, and `storage` may outlive the Ordering
  bool fetched = false;
};

// What a member knows of one group's log.
struct Group {
  TopicList topics;
  std::string leader;
  Instant heard_at{};  // the leader's last broadcast
  Position first;      // the start of the first batch received
  Position head;
  std::pmr::map<Position, ReceivedBatch> recent = {};  // by end; may have holes
  std::size_t recent_bytes = 0;
  Instant next_notice{};
  std::uint64_t reverts = 0;  // batches that were dropped because they reuse ids
  bool retired = false;       // the operator has skipped it after its sequencers had left
};

struct OrderState {
  static constexpr std::size_t groups_max = 256;
  // The leader broadcasts at least this often.
  static constexpr Duration heartbeat_interval = std::chrono::seconds(1);

  OrderState(OrderOptions options, const Keyring& keyring, Host& host, Now now);

  // Send a direct message. One to this member itself goes to `loopback` instead of the engine, and
  // its return address has no port.
  void send(std::string_view member, Bytes message);
  void reply(const ReplyTo& to, Bytes message);
  // Sends to `leader` while the address is not yet proven.
  void send_frame(const ReplyTo& to, const Frame& frame, std::string_view leader = {});

  // A broadcast that the engine has not completed.
  struct Broadcast {
    bool of_sequencer = false;
    std::shared_ptr<OutcomeListener> listener = {};  // if set, receives `outcome` on completion
    std::uint64_t tag = 0;
    Outcome outcome = {};
    std::optional<TopicHash> topic = {};           // of a FIFO, causal or time order event
    std::optional<Position> copy_of = {};          // for the Serf copy of a sequenced event
    std::shared_ptr<OutcomeListener> lender = {};  // if set, receives an empty outcome
    std::size_t bytes = 0;                         // set by broadcast()
  };
  void broadcast(commands::UserEvent event, Broadcast pending);

  // Requests a poll from the host, or a further round of the current poll.
  void request_poll();

  bool has_valid_token(TokenKeys::Purpose purpose, const BatchStamp& stamp, Bytes content);
  // The highest epoch to accept. It rises with time, so that a leader can exceed a forged one.
  std::uint64_t epoch_limit() const { return (std::uint64_t{1} << 62) + now.wall_us; }
  bool is_verified(std::string_view topic) const;
  const Group* find_group(GroupId id) const;
  // Counts and logs input that is malformed or not authentic.
  void reject(std::string_view what, std::string_view why);

  // Returns the owner of the payload in Ordering::on_event(), or nullptr if it has to be copied.
  std::shared_ptr<const void> take_payload(Bytes payload);
  // Like std::make_shared, with a block of `memory`.
  template <class Value>
  std::shared_ptr<Value> make_shared(auto&&... arguments) {
    return std::allocate_shared<Value>(std::pmr::polymorphic_allocator<>(&memory),
                                       std::forward<decltype(arguments)>(arguments)...);
  }

  BlockCache memory;  // for all that is allocated per event
  const OrderOptions options;
  Host& host;
  Now now;
  Rng rng;
  std::uint64_t run;  // see Stamp::run
  TokenKeys keys;
  OrderCounters counters;
  // For the connections to sequencers, and to clients.
  channel::Budget client_budget{.bytes = 64u << 20,
                                .window_bytes_max = 4u << 20,
                                .message_bytes_max = 10u << 20,
                                .delay_ceiling = options.delay_ceiling,
                                .ack_delay = std::chrono::milliseconds(5)};
  channel::Budget server_budget = client_budget;

  Directory directory;
  // Peers by status. The local member and those that it hosts are not peers.
  std::uint32_t live_peers = 0, failed_peers = 0, live_serf_peers = 0;
  std::map<GroupId, Group> groups;
  // Numbers batches and local log entries, so that consumers read them in order of arrival.
  std::uint64_t arrivals = 0;

  bool polling = false, poll_requested = false;
  bool reader_waits = false;  // in this poll, Host::may_read_entry() has refused a live entry
  std::pmr::deque<std::pmr::string> loopback{&memory};
  std::pmr::deque<Broadcast> broadcasts{&memory};
  std::size_t publication_bytes = 0;  // of requests and broadcasts without an outcome
  std::size_t sequencer_bytes = 0;    // of the sequencer's broadcasts
};

// The low half of a Stamp::run is that of its sender's name hash, which ties it to the sender's
// log.
enum class RunSender : std::uint32_t {};
constexpr RunSender sender_in(std::uint64_t run_or_name_hash) {
  return RunSender{static_cast<std::uint32_t>(run_or_name_hash)};
}
inline std::uint64_t make_run(std::string_view sender, std::uint64_t random) {
  return random >> 32 << 32 | std::to_underlying(sender_in(to_number(hash_name(sender))));
}

// Returns `text` in quotes, with bytes that are not printable replaced, for errors and log lines.
std::string in_quotes(std::string_view text);

}  // namespace starling::order
