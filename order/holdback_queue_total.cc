// The total order part of the hold-back queue, where missing events are fetched from a sequencer.
#include <algorithm>
#include <utility>

#include "order/hlc.h"
#include "order/holdback_queue.h"
#include "order/messages.h"

namespace starling::order {

const HoldbackQueue::Chain* HoldbackQueue::total_chain(std::string_view topic) const {
  const auto chain = chains_.find(chain_of({.order = Order::total, .topic = topic}));
  return chain == chains_.end() ? nullptr : &chain->second;
}
HoldbackQueue::Chain* HoldbackQueue::total_chain(std::string_view topic) {
  return const_cast<Chain*>(std::as_const(*this).total_chain(topic));
}

std::vector<HoldbackQueue::Missing> HoldbackQueue::missing() const {
  std::vector<Missing> all;
  for (const std::string& topic : missing_) {
    if (const Chain* const chain = total_chain(topic)) {
      all.push_back({.topic = topic, .after = chain->done});
    }
  }
  if (hinted_topics_.empty()) return all;
  for (const auto& [topic, hlc] : hinted_topics_) {
    if (total_chain(topic) == nullptr) all.push_back({.topic = topic, .after = clock_request_hlc});
  }
  std::ranges::sort(all, {}, &Missing::topic);
  return all;
}

void HoldbackQueue::update_missing(const Chain& chain) {
  if (chain.order != Order::total) return;
  if (chain.seen > chain.done && chain.done != Hlc{}) {
    missing_.insert(chain.topic->name);
  } else {
    missing_.erase(chain.topic->name);
  }
}

void HoldbackQueue::skip(std::string_view topic) {
  hinted_topics_.erase(std::string(topic));
  const Chain* const chain = total_chain(topic);
  if (chain != nullptr && !chain->held.empty()) skip_to(chain->id, chain->held.begin()->first);
}

void HoldbackQueue::lost(std::string_view topic, Hlc until) {
  Chain* const chain = total_chain(topic);
  while (chain != nullptr && chain->done < until) {
    if (!chain->held.empty() && chain->held.begin()->first <= until) {
      skip_to(chain->id, chain->held.begin()->first);
      continue;
    }
    deliver_gap(*chain, chain->done, Hlc{to_number(until) + 1});
    if (!chain->lost_after) chain->lost_after = chain->done;
    chain->done = until;
    advance(chain->id);
  }
}

void HoldbackQueue::ends(std::string_view topic, Hlc last) {
  Chain* const chain = total_chain(topic);
  if (chain == nullptr) return;
  chain->seen = chain->held.empty() ? last : std::max(last, chain->held.rbegin()->first);
  update_missing(*chain);
}

void HoldbackQueue::recheck(std::string_view topic) {
  Chain* const chain = total_chain(topic);
  if (chain == nullptr) return;
  chain->seen = std::max(chain->seen, Hlc{to_number(chain->done) + 1});
  update_missing(*chain);
}

// The evidence is unverified, so it only triggers a fetch and never sets a position.
void HoldbackQueue::hint_head(std::string_view topic, Hlc hlc) {
  constexpr std::size_t hinted_topics_max = 256;
  if (has(topic, hlc)) return;
  if (total_chain(topic) != nullptr) return recheck(topic);
  if (!since_ || hlc <= forgotten_) return;
  // Hinted topics may be bogus, so they can be discarded. A real topic will be hinted again.
  if (hinted_topics_.size() >= hinted_topics_max) hinted_topics_.clear();
  hinted_topics_.insert_or_assign(std::string(topic), hlc);
}

// If the sequencer's response was delayed, `there` is too low and the topic starts too early. That
// loses no events.
void HoldbackQueue::begins(Instant now, Hlc clock, std::string_view topic, Hlc there, Hlc last) {
  const auto hint = hinted_topics_.find(topic);
  if (hint == hinted_topics_.end()) return;
  // Never start beyond the newest known id: the sequencer's clock may be set back later, and new
  // ids would then fall before the start. The hint counts too, because a deposed sequencer does not
  // know the last events.
  const Hlc newest = std::max(last, hint->second);
  hinted_topics_.erase(hint);
  if (last == Hlc{} || total_chain(topic) != nullptr) return;
  set_clock(now, clock);
  const std::uint64_t age = to_number(clock) - std::min(to_number(clock), to_number(*since_));
  const Hlc joined{to_number(there) - std::min(to_number(there), age)};
  const Hlc begin = std::max({std::min(joined, newest), forgotten_, Hlc{1}});
  resume(topic, begin);
  if (begin != last) total_chain(topic)->begun = begin;
}

bool HoldbackQueue::has(std::string_view topic, Hlc hlc) const {
  const Chain* const chain = total_chain(topic);
  return chain != nullptr && (hlc <= chain->done || chain->held.contains(hlc));
}

void HoldbackQueue::resume(std::string_view topic, Hlc delivered) {
  Chain& chain = chain_for({.order = Order::total, .topic = topic});
  chain.done = std::max(chain.done, delivered);
  chain.seen = std::max(chain.seen, Hlc{to_number(chain.done) + 1});
  update_missing(chain);
}

std::vector<std::pair<std::string, Hlc>> HoldbackQueue::positions() const {
  std::vector<std::pair<std::string, Hlc>> all;
  for (const auto& [name, topic] : topics_) {
    const Chain* const chain = total_chain(name);
    if (chain == nullptr || chain->done == Hlc{}) continue;
    const bool implausible = chain->lost_after && !is_plausible(chain->done);
    all.emplace_back(name, implausible ? *chain->lost_after : chain->done);
  }
  return all;
}

std::vector<std::pair<std::string, Hlc>> HoldbackQueue::heads() const {
  std::vector<std::pair<std::string, Hlc>> all;
  for (const auto& [name, topic] : topics_) {
    const Chain* const chain = total_chain(name);
    if (chain == nullptr) continue;
    const Hlc last = chain->held.empty() ? chain->done : chain->held.rbegin()->first;
    if (last != chain->begun) all.emplace_back(name, std::max(last, chain->done));
  }
  return all;
}

}  // namespace starling::order
