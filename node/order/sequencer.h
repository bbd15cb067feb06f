// Sequencer: orders one group's events while it is the writer of the group's journal.
//
// It assigns positions to submitted events and appends them to the journal. Once they are durable,
// it responds to their publishers and broadcasts them. Events that arrive during an append form the
// next batch (group commit). It also stores the positions of durable consumers, and serves reads.
//
// A topic with events in two journals would have no single order. The journal therefore reserves
// each longer prefix that another list has had. Its topics stay refused after that list's
// sequencers have left or been forgotten, until an operator releases the prefix.
//
// While the journal is full, no other leader can append either, so reads need no confirmation.
//
// Each opening of the journal begins an epoch above the journal's. The leader begins a further one
// if a member has seen a higher epoch, so positions increase even after the journal was replaced.
// Election decides when to open and close the journal. Sans-I/O and single-threaded.
#pragma once

#include "node/order/archive.h"
#include "node/order/state.h"

namespace starling::order {

class Sequencer final : private Journal::User {
 public:
  static constexpr std::size_t connections_max = 4'096;

  // `state` must outlive this object, and its options must have a journal.
  explicit Sequencer(OrderState& state);
  ~Sequencer() override { close(); }

  // Starts to open the journal. Until close(), it is opened again after every failure.
  void open();
  void close();
  bool is_serving() const { return archive_.has_value(); }
  // The journal's writer while this sequencer waits for it, and the journal's last error.
  const Journal::Holder& holder() const { return holder_; }
  const std::string& error() const { return error_; }
  const TopicList& topics() const { return topics_; }
  const std::string& topics_text() const { return topics_text_; }

  // Returns the journal's copy of a batch that this sequencer has broadcast, or nullptr.
  const StoredBatch* own_batch(const BatchStamp& stamp, Bytes bytes) const {
    const bool own =
        is_serving() && stamp.leader == state_.options.self && stamp.topics == topics_text_;
    return own ? archive_->find_batch(bytes) : nullptr;
  }

  void on_frame(const ReplyTo& from, const Frame& frame);
  void on_head_notice(const HeadNotice& notice);
  // Begins a new epoch, because members may know other events under the next ids of this one.
  void on_revert();
  // Reserves the prefixes of another group that take topics from this one. A standby does so
  // once it leads.
  void reserve_for(const TopicList& others);
  // Brings the next heartbeat forward, so that a new member learns of the leader.
  void on_peer_joined();
  // Takes the completion of the Serf copy of an event.
  void on_copied(Position event, const events::Done& done);
  Instant poll();
  void add_status(OrderStatus& status) const;

 private:
  using Addresses = std::map<std::string, std::size_t>;  // the connections of each IP address
  struct Peer {
    Peer(Instant now, channel::Budget& budget, const channel::Connection::Options& options,
         Addresses::iterator its_host)
        : connection(now, budget, options), host(its_host) {}
    channel::Connection connection;
    Addresses::iterator host;
    bool fetching = false;                   // one of its fetches waits for an append
    std::optional<std::uint64_t> stale_run;  // its further events are refused, to keep their order
    Instant notice_at = Instant::max();      // while its requests wait
  };
  using Peers = std::map<std::uint64_t, Peer>;  // by connection
  struct Reply {
    std::uint64_t connection = 0;
    Response response;
    Buffer fetch = {};        // if not empty, the fetch to execute instead
    bool reads_only = false;  // it waits for its record only to confirm the leader
    Instant subscribed_at{};  // for Fetch::Start::age
    bool repeated = false;    // an earlier submission has stored the event
  };
  // A record that is not durable yet, and the replies that wait for it. A record that would change
  // nothing is not written: its content is empty, and the journal only confirms the writer.
  struct Pending {
    Batch batch;
    Buffer record;
    Archive::Names names = {};
    std::vector<Reply> replies = {};
    Journal::Content content = {};  // set when the record is complete
    std::uint64_t needed = 0;
  };

  // Journal::User
  void on_open(std::vector<Journal::Record> records) override;
  void on_waiting(const Journal::Holder& holder, std::string_view error) override;
  void on_appended(Journal::Result result, std::string_view error) override;
  void on_lost(std::string_view why) override;

  void reopen_later(std::string_view error);
  void set_error(std::string_view error);
  void begin_epoch_above(std::uint64_t epoch);
  void witness(Position head);
  void add_pending(std::uint64_t epoch);
  Pending& pending_with_space(std::size_t bytes);
  bool evict_for(const std::string& address);
  Peers::iterator disconnect(Peers::iterator peer);
  bool has_space() const;
  bool is_full() const { return is_serving() && !error_.empty(); }
  void serve_readers();
  void read_requests();
  bool execute(std::uint64_t connection, Peer& peer, Bytes message);
  Response submit(Peer& peer, const Request& request, const BatchEntry& entry);
  std::size_t reserved_prefix_length(std::string_view topic) const;
  Archive::TimeWindow window_since(Instant at) const;
  void send_reply(const Reply& reply);
  void start_append();
  void finish_append();
  void publish_record(const Pending& done);
  Instant send_durable_replies();
  Buffer stamp_for(TokenKeys::Purpose purpose, Bytes content, bool repeated);
  void broadcast(Bytes batch, bool repeated);
  void broadcast_serf_copies(const Batch& batch);
  Instant notify_waiting(Peer& peer);
  Instant flush_peers();

  OrderState& state_;
  Journal& journal_;
  const TopicList topics_;
  const std::string topics_text_;
  const GroupId group_;

  Instant reopen_at_ = Instant::max();
  Journal::Holder holder_;
  std::string error_;
  std::optional<Archive> archive_;
  Position last_;  // the end of the last pending batch; its epoch is 0 before the first
  // The head at the opening and, at intervals, before later appends.
  std::deque<std::pair<Instant, Position>> heads_;
  std::uint64_t inherited_timestamp_ = 0;  // of the last events before the opening
  std::deque<Pending> pending_;
  // The buffers of an earlier Pending, so that the next one need not grow its own.
  Buffer spare_record_;
  std::vector<Reply> spare_replies_;
  // While the cluster has Serf members, the reply to a durable event waits until the engine has
  // reported how many of them miss it. The later replies wait too, to keep their order.
  std::deque<std::pair<Instant, Reply>> durable_;  // with the end of the wait
  std::map<Position, std::optional<std::uint32_t>> serf_members_missed_;
  Position last_missed_by_serf_;  // or the last event of an earlier leader
  // For a file journal that is not open: the prefixes to reserve, at most Archive::consumers_max.
  // Their sequencers may be gone by the opening. A shared journal has them from its leader.
  std::set<std::string> unreserved_;
  std::size_t pending_bytes_ = 0;
  enum class Append : std::uint8_t { idle, running, durable } append_ = Append::idle;
  Instant append_at_{};  // when the append began, or may be retried
  struct {
    std::size_t requests = 0;  // end the delay early
    Instant until{};
  } commit_delay_;
  Instant copies_spent_until_{};
  Instant broadcast_at_{}, heartbeat_at_ = Instant::max();

  Addresses addresses_;
  Peers peers_;
  std::uint64_t last_read_ = 0;          // the connection that had the last turn
  Instant delayed_at_ = Instant::min();  // the last notice to any waiting client
  const channel::SendFrame send_ = [this](const ReplyTo& to, const Frame& frame) {
    state_.send_frame(to, frame);
  };
};

}  // namespace starling::order
