// Ordering: FIFO, causal, time and total order on top of sender logs, for one member.
//
// FIFO order is the sender's log. Causal and time order add a hold-back queue (holdback_queue.h).
// For total order, the publisher (publisher.h) submits the event to the leader of the topic's
// sequencers (election.h), which journals it and broadcasts it in a batch (sequencer.h). Consumers
// read from their own cursors (subscriptions.h).
//
// A sans-I/O state machine: the agent, the simulator and the tests drive this same class. Every
// input may call Host::request_poll(), and most work happens in poll(), so that it is batched.
// Used by one thread.
#pragma once

#include <expected>

#include "core/api/events.h"
#include "node/order/host.h"
#include "node/order/journal.h"
#include "node/order/token.h"

namespace starling::order {

struct OrderOptions {
  std::string self;        // the member's name, as in EngineOptions::name
  std::uint64_t seed = 0;  // random, and different at each start
  // Topics that accept only sequenced events.
  std::vector<std::string> verified_topics = {};
  // If set, returns the tokens to accept for a comma-separated topic list; by default, HMACs.
  // The result must stay valid until the token has been checked.
  std::function<const SequencerTrust&(std::string_view topics)> sequencer_trust = {};
  // If set, returns why an event is denied, or "". It may set the signer and shorten the payload,
  // or replace a received event with a gap.
  std::function<std::string(const Authorization&, Delivery&)> authorize = {};
  // An Ed25519 key of 32 bytes. If it is set, a sequencer signs its batches.
  std::vector<std::byte> signing_key = {};
  std::size_t serf_event_bytes_max = 512;                 // SerfOptions::user_event_bytes_max
  Duration gap_time = std::chrono::seconds(30);           // wait for a causal dependency
  Duration time_delay = std::chrono::milliseconds(1400);  // hold of a time order event
  Duration spread_time = std::chrono::seconds(2);         // for a tag change to reach all members
  Duration delay_ceiling = Path::ceiling_max;             // see EngineOptions::delay_ceiling()
  // Bytes of recent events kept for consumers: this much per group, for the other orders, and for
  // held events.
  std::size_t retention_bytes = 16u << 20;

  // Enables Ordering::take_changes().
  bool tracks_changes = false;
  // Set if the engine resumes an earlier run; see EventOptions::joined_at.
  std::optional<SavedOrder> resumed = {};

  // If `journal` is set, this member is a sequencer of the comma-separated topic prefixes in
  // `sequencer_topics`, or of `all`. The journal must outlive the Ordering.
  Journal* journal = nullptr;
  std::string sequencer_topics = "all";
  // Bytes that the journal retains. The leader also keeps them in memory.
  std::size_t journal_retention_bytes = 64u << 20;
};

class Ordering {
 public:
  // `host` must outlive this object. The constructor does not call it; call poll() afterwards.
  Ordering(OrderOptions options, const Keyring& keyring, Host& host, Now now);
  // Releases the journal. Pending requests get no outcome.
  ~Ordering();
  Ordering(const Ordering&) = delete;
  Ordering& operator=(const Ordering&) = delete;

  // Engine events. Pass every member event; `hosted` is true for the local member and for the
  // members that it hosts.
  void on_member(Instant now, const events::Member& member, bool hosted);
  // Like on_member() for a peer, but ignores the member's role as a sequencer.
  void count_peer(Instant now, const events::Member& member);
  // Pass every event with a stamp whose kind is not StampKind::kv, and do not deliver it otherwise.
  void on_event(Instant now, const events::User& event);
  void on_gap(Instant now, const events::Gap& gap);
  // Call for TraceKind::run_reverted. The member stops reusing the numbers of its earlier state.
  void on_revert();
  // Ignores the kinds of other components.
  void on_direct_message(Instant now, const ReplyTo& from, Bytes message);
  void on_broadcast_done(const events::Done& done);
  // Call when the gossip keyring has changed. Also passes it to the journal.
  void rekey(const Keyring& keyring);

  // Does all pending work. Returns when to call it again at the latest.
  Instant poll(Now now);

  // Returns false while 4 MiB of publications are pending. Host::on_space() follows.
  bool has_space();
  // Returns true if every publication and commit of this member has its outcome.
  bool drained() const;
  // Returns true if one of them waits for a sequencer.
  bool awaits_sequencer() const;
  // Accepts an event, or returns why it is invalid or refused. Call only if has_space() is true.
  // One member's total order events of one group keep the order of these calls.
  std::expected<void, Error> publish(Now now, const Publication& publication,
                                     std::shared_ptr<OutcomeListener> listener, std::uint64_t tag);

  // Creates a consumer, or returns why the subscription is invalid. Call next() on it at once.
  std::expected<std::unique_ptr<Consumer>, std::string> subscribe(Now now,
                                                                  Subscription subscription);
  // Stores the cursor of the durable consumer `name` in the journals of the cursor's groups. A
  // committed position only advances. Without a cursor, deletes the name from all known groups. The
  // outcome follows within five seconds. Call only if has_space() is true.
  std::expected<void, Error> commit(Now now, std::string_view name,
                                    const std::optional<Cursor>& cursor,
                                    std::shared_ptr<OutcomeListener> listener, std::uint64_t tag);
  // Makes the local consumers that wait for the journal of the topic's group deliver a gap, and
  // continue with the next event that this member has. Returns false if none waits.
  bool skip(std::string_view topic);

  // The events and gaps that on_event() and on_gap() have taken are numbered from 1. The member
  // itself has received all of them up to passed().
  std::uint64_t accepted() const;
  std::uint64_t passed() const;
  // Counts the deliveries of this run that are in no journal.
  std::uint64_t local_entries() const;
  // Ends all waits, so that the next poll() delivers the held events.
  void release_held();
  // Returns the member's cursor, and the runs and topics that have changed since the last call.
  SavedOrder take_changes();

  OrderStatus status(Instant now) const;
  // Cheaper than status().sequencer.
  SequencerState sequencer_state() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace starling::order
