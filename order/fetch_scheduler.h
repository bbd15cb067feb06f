// Questions: when a member asks a sequencer for what it lacks in total order.
//
// Gossip may still bring it, so the first question of a topic waits for 100 ms. Each later one
// waits twice as long as the one before, up to 3 s, and says how many there were, so that another
// sequencer can be asked. An answer may take several notes: what follows it is asked for once, when
// they have stopped coming. Owned by whoever owns the inbox, used by its thread; there is one for
// each topic that the inbox lacks something of. Nothing fails.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/time.h"
#include "order/holdback_queue.h"
#include "order/messages.h"

namespace starling::order {

class FetchScheduler {
 public:
  // `missing`: what Inbox::missing() says now. Calls `send(const Inbox::Missing&, attempt)` for
  // each topic that is to be asked about.
  template <class Send>
  void turn(Instant now, const std::vector<HoldbackQueue::Missing>& missing, Send&& send) {
    std::erase_if(open_, [&](const auto& question) {
      return !std::ranges::binary_search(missing, question.first, {},
                                         &HoldbackQueue::Missing::topic);
    });
    for (const HoldbackQueue::Missing& lack : missing) {
      Question& question = open_.try_emplace(lack.topic, now + first_wait).first->second;
      if (question.next > now) continue;
      question.wait = std::min(2 * question.wait, longest_wait);
      question.next = now + question.wait;
      question.reached = lack.after == mark_of_the_clock ? Hlc{} : lack.after;
      if (std::exchange(question.answered, false) && question.attempts > 0) --question.attempts;
      send(lack, question.attempts++);
    }
  }

  // An answer to nothing is to be ignored.
  bool is_open(std::string_view topic) const { return open_.contains(topic); }
  // Up to where an answer says that what it leaves out is lost; 0: it does not. It can take several
  // datagrams, and the ones before this may still come.
  static Hlc lost_until(const Events& answer, const std::vector<HoldbackQueue::Missing>& missing) {
    const auto lack = std::ranges::find(missing, answer.topic, &HoldbackQueue::Missing::topic);
    if (lack == missing.end() || lack->after == mark_of_the_clock) return Hlc{};
    return answer.after <= lack->after ? answer.until : Hlc{};
  }
  // Whether the rest of an answer counts, after its events were given to the inbox. One that has
  // not come, by `has(topic, mark)`, had the token of a key that is gone by now, or found no room.
  // It is not lost, unless the answers of half a minute were all so: then this member has the wrong
  // keys.
  // `lost_until`: what that said before; a note that does not join on tells nothing of the first
  // event.
  template <class Has>
  bool counts(Instant now, const Events& answer, Hlc lost_until, Has&& has) {
    const auto question = open_.find(answer.topic);
    if (question == open_.end()) return true;  // its events were all that was missing
    Instant& refused = question->second.refused;
    if (lost_until == Hlc{} && refused != Instant::max()) return false;
    for (const StampedEvent& event : answer.events) {
      const auto stamp = decode_stamp(event.stamp);
      if (stamp && has(answer.topic, stamp->mark)) continue;
      refused = std::min(refused, now);
      return now - refused >= refusing_max;
    }
    refused = Instant::max();
    return true;
  }
  // Its events were taken. If there are more, whoever was asked last has the time.
  void answered(Instant now, const Events& answer) {
    const auto open = open_.find(answer.topic);
    if (open == open_.end() || answer.last <= answer.until) return;
    Question& question = open->second;
    if (answer.until <= question.reached) return;  // a copy: the first one has led to a question
    question.reached = answer.until;
    question.next = now + between_notes;
    question.wait = first_wait;
    question.answered = true;
  }

  // Instant::max(): nothing is to be asked.
  Instant next_due() const {
    Instant due = Instant::max();
    for (const auto& [topic, question] : open_) due = std::min(due, question.next);
    return due;
  }

 private:
  static constexpr Duration first_wait = std::chrono::milliseconds(100);
  static constexpr Duration longest_wait = std::chrono::seconds(3);
  static constexpr Duration between_notes = std::chrono::milliseconds(5);
  static constexpr Duration refusing_max = std::chrono::seconds(30);
  struct Question {
    explicit Question(Instant at) : next(at) {}
    Instant next;
    Duration wait = first_wait;
    std::uint32_t attempts = 0;
    bool answered = false;             // the last attempt
    Hlc reached{};                     // by the last question, or the notes since
    Instant refused = Instant::max();  // since then no answer could be used
  };
  std::map<std::string, Question, std::less<>> open_;  // by topic
};

}  // namespace starling::order
