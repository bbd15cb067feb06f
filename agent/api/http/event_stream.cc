#include "agent/api/http/event_stream.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/api/http/member_json.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t stream_piece_bytes = 64U << 10;

std::string event_line(const HandlerEvent& event) {
  std::string line = "{\"name\": ";
  append_json(line, event.name);
  line += fmt::format(", \"time\": {}, ", to_number(event.time));
  append_json_bytes(line, "payload", event.payload);
  if (event.position) {
    line += ", \"topic\": ";
    append_json(line, event.position->topic);
    line += ", \"order\": ";
    append_json(line, event.position->order);
    line += ", \"sender\": ";
    append_json(line, event.position->sender);
    line += fmt::format(", \"id\": \"{}\"", event.position->id);
  }
  return line + '}';
}

}  // namespace

void StreamOutput::append(std::string_view event, std::string_view data) {
  const bool was_empty = waiting_.empty();
  waiting_.append("event: ").append(event).append("\ndata: ").append(data).append("\n\n");
  backlog_.resize(buffered());
  if (was_empty) wake();
}

void StreamOutput::send(std::string_view event, std::string_view data) {
  if (overflowed_) return;
  append(event, data);
  if (buffered() > waiting_bytes_max + event_bytes_) end_with_reload();
}

void StreamOutput::send_event(const HandlerEvent& event) {
  if (overflowed_) return;
  if (limit_) backlog_.set_limit(limit_());
  if (backlog_.admits(event.payload.size())) return append_event(event);
  ++backlogs_.missed_by_clients;
  missed_.add(event);
  report_missed();
}

void StreamOutput::append_event(const HandlerEvent& event) {
  const std::size_t before = buffered();
  if (event.kind == HandlerEvent::Kind::gap) {
    append("gap", fmt::format(R"({{"sender": {}, "count": {}, "type": "{}"}})",
                              json_quote(event.name), event.missed, event.missed_kind_text()));
  } else {
    append(event.kind == HandlerEvent::Kind::query ? "query" : "event", event_line(event));
  }
  event_bytes_ += buffered() - before;
}

void StreamOutput::report_missed() {
  if (!overflowed_ && backlog_.recovers())
    missed_.take([this](const HandlerEvent& gap) { append_event(gap); });
}

// Events are taken in pieces, so that the backlog counts them until the server needs them.
void StreamOutput::take(std::string& chunk) {
  const bool whole = overflowed_ || event_bytes_ == 0;
  chunk.assign(waiting_, taken_, whole ? std::string::npos : stream_piece_bytes);
  taken_ += chunk.size();
  if (buffered() == 0) {
    waiting_.clear();
    taken_ = 0;
    if (waiting_.capacity() > 2 * waiting_bytes_max) waiting_.shrink_to_fit();
  } else if (taken_ > buffered() + 1) {
    // One byte stays, so that a nonzero taken_ still shows that an event may be incomplete.
    waiting_.erase(0, std::exchange(taken_, 1) - 1);
  }
  event_bytes_ = std::min(event_bytes_, buffered());
  backlog_.resize(buffered());
  report_missed();
}

void StreamOutput::end_with_reload() {
  if (std::exchange(overflowed_, true)) return;
  // The rest of an event that the server has begun to send must stay.
  waiting_.resize(taken_ == 0 ? 0 : waiting_.find("\n\n", taken_ - 1) + 2);
  waiting_ += EventStreams::reload;
  waiting_.shrink_to_fit();
  backlog_.resize(buffered());
  wake();
}

void StreamOutput::comment() {
  if (!overflowed_ && waiting_.empty()) waiting_ = ":\n\n";
  wake();
}

void StreamOutput::wake() {
  if (wake_) wake_();
}

class EventStreams::Stream : public HttpBody {
 public:
  Stream(std::shared_ptr<std::map<const void*, StreamOutput*>> open, BacklogPool& backlogs)
      : out(backlogs), open_(std::move(open)) {
    open_->emplace(this, &out);
    out.limit_ = [this] {
      std::size_t others = 0;
      for (const auto& [key, each] : *open_) others += key == this ? 0 : each->buffered();
      return std::max(event_bytes_max / open_->size(),
                      event_bytes_max - std::min(others, event_bytes_max));
    };
  }
  ~Stream() override { open_->erase(this); }
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  Then read(std::string& chunk) override {
    while (out.open() && out.waiting_.empty() && initial_topic_ < topics.size()) {
      if (topics[initial_topic_]->send_initial_batch()) break;
      ++initial_topic_;
    }
    out.take(chunk);
    if (!out.open()) return Then::end;
    return initial_topic_ < topics.size() || out.buffered() > 0 ? Then::more : Then::wait;
  }
  void on_wake(std::function<void()> wake) override { out.wake_ = std::move(wake); }

  StreamOutput out;
  std::vector<std::unique_ptr<StreamTopic>> topics;  // hold references to `out`

 private:
  const std::shared_ptr<std::map<const void*, StreamOutput*>> open_;
  std::size_t initial_topic_ = 0;  // index of the topic that is sending its initial state
};

std::size_t EventStreams::streams() const {
  return open_->size();
}

void EventStreams::open(const HttpRequest& request, const HttpDone& done) {
  if (open_->size() >= streams_max) return done(http_busy("too many open streams"));
  auto stream = std::make_unique<Stream>(open_, backlogs_);
  std::set<std::string> named;
  for (const std::string& name : split(request.argument("topics"), ',')) {
    if (!named.insert(name).second)
      continue;  // skip duplicates: one request could otherwise create thousands of topics
    const auto make = topics_.find(name);
    if (make == topics_.end()) {
      std::string known;
      for (const auto& [topic, maker] : topics_) known += (known.empty() ? "" : ", ") + topic;
      return done(http_error(
          400, "unknown topic '" + name + "': expected a comma-separated list of " + known));
    }
    auto topic = make->second(request, stream->out);
    if (!topic) return done(http_error(400, topic.error()));
    stream->topics.push_back(std::move(*topic));
  }
  if (comment_timer_ == 0) {
    comment_timer_ = loop_.after(comment_interval, [this] { comment_all(); });
  }
  done({.body = std::string(preamble), .type = content_type, .rest = std::move(stream)});
}

void EventStreams::comment_all() {
  comment_timer_ = 0;
  for (const auto& [stream, out] : *open_) out->comment();
  if (!open_->empty()) comment_timer_ = loop_.after(comment_interval, [this] { comment_all(); });
}

}  // namespace starling::agent
