// Sequencer startup: recovery from the journal and from the heads that peers report.
#include <algorithm>
#include <array>
#include <functional>

#include "order/hlc.h"
#include "order/sequencer.h"

namespace starling::order {

namespace {

constexpr Duration ask_again = std::chrono::milliseconds(200);
constexpr Duration heads_response_time = std::chrono::seconds(5);
// How long a competing sequencer may continue before it learns of this one.
constexpr Duration competitor_time = std::chrono::seconds(3);
// Events within this many microseconds of the journal's last id may never have been gossiped,
// because the previous writer may have died first.
constexpr std::uint64_t takeover_check = 2'000'000;
// Such events are checked only up to this age, in microseconds.
constexpr std::uint64_t takeover_age_max = 30'000'000;

}  // namespace

void Sequencer::open(Instant now, const std::vector<Journal::Content>& kept) {
  archive_.clear();
  for (const Journal::Content& batch : kept) {
    if (!archive_.add(batch)) {
      // The checksums are valid, so a newer release wrote the batch, or there is a bug. Release the
      // journal, because another sequencer may be able to continue.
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
  request_heads(now);
  delegate_->on_state(state_, "");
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
  recovered_ = behind_ = false;  // peers' reports are discarded with the archive
  reached_.clear();
  if (was_open || !why.empty()) delegate_->on_state(state_, why);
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
  begin_heads(DirectMessageKind::heads_request, out);
  pad_to(direct_message_bytes_max, out);
  post_->send(competitor_.name, out.written());
  heads_awaited_until_ = now + heads_response_time;
  competitor_.ask_next = now + ask_again < competitor_.ask_until ? now + ask_again : Instant::max();
}

// If the disk is a stale copy, peers have seen ids that it lacks. They must not be reassigned.
void Sequencer::request_heads(Instant now) {
  std::vector<TopicHead> heads;
  for (const auto& [name, topic] : archive_.topics()) heads.push_back({name, topic.last});
  std::ranges::sort(heads, std::greater(), &TopicHead::last);
  const Hlc gossiped = surely_gossiped();
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_heads(DirectMessageKind::heads_request, out);
  for (TopicHead head : heads) {
    // Understate the head. A peer responds only for topics in which it is ahead, so its response
    // then shows whether it has the last events.
    head.last = std::min(head.last, gossiped);
    if (head.last != Hlc{} && !put(head, out)) break;
  }
  pad_to(direct_message_bytes_max, out);
  for (std::size_t i = recovered_by_.size(); i < options_.asked; ++i) {
    post_->send_to_random_peer(out.written());
  }
  ask_next_ = now + ask_again;
  heads_awaited_until_ = now + heads_response_time;
}

void Sequencer::take_heads(const ReplyTo& requester, const Heads& heads) {
  if (state_ == State::waiting) return;
  for (const TopicHead& head : heads.heads) {
    const bool sane = to_number(head.last) <= to_number(clock_) + head_lead_max;
    if (!sane || !serves(head.topic)) continue;
    // Do not raise a head during an append, because it could exceed the ids in that batch.
    const bool more = !batch_ && archive_.level(head.topic, head.last);
    // A competitor's events will never be in this journal.
    behind_ |= more && competitor_.name.empty();
    record_reached(head.topic, head.last);
  }
  if (recovered_by_.size() < options_.asked &&
      std::ranges::count(recovered_by_, requester.at) == 0) {
    recovered_by_.push_back(requester.at);
  }
}

void Sequencer::record_reached(std::string_view name, Hlc last) {
  const Archive::Topic* const topic = archive_.topic(name);
  if (topic == nullptr || topic->events.empty()) return;
  // Positions matter only shortly after startup.
  if (to_number(clock_) > to_number(started_) + takeover_age_max) return reached_.clear();
  Hlc& reached = reached_[std::string(name)];
  reached = std::max(reached, last);
}

// Returns the id up to which events are assumed to have been gossiped. The previous writer may have
// died before its last events were gossiped.
Hlc Sequencer::surely_gossiped() const {
  const std::uint64_t last = to_number(archive_.last());
  if (last + takeover_age_max < to_number(clock_)) return archive_.last();
  return Hlc{last - std::min(last, takeover_check)};
}

// Whether peers have reported an event that was sequenced before this member started. Such an event
// is not gossiped again, because Serf peers would deliver it twice. Starling peers fetch any event
// that they still lack.
bool Sequencer::others_have(const SequencedEvent& event) const {
  const auto reached = reached_.find(event.topic);
  return event.hlc < started_ && reached != reached_.end() && event.hlc <= reached->second;
}

// Returns when to request heads again. A member that has just joined may not know any starling peer
// yet. It therefore keeps asking while serving, until a peer responds or check_spread() is due for
// the previous writer's last events.
Instant Sequencer::next_heads_request() const {
  const bool asks = state_ == State::serving && recovered_by_.empty() && ask_next_ < recovery_ends_;
  return asks || state_ == State::recovering ? ask_next_ : Instant::max();
}

void Sequencer::serve(Instant now) {
  state_ = State::serving;
  recovered_ = true;
  recovery_ends_ = now;
  const Hlc gossiped = surely_gossiped(), last = archive_.last();
  if (gossiped < last) {
    recovery_ends_ = now + delegate_->spread_time();
    checks_.push_back({.due = recovery_ends_, .after = gossiped, .until = last});
  }
  delegate_->on_state(state_, "");
}

}  // namespace starling::order
