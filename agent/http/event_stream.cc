#include "agent/http/event_stream.h"

#include <set>
#include <utility>
#include <vector>

#include "agent/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::string_view event_stream_type = "text/event-stream";
// The browser's reconnect delay in milliseconds. It gives a restarting agent time to come up.
constexpr std::string_view stream_preamble = "retry: 2000\n\n";

}  // namespace

void StreamOutput::send(std::string_view event, std::string_view data) {
  if (overflowed_) return;
  waiting_.append("event: ").append(event).append("\ndata: ").append(data).append("\n\n");
  if (waiting_.size() > waiting_bytes_max) return end_with_reload();
  wake();
}

void StreamOutput::end_with_reload() {
  overflowed_ = true;
  waiting_ = "event: reload\ndata: {}\n\n";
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
  explicit Stream(std::shared_ptr<std::map<const void*, StreamOutput*>> open)
      : open_(std::move(open)) {
    open_->emplace(this, &out);
  }
  ~Stream() override { open_->erase(this); }
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  Then read(std::string& chunk) override {
    while (out.open() && out.waiting_.empty() && initial_topic_ < topics.size()) {
      if (topics[initial_topic_]->send_initial_batch()) break;
      ++initial_topic_;
    }
    std::swap(chunk, out.waiting_);
    if (!out.open()) return Then::end;
    return initial_topic_ < topics.size() ? Then::more : Then::wait;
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
  if (open_->size() >= streams_max) {
    HttpResponse busy = http_error(503, "too many open streams");
    busy.headers.emplace_back("Retry-After", "10");
    return done(std::move(busy));
  }
  auto stream = std::make_unique<Stream>(open_);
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
  done(
      {.body = std::string(stream_preamble), .type = event_stream_type, .rest = std::move(stream)});
}

void EventStreams::comment_all() {
  comment_timer_ = 0;
  for (const auto& [stream, out] : *open_) out->comment();
  if (!open_->empty()) comment_timer_ = loop_.after(comment_interval, [this] { comment_all(); });
}

}  // namespace starling::agent
