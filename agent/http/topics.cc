#include "agent/http/topics.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/http/member_cursor.h"
#include "agent/http/member_json.h"

namespace starling::agent {
namespace {

constexpr std::size_t listed_bytes_max = 16 * 1024;
// For the expressions of a stream: so much, and a hundredth of the time that it is open.
constexpr Duration judging_time_max = std::chrono::milliseconds(50);
constexpr int judging_share = 100;

// A topic that has no beginning: its seat is all there is.
class News : public StreamTopic {
 public:
  explicit News(CallbackHandle seat) : seat_(std::move(seat)) {}

 private:
  CallbackHandle seat_;
};

// Members by status, once a second if something has changed, and at once.
class CountsTopic : public StreamTopic {
 public:
  CountsTopic(StatsHistory& readings, StreamOutput& out)
      : out_(out), seat_(readings.news().add([this](const auto& reading) { tell(reading); })) {
    if (readings.last()) tell(*readings.last());
  }

 private:
  void tell(const StatsHistory::Reading& reading) {
    const starling::Stats& stats = reading.stats;
    std::string counts = fmt::format(
        "{{\"alive\": {}, \"leaving\": {}, \"left\": {}, \"failed\": {}, \"suspicions\": {}}}",
        stats.members_alive - stats.members_leaving, stats.members_leaving, stats.members_left,
        stats.members_failed, stats.suspicions);
    if (counts == told_) return;
    out_.send("counts", counts);
    told_ = std::move(counts);
  }

  StreamOutput& out_;
  std::string told_;
  CallbackHandle seat_;
};

// Changes of members, and with &list=true everybody first. The change by which a member ceases to
// match is told as well, or who follows the living would never hear of a failure. So it remembers
// who matches: a bit for each row.
class MembersTopic : public StreamTopic {
 public:
  MembersTopic(MemberCursor wanted, bool list, MembersMirror& members, StreamOutput& out)
      : wanted_(std::move(wanted)),
        listing_(list),
        members_(members),
        out_(out),
        seat_(members.changes().add([this](const auto& change) { tell(change); })) {}

  bool begin_more() override {
    std::size_t bytes = 0;
    const bool more = wanted_.visit_portion([&](const MemberView& member) {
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
  void tell(const MembersMirror::Change& change) {
    if (!out_.open()) return;
    const events::Member& event = change.event;
    // Of a member that is forgotten the row is gone.
    const MemberInfo info = member_of(event);
    const std::string tags = encode_tags(info.tags);
    const MemberView member{.name = event.name,
                            .endpoint = event.endpoint,
                            .status = event.status,
                            .versions = event.versions,
                            .tags = tags};
    const bool matches = wants(member);
    const bool matched = change.row < matching_.size() && matching_[change.row];
    remember(change.row, matches && event.change != MemberEventKind::reap);
    if (!matches && !matched) return;
    // Without a change Serf's handlers are told nothing; the status may be new all the same.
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

  // An expression may take milliseconds for each member, and many members may change at a time.
  bool wants(const MemberView& member) {
    const Instant start = EventLoop::now();
    const bool wanted = wanted_.wants(member);
    const Instant end = EventLoop::now();
    judged_ += end - start;
    if (judged_ > judging_time_max + (end - opened_) / judging_share) out_.is_overloaded();
    return wanted && out_.open();
  }

  MemberCursor wanted_;
  const Instant opened_ = EventLoop::now();
  Duration judged_{};
  const bool listing_;
  std::vector<bool> matching_;
  MembersMirror& members_;
  StreamOutput& out_;
  std::string line_;
  CallbackHandle seat_;
};

class StatsTopic : public StreamTopic {
 public:
  StatsTopic(const TopicSources& sources, StreamOutput& out)
      : pages_(sources.pages),
        out_(out),
        seat_(sources.readings.news().add([this](const auto&) { tell(); })) {
    tell();
  }

 private:
  void tell() {
    if (!out_.open()) return;
    // The answer may come when the client has gone.
    pages_.stats([this, weak = std::weak_ptr(here_)](const std::string& json) {
      if (!weak.expired()) out_.send("stats", json);
    });
  }

  const AgentPages& pages_;
  StreamOutput& out_;
  const std::shared_ptr<bool> here_ = std::make_shared<bool>(true);
  CallbackHandle seat_;
};

std::string event_line(const HandlerEvent& event) {
  std::string line = "{\"name\": ";
  append_json(line, event.name);
  line += fmt::format(", \"time\": {}, \"payload\": ", to_number(event.time));
  append_json(line, event.payload);
  if (event.place) {
    line += ", \"topic\": ";
    append_json(line, event.place->topic);
    line += ", \"order\": ";
    append_json(line, event.place->order);
    line += ", \"sender\": ";
    append_json(line, event.place->sender);
    line += fmt::format(", \"id\": {}", event.place->id);
  }
  return line + '}';
}

EventStreams::MakeTopic events_topic(CallbackList<const HandlerEvent&>& events,
                                     HandlerEvent::Kind kind, std::string_view name) {
  return [&events, kind, name](const HttpRequest&, StreamOutput& out) {
    return std::make_unique<News>(events.add([&out, kind, name](const HandlerEvent& event) {
      if (event.place && event.place->told) return;  // it came without its place before
      if (event.kind == kind && out.open()) out.send(name, event_line(event));
    }));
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
        auto wanted = MemberCursor::from(request, sources.members);
        if (!wanted) return std::unexpected(wanted.error());
        return std::make_unique<MembersTopic>(
            std::move(*wanted), request.argument("list") == "true", sources.members, out);
      });
  streams.add("events", events_topic(sources.events, HandlerEvent::Kind::user, "event"));
  streams.add("queries", events_topic(sources.events, HandlerEvent::Kind::query, "query"));
  streams.add("suspicions", [sources](const HttpRequest&, StreamOutput& out) {
    return std::make_unique<News>(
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
