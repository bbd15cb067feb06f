#include "order/publisher.h"

#include <algorithm>
#include <utility>

#include "wire/base/check.h"

namespace starling::order {

namespace {

// Redirects can form a loop, so only this many are followed without delay.
constexpr std::uint32_t redirections_max = 3;

constexpr std::string_view no_sequencer_error =
    "no sequencer is known for this topic: start an agent with -sequencer all -journal DIRECTORY";
constexpr std::string_view sequencer_timeout_error = "timed out waiting for the sequencer";

}  // namespace

Publisher::Publisher(Options options, DirectSender& post, Delegate& delegate)
    : options_(std::move(options)), post_(&post), delegate_(&delegate) {
  CHECK(options_.self.size() <= UINT8_MAX);
}

std::expected<void, std::string_view> Publisher::publish(Instant now, const Publication& event) {
  if (event.topic.size() > topic_bytes_max) return std::unexpected("topic name is too long");
  if (event.name.size() + event.payload.size() > submitted_bytes_max(event.topic, options_.self)) {
    return std::unexpected(to_text(Refusal::too_large));
  }
  if (waiting_bytes_ >= options_.waiting_bytes_max) {
    return std::unexpected("too many events are waiting for the sequencer");
  }
  auto found = lines_.find(event.topic);
  if (found == lines_.end()) {
    if (lines_.size() >= options_.topics_max) {
      return std::unexpected("too many topics have events waiting for a sequencer");
    }
    found = lines_.emplace(event.topic, Line{}).first;
  }
  Line& line = found->second;
  CHECK(event.hlc > (line.events.empty() ? Hlc{} : line.events.back().hlc));
  const Waiting& waiting =
      line.events.emplace_back(Waiting{.token = event.token,
                                       .hlc = event.hlc,
                                       .deadline = now + event.timeout,
                                       .coalesce = event.coalesce,
                                       .name = std::string(event.name),
                                       .payload = {event.payload.begin(), event.payload.end()}});
  line.next_deadline = std::min(line.next_deadline, waiting.deadline);
  waiting_bytes_ += waiting.bytes();
  return {};
}

bool Publisher::on_direct_message(Instant now, Bytes message) {
  const auto read = decode_order_message(message);
  if (!read) return false;
  if (const auto* const accepted = std::get_if<Accepted>(&*read)) {
    on_accepted(now, *accepted);
  } else if (const auto* const refused = std::get_if<Refused>(&*read);
             refused != nullptr && refused->submitted != Hlc{}) {
    on_refused(now, *refused);
  } else {
    return false;
  }
  report_outcomes();
  return true;
}

void Publisher::on_accepted(Instant now, const Accepted& message) {
  const auto found = lines_.find(message.topic);
  if (found == lines_.end()) return;
  Line& line = found->second;
  for (const AcceptedEvent& accepted : message.events) {
    const auto event = std::ranges::lower_bound(line.events, accepted.submitted, {}, &Waiting::hlc);
    if (event == line.events.end() || event->hlc != accepted.submitted) continue;
    outcomes_.push_back({.event = take(line, event), .topic = found->first, .accepted = accepted});
    line.redirections = 0;
  }
  line.unanswered = 0;
  line.refusal.reset();
  if (line.events.empty()) {
    lines_.erase(found);
  } else if (line.events.front().hlc > line.in_flight) {
    line.next_send = now;  // the last datagram is fully acknowledged
  }
}

void Publisher::on_refused(Instant now, const Refused& message) {
  const auto found = lines_.find(message.topic);
  if (found == lines_.end()) return;
  Line& line = found->second;
  const auto event = std::ranges::lower_bound(line.events, message.submitted, {}, &Waiting::hlc);
  // A stale response.
  if (event == line.events.end() || event->hlc != message.submitted) return;
  line.unanswered = 0;
  line.refusal = message.why;
  if (is_final(message.why)) {
    // A `forgotten` event may have been sequenced, and the response lost.
    const bool never = message.why == Refusal::too_large;
    outcomes_.push_back({.event = take(line, event),
                         .topic = found->first,
                         .failure = never ? Failure::refused : Failure::unknown,
                         .why = to_text(message.why)});
    line.next_send = now;
    if (line.events.empty()) lines_.erase(found);
    return;
  }
  // For other reasons, retry the same member later.
  if (message.why != Refusal::elsewhere && message.why != Refusal::failed) return;
  line.redirected = message.sequencer;
  if (line.redirected.empty()) ++line.attempt;
  if (line.redirections++ < redirections_max) line.next_send = now;
}

void Publisher::poll(Instant now) {
  for (auto at = lines_.begin(); at != lines_.end();) {
    auto& [topic, line] = *at;
    if (line.next_deadline <= now) expire(now, topic, line);
    if (line.events.empty()) {
      at = lines_.erase(at);
      continue;
    }
    if (line.next_send <= now) send(now, topic, line);
    ++at;
  }
  report_outcomes();
}

Instant Publisher::next_due() const {
  Instant due = Instant::max();
  for (const auto& [topic, line] : lines_)
    due = std::min({due, line.next_send, line.next_deadline});
  return due;
}

void Publisher::send(Instant now, const std::string& topic, Line& line) {
  line.next_send = now + options_.repeat;
  if (line.unanswered >= options_.repeats_max) {
    line.unanswered = 0;
    line.redirected.clear();
    ++line.attempt;
  }
  const std::string_view sequencer =
      line.redirected.empty() ? delegate_->sequencer_of(topic, line.attempt) : line.redirected;
  if (sequencer.empty()) return;

  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  begin_submission(topic, options_.self, out);
  // The response must also fit in a message and must not be longer than the request.
  std::size_t answer = out.size();
  for (Waiting& event : line.events) {
    if (answer + accepted_bytes_max > direct_message_bytes_max ||
        !put(SubmittedEvent{.hlc = event.hlc,
                            .name = event.name,
                            .payload = event.payload,
                            .coalesce = event.coalesce},
             out)) {
      break;
    }
    answer += accepted_bytes_max;
    event.sent = true;
    line.in_flight = event.hlc;
  }
  pad_to(answer, out);
  ++line.unanswered;
  post_->send(sequencer, out.written());
}

void Publisher::expire(Instant now, const std::string& topic, Line& line) {
  line.next_deadline = Instant::max();
  for (auto event = line.events.begin(); event != line.events.end();) {
    if (event->deadline > now) {
      line.next_deadline = std::min(line.next_deadline, event->deadline);
      ++event;
      continue;
    }
    const bool sent = event->sent;
    const auto index = event - line.events.begin();
    outcomes_.push_back({.event = take(line, event),
                         .topic = topic,
                         .failure = sent ? Failure::unknown : Failure::refused,
                         .why = line.refusal ? to_text(*line.refusal)
                                : sent       ? sequencer_timeout_error
                                             : no_sequencer_error});
    event = line.events.begin() + index;
  }
}

Publisher::Waiting Publisher::take(Line& line, std::deque<Waiting>::iterator event) {
  Waiting taken = std::move(*event);
  line.events.erase(event);
  waiting_bytes_ -= taken.bytes();
  return taken;
}

void Publisher::report_outcomes() {
  for (const Outcome& outcome : std::exchange(outcomes_, {})) {
    const Waiting& event = outcome.event;
    if (outcome.failure) {
      delegate_->on_failure(event.token, *outcome.failure, outcome.why);
      continue;
    }
    std::array<std::byte, stamp_bytes_max> buffer;
    Writer stamp(buffer);
    encode_stamp({.order = Order::total,
                  .topic = outcome.topic,
                  .sender = options_.self,
                  .hlc = outcome.accepted.hlc,
                  .before = outcome.accepted.before,
                  .submitted = event.hlc,
                  .key = outcome.accepted.key,
                  .token = outcome.accepted.token},
                 stamp);
    delegate_->on_sequenced(event.token, {.name = event.name,
                                          .payload = event.payload,
                                          .stamp = stamp.written(),
                                          .coalesce = event.coalesce});
  }
}

}  // namespace starling::order
