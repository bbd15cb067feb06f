#include "order/optimistic.h"

#include <algorithm>
#include <utility>

#include "order/hlc.h"

namespace starling::order {

namespace {

// Approximate memory per event in addition to its strings.
constexpr std::size_t event_overhead = 256;

std::size_t size_of(std::string_view topic, std::string_view sender) {
  return event_overhead + topic.size() + sender.size();
}

}  // namespace

OptimisticDelivery::OptimisticDelivery(Options options, DirectSender& post, Delegate& delegate,
                                       Instant now)
    : options_(std::move(options)),
      post_(post),
      delegate_(delegate),
      budget_({.bytes_per_second = options_.bytes_per_second, .burst = std::chrono::seconds(1)},
              now) {}

void OptimisticDelivery::publish(Instant now, std::string_view topic, const SubmittedEvent& event) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_optimistic({.topic = topic, .sender = options_.self}, out);
  if (!put(event, out)) return;
  if (!show(now, topic, options_.self, event)) return;
  // Send twice, because in a small cluster the random targets may all be the same member.
  for (int i = 0; i < 2; ++i) spread(now, out.written());
}

void OptimisticDelivery::withdraw(Instant now, std::string_view topic, Hlc hlc) {
  const auto at = all_.find({std::string(topic), options_.self, hlc});
  if (at == all_.end() || !at->second.open) return;
  annul(at->first, at->second);
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_optimistic({.withdrawn = true, .topic = topic, .sender = options_.self}, out);
  if (put(SubmittedEvent{.hlc = hlc}, out)) spread(now, out.written());
}

void OptimisticDelivery::take(Instant now, Hlc clock, const OptimisticMessage& message, Bytes raw) {
  const auto timeout = static_cast<std::uint64_t>(options_.timeout / std::chrono::microseconds(1));
  bool is_new = false;
  for (const SubmittedEvent& event : message.events) {
    if (message.withdrawn) {
      const auto at =
          all_.find({std::string(message.topic), std::string(message.sender), event.hlc});
      if (at == all_.end() || !at->second.open) continue;
      annul(at->first, at->second);
      is_new = true;
      continue;
    }
    // Ignore replayed messages and timestamps from wrong clocks.
    const bool timely = to_number(event.hlc) <= to_number(clock) + hlc_lead_max &&
                        to_number(event.hlc) + timeout >= to_number(clock);
    is_new |= timely && show(now, message.topic, message.sender, event);
  }
  if (is_new) spread(now, raw);
}

// Returns false if the event is known or does not fit.
bool OptimisticDelivery::show(Instant now, std::string_view topic, std::string_view sender,
                              const SubmittedEvent& event) {
  const std::size_t bytes = size_of(topic, sender) + event.name.size() + event.payload.size();
  if (bytes_ + bytes > options_.bytes_max) return false;
  if (delegate_.is_delivered(topic, sender, event.hlc)) return false;
  const Instant until = now + options_.timeout;
  const auto [at, fresh] =
      all_.try_emplace({std::string(topic), std::string(sender), event.hlc},
                       Shown{.until = until,
                             .name = std::string(event.name),
                             .payload = {event.payload.begin(), event.payload.end()}});
  if (!fresh) return false;
  bytes_ += bytes;
  next_due_ = std::min(next_due_, until);
  delegate_.on_tentative({.topic = topic,
                          .sender = sender,
                          .hlc = event.hlc,
                          .name = event.name,
                          .payload = event.payload});
  return true;
}

bool OptimisticDelivery::settle(std::string_view topic, std::string_view sender, Hlc hlc,
                                bool ordered) {
  if (all_.empty()) return false;
  const Key last{topic, sender, hlc};
  for (auto at = all_.lower_bound({std::get<0>(last), std::get<1>(last), Hlc{}});
       ordered && at != all_.end() && at->first < last; ++at) {
    if (at->second.open) annul(at->first, at->second);
  }
  const auto at = all_.find(last);
  if (at == all_.end()) return false;
  const bool shown = at->second.open;
  bytes_ -= size_of(topic, sender) + at->second.name.size() + at->second.payload.size();
  all_.erase(at);  // the delegate remembers that it was delivered
  return shown;
}

void OptimisticDelivery::annul(const Key& key, Shown& shown) {
  const auto& [topic, sender, hlc] = key;
  // An event forwarded by a Serf peer may have been delivered without its stamp.
  if (!delegate_.is_delivered(topic, sender, hlc)) {
    delegate_.on_void({.topic = topic,
                       .sender = sender,
                       .hlc = hlc,
                       .name = shown.name,
                       .payload = shown.payload});
  }
  shown.open = false;
  bytes_ -= shown.name.size() + shown.payload.size();
  shown.name = {};
  shown.payload = {};
}

void OptimisticDelivery::spread(Instant now, Bytes message) {
  const std::size_t bytes = options_.copies * message.size();
  if (budget_.allowance(now) < bytes) return;
  budget_.spend(bytes);
  for (std::uint32_t i = 0; i < options_.copies; ++i) post_.send_to_random_peer(message);
}

void OptimisticDelivery::poll(Instant now) {
  if (now < next_due_) return;
  next_due_ = Instant::max();
  for (auto at = all_.begin(); at != all_.end();) {
    const auto& [topic, sender, hlc] = at->first;
    if (at->second.until > now) {
      next_due_ = std::min(next_due_, at->second.until);
      ++at;
      continue;
    }
    if (at->second.open) annul(at->first, at->second);
    bytes_ -= size_of(topic, sender);
    at = all_.erase(at);
  }
  // Scan at most once a second, because each scan visits all entries.
  if (next_due_ != Instant::max()) next_due_ = std::max(next_due_, now + std::chrono::seconds(1));
}

}  // namespace starling::order
