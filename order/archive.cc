#include "order/archive.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "wire/base/check.h"

namespace starling::order {

namespace {

constexpr std::uint8_t batch_version = 1;
// Bytes between batches with heads. The journal must retain everything since the last one.
constexpr std::size_t heads_interval_bytes = 2u << 20;
// Memory per event in addition to its content, mostly index nodes.
constexpr std::size_t event_overhead_bytes = sizeof(SequencedEvent) + 64;

bool read_event(const StampedEvent& item, SequencedEvent& event) {
  const auto stamp = decode_stamp(item.stamp);
  if (!stamp || stamp->order != Order::total) return false;
  event = {.topic = stamp->topic,
           .sender = stamp->sender,
           .name = item.name,
           .payload = item.payload,
           .submitted = stamp->submitted,
           .hlc = stamp->hlc,
           .before = stamp->before,
           .coalesce = item.coalesce};
  return true;
}

}  // namespace

std::size_t Archive::Held::bytes() const {
  return content->size() + events.size() * event_overhead_bytes;
}

bool Archive::add(Journal::Content content) {
  Reader in(*content);
  if (in.u8() != batch_version) return false;
  Held batch;
  batch.settled = Hlc{in.u64()};
  std::vector<TopicHead> heads;
  for (TopicHead head; take_item(in, head);) heads.push_back(head);
  StampedEvent item;
  Hlc last = last_;
  Hlc settled = std::max(settled_, batch.settled);
  while (take_item(in, item)) {
    SequencedEvent event;
    if (!read_event(item, event) || event.hlc <= last) return false;
    last = event.hlc;
    settled = std::max(settled, std::min(event.submitted, event.hlc));
    batch.events.push_back(event);
  }
  if (!in.ok() || in.left() > 0 || batch.events.empty()) return false;

  for (const TopicHead& head : heads) raise(head.topic, head.last);
  batch.content = std::move(content);
  bytes_since_heads_ += batch.content->size();
  // The very first batch needs no heads.
  if (!heads.empty() || batch.settled == Hlc{}) {
    heads_at_ = batch.first();
    bytes_since_heads_ = 0;
    heads_due_ = false;
  }
  bytes_ += batch.bytes();
  for (const SequencedEvent& event : batches_.emplace_back(std::move(batch)).events) {
    Topic& topic = topic_for(event.topic);
    topic.last = std::max(topic.last, event.hlc);
    topic.events.push_back(&event);
    submissions_.insert(&event);
  }
  last_ = std::max(last_, last);
  settled_ = settled;
  while (bytes_ > options_.bytes_max && batches_.size() > 1) forget_oldest();
  return true;
}

void Archive::clear() {
  submissions_.clear();
  topics_.clear();
  batches_.clear();
  bytes_ = bytes_since_heads_ = 0;
  last_ = settled_ = heads_at_ = {};
  heads_due_ = false;
}

bool Archive::level(std::string_view topic, Hlc last) {
  const auto found = topics_.find(topic);
  if (found != topics_.end() && found->second.last >= last) return false;
  raise(topic, last);
  heads_due_ = true;
  return true;
}

void Archive::raise(std::string_view name, Hlc last) {
  Topic& topic = topic_for(name);
  topic.last = std::max(topic.last, last);
  last_ = std::max(last_, last);
}

Archive::Topic& Archive::topic_for(std::string_view name) {
  const auto found = topics_.find(name);
  if (found != topics_.end()) return found->second;
  if (topics_.size() >= options_.topics_max) {
    topics_.erase(
        std::ranges::min_element(topics_, {}, [](const auto& topic) { return topic.second.last; }));
  }
  return topics_.emplace(name, Topic{}).first->second;
}

void Archive::forget_oldest() {
  const Held& oldest = batches_.front();
  for (const SequencedEvent& event : oldest.events) {
    const auto topic = topics_.find(event.topic);
    // The topic may have been evicted and recreated.
    if (topic != topics_.end() && !topic->second.events.empty() &&
        topic->second.events.front() == &event) {
      topic->second.events.pop_front();
    }
    submissions_.erase(&event);
  }
  bytes_ -= oldest.bytes();
  batches_.pop_front();
}

const Archive::Topic* Archive::topic(std::string_view name) const {
  const auto found = topics_.find(name);
  return found == topics_.end() ? nullptr : &found->second;
}

const SequencedEvent* Archive::find(std::string_view topic, std::string_view sender,
                                    Hlc submitted) const {
  const auto found = submissions_.find(Submitted(topic, sender, submitted));
  return found == submissions_.end() ? nullptr : *found;
}

Hlc Archive::last_submitted(std::string_view topic, std::string_view sender) const {
  const auto next = submissions_.upper_bound(Submitted(topic, sender, Hlc{UINT64_MAX}));
  if (next == submissions_.begin()) return {};
  const SequencedEvent& last = **std::prev(next);
  return last.topic == topic && last.sender == sender ? last.submitted : Hlc{};
}

void Archive::begin_batch(Writer& out) const {
  out.u8(batch_version);
  out.u64(to_number(settled_));
  if (heads_due_ || heads_at_ == Hlc{} || bytes_since_heads_ >= heads_interval_bytes) {
    for (const auto& [name, topic] : topics_) {
      put_item(TopicHead{.topic = name, .last = topic.last}, out);
    }
  }
  out.u8(0);
}

}  // namespace starling::order
