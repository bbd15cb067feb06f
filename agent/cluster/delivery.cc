#include "agent/cluster/delivery.h"

#include <algorithm>
#include <chrono>

#include "agent/base/go_text.h"
#include "agent/cluster/command_error.h"
#include "core/serf/event_limits.h"

namespace starling::agent {
namespace {

std::size_t bytes_of(const HandlerEvent& event) {
  return sizeof event + event.name.size() + event.payload.size() + event.position->topic.size() +
         event.position->sender.size();
}

// How long `time` order holds an event back, so that earlier events can still arrive by gossip or
// anti-entropy: 1.4 s on a LAN.
Duration gossip_time(const Config& config) {
  return 7 * SwimOptions::of(*profile_from(config.profile)).gossip_interval;
}

}  // namespace

Hlc wall_clock() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return Hlc{static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(now).count())};
}

Ordering::Ordering(Parts parts, std::uint16_t salt)
    : parts_(std::move(parts)),
      holdback_(
          {.gap_time = parts_.config.order_gap_time, .time_delay = gossip_time(parts_.config)},
          *this),
      stamper_(parts_.config.node_name, salt) {
  joined();
}

Ordering::~Ordering() {
  parts_.engine.loop().cancel(timer_);
}

void Ordering::joined() {
  holdback_.poll(EventLoop::now(), wall_clock());  // lets the queue detect later clock steps
  holdback_.joined(wall_clock());
}

std::string Ordering::too_large(const PublishRequest& request) const {
  const auto limit = static_cast<std::size_t>(parts_.config.user_event_size_limit);
  // The Lamport time is assigned later, so assume its longest encoding.
  const auto size_error = check_size({.name_bytes = request.name.size(),
                                      .payload_bytes = request.payload.value_or("").size(),
                                      .time = LamportTime{UINT64_MAX}},
                                     limit);
  if (!size_error) return "";
  const LimitText text = to_text(*size_error, limit);
  return std::string(text.before) + std::to_string(text.limit) + std::string(text.after);
}

void Ordering::publish(const PublishRequest& request, StopRule gossip, Backend::PublishDone done) {
  const auto order = parse_order(request.order);
  if (!order || *order == Order::none) {
    return done(
        {}, "unknown order " + go_quote(request.order) + ": must be fifo, causal, time or total");
  }
  CHECK(*order != Order::total);
  if (std::string size_error = too_large(request); !size_error.empty()) return done({}, size_error);
  if (only_verified(request.topic)) {
    return done({}, "topic " + go_quote(request.topic) +
                        " accepts only sequenced events (order_verified): send it in total order");
  }
  const auto stamp = stamper_.stamp(*order, request.topic, wall_clock(), holdback_);
  if (!stamp) return done({}, stamp.error());
  if (*order == Order::causal) warn_of_clock_skew(*stamp);
  send(*stamp, *order, request, gossip, std::move(done));
}

void Ordering::warn_of_clock_skew(const Stamp& stamp) const {
  Hlc ahead = stamp.hlc;
  for (const Dependency& seen : holdback_.frontier(stamp.topic, stamp.hlc)) {
    ahead = std::max(ahead, seen.hlc);
  }
  if (ahead == stamp.hlc) return;
  parts_.log.refused("order-clocks")
      .warn(
          "agent: Clock skew may violate causal order: ahead_id={} topic={} skew={}s sent_id={}; "
          "keep clocks within {} s of each other",
          to_number(ahead), go_quote(stamp.topic),
          (to_number(ahead) - to_number(stamp.hlc)) / 1'000'000, to_number(stamp.hlc),
          order::hlc_lead_max / 1'000'000);
}

void Ordering::publish_unordered(Hlc hlc, const PublishRequest& request, StopRule gossip,
                                 Backend::PublishDone done) {
  send(stamper_.unordered(request.topic, hlc), Order::total, request, gossip, std::move(done));
}

void Ordering::send(const Stamp& stamp, Order chain, const PublishRequest& request, StopRule gossip,
                    Backend::PublishDone done) {
  const std::string payload = request.payload.value_or("");
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  encode_stamp(stamp, out);
  const commands::UserEvent command{
      .name = request.name, .payload = as_bytes(payload), .gossip = gossip, .stamp = out.written()};
  const Published published{.id = to_number(stamp.hlc), .order = std::string(to_text(stamp.order))};
  parts_.engine.send(command, [this, published, topic = request.topic, chain,
                               done = std::move(done)](const events::Done& answer) {
    // Roll back the stamp, so that no member waits for an event that was never sent.
    if (answer.result != CommandResult::ok) stamper_.take_back(chain, topic, Hlc{published.id});
    done(published, command_error(answer, "timed out broadcasting event"));
  });
}

void Ordering::begins(std::string_view topic, Hlc there, Hlc last) {
  holdback_.begins(EventLoop::now(), wall_clock(), topic, there, last);
}

void Ordering::caught_up(std::string_view topic, Hlc until, Hlc last) {
  holdback_.lost(topic, until);
  holdback_.ends(topic, last);
  arm();
}

bool Ordering::only_verified(std::string_view topic) const {
  return std::ranges::find(parts_.config.order_verified, topic) !=
         parts_.config.order_verified.end();
}

// Returns whether the event may be delivered. A total order event needs a valid sequencer token,
// which only holders of a gossip key can create. An event with an invalid token is dropped and then
// fetched from the sequencer, because the token may come from a key that has since been removed.
bool Ordering::acceptable(const Stamp& stamp, const events::User& event) {
  const bool total = stamp.order == Order::total;
  const bool proven = total && total_.check && total_.check(stamp, event.name, event.payload);
  if (proven || (!total && !only_verified(stamp.topic))) return true;
  if (total) holdback_.hint_head(stamp.topic, stamp.hlc);
  parts_.log.refused("order-token")
      .warn("agent: Dropped ordered event: name={} topic={} reason={}", go_quote(event.name),
            go_quote(stamp.topic), total ? "invalid token" : "not sequenced");
  return false;
}

bool Ordering::take(const events::User& event) {
  const auto stamp = decode_stamp(event.stamp);
  if (!stamp) return false;
  const bool accepted = acceptable(*stamp, event);
  if (accepted)
    holdback_.take(EventLoop::now(), wall_clock(),
                   {.raw_stamp = event.stamp,
                    .stamp = *stamp,
                    .time = event.time,
                    .name = event.name,
                    .payload = event.payload,
                    .already_delivered = event.repeated});
  arm();
  if (total_.on_missing && !holdback_.missing().empty()) total_.on_missing();
  return true;
}

void Ordering::arm() {
  EventLoop& loop = parts_.engine.loop();
  loop.cancel(std::exchange(timer_, 0));
  const Instant due = holdback_.next_due();
  if (due == Instant::max()) return;
  timer_ = loop.at(due, [this] {
    timer_ = 0;
    holdback_.poll(EventLoop::now(), wall_clock());
    arm();
    if (total_.on_missing && !holdback_.missing().empty()) total_.on_missing();
  });
}

void Ordering::on_event(const order::OrderedEvent& event) {
  const bool was_tentative = total_.settle && total_.settle(event.stamp);
  HandlerEvent delivery;
  delivery.kind = HandlerEvent::Kind::user;
  delivery.name = event.name;
  delivery.time = event.time;
  delivery.payload = as_text(event.payload);
  delivery.position = EventPosition{
      .topic = std::string(event.stamp.topic),
      .order = std::string(to_text(event.stamp.order)),
      .sender = std::string(event.stamp.sender),
      .id = to_number(event.stamp.hlc),
      .tentative_id = was_tentative ? to_number(order::submitted_hlc(event.stamp)) : 0,
      .late = event.late,
      .already_delivered = event.already_delivered,
      .verified = event.stamp.order == Order::total};
  deliver(std::move(delivery));
}

void Ordering::on_gap(const order::Gap& gap) {
  parts_.log.refused("order-gap")
      .warn("agent: Ordered events lost: topic={} sender={} after={} before={}",
            go_quote(gap.topic), gap.sender.empty() ? std::string("any") : std::string(gap.sender),
            to_number(gap.after), to_number(gap.before));
  HandlerEvent delivery;
  delivery.kind = HandlerEvent::Kind::gap;
  delivery.position = EventPosition{.topic = std::string(gap.topic),
                                    .order = std::string(to_text(gap.order)),
                                    .sender = std::string(gap.sender),
                                    .id = to_number(gap.before),
                                    .after = to_number(gap.after)};
  deliver(std::move(delivery));
}

void Ordering::deliver(HandlerEvent event) {
  delivered_log_bytes_ += bytes_of(event);
  delivered_log_.push_back(event);
  while (delivered_log_bytes_ > log_bytes_max) {
    delivered_log_bytes_ -= bytes_of(delivered_log_.front());
    const std::uint64_t id = delivered_log_.front().position->id;
    if (id <= to_number(wall_clock())) forgotten_ = std::max(forgotten_, id);
    delivered_log_.pop_front();
  }
  parts_.sink(std::move(event));
}

// Returns the events delivered after the one with id `request.after`. If that event is not in the
// log, returns all events with greater ids, preceded by a gap if some may have been evicted.
std::vector<HandlerEvent> Ordering::lately(const FollowRequest& request) const {
  if (request.after == 0) return {};
  const auto last =
      std::ranges::find_if(delivered_log_.rbegin(), delivered_log_.rend(),
                           [&](const auto& event) { return event.position->id == request.after; });
  std::vector<HandlerEvent> all;
  const auto resumed = resumed_.find(request.topic);
  const std::uint64_t begin =
      std::max(forgotten_, resumed == resumed_.end() ? started_ : resumed->second);
  if (last == delivered_log_.rend() && request.after != FollowRequest::all &&
      request.after < begin) {
    HandlerEvent gap;
    gap.kind = HandlerEvent::Kind::gap;
    gap.position = EventPosition{.topic = request.topic, .id = begin + 1, .after = request.after};
    all.push_back(std::move(gap));
  }
  for (auto event = last == delivered_log_.rend() ? delivered_log_.begin() : last.base();
       event != delivered_log_.end(); ++event) {
    const bool matches = request.topic.empty() || event->position->topic == request.topic;
    if (matches && (last != delivered_log_.rend() || event->position->id > request.after)) {
      all.push_back(*event);
    }
  }
  return all;
}

void Ordering::topics(const TopicsRequest& request, Backend::ExplainDone done) {
  if (request.skip) {
    const auto missing = holdback_.missing();
    if (std::ranges::find(missing, *request.skip, &order::HoldbackQueue::Missing::topic) ==
        missing.end()) {
      return done({}, "no events are missing in total order topic " + go_quote(*request.skip));
    }
    holdback_.skip(*request.skip);
    arm();
  }
  Stats topics;
  for (const order::HoldbackQueue::TopicState& topic : holdback_.topics()) {
    topics[topic.topic] = {
        {"last", std::to_string(to_number(topic.last))},
        {"events", std::to_string(topic.delivered)},
        {"gaps", std::to_string(topic.gaps)},
        {"held_back", std::to_string(topic.held)},
        {"sequencer",
         total_.sequencer_of ? std::string(total_.sequencer_of(topic.topic)) : std::string()},
        {"waiting_for", topic.waits_for}};
  }
  done(topics, "");
}

}  // namespace starling::agent
