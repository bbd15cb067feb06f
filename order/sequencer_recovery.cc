// How a sequencer begins: with what its journal holds, and with what members say.
#include <algorithm>
#include <array>
#include <functional>

#include "order/hlc.h"
#include "order/sequencer.h"

namespace starling::order {

namespace {

constexpr Duration ask_again = std::chrono::milliseconds(200);
constexpr Duration heads_answer_time = std::chrono::seconds(5);
// How long a rival may go on before it has learnt of us.
constexpr Duration competitor_time = std::chrono::seconds(3);
// What the last writer marked in its last seconds may never have been gossiped.
constexpr std::uint64_t takeover_check = 2'000'000;
// And only while they are so young, by their marks.
constexpr std::uint64_t takeover_age_max = 30'000'000;

}  // namespace

void Sequencer::open(Instant now, const std::vector<Journal::Content>& kept) {
  archive_.clear();
  for (const Journal::Content& batch : kept) {
    if (!archive_.add(batch)) {
      // The journal's sums are right, so a newer release has written it, or a fault of ours.
      // Another sequencer may be able to go on.
      close(Refusal::failed, "the journal holds a batch that cannot be read");
      return journal_->close();
    }
  }
  writer_.clear();
  if (recovered_) return serve(now);
  state_ = State::recovering;
  reason_ = Refusal::starting;
  recovery_ends_ = now + options_.recovering;
  recovered_by_.clear();
  ask_for_heads(now);
  owner_->on_state(state_, "");
}

void Sequencer::close(Refusal reason, std::string_view why) {
  const bool was_open = state_ != State::waiting;
  state_ = State::waiting;
  reason_ = reason;
  refuse_all(in_flight_);
  refuse_all(waiting_);
  waiting_bytes_ = 0;
  batch_.reset();
  checks_.clear();
  recovered_ = behind_ = false;  // what members have told is forgotten with the archive
  reached_.clear();
  if (was_open || !why.empty()) owner_->on_state(state_, why);
}

void Sequencer::recover_from(std::string_view member, Instant now) {
  competitor_ = {.name = std::string(member),
                 .ask_next = now,
                 .ask_until = now + competitor_time,
                 .silent_until = now + options_.recovering};
}

void Sequencer::query_competitor(Instant now) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_heads(DirectMessageKind::heads_wanted, out);
  pad_to(direct_message_bytes_max, out);
  post_->send(competitor_.name, out.written());
  heads_awaited_until_ = now + heads_answer_time;
  competitor_.ask_next = now + ask_again < competitor_.ask_until ? now + ask_again : Instant::max();
}

// Where the disk is an old copy, members have seen marks that it does not know. They must not be
// given again.
void Sequencer::ask_for_heads(Instant now) {
  std::vector<TopicHead> heads;
  for (const auto& [name, topic] : archive_.topics()) heads.push_back({name, topic.last});
  std::ranges::sort(heads, std::greater(), &TopicHead::last);
  const Hlc gossiped = surely_gossiped();
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_heads(DirectMessageKind::heads_wanted, out);
  for (TopicHead head : heads) {
    // Members answer where they have come further, and so say whether they have the last events.
    head.last = std::min(head.last, gossiped);
    if (head.last != Hlc{} && !put(head, out)) break;
  }
  pad_to(direct_message_bytes_max, out);
  for (std::size_t i = recovered_by_.size(); i < options_.asked; ++i) {
    post_->send_to_anybody(out.written());
  }
  ask_next_ = now + ask_again;
  heads_awaited_until_ = now + heads_answer_time;
}

void Sequencer::take_heads(const ReplyTo& asker, const Heads& heads) {
  if (state_ == State::waiting) return;
  for (const TopicHead& head : heads.heads) {
    const bool sane = to_number(head.last) <= to_number(clock_) + head_lead_max;
    if (!sane || !serves(head.topic)) continue;
    // Marks that are being written must not be overtaken.
    const bool more = !batch_ && archive_.level(head.topic, head.last);
    // What a rival has marked is in no journal of ours, and never will be.
    behind_ |= more && competitor_.name.empty();
    note_reached(head.topic, head.last);
  }
  if (recovered_by_.size() < options_.asked && std::ranges::count(recovered_by_, asker.at) == 0) {
    recovered_by_.push_back(asker.at);
  }
}

void Sequencer::note_reached(std::string_view name, Hlc last) {
  const Archive::Topic* const topic = archive_.topic(name);
  if (topic == nullptr || topic->events.empty()) return;
  // Later nobody asks any more what was gossiped before this member started.
  if (to_number(clock_) > to_number(started_) + takeover_age_max) return reached_.clear();
  Hlc& reached = reached_[std::string(name)];
  reached = std::max(reached, last);
}

// Whoever has marked the last events may have died before they were gossiped. What is older has
// been.
Hlc Sequencer::surely_gossiped() const {
  const std::uint64_t last = to_number(archive_.last());
  if (last + takeover_age_max < to_number(clock_)) return archive_.last();
  return Hlc{last - std::min(last, takeover_check)};
}

// This member cannot know what was gossiped before it started. Then it counts how far others have
// come: Serf's members would deliver again what is gossiped again. Should an event before that lack
// after all, starlings ask for it.
bool Sequencer::others_have(const SequencedEvent& event) const {
  const auto reached = reached_.find(event.topic);
  return event.mark < started_ && reached != reached_.end() && event.mark <= reached->second;
}

// Who has just joined may not know yet who can answer. So it goes on asking until it has to know
// what was gossiped.
Instant Sequencer::asks_again() const {
  const bool asks = state_ == State::serving && recovered_by_.empty() && ask_next_ < recovery_ends_;
  return asks || state_ == State::recovering ? ask_next_ : Instant::max();
}

void Sequencer::serve(Instant now) {
  state_ = State::serving;
  recovered_ = true;
  recovery_ends_ = now;
  const Hlc gossiped = surely_gossiped(), last = archive_.last();
  if (gossiped < last) {
    recovery_ends_ = now + owner_->spread_time();
    checks_.push_back({.due = recovery_ends_, .after = gossiped, .until = last});
  }
  owner_->on_state(state_, "");
}

}  // namespace starling::order
