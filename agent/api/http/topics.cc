#include "agent/api/http/topics.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/api/http/member_cursor.h"
#include "agent/api/http/member_json.h"

namespace starling::agent {
namespace {

constexpr std::size_t listed_bytes_max = 16 * 1024;
// A stream's time budget for filter matching: this allowance plus 1% of the time it has been open.
constexpr Duration filter_time_allowance = std::chrono::milliseconds(50);
constexpr int filter_time_divisor = 100;

// A topic without initial state. It only holds a subscription.
class LiveTopic : public StreamTopic {
 public:
  explicit LiveTopic(CallbackHandle subscription) : subscription_(std::move(subscription)) {}

 private:
  CallbackHandle subscription_;
};

// Sends member counts by status: immediately, then once per second if they have changed.
class CountsTopic : public StreamTopic {
 public:
  CountsTopic(StatsHistory& readings, StreamOutput& out)
      : out_(out),
        subscription_(
            readings.updates().add([this](const auto& reading) { send_update(reading); })) {
    if (readings.last()) send_update(*readings.last());
  }

 private:
  void send_update(const StatsHistory::Reading& reading) {
    const starling::Stats& stats = reading.stats;
    std::string counts = fmt::format(
        "{{\"alive\": {}, \"leaving\": {}, \"left\": {}, \"failed\": {}, \"suspicions\": {}}}",
        stats.members_alive - stats.members_leaving, stats.members_leaving, stats.members_left,
        stats.members_failed, stats.suspicions);
    if (counts == last_sent_) return;
    out_.send("counts", counts);
    last_sent_ = std::move(counts);
  }

  StreamOutput& out_;
  std::string last_sent_;
  CallbackHandle subscription_;
};

// Sends member changes, preceded by all matching members if &list=true. A change that makes a
// member stop matching is also sent; otherwise a client that filters on status=alive would never
// see a failure. The topic therefore keeps one bit per row that records whether the row matches.
class MembersTopic : public StreamTopic {
 public:
  MembersTopic(MemberCursor cursor, bool list, MembersMirror& members, StreamOutput& out)
      : cursor_(std::move(cursor)),
        listing_(list),
        members_(members),
        out_(out),
        subscription_(members.changes().add([this](const auto& change) { send_update(change); })) {}

  bool send_initial_batch() override {
    std::size_t bytes = 0;
    const bool more = cursor_.visit_batch([&](const MemberView& member) {
      remember(members_.row_of(member.name).value(), true);
      if (!listing_) return true;
      line_.clear();
      append_json(line_, member);
      out_.send("member", line_);
      bytes += line_.size();
      return bytes < listed_bytes_max;
    });
    if (more) return true;
    if (listing_) out_.send("listed", "{}");
    return false;
  }

 private:
  void send_update(const MembersMirror::Change& change) {
    if (!out_.open()) return;
    const events::Member& event = change.event;
    // Build the view from the event, because a reaped member no longer has a row.
    const MemberInfo info = member_of(event);
    const std::string tags = encode_tags(info.tags);
    const MemberView member{.name = event.name,
                            .endpoint = event.endpoint,
                            .status = event.status,
                            .versions = event.versions,
                            .tags = tags};
    const bool matches = accepts(member);
    const bool matched = change.row < matching_.size() && matching_[change.row];
    remember(change.row, matches && event.change != MemberEventKind::reap);
    if (!matches && !matched) return;
    // The status can change without a Serf member event; that is reported as "status".
    std::string_view what = event.change ? to_text(*event.change) : "member-status";
    what.remove_prefix(std::string_view("member-").size());
    line_ = fmt::format("{{\"change\": \"{}\", \"member\": ", what);
    append_json(line_, member);
    line_ += matches ? "}" : ", \"matches\": false}";
    out_.send("change", line_);
  }

  void remember(std::uint32_t row, bool matches) {
    if (row >= matching_.size()) matching_.resize(std::size_t{row} + 1);
    matching_[row] = matches;
  }

  // Enforces the time budget: one match may take milliseconds, and many members may change at once.
  bool accepts(const MemberView& member) {
    const Instant start = EventLoop::now();
    const bool accepted = cursor_.accepts(member);
    const Instant end = EventLoop::now();
    filter_time_ += end - start;
    if (filter_time_ > filter_time_allowance + (end - opened_) / filter_time_divisor)
      out_.end_with_reload();
    return accepted && out_.open();
  }

  MemberCursor cursor_;
  const Instant opened_ = EventLoop::now();
  Duration filter_time_{};
  const bool listing_;
  std::vector<bool> matching_;
  MembersMirror& members_;
  StreamOutput& out_;
  std::string line_;
  CallbackHandle subscription_;
};

class StatsTopic : public StreamTopic {
 public:
  StatsTopic(const TopicSources& sources, StreamOutput& out)
      : pages_(sources.pages),
        out_(out),
        subscription_(sources.readings.updates().add([this](const auto&) { send_update(); })) {
    send_update();
  }

 private:
  void send_update() {
    if (!out_.open()) return;
    // The callback may run after the client has disconnected.
    pages_.stats([this, weak = std::weak_ptr(alive_)](const std::string& json) {
      if (!weak.expired()) out_.send("stats", json);
    });
  }

  const AgentPages& pages_;
  StreamOutput& out_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  CallbackHandle subscription_;
};

// Returns a prefix of at most `bytes_max` bytes that does not end within a UTF-8 character.
std::string_view preview_of(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  constexpr std::size_t continuation_bytes_max = 3;
  std::size_t size = bytes_max;
  while (size + continuation_bytes_max > bytes_max && (text[size] & 0xc0) == 0x80) --size;
  return text.substr(0, size);
}

// Sends a sample of the user events and queries to a monitoring client, and counts the others. Its
// output is bounded at any event size and rate.
class PreviewsTopic : public StreamTopic {
 public:
  PreviewsTopic(const TopicSources& sources, StreamOutput& out)
      : out_(out),
        events_(sources.events.add([this](const HandlerEvent& event) { send_preview(event); })),
        seconds_(sources.readings.updates().add([this](const auto&) { begin_second(); })) {}

 private:
  // One line of text, and more lines than a person can read.
  static constexpr std::size_t text_bytes_max = 80, per_second_max = 20;
  // Far below StreamOutput::waiting_bytes_max, so that previews do not end the stream.
  static constexpr std::size_t buffered_bytes_max = 64U << 10;

  bool lags() const { return out_.buffered() >= buffered_bytes_max; }

  void send_preview(const HandlerEvent& event) {
    const bool is_query = event.kind == HandlerEvent::Kind::query;
    if (!is_query && event.kind != HandlerEvent::Kind::user) return;
    if (event.position && event.position->already_delivered) return;
    if (omitted_ > 0 || sent_ == per_second_max || lags()) {
      ++omitted_;
      return;
    }
    ++sent_;
    std::string line = fmt::format("{{\"kind\": \"{}\", \"name\": ", is_query ? "query" : "event");
    append_json(line, preview_of(event.name, text_bytes_max));
    line += fmt::format(", \"bytes\": {}, ", event.payload.size());
    append_json_bytes(line, "payload", preview_of(event.payload, text_bytes_max));
    out_.send("preview", line + '}');
  }

  void begin_second() {
    sent_ = 0;
    if (omitted_ == 0 || lags()) return;
    out_.send("preview-gap", fmt::format("{{\"count\": {}}}", std::exchange(omitted_, 0)));
  }

  StreamOutput& out_;
  std::size_t sent_ = 0;       // in this second
  std::uint64_t omitted_ = 0;  // since the last gap
  CallbackHandle events_, seconds_;
};

void send_user_event_or_gap(const HandlerEvent& event, StreamOutput& out) {
  // This event was sent earlier, when its order was not yet known.
  if (event.position && event.position->already_delivered) return;
  if (event.kind == HandlerEvent::Kind::user || event.missed > 0) out.send_event(event);
}

void send_query_event(const HandlerEvent& event, StreamOutput& out) {
  if (event.kind == HandlerEvent::Kind::query) out.send_event(event);
}

EventStreams::MakeTopic events_topic(CallbackList<const HandlerEvent&>& events,
                                     void (*send)(const HandlerEvent&, StreamOutput&)) {
  return [&events, send](const HttpRequest&, StreamOutput& out) {
    return std::make_unique<LiveTopic>(
        events.add([&out, send](const HandlerEvent& event) { send(event, out); }));
  };
}

}  // namespace

void add_topics(EventStreams& streams, const TopicSources& sources) {
  streams.add("counts", [sources](const HttpRequest&, StreamOutput& out) {
    return std::make_unique<CountsTopic>(sources.readings, out);
  });
  streams.add(
      "members",
      [sources](const HttpRequest& request,
                StreamOutput& out) -> std::expected<std::unique_ptr<StreamTopic>, std::string> {
        auto cursor = MemberCursor::from(request, sources.members);
        if (!cursor) return std::unexpected(cursor.error());
        return std::make_unique<MembersTopic>(
            std::move(*cursor), request.argument("list") == "true", sources.members, out);
      });
  streams.add("events", events_topic(sources.events, send_user_event_or_gap));
  streams.add("queries", events_topic(sources.events, send_query_event));
  streams.add("previews", [sources](const HttpRequest&, StreamOutput& out) {
    return std::make_unique<PreviewsTopic>(sources, out);
  });
  streams.add("suspicions", [sources](const HttpRequest&, StreamOutput& out) {
    return std::make_unique<LiveTopic>(
        sources.accusations.changes().add([sources, &out](const Accusations::Change& change) {
          std::string line = fmt::format("{{\"change\": \"{}\", \"name\": ", change.what);
          append_json(line, change.name);
          if (const auto row = sources.members.row_of(change.name)) {
            line += fmt::format(", \"row\": {}", *row);
          }
          line += ", \"by\": ";
          append_json(line, change.by);
          out.send("suspicion", line + '}');
        }));
  });
  streams.add("stats", [sources](const HttpRequest&, StreamOutput& out) {
    return std::make_unique<StatsTopic>(sources, out);
  });
}

}  // namespace starling::agent
