// Client: sends the only two messages of `starling inspect`, at a limited rate.
//
// One is a push/pull with no nodes and no user state, which leaves the peer nothing to merge. The
// other is a ping without a target name. A named ping would cause a warning at a reused address,
// and a starling peer would count it as evidence of its join.
//
// Event loop thread only. Each callback runs once, after the request function has returned, unless
// the client is destroyed first.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/base/event_loop.h"
#include "agent/inspect/report.h"
#include "wire/envelope.h"

namespace starling::agent::inspect {

class Client {
 public:
  // Bounds the open sockets when peers do not respond.
  static constexpr std::size_t in_flight_max = 128;
  // A UDP ping is sent up to this many times. The attempts share the timeout.
  static constexpr int udp_attempts = 3;

  struct Options {
    Keyring keyring = {};
    std::string label = {};                      // at most label_bytes_max bytes
    Duration timeout = std::chrono::seconds(5);  // for one request; positive
    int rate = 50;                               // requests per second; positive
  };
  // `loop` must outlive the client.
  Client(EventLoop& loop, const Options& options);
  ~Client();

  // Reads the peer's member table. This request precedes all queued pings.
  void read_view(const Endpoint& peer, std::function<void(View)> done);
  // Pings the peer by TCP and then by UDP. The TCP time excludes the handshake.
  void ping(const Endpoint& peer, std::function<void(const Reachability&)> done);
  void rekey(const Keyring& keyring) { cipher_.rekey(keyring); }

 private:
  enum class Kind : std::uint8_t { view, tcp_ping, udp_ping };
  struct Exchange;
  struct Request {
    Kind kind;
    Endpoint peer;
    std::function<void(Exchange&, const PingResult&)> done;
    int attempt = 1;
  };

  void schedule();
  void start(Request request);
  void send(Exchange& exchange);
  void receive_stream(Exchange& exchange);
  void receive_datagram(Exchange& exchange);
  void time_out(Exchange& exchange);
  void finish(Exchange& exchange, const std::string& error);
  void release(const Exchange& exchange);
  Bytes encode_request(const Exchange& exchange, const Nonce& nonce);

  EventLoop& loop_;
  const Options options_;
  const EnvelopePolicy policy_;
  Cipher cipher_;
  std::vector<std::byte> buffer_, workspace_;
  EnvelopeEncoder encoder_;
  EnvelopeDecoder decoder_;
  // The instant at which the cluster time of starling peers was zero. Requests never carry the
  // local wall clock, which may be wrong.
  std::optional<Instant> cluster_epoch_;
  std::deque<Request> queue_;
  std::list<Exchange> in_flight_;
  Instant next_start_{};
  EventLoop::TimerId timer_ = 0;
};

}  // namespace starling::agent::inspect
