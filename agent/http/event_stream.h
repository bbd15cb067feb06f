// GET /v1/stream: news as server-sent events, for pages, `curl -N` and shell loops.
//
// A client names topics. For each of them it gets a StreamTopic of its own, which first tells what
// the client has to know to begin with, in portions and as fast as it reads, and then whatever
// happens, for as long as the client stays. So there is no gap between a list and its changes, and
// nobody's memory grows with the cluster. To add a topic: derive from StreamTopic, keep a seat with
// those who have the news (agent/base/callback_list.h), and name it in Doors.
//
// Bounds: streams_max clients; what waits for each of them. A client that does not keep up is not
// sent old news: everything that waits is dropped, an event `reload` says so, and the stream ends;
// whoever connects again reads the beginning again. There is no replay to get wrong. Control thread
// only.
#pragma once

#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "agent/http/exchange.h"
#include "agent/loop/event_loop.h"

namespace starling::agent {

// The way to one client.
class StreamOutput {
 public:
  static constexpr std::size_t waiting_bytes_max = std::size_t{1} << 20;

  // `data` is JSON, or another text without line breaks. Goes out soon; at any time.
  void send(std::string_view event, std::string_view data);
  // False: the client does not keep up. It gets a `reload`, and nothing more.
  bool open() const { return !overrun_; }
  // For who costs too much.
  void is_overloaded();

 private:
  friend class EventStreams;
  void comment();  // keeps proxies awake, and shows whether the client is still there
  void wake();

  std::string waiting_;
  bool overrun_ = false;
  std::function<void()> wake_;
};

// One topic of one client; made when it connects, gone when it has.
class StreamTopic {
 public:
  virtual ~StreamTopic() = default;
  // Sends a portion of what the client is to know first: some ten KiB, or the work of well below a
  // millisecond. Called when it has taken what was sent before. False: that was all.
  virtual bool begin_more() { return false; }
};

class EventStreams {
 public:
  static constexpr std::size_t streams_max = 16;
  static constexpr Duration comment_interval = std::chrono::seconds(15);

  explicit EventStreams(EventLoop& loop) : loop_(loop) {}
  ~EventStreams() { loop_.cancel(comment_timer_); }
  EventStreams(const EventStreams&) = delete;
  EventStreams& operator=(const EventStreams&) = delete;

  // `request` has what stands behind '?', for filters; it is not there later. `out` outlives the
  // topic. The error is the client's mistake.
  using MakeTopic = std::function<std::expected<std::unique_ptr<StreamTopic>, std::string>(
      const HttpRequest& request, StreamOutput& out)>;
  void add(std::string_view topic, MakeTopic make) { topics_.emplace(topic, std::move(make)); }

  // The handler of GET /v1/stream.
  void open(const HttpRequest& request, const HttpDone& done);
  std::size_t streams() const;

 private:
  class Stream;
  void comment_all();

  EventLoop& loop_;
  std::map<std::string, MakeTopic, std::less<>> topics_;
  // Shared with the streams, which the server may hold for longer.
  std::shared_ptr<std::map<const void*, StreamOutput*>> open_ =
      std::make_shared<std::map<const void*, StreamOutput*>>();
  EventLoop::TimerId comment_timer_ = 0;
};

}  // namespace starling::agent
