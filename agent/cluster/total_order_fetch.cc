// Detects missing total order events and fetches them from the sequencer.
#include <algorithm>
#include <functional>

#include "agent/cluster/total_order.h"

namespace starling::agent {
namespace {

// A recheck is a fetch that looks for missed events. It is postponed by this long while another
// fetch for its topic is in progress.
constexpr Duration recheck_delay = std::chrono::seconds(1);

}  // namespace

// Schedules a recheck of each topic of sequencer `name`. That sequencer is new or was partitioned,
// so it may have events that this agent missed. Every member rechecks, so the requests are spread
// over time.
void TotalOrder::recheck_topics_of(std::string_view name) {
  std::vector<std::string> topics;
  for (auto& [topic, last] : parts_.ordering.positions()) {
    if (sequencers_.has(name, topic, EventLoop::now())) topics.push_back(topic);
  }
  const double seconds = static_cast<double>(living_ * topics.size()) / order::rechecks_per_second;
  for (std::string& topic : topics) {
    const Duration later(static_cast<std::int64_t>(rng_.uniform() * seconds * 1e9));
    rechecks_.emplace(EventLoop::now() + later, Recheck{std::move(topic), std::string(name)});
  }
}

void TotalOrder::fetch_missing(Instant now) {
  const auto ask = [this](const order::HoldbackQueue::Missing& lack, std::uint32_t attempt) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    order::put_after({.topic = lack.topic, .hlc = lack.after}, out);
    order::pad_to(direct_message_bytes_max, out);  // a response may not be larger than its request
    const auto first = asked_first_.find(lack.topic);
    parts_.dispatcher.send(attempt == 0 && first != asked_first_.end()
                               ? std::string_view(first->second)
                               : sequencer_of(lack.topic, attempt),
                           out.written());
  };
  fetches_.poll(now, parts_.ordering.missing(), ask);
  std::erase_if(asked_first_, [&](const auto& entry) { return !fetches_.is_open(entry.first); });
}

// Starts the rechecks that are due, one per topic at a time. Each goes to its own sequencer,
// because a sequencer that has been replaced without noticing would report no new events.
void TotalOrder::run_rechecks(Instant now) {
  while (!rechecks_.empty() && rechecks_.begin()->first <= now) {
    auto next = rechecks_.extract(rechecks_.begin());
    Recheck& entry = next.mapped();
    if (fetches_.is_open(entry.topic) || asked_first_.contains(entry.topic)) {
      next.key() = now + recheck_delay;
      rechecks_.insert(std::move(next));
      continue;
    }
    parts_.ordering.recheck(entry.topic);
    asked_first_.insert_or_assign(std::move(entry.topic), std::move(entry.sequencer));
  }
}

void TotalOrder::take_missing(const order::Events& events) {
  const std::uint64_t latest = to_number(wall_clock()) + order::head_lead_max;
  if (!fetches_.is_open(events.topic) || to_number(events.last) > latest) return;
  if (events.events.empty()) parts_.ordering.begins(events.topic, events.after, events.last);
  const Hlc lost_until = order::FetchScheduler::lost_until(events, parts_.ordering.missing());
  for (const order::StampedEvent& event : events.events) {
    parts_.ordering.take({.coalesce = event.coalesce,
                          .name = event.name,
                          .payload = event.payload,
                          .stamp = event.stamp});
  }
  if (!fetches_.counts(EventLoop::now(), events, lost_until,
                       std::bind_front(&TotalOrder::has, this)))
    return;
  parts_.ordering.caught_up(events.topic, lost_until, events.last);
  fetches_.answered(EventLoop::now(), events);
}

// Runs anti-entropy, and schedules a fetch for each topic in which a peer has a newer event. The
// fetch goes first to a random sequencer of the topic: a fixed choice could be one that has been
// replaced without noticing, and so never reports new events.
void TotalOrder::compare_heads(Instant now) {
  const auto heads = [this] { return parts_.ordering.heads(); };
  for (const auto& [topic, last] : anti_entropy_.poll(now, heads)) {
    const std::string_view sequencer = sequencer_of(topic, static_cast<std::uint32_t>(rng_.next()));
    if (sequencer.empty() || has(topic, last)) continue;
    parts_.ordering.hint_head(topic, last);
    asked_first_.try_emplace(topic, sequencer);
  }
}

// Responds with the newest id (head) of each topic in which this member is ahead of the requester.
void TotalOrder::send_heads(const order::ReplyTo& from, const order::HeadsRequest& request,
                            std::size_t request_bytes) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(MutableBytes(buffer).first(from.proven ? buffer.size()
                                                    : std::min(request_bytes, buffer.size())));
  const auto heads = parts_.ordering.heads();
  order::put_heads(request, sequencer_ ? sequencer_->with_journal(heads) : heads, out);
  if (!out.ok()) return;
  parts_.dispatcher.reply(from, out.written());
}

}  // namespace starling::agent
