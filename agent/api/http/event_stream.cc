#include "agent/api/http/event_stream.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t stream_piece_bytes = 64U << 10;

}  // namespace

void StreamOutput::append(std::string_view event, std::string_view data) {
  const bool was_empty = waiting_.empty();
  waiting_.append("event: ").append(event).append("\ndata: ").append(data).append("\n\n");
  if (was_empty) wake();
}

void StreamOutput::send(std::string_view event, std::string_view data) {
  if (overflowed_) return;
  append(event, data);
  if (buffered() > waiting_bytes_max + user_bytes_) end_with_reload();
}

bool StreamOutput::admit_user_event(std::size_t bytes) {
  if (overflowed_) return false;
  if (consumer_.admits(buffered(), bytes)) return true;
  consumer_.missed();
  ++missed_;
  return false;
}

void StreamOutput::send_user_event(std::string_view data) {
  const std::size_t before = buffered();
  append("event", data);
  user_bytes_ += buffered() - before;
  consumer_.added(buffered(), buffered() - before);
}

void StreamOutput::send_gap(std::string_view sender, std::uint64_t count) {
  if (overflowed_) return;
  if (!consumer_.admits(buffered(), 0)) {
    missed_ += count;
    return;
  }
  const std::size_t before = buffered();
  append("gap",
         "{\"sender\": " + json_quote(sender) + ", \"count\": " + std::to_string(count) + "}");
  user_bytes_ += buffered() - before;
}

// Long output is taken in pieces, so that Backpressure sees a slow client's progress.
void StreamOutput::take(std::string& chunk) {
  const bool whole = overflowed_ || user_bytes_ == 0;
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
  user_bytes_ = std::min(user_bytes_, buffered());
  if (consumer_.sent(buffered()) && missed_ > 0) send_gap("", std::exchange(missed_, 0));
}

void StreamOutput::end_with_reload() {
  if (std::exchange(overflowed_, true)) return;
  // The rest of an event that the server has begun to send must stay.
  waiting_.resize(taken_ == 0 ? 0 : waiting_.find("\n\n", taken_ - 1) + 2);
  waiting_ += "event: reload\ndata: {}\n\n";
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
  Stream(std::shared_ptr<std::map<const void*, StreamOutput*>> open, Backpressure& backpressure)
      : out(backpressure), open_(std::move(open)) {
    open_->emplace(this, &out);
    share_buffer_space();
  }
  ~Stream() override {
    open_->erase(this);
    share_buffer_space();
  }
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
  void share_buffer_space() {
    for (const auto& [stream, output] : *open_) {
      output->consumer_.set_limit(
          std::min(Backpressure::overflow_bytes, user_event_bytes_max / open_->size()));
    }
  }

  const std::shared_ptr<std::map<const void*, StreamOutput*>> open_;
  std::size_t initial_topic_ = 0;  // index of the topic that is sending its initial state
};

std::size_t EventStreams::streams() const {
  return open_->size();
}

void EventStreams::open(const HttpRequest& request, const HttpDone& done) {
  if (open_->size() >= streams_max) return done(http_busy("too many open streams"));
  auto stream = std::make_unique<Stream>(open_, backpressure_);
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
