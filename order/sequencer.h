// Sequencer: gives the events of a topic their one order.
//
//   publisher                 sequencer                      journal
//     submit ───────────────►   waits for the next batch
//                               a batch: marks, one before ──►  append, durable
//     ◄──── accepted, token     ◄──────────────────────────────  done
//     gossips the event with its stamp
//
// Batches form by themselves: what comes while one is being written makes the next. Marks leave
// only after the journal has them, so a mark that anybody has seen is never given again, and
// nothing but what is in the journal has a token. Hence there may be any number of sequencers
// beside each other: only the one that the journal lets write can do anything.
//
// Publishers repeat what was not answered. An event is known by its sender's mark, here from the
// archive (order/archive.h), and the repeated one gets the answer of the first.
//
// Its states: `waiting` while the journal is another's; `levelling` once it is ours: some members
// are asked how far they have come, because a disk may be an old copy; then `serving`.
//
// A machine without clock and I/O. Owned by an engine's owner, used by its thread; the owner gives
// it a turn after each note and each answer of the journal. A publisher beside it is a member as
// any other: the owner's Post brings its notes here.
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

  // What it asks and tells. Must not call the sequencer.
  class Delegate {
   public:
    virtual ~Delegate() = default;
    // How long gossip takes to reach everybody.
    virtual Duration spread_time() = 0;
    // Whether this event has come to this member, delivered or not.
    virtual bool has(std::string_view topic, Hlc mark) = 0;
    // Nobody seems to have gossiped it: its sender may be gone. The views end with the call.
    virtual void gossip(const StampedEvent& event) = 0;
    // For the log. `why` is a sentence, or empty.
    virtual void on_state(State state, std::string_view why) = 0;
  };

  struct Options {
    std::vector<std::string> topics;  // how their names begin; empty: all
    std::size_t waiting_bytes_max = 4u << 20;
    Archive::Options archive;
    // Members that are asked how far they have come, and how long they have for it.
    std::uint32_t asked = 5;
    Duration recovering = std::chrono::seconds(1);
  };
  static constexpr std::uint32_t batch_events_max = 256;
  static constexpr std::size_t batch_event_bytes_max = 64u << 10;

  // All outlive the sequencer, and none calls it from within a call. It opens the journal at once.
  Sequencer(Options options, Journal& journal, DirectSender& post, Delegate& owner, TokenKeys& keys,
            Instant now);
  Sequencer(const Sequencer&) = delete;
  Sequencer& operator=(const Sequencer&) = delete;

  // Whether it marks events of this topic, if the journal lets it.
  bool serves(std::string_view topic) const;
  // This member has marked events of our topics, too, and is about to stop. For some seconds it is
  // asked again and again how far it has come; in the first one nothing is marked.
  void recover_from(std::string_view member, Instant now);
  // Notes that are not for a sequencer are ignored: False.
  bool on_direct_message(Instant now, const ReplyTo& asker, Bytes note);
  // `clock`: microseconds since 1970.
  void turn(Instant now, Hlc clock);
  // Instant::max(): nothing waits for the time.
  Instant next_due() const;

  // `heads` of this member (Inbox::heads), raised to what the journal has while it is ours.
  std::vector<std::pair<std::string, Hlc>> with_journal(
      std::vector<std::pair<std::string, Hlc>> heads) const;

  State state() const { return state_; }
  const Archive& archive() const { return archive_; }

 private:
  // A note with events that are to be marked, as it came.
  struct Received {
    ReplyTo asker;
    std::vector<std::byte> note;
    std::size_t bytes() const { return sizeof(Received) + note.size(); }
  };
  struct Check {
    Instant due{};
    Hlc after{}, until{};
  };
  struct Appended {
    Journal::Result result{};
    std::string why;
  };

  // Journal::User. They only write down what came; turn() acts on it.
  void on_open(std::vector<Journal::Content> kept) override;
  void on_waiting(std::string_view writer, std::string_view why) override;
  void on_appended(Journal::Result result, std::string_view why) override;

  void open(Instant now, const std::vector<Journal::Content>& kept);
  void close(Refusal reason, std::string_view why);
  void ask_for_heads(Instant now);
  void query_competitor(Instant now);
  void take_heads(const ReplyTo& asker, const Heads& heads);
  // A member has come so far.
  void note_reached(std::string_view name, Hlc last);
  Hlc surely_gossiped() const;
  bool others_have(const SequencedEvent& event) const;
  Instant asks_again() const;
  void serve(Instant now);

  void take_submission(const ReplyTo& asker, const Submission& submission, Bytes note);
  void append_next();
  void finish_batch(Instant now, const Appended& appended);
  Hlc next_mark(Hlc last, Hlc submitted) const;

  void answer(const Received& received);
  // The number of bytes that it took; `came` is what an asker without proof may be sent.
  std::size_t refuse(const ReplyTo& asker, std::size_t came, const Refused& refused);
  void refuse_all(std::deque<Received>& all);
  void answer_after(Instant now, const ReplyTo& asker, const FetchRequest& after, std::size_t came);
  void tell_clock(Instant now, const ReplyTo& asker, Events answer);
  void check_spread(Instant now);

  Options options_;
  Journal* journal_;
  DirectSender* post_;
  Delegate* owner_;
  TokenKeys* keys_;
  Archive archive_;
  State state_ = State::waiting;

  // What the journal has said since the last turn.
  std::optional<std::vector<Journal::Content>> opened_;
  std::optional<Appended> appended_;
  bool news_of_waiting_ = false;
  std::string writer_;  // who writes the journal, if it is another member
  std::string waiting_why_;
  Refusal reason_ = Refusal::starting;  // what submissions are told while it is not open

  std::deque<Received> waiting_;
  std::size_t waiting_bytes_ = 0;
  std::deque<Received> in_flight_;  // in the batch that is being written
  Journal::Content batch_;
  bool full_ = false;            // the last batch found no room
  std::vector<std::byte> room_;  // in which batches are written

  bool recovered_ = false;
  Instant recovery_ends_{}, ask_next_{}, heads_awaited_until_{};
  std::vector<Endpoint> recovered_by_;
  struct Competitor {
    std::string name;
    Instant ask_next = Instant::max(), ask_until{};
    Instant silent_until{};  // nothing is marked before
  };
  Competitor competitor_;
  std::map<std::string, Hlc, std::less<>> reached_;  // by members, in topics with events
  // Members know more than our journal. It is an old copy, or another member writes it by now; the
  // next batch tells.
  bool behind_ = false;

  std::deque<Check> checks_;  // by due
  TokenBucket answers_;       // to `after`
  Hlc clock_{}, started_{};
  Instant turned_{};  // when the clock showed that
};

std::string_view to_text(Sequencer::State state);

}  // namespace starling::order
