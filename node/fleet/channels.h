// Channels: reliable, ordered message streams between agents of any cells.
//
// A channel is a channel::Connection whose frames travel as direct messages with the fleet label.
// The channels of one kind and side share their receive windows.
//
// The failure detector keeps a member alive that only some peers reach, so a channel must reach it
// too. A client whose server is silent probes it through relays, as SWIM does with indirect pings.
// It takes the first route that responds, and returns to the direct one once that does. The server
// follows the client's frames. Control thread only.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "core/base/rng.h"
#include "node/channel/connection.h"
#include "node/member/commands/timer.h"
#include "node/member/member.h"

namespace starling::fleet {

// Append only: the values are part of the wire protocol.
enum class ChannelKind : std::uint32_t {
  cell_feed = 1,
  subscription = 2,
  messages = 20,  // node/fleet/mailbox.h
  // Calls (node/fleet/calls.h).
  cells = 5,
  placement = 6,
  roster = 7,
  query = 8,
  keys = 9,
  force_leave = 10,
  member_lookup = 11,
  http_lookup = 12,
  dns_lookup = 13,
  name_conflict = 14,
  name_age = 15,
  explain_lookup = 16,
  explain_in_cell = 17,
  cell_failure = 18,
  locate = 19,
  backbone_state = 21,
  indirect_roll_call = 22,
  leave_notice = 24,
  cell_rows = 25,
  leave_witness = 26,
  staying = 27,
  incidents = 28,
  cell_incidents = 29,
  cell_leaves = 30,
  confirmed_failures = 31,
  fleet_vote = 32,
  silent_members = 33,
  departed_rows = 34,
  decliners = 35,
  departed_peers = 36,
  leave_relay = 37,
  leave_keeper = 38,
};

class Channels;

// How the frames of a channel reach its other end.
struct Route {
  SyncCookie cookie{};  // that the other end has issued to the relay, or else to this end
  std::optional<ReplyTo> relay = {};
};

// One end of a channel. Its single owner closes it by releasing it, also from its callbacks.
class Channel : public std::enable_shared_from_this<Channel> {
 public:
  // The receiver closes a channel whose message exceeds this size.
  static constexpr std::size_t message_bytes_max = 65u << 10;
  using Key = std::pair<std::uint64_t, bool>;  // the connection, and whether this side accepted it
  Channel(Channels& channels, ChannelKind kind, const channel::Connection::Options& options);
  ~Channel();

  // Queues a message of up to message_bytes_max bytes. The peer only acks an empty one. The queue
  // has no bound, so the caller must watch unsent_bytes().
  void send(std::string_view message);
  const Endpoint& peer() const { return connection_.peer().at; }
  std::size_t unsent_bytes() const { return connection_.unsent_bytes(); }
  std::uint64_t acked_bytes() const { return connection_.acked(); }
  // While the channel is paused, on_message is not called, and the peer's messages wait.
  void pause() { paused_ = true; }
  // Calls on_message for the messages that have waited. Must not be called from a callback.
  void resume();

  std::function<void()> on_open = [] {};                 // the handshake has completed
  std::function<void(Bytes)> on_message = [](Bytes) {};  // the bytes are valid during the call
  std::function<void()> on_frame = [] {};   // a frame has arrived, which may have freed space
  std::function<void()> on_closed = [] {};  // the peer has closed the channel or timed out

 private:
  friend class Channels;
  // Returns false if a callback has released the channel.
  static bool deliver(const std::shared_ptr<Channel>& channel);
  // Returns when a client begins to search for another route.
  Instant silent_at() const;

  Channels& channels_;
  const Key key_;
  Instant due_ = Instant::max();
  channel::Connection connection_;
  Instant written_at_;
  Route route_;
  Instant routed_at_ = Instant::min(), searched_at_ = Instant::min();  // at a client
  bool paused_ = false;
  bool closed_ = false;  // by the peer or a timeout
};

class Channels {
 public:
  static constexpr Duration keepalive_interval = std::chrono::seconds(2);
  static constexpr Duration timeout = std::chrono::seconds(7);
  static constexpr std::size_t channels_max = 16'384;  // further openers are refused
  using Accept = std::function<void(std::shared_ptr<Channel>)>;

  // `cell` must outlive this object, and this object its channels. `seed` differs at each start.
  Channels(member::Member& cell, std::uint64_t seed, Duration delay_ceiling);
  ~Channels();

  member::Context& context() { return cell_.context(); }
  // Opens a channel to the agent with the gossip address `to`. A failure calls on_closed.
  // Unless `cell` is empty, an agent of another cell refuses it; addresses are reused.
  std::shared_ptr<Channel> open(const Endpoint& to, ChannelKind kind, std::string_view cell = {});
  // Passes incoming channels of `kind` to `accept`, which refuses one by releasing it.
  void listen(ChannelKind kind, Accept accept) { listeners_[kind] = std::move(accept); }

  // Call before the process exits. Resets all channels, so that their peers need no timeout, and
  // ends all traffic. Their owners are not called again.
  void shut_down();

  // Returns true to accept a channel that open() has addressed to the cell with this name.
  std::function<bool(NameHash)> serves_cell = [](NameHash) { return true; };
  // Returns the gossip addresses of agents that may serve as relays, preferably in all zones.
  std::function<std::vector<Endpoint>()> relays = [] { return std::vector<Endpoint>(); };

 private:
  friend class Channel;
  using Key = Channel::Key;
  struct Reset {
    ReplyTo to;
    Route route;
    channel::Frame frame;
  };
  channel::Budget& budget(ChannelKind kind, bool accepted);
  std::shared_ptr<Channel> add(ChannelKind kind, const channel::Connection::Options& options);
  bool accept(const ReplyTo& from, const Route& route, const channel::Frame& frame);
  void receive_relayed(const ReplyTo& from, Bytes message);
  void receive(const ReplyTo& from, const Route& route, const channel::Frame& frame);
  void consider_route(Instant now, Channel& channel, const Route& route);
  Instant search_route(Instant now, Channel& channel);
  void send(ReplyTo to, const Route& route, const channel::Frame& frame);
  void schedule(Channel& channel, Instant due);
  void flush_due();
  void flush(Instant now, Channel& channel);

  member::Member& cell_;
  Rng rng_;
  const Duration delay_ceiling_;
  std::map<std::pair<ChannelKind, bool>, channel::Budget> budgets_;
  member::Timer flush_;
  std::map<ChannelKind, Accept> listeners_;
  std::map<Key, std::weak_ptr<Channel>> channels_;
  std::set<std::pair<Instant, Key>> due_;  // one entry for each channel
  std::vector<Reset> resets_;              // of released channels
  std::optional<Endpoint> last_relay_;     // of the latest search that has found one
  bool is_shut_down_ = false;
};

}  // namespace starling::fleet
