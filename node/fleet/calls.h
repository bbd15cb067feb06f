// Calls: one request and a stream of responses over a channel.
//
// A client opens channels to its servers in turn, and sends the request only to the first that
// accepts. The channel's handshake keeps a replay from executing it twice. A hedged call (Dean and
// Barroso, The Tail at Scale, 2013) also asks further servers while the first is slow.
// Control thread only.
#pragma once

#include <list>

#include "node/fleet/channels.h"

namespace starling::fleet {

// The client's end. Destroying it cancels the call; only `on_end` may do so during a callback.
class Call {
 public:
  static constexpr Duration attempt_interval = std::chrono::milliseconds(200);
  // Until a hedged call asks a second server. It doubles with each server, which limits the load.
  static constexpr Duration hedge_delay = std::chrono::milliseconds(500);
  static constexpr std::size_t message_bytes_max = Channel::message_bytes_max - 1;
  // The error of a call that a server has refused and none has accepted. It has had no effect.
  static constexpr std::string_view refusal = "not ready, or busy";
  // The error of a call to which no server has responded. It has had no effect.
  static constexpr std::string_view silence = "no response";
  // The error of a call whose server has closed the channel early.
  static constexpr std::string_view lost = "the connection was lost";

  struct Options {
    ChannelKind kind{};
    std::vector<Endpoint> servers;  // gossip addresses, in order of preference
    std::string cell = {};          // see Channels::open()
    std::string request = {};
    // If a server returns an error or is lost before its first response, the call tries the others.
    bool failover = false;
    // Unless 0, a call with `failover` is hedged. It passes on the responses of the first server
    // that finishes or sends this many bytes. At most response_bytes_max.
    std::size_t hedge_bytes = 0;
    Duration attempt_interval = Call::attempt_interval;  // until it also tries the next server
    Duration accept_timeout = std::chrono::seconds(6);
    Duration response_timeout = std::chrono::minutes(1);  // between two responses
    std::size_t response_bytes_max = 1u << 20;
    bool streams =
        false;  // beyond response_bytes_max, the call waits for resume() instead of failing
    std::function<void(Bytes)> on_response = [](Bytes) {};
    // Called once, never during the constructor. `error` is empty if the responses are complete.
    std::function<void(std::string_view error)> on_end;
  };
  // `channels` must outlive the call.
  Call(Channels& channels, Options options);

  // Reports that all responses so far are consumed. May run the callbacks.
  void resume();
  // Returns the server that has accepted the call.
  const std::optional<Endpoint>& server() const { return server_; }

 private:
  struct Attempt {
    std::shared_ptr<Channel> channel;
    bool requested = false;
    std::vector<std::string> responses;  // withheld from a hedged call
    std::size_t bytes = 0;
  };

  void attempt();
  void on_open(const Endpoint& server);
  void on_message(Endpoint server, Bytes message);
  void fail_over(Endpoint server, std::string error);
  void end(std::string_view error);

  Channels& channels_;
  Options options_;
  Instant deadline_, hedge_at_ = Instant::max();
  std::map<Endpoint, Attempt> open_;
  std::optional<Endpoint> server_, failed_server_;
  std::string failure_;  // the error of failed_server_
  std::size_t attempts_ = 0;
  std::uint64_t unconsumed_ = 0;
  bool refused_ = false;
  member::Timer attempt_;
};

// The server's end of one call. It exists until the client closes its channel.
class Reply {
 public:
  Reply(std::shared_ptr<Channel> channel, Instant now)
      : channel_(std::move(channel)), active_at_(now) {}

  // Queues a response of at most Call::message_bytes_max bytes.
  void send(std::string_view response);
  // Ends the call. An empty `error` means success.
  void finish(std::string_view error = {});
  // A server of a long stream sends only while this is true, and continues in `on_space`.
  bool has_space() const { return channel_->unsent_bytes() < Channel::message_bytes_max; }

  std::function<void()> on_space = [] {};
  std::shared_ptr<void> state;  // of the handler; destroyed with the reply

 private:
  friend class CallServer;
  const std::shared_ptr<Channel> channel_;
  // When the client last made progress, and the bytes that it had acked by then.
  Instant active_at_;
  std::uint64_t acked_bytes_ = 0;
  bool requested_ = false;
};

class CallServer {
 public:
  // At its limit, the server closes a call whose client has been idle for this long.
  static constexpr Duration eviction_time = std::chrono::seconds(10);

  struct Options {
    ChannelKind kind{};
    std::size_t calls_max = 1024;  // further clients retry, or use another server
    std::function<bool()> available = [] { return true; };
    // Like `available`, but a call that has been accepted continues.
    std::function<bool()> accepts = [] { return true; };
    // A handler that responds later keeps a weak pointer to the reply.
    std::function<void(Bytes request, const std::shared_ptr<Reply>& reply)> handler;
  };
  // `channels` must outlive the server.
  CallServer(Channels& channels, Options options);
  ~CallServer() {
    channels_.listen(options_.kind, [](const auto&) {});
  }
  CallServer(const CallServer&) = delete;
  CallServer& operator=(const CallServer&) = delete;

  // Returns true until the clients of all accepted calls have closed them.
  bool has_calls() const { return !replies_.empty(); }

 private:
  void accept(const std::shared_ptr<Channel>& channel);

  Channels& channels_;
  const Options options_;
  std::list<std::shared_ptr<Reply>> replies_;
};

}  // namespace starling::fleet
