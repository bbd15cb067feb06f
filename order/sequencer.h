// The leader that assigns the total order of a topic's events.
//
//   publisher                 sequencer                      journal
//     submit ───────────────►   waits for the next batch
//                               batch: ids, predecessors ────►  append, durable
//     ◄──── accepted, token     ◄──────────────────────────────  done
//     gossips the event with its stamp
//
// Submissions that arrive during a write form the next batch (group commit). Ids are released only
// once durable, so a visible id is never reassigned and only journaled events have tokens. Any
// number of sequencers can coexist, because only the journal's writer makes progress.
//
// Retried submissions are recognized by the sender's timestamp (order/archive.h) and get the
// original response.
//
// States: standby (State::waiting) while another member holds the journal; recovering while it asks
// peers for their heads, because the disk may be a stale copy; then serving.
//
// A sans-I/O state machine, used by the application's thread, which polls it after each message and
// journal callback. A local publisher reaches it through the DirectSender like any other.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/base/time.h"
#include "core/base/token_bucket.h"
#include "order/archive.h"
#include "order/direct_sender.h"
#include "order/journal.h"
#include "order/messages.h"
#include "order/token.h"

namespace starling::order {

class Sequencer final : private Journal::User {
 public:
  enum class State : std::uint8_t { waiting, recovering, serving };

  // Callbacks must not call into the sequencer.
  class Delegate {
   public:
    virtual ~Delegate() = default;
    // The time that gossip needs to reach all members.
    virtual Duration spread_time() = 0;
    // Whether this member has received the event, delivered or not.
    virtual bool has(std::string_view topic, Hlc hlc) = 0;
    // Gossips an event that its publisher apparently did not. The views are valid only during the
    // call.
    virtual void gossip(const StampedEvent& event) = 0;
    // For logging. `why` may be empty.
    virtual void on_state(State state, std::string_view why) = 0;
  };

  struct Options {
    std::vector<std::string> topics;  // prefixes; empty: all
    std::size_t waiting_bytes_max = 4u << 20;
    Archive::Options archive;
    // The number of peers queried during recovery, and the timeout.
    std::uint32_t asked = 5;
    Duration recovering = std::chrono::seconds(1);
  };
  static constexpr std::uint32_t batch_events_max = 256;
  static constexpr std::size_t batch_event_bytes_max = 64u << 10;

  // All references must outlive the sequencer and must not call it reentrantly. Opens the journal
  // immediately.
  Sequencer(Options options, Journal& journal, DirectSender& post, Delegate& delegate,
            TokenKeys& keys, Instant now);
  Sequencer(const Sequencer&) = delete;
  Sequencer& operator=(const Sequencer&) = delete;

  // Whether the topic matches this sequencer's prefixes.
  bool serves(std::string_view topic) const;
  // Call when `member` has been sequencing the same topics and is stepping down. This sequencer
  // then requests that member's heads for a few seconds, and sequences nothing during the first
  // second.
  void recover_from(std::string_view member, Instant now);
  // Returns false if the message is not for a sequencer.
  bool on_direct_message(Instant now, const ReplyTo& requester, Bytes message);
  // `clock`: microseconds since 1970.
  void poll(Instant now, Hlc clock);
  // Instant::max() if no timer is pending.
  Instant next_due() const;

  // Returns `heads` (HoldbackQueue::heads) merged with the journal's heads, keeping the higher id
  // of each topic. Returns `heads` unchanged unless this sequencer is serving.
  std::vector<std::pair<std::string, Hlc>> with_journal(
      std::vector<std::pair<std::string, Hlc>> heads) const;

  State state() const { return state_; }
  const Archive& archive() const { return archive_; }

 private:
  // A submission, as received.
  struct Received {
    ReplyTo requester;
    std::vector<std::byte> message;
    std::size_t bytes() const { return sizeof(Received) + message.size(); }
  };
  struct Check {
    Instant due{};
    Hlc after{}, until{};
  };
  struct Appended {
    Journal::Result result{};
    std::string why;
  };

  // Journal::User. These only record the result, which the next poll handles.
  void on_open(std::vector<Journal::Content> kept) override;
  void on_waiting(std::string_view writer, std::string_view why) override;
  void on_appended(Journal::Result result, std::string_view why) override;

  void open(Instant now, const std::vector<Journal::Content>& kept);
  void close(Refusal reason, std::string_view why);
  void request_heads(Instant now);
  void query_competitor(Instant now);
  void take_heads(const ReplyTo& requester, const Heads& heads);
  // Records a peer's position in a topic.
  void record_reached(std::string_view name, Hlc last);
  Hlc surely_gossiped() const;
  bool others_have(const SequencedEvent& event) const;
  Instant next_heads_request() const;
  void serve(Instant now);

  void take_submission(const ReplyTo& requester, const Submission& submission, Bytes message);
  void append_next();
  void finish_batch(Instant now, const Appended& appended);
  Hlc next_hlc(Hlc last, Hlc submitted) const;

  void respond(const Received& received);
  // Returns the bytes sent. An unverified address receives at most the size of its request.
  std::size_t refuse(const ReplyTo& requester, std::size_t request_bytes, const Refused& refused);
  void refuse_all(std::deque<Received>& all);
  void respond_to_fetch(Instant now, const ReplyTo& requester, const FetchRequest& after,
                        std::size_t request_bytes);
  void send_clock(Instant now, const ReplyTo& requester, Events answer);
  void check_spread(Instant now);

  Options options_;
  Journal* journal_;
  DirectSender* post_;
  Delegate* delegate_;
  TokenKeys* keys_;
  Archive archive_;
  State state_ = State::waiting;

  // Journal results since the last poll.
  std::optional<std::vector<Journal::Content>> opened_;
  std::optional<Appended> appended_;
  bool waiting_changed_ = false;
  std::string writer_;  // the journal's writer, if it is another member
  std::string waiting_why_;
  Refusal reason_ = Refusal::starting;  // sent for submissions while not serving

  std::deque<Received> waiting_;
  std::size_t waiting_bytes_ = 0;
  std::deque<Received> in_flight_;  // in the batch that is being written
  Journal::Content batch_;
  bool full_ = false;              // the last append ran out of space
  std::vector<std::byte> buffer_;  // for building batches

  bool recovered_ = false;
  Instant recovery_ends_{}, ask_next_{}, heads_awaited_until_{};
  std::vector<Endpoint> recovered_by_;
  struct Competitor {
    std::string name;
    Instant ask_next = Instant::max(), ask_until{};
    Instant silent_until{};  // nothing is sequenced until then
  };
  Competitor competitor_;
  std::map<std::string, Hlc, std::less<>> reached_;  // peers' positions in topics with events
  // Peers have reported ids that the journal lacks. Either the journal is a stale copy, or another
  // member has become its writer. The result of the next append shows which.
  bool behind_ = false;

  std::deque<Check> checks_;  // by deadline
  TokenBucket answers_;       // limits fetch responses
  Hlc clock_{}, started_{};
  Instant polled_at_{};  // when clock_ was read
};

std::string_view to_text(Sequencer::State state);

}  // namespace starling::order
