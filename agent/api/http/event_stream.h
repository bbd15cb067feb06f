// GET /v1/stream: server-sent events for web pages, `curl -N` and shell scripts.
//
// A client subscribes to topics and gets its own StreamTopic for each. A topic first sends its
// initial state, in batches and as fast as the client reads. It then sends changes until the client
// disconnects. There is no gap between the initial state and the changes, and buffers do not grow
// with the cluster. To add a topic, derive from StreamTopic, register a callback with the event
// source (node/member/base/callback_list.h), and add the topic in Servers.
//
// Bounds: streams_max clients, and waiting_bytes_max buffered for each. On overflow the buffer is
// dropped, the client receives a `reload` event, and the stream ends. A client that reconnects
// receives the initial state again; there is no replay. User events and queries do not count
// towards that bound. A Backlog limits them, and a `gap` event reports any that the client missed.
// A stream never slows the senders down. Control thread only.
#pragma once

#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "agent/api/http/exchange.h"
#include "agent/base/event_loop.h"
#include "agent/handlers/backlog.h"

namespace starling::agent {

// The output buffer of one client.
class StreamOutput {
 public:
  static constexpr std::size_t waiting_bytes_max = std::size_t{1} << 20;

  explicit StreamOutput(BacklogPool& backlogs) : backlogs_(backlogs) {}

  // Queues an event; may be called at any time. `data` is JSON or other text without line breaks.
  void send(std::string_view event, std::string_view data);
  // Queues a user event, a query or a gap, or counts it for a later gap.
  void send_event(const HandlerEvent& event);
  // Returns false once the client lags too far. It then receives only a final `reload` event.
  bool open() const { return !overflowed_; }
  // Returns the bytes that wait for the client.
  std::size_t buffered() const { return waiting_.size() - taken_; }
  // Drops the buffered events and ends the stream with a `reload` event. Use it when a client is
  // too slow or too expensive to serve.
  void end_with_reload();

 private:
  friend class EventStreams;
  void comment();  // keeps proxy connections open and detects a disconnected client
  void wake();

  void append(std::string_view event, std::string_view data);
  void append_event(const HandlerEvent& event);
  void report_missed();
  void take(std::string& chunk);

  BacklogPool& backlogs_;
  Backlog backlog_{backlogs_, "client=http", [this] { end_with_reload(); }};
  std::string waiting_;
  std::size_t taken_ = 0;        // bytes at the front of waiting_ that the server has read
  std::size_t event_bytes_ = 0;  // at least the buffered bytes that send_event() has added
  MissedCounts missed_;
  bool overflowed_ = false;
  std::function<void()> wake_;
  std::function<std::size_t()> limit_;  // if set, returns the current limit of the backlog
};

// One client's subscription to one topic. It exists for the duration of the connection.
class StreamTopic {
 public:
  virtual ~StreamTopic() = default;
  // Sends the next batch of the initial state: tens of KiB, or well under a millisecond of work.
  // Called when the client has consumed the previous batch. Returns false after the last batch.
  virtual bool send_initial_batch() { return false; }
};

class EventStreams {
 public:
  static constexpr std::size_t streams_max = 16;
  static constexpr Duration comment_interval = std::chrono::seconds(15);
  static constexpr std::string_view content_type = "text/event-stream";
  // The browser's reconnect delay in milliseconds. It gives a restarting agent time to come up.
  static constexpr std::string_view preamble = "retry: 2000\n\n";
  static constexpr std::string_view reload = "event: reload\ndata: {}\n\n";

  // For all streams, because readers may need no token. A stream may use what the others leave,
  // and at least an equal share.
  static constexpr std::size_t event_bytes_max = 16U << 20;

  EventStreams(EventLoop& loop, BacklogPool& backlogs) : loop_(loop), backlogs_(backlogs) {}
  ~EventStreams() { loop_.cancel(comment_timer_); }
  EventStreams(const EventStreams&) = delete;
  EventStreams& operator=(const EventStreams&) = delete;

  // Creates a topic. `request` provides query parameters for filters and is valid only during the
  // call. `out` outlives the topic. An error is returned to the client with status 400.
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
  BacklogPool& backlogs_;
  std::map<std::string, MakeTopic, std::less<>> topics_;
  // Shared with the streams, which may outlive this object in the server.
  std::shared_ptr<std::map<const void*, StreamOutput*>> open_ =
      std::make_shared<std::map<const void*, StreamOutput*>>();
  EventLoop::TimerId comment_timer_ = 0;
};

}  // namespace starling::agent
