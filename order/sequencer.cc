#include "order/sequencer.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "order/hlc.h"
#include "wire/base/check.h"

namespace starling::order {

namespace {

// The datagrams per fetch response, and the rate limit for all fetch responses.
constexpr std::uint32_t response_messages_max = 16;
constexpr TokenBucket::Rate answer_rate{.bytes_per_second = 1'000'000,
                                        .burst = std::chrono::milliseconds(250)};

using DirectMessageBytes = std::array<std::byte, direct_message_bytes_max>;
using StampBytes = std::array<std::byte, stamp_bytes_max>;

StampedEvent stamped(const SequencedEvent& event, TokenKeys& keys, StampBytes& buffer) {
  Stamp stamp{.order = Order::total,
              .topic = event.topic,
              .sender = event.sender,
              .hlc = event.hlc,
              .before = event.before,
              .submitted = event.submitted};
  const Token token = keys.make(stamp, event.name, event.payload);
  stamp.key = token.key;
  stamp.token = token.view();
  Writer out(buffer);
  encode_stamp(stamp, out);
  return {.name = event.name,
          .payload = event.payload,
          .stamp = out.written(),
          .coalesce = event.coalesce};
}

// Decodes a message that has already been validated.
Submission submission_of(Bytes message) {
  const auto read = decode_order_message(message);
  CHECK(read.has_value());
  return std::get<Submission>(*read);
}

// The state of topics and senders while a batch is being built.
class Draft {
 public:
  explicit Draft(const Archive& archive) : archive_(&archive), last_(archive.last()) {}

  // Whether to sequence an event. Returns false for a duplicate, and for an event that a later one
  // of its sender has overtaken. A timestamp at least hlc_lead_max behind the sender's last one
  // does not count as overtaken. It means that the last one came from a fast clock, before the
  // sender restarted, or from an impostor.
  bool is_new(std::string_view topic, std::string_view sender, Hlc hlc) {
    const auto [slot, fresh] = submitted_.try_emplace({topic, sender});
    Hlc& last = slot->second;
    if (fresh) last = archive_->last_submitted(topic, sender);
    if (last == Hlc{} || hlc <= last) {
      const bool late = last != Hlc{} && to_number(last) - to_number(hlc) < hlc_lead_max;
      if (late || hlc <= archive_->forgotten() || archive_->find(topic, sender, hlc) != nullptr ||
          taken_.contains({topic, sender, hlc})) {
        return false;
      }
    }
    last = std::max(last, hlc);
    taken_.emplace(topic, sender, hlc);
    return true;
  }
  // The last id in this topic.
  Hlc& last_of(std::string_view topic) {
    const auto [slot, fresh] = topics_.try_emplace(topic);
    if (fresh) {
      const Archive::Topic* const known = archive_->topic(topic);
      slot->second = known == nullptr ? Hlc{} : known->last;
    }
    return slot->second;
  }
  Hlc& last() { return last_; }

 private:
  const Archive* archive_;
  std::map<std::pair<std::string_view, std::string_view>, Hlc> submitted_;
  std::set<std::tuple<std::string_view, std::string_view, Hlc>> taken_;
  std::map<std::string_view, Hlc> topics_;
  Hlc last_;
};

}  // namespace

std::string_view to_text(Sequencer::State state) {
  switch (state) {
    case Sequencer::State::waiting:
      return "standby";
    case Sequencer::State::recovering:
      return "recovering";
    case Sequencer::State::serving:
      return "serving";
  }
  return "";
}

Sequencer::Sequencer(Options options, Journal& journal, DirectSender& post, Delegate& delegate,
                     TokenKeys& keys, Instant now)
    : options_(std::move(options)),
      journal_(&journal),
      post_(&post),
      delegate_(&delegate),
      keys_(&keys),
      archive_(options_.archive),
      answers_(answer_rate, now) {
  journal_->open(*this);
}

bool Sequencer::serves(std::string_view topic) const {
  return options_.topics.empty() ||
         std::ranges::any_of(options_.topics,
                             [&](const std::string& begin) { return topic.starts_with(begin); });
}

// ---- the journal --------------------------------------------------------------------------------

void Sequencer::on_open(std::vector<Journal::Content> kept) {
  opened_ = std::move(kept);
}
void Sequencer::on_waiting(std::string_view writer, std::string_view why) {
  waiting_changed_ = true;
  writer_ = writer;
  waiting_why_ = why;
}
void Sequencer::on_appended(Journal::Result result, std::string_view why) {
  appended_ = {.result = result, .why = std::string(why)};
}

// ---- submissions --------------------------------------------------------------------------------

bool Sequencer::on_direct_message(Instant now, const ReplyTo& requester, Bytes message) {
  const auto read = decode_order_message(message);
  if (!read) return false;
  if (const auto* const submission = std::get_if<Submission>(&*read)) {
    take_submission(requester, *submission, message);
  } else if (const auto* const after = std::get_if<FetchRequest>(&*read)) {
    respond_to_fetch(now, requester, *after, message.size());
  } else if (const auto* const heads = std::get_if<Heads>(&*read)) {
    // Later responses belong to this member's anti-entropy (order/anti_entropy.h).
    if (now <= heads_awaited_until_) take_heads(requester, *heads);
  } else {
    return false;
  }
  return true;
}

void Sequencer::take_submission(const ReplyTo& requester, const Submission& submission,
                                Bytes message) {
  if (submission.events.empty()) return;
  const auto refuse_it = [&](Hlc event, Refusal why) {
    refuse(requester, message.size(),
           {.topic = submission.topic,
            .submitted = event,
            .why = why,
            .sequencer = why == Refusal::elsewhere ? std::string_view(writer_) : ""});
  };
  const Hlc first = submission.events.begin()->hlc;
  if (!serves(submission.topic)) return refuse_it(first, Refusal::elsewhere);
  if (state_ != State::serving) return refuse_it(first, reason_);

  const std::size_t space = submitted_bytes_max(submission.topic, submission.sender);
  bool all_known = true;
  for (const SubmittedEvent& event : submission.events) {
    if (event.name.size() + event.payload.size() > space) {
      return refuse_it(event.hlc, Refusal::too_large);
    }
    all_known =
        all_known && archive_.find(submission.topic, submission.sender, event.hlc) != nullptr;
  }
  Received received{.requester = requester, .message = {message.begin(), message.end()}};
  if (all_known) return respond(received);
  if (waiting_bytes_ + received.bytes() > options_.waiting_bytes_max) {
    return refuse_it(first, Refusal::busy);
  }
  waiting_bytes_ += received.bytes();
  waiting_.push_back(std::move(received));
}

Hlc Sequencer::next_hlc(Hlc last, Hlc submitted) const {
  std::uint64_t hlc = std::max(to_number(clock_), to_number(last) + 1);
  // The id must exceed the sender's timestamp, unless that timestamp is implausibly far ahead.
  if (to_number(submitted) <= to_number(clock_) + hlc_lead_max) {
    hlc = std::max(hlc, to_number(submitted) + 1);
  }
  return Hlc{hlc};
}

void Sequencer::append_next() {
  buffer_.resize(batch_bytes_max);
  Writer out(buffer_);
  archive_.begin_batch(out);
  const std::size_t head = out.size();
  Draft draft(archive_);
  Hlc first{};
  for (std::uint32_t count = 0; !waiting_.empty() && count < batch_events_max &&
                                out.size() < head + batch_event_bytes_max;) {
    Received& received = in_flight_.emplace_back(std::move(waiting_.front()));
    waiting_.pop_front();
    waiting_bytes_ -= received.bytes();
    const Submission submission = submission_of(received.message);
    Hlc& last_of_topic = draft.last_of(submission.topic);
    for (const SubmittedEvent& event : submission.events) {
      if (!draft.is_new(submission.topic, submission.sender, event.hlc)) continue;
      const Hlc hlc = next_hlc(draft.last(), event.hlc);
      StampBytes buffer;
      Writer stamp(buffer);
      encode_stamp({.order = Order::total,
                    .topic = submission.topic,
                    .sender = submission.sender,
                    .hlc = hlc,
                    .before = last_of_topic,
                    .submitted = event.hlc},
                   stamp);
      put_item(StampedEvent{.name = event.name,
                            .payload = event.payload,
                            .stamp = stamp.written(),
                            .coalesce = event.coalesce},
               out);
      if (first == Hlc{}) first = hlc;
      draft.last() = last_of_topic = hlc;
      ++count;
    }
  }
  CHECK(out.ok());
  if (first == Hlc{}) {  // only duplicates
    for (const Received& received : std::exchange(in_flight_, {})) respond(received);
    return;
  }
  const Bytes written = out.written();
  batch_ = std::make_shared<const std::vector<std::byte>>(written.begin(), written.end());
  journal_->append(
      {.first = first, .last = draft.last(), .needed = archive_.needed(), .content = batch_});
}

void Sequencer::finish_batch(Instant now, const Appended& appended) {
  switch (appended.result) {
    case Journal::Result::durable: {
      const Hlc before = archive_.last();
      CHECK(archive_.add(std::exchange(batch_, nullptr)));
      behind_ = false;
      for (const Received& received : std::exchange(in_flight_, {})) respond(received);
      checks_.push_back(
          {.due = now + delegate_->spread_time(), .after = before, .until = archive_.last()});
      if (std::exchange(full_, false))
        delegate_->on_state(state_, "the journal has free space again");
      return;
    }
    case Journal::Result::full:
      reason_ = Refusal::full;
      batch_.reset();
      refuse_all(in_flight_);
      if (!std::exchange(full_, true)) delegate_->on_state(state_, appended.why);
      return;
    case Journal::Result::not_writer:
      close(Refusal::elsewhere, appended.why);
      break;
    case Journal::Result::failed:
      close(Refusal::failed, appended.why);
      break;
  }
  journal_->open(*this);
}

// ---- responses ----------------------------------------------------------------------------------

void Sequencer::respond(const Received& received) {
  const Submission submission = submission_of(received.message);
  std::size_t left = received.requester.proven ? SIZE_MAX : received.message.size();
  DirectMessageBytes buffer;
  Writer out(buffer);
  const auto send = [&](std::size_t head) {
    if (out.size() > head && out.size() <= left) {
      post_->reply(received.requester, out.written());
      left -= received.requester.proven ? 0 : out.size();
    }
    out.rewind(head);
  };
  begin_accepted(submission.topic, out);
  const std::size_t head = out.size();
  for (const SubmittedEvent& event : submission.events) {
    const SequencedEvent* const known =
        archive_.find(submission.topic, submission.sender, event.hlc);
    if (known == nullptr) {
      const std::size_t sent =
          refuse(received.requester, left,
                 {.topic = submission.topic, .submitted = event.hlc, .why = Refusal::forgotten});
      if (!received.requester.proven) left -= sent;
      continue;
    }
    const Token token = keys_->make({.order = Order::total,
                                     .topic = known->topic,
                                     .sender = known->sender,
                                     .hlc = known->hlc,
                                     .before = known->before,
                                     .submitted = known->submitted},
                                    known->name, known->payload);
    const AcceptedEvent accepted{.submitted = known->submitted,
                                 .hlc = known->hlc,
                                 .before = known->before,
                                 .key = token.key,
                                 .token = token.view()};
    const std::size_t before = out.size();
    if (put(accepted, out) && out.size() <= left) continue;
    // Continue in the next message.
    out.rewind(before);
    send(head);
    if (!put(accepted, out) || out.size() > left) return;
  }
  send(head);
}

std::size_t Sequencer::refuse(const ReplyTo& requester, std::size_t request_bytes,
                              const Refused& refused) {
  DirectMessageBytes buffer;
  Writer out(buffer);
  put_refused(refused, out);
  if (!requester.proven && out.size() > request_bytes) {
    out.rewind(0);
    put_refused({.topic = refused.topic, .submitted = refused.submitted, .why = refused.why}, out);
  }
  if (!requester.proven && out.size() > request_bytes) return 0;
  post_->reply(requester, out.written());
  return out.size();
}

void Sequencer::refuse_all(std::deque<Received>& all) {
  for (const Received& received : std::exchange(all, {})) {
    const Submission submission = submission_of(received.message);
    refuse(received.requester, received.message.size(),
           {.topic = submission.topic,
            .submitted = submission.events.begin()->hlc,
            .why = reason_,
            .sequencer = reason_ == Refusal::elsewhere ? std::string_view(writer_) : ""});
  }
}

void Sequencer::respond_to_fetch(Instant now, const ReplyTo& requester, const FetchRequest& request,
                                 std::size_t request_bytes) {
  const bool wants_clock = request.hlc == clock_request_hlc;
  if (!wants_clock) record_reached(request.topic, request.hlc);
  if (!serves(request.topic) || state_ != State::serving) {
    refuse(requester, request_bytes,
           {.topic = request.topic,
            .why = state_ == State::serving ? Refusal::elsewhere : reason_,
            .sequencer = writer_});
    return;
  }
  static const Archive::Topic nothing{};
  const Archive::Topic* const known = archive_.topic(request.topic);
  const Archive::Topic& topic = known == nullptr ? nothing : *known;
  if (wants_clock) return send_clock(now, requester, {.topic = request.topic, .last = topic.last});
  auto next = std::ranges::upper_bound(topic.events, request.hlc, {}, &SequencedEvent::hlc);
  const std::size_t space_needed = requester.proven
                                       ? direct_message_bytes_max
                                       : std::min(request_bytes, direct_message_bytes_max);
  Events events{.topic = request.topic, .after = request.hlc, .last = topic.last};
  for (std::uint32_t i = 0; i < (requester.proven ? response_messages_max : 1); ++i) {
    if (answers_.allowance(now) < space_needed) return;  // the member will retry
    DirectMessageBytes buffer;
    Writer out(MutableBytes(buffer).first(space_needed));
    begin_events(events, out);
    if (!out.ok()) return;
    events.until = events.after;
    while (next != topic.events.end()) {
      StampBytes stamp;
      if (!put(stamped(**next, *keys_, stamp), out)) break;
      events.until = (*next)->hlc;
      ++next;
    }
    // Once all retained events are included, the range extends to the head. Any other events in it
    // were evicted or were sequenced by another member.
    const bool all = next == topic.events.end();
    if (all && !behind_) events.until = std::max(events.after, topic.last);
    if (all && events.until == events.after && events.after < topic.last) return;
    const std::size_t size = out.size();
    out.rewind(0);
    begin_events(events, out);  // rewrite the header with the final range
    const Bytes message = Bytes(buffer).first(size);
    answers_.spend(size);
    post_->reply(requester, message);
    if (next == topic.events.end() || events.until == events.after) return;
    events.after = events.until;
  }
}

// Needs no size check: the response is never longer than the padded request.
void Sequencer::send_clock(Instant now, const ReplyTo& requester, Events answer) {
  const auto since_poll =
      std::max<std::int64_t>((now - polled_at_) / std::chrono::microseconds(1), 0);
  answer.after = answer.until = Hlc{to_number(clock_) + static_cast<std::uint64_t>(since_poll)};
  DirectMessageBytes buffer;
  Writer out(buffer);
  begin_events(answer, out);
  post_->reply(requester, out.written());
}

std::vector<std::pair<std::string, Hlc>> Sequencer::with_journal(
    std::vector<std::pair<std::string, Hlc>> heads) const {
  if (state_ != State::serving) return heads;
  std::map<std::string, Hlc> all(heads.begin(), heads.end());
  for (const auto& [name, topic] : archive_.topics()) all[name] = std::max(all[name], topic.last);
  return {all.begin(), all.end()};
}

// ---- time ---------------------------------------------------------------------------------------

void Sequencer::poll(Instant now, Hlc clock) {
  clock_ = clock;
  polled_at_ = now;
  if (started_ == Hlc{}) started_ = clock;
  if (const auto appended = std::exchange(appended_, std::nullopt)) finish_batch(now, *appended);
  if (std::exchange(waiting_changed_, false) && state_ == State::waiting) {
    reason_ = writer_.empty() ? Refusal::failed : Refusal::elsewhere;
    delegate_->on_state(state_,
                        writer_.empty() ? waiting_why_ : writer_ + " is the active sequencer");
  }
  if (const auto opened = std::exchange(opened_, std::nullopt)) open(now, *opened);
  if (state_ == State::recovering &&
      (now >= recovery_ends_ || recovered_by_.size() >= options_.asked)) {
    serve(now);
  }
  if (now >= next_heads_request()) request_heads(now);
  if (now >= competitor_.ask_next) query_competitor(now);
  if (now >= competitor_.silent_until) competitor_.silent_until = {};
  const bool sequences = state_ == State::serving && competitor_.silent_until == Instant{};
  while (sequences && !batch_ && !waiting_.empty()) append_next();
  check_spread(now);
}

Instant Sequencer::next_due() const {
  if (state_ == State::recovering) return std::min(recovery_ends_, next_heads_request());
  Instant due = competitor_.ask_next;
  if (!waiting_.empty() && competitor_.silent_until != Instant{}) {
    due = std::min(due, competitor_.silent_until);
  }
  return checks_.empty() ? due : std::min({due, checks_.front().due, next_heads_request()});
}

void Sequencer::check_spread(Instant now) {
  while (!checks_.empty() && checks_.front().due <= now) {
    const Check check = checks_.front();
    checks_.pop_front();
    archive_.visit(check.after, check.until, [&](const SequencedEvent& event) {
      if (delegate_->has(event.topic, event.hlc) || others_have(event)) return;
      StampBytes buffer;
      delegate_->gossip(stamped(event, *keys_, buffer));
    });
  }
}

}  // namespace starling::order
