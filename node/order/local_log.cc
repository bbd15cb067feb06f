#include "node/order/local_log.h"

namespace starling::order {

LocalEvent::LocalEvent(const Delivery& source, std::pmr::memory_resource* memory,
                       std::shared_ptr<const void> owner)
    : storage(memory),
      payload_owner(std::move(owner)),
      owned_bytes(payload_owner ? source.payload.size() : 0),
      delivery(source) {
  storage.reserve(source.topic.size() + source.sender.size() + source.name.size() +
                  source.payload.size() - owned_bytes);
  const auto store = [this](std::string_view text) {
    storage += text;
    return std::string_view(storage).substr(storage.size() - text.size());
  };
  delivery.topic = store(source.topic);
  delivery.sender = store(source.sender);
  delivery.name = store(source.name);
  delivery.payload_owner = payload_owner ? &payload_owner : nullptr;
  if (!payload_owner) delivery.payload = as_bytes(store(as_text(source.payload)));
}

bool LocalEvent::concerns(std::string_view topic) const {
  if (topic.empty()) return true;
  if (delivery.kind != Delivery::Kind::gap) return topic == delivery.topic;
  return !lost_topics || std::ranges::count(*lost_topics, hash_topic(topic)) > 0;
}

LocalLog::LocalLog(OrderState& state) : earlier(state), state_(state) {
  if (!state.options.resumed) return;
  for (const TopicHash topic : state.options.resumed->local_topics)
    earlier.add(topic, Instant::min());
}

void LocalLog::mark(TopicHash topic, std::uint64_t timestamp) {
  if (had_.of(topic) == 0) {
    const std::uint64_t age_us = state_.now.wall_us - std::min(state_.now.wall_us, timestamp);
    earlier.add(topic, state_.now.at - std::chrono::microseconds(age_us));
  }
  had_.raise(topic, end() + 1);
}

void LocalLog::push(LocalEventPtr event) {
  event->arrival = ++state_.arrivals;
  if (event->delivery.kind == Delivery::Kind::event)
    mark(hash_topic(event->delivery.topic), event->delivery.timestamp);
  if (event->lost_topics) {
    for (const TopicHash topic : *event->lost_topics) mark(topic, state_.now.wall_us);
  }
  bytes_ += event->bytes();
  entries_.push_back(std::move(event));
}

void LocalLog::append(LocalEventPtr event) {
  const Delivery& delivery = event->delivery;
  if (delivery.kind != Delivery::Kind::gap && state_.is_verified(delivery.topic)) {
    return state_.reject("name=" + in_quotes(delivery.name) + " topic=" + in_quotes(delivery.topic),
                         "not sequenced");
  }
  const bool tentative = delivery.kind == Delivery::Kind::tentative;
  const bool is_copy = tentative || delivery.tentative_id != 0;
  if (state_.options.authorize && delivery.kind != Delivery::Kind::gap) {
    const Authorization received{.stage = Authorization::Stage::receive, .has_copy = is_copy};
    if (!state_.options.authorize(received, event->delivery).empty()) return;
    if (delivery.kind == Delivery::Kind::gap) {
      event->lost_topics = std::vector{hash_topic(delivery.topic)};
      return push(std::move(event));
    }
  }
  if (is_copy) {
    Copy& copy = copy_for({event->run, delivery.timestamp});
    if (copy.sequenced) return;
    take_tentative(copy);
    copy.fell_back |= !tentative;
    if (tentative) {
      copy.tentative = event;
      tentative_bytes_ += event->bytes();
    }
  }
  push(std::move(event));
}

LocalLog::Copy& LocalLog::copy_for(CopyKey key) {
  const auto [copy, added] = copies_.try_emplace(key);
  if (added) expiries_.emplace_back(state_.now.at + optimistic_time_max, key);
  return copy->second;
}

LocalEventPtr LocalLog::take_tentative(Copy& copy) {
  if (copy.tentative) tentative_bytes_ -= copy.tentative->bytes();
  return std::exchange(copy.tentative, nullptr);
}

void LocalLog::void_tentative(Copy& copy) {
  const LocalEventPtr tentative = take_tentative(copy);
  if (!tentative) return;
  auto voided = std::make_shared<LocalEvent>(tentative->delivery, std::pmr::new_delete_resource(),
                                             tentative->payload_owner);
  voided->delivery.kind = Delivery::Kind::voided;
  voided->run = tentative->run;
  push(std::move(voided));
}

void LocalLog::withdraw(std::uint64_t run, std::uint64_t timestamp) {
  if (const auto copy = copies_.find({run, timestamp}); copy != copies_.end()) {
    void_tentative(copy->second);
  }
}

bool LocalLog::settle(const BatchEntry& entry) {
  Copy& copy = copy_for({entry.run, entry.copy_timestamp});
  if (const LocalEventPtr tentative = take_tentative(copy)) tentative->confirmed = true;
  copy.sequenced = true;
  return copy.fell_back;
}

Instant LocalLog::expire_copies() {
  for (; !expiries_.empty(); expiries_.pop_front()) {
    const auto& [due, key] = expiries_.front();
    if (due > state_.now.at && expiries_.size() <= copies_max &&
        tentative_bytes_ <= state_.options.retention_bytes) {
      return due;
    }
    void_tentative(copies_.extract(key).mapped());
  }
  return Instant::max();
}

void LocalLog::trim() {
  for (; bytes_ > state_.options.retention_bytes && entries_.size() > 1; entries_.pop_front()) {
    const Delivery& delivery = entries_.front()->delivery;
    bytes_ -= entries_.front()->bytes();
    ++begin_;
    if (const LostTopics& topics = entries_.front()->lost_topics) {
      for (const TopicHash topic : *topics) dropped_.raise(topic, begin_);
    } else if (delivery.kind == Delivery::Kind::gap) {
      dropped_.raise_all(begin_);
    } else if (delivery.kind == Delivery::Kind::event) {
      dropped_.raise(hash_topic(delivery.topic), begin_);
    }
  }
}

}  // namespace starling::order
